// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coroutine>
#include <exception>
#include <new>
#include <optional>
#include <type_traits>
#include <utility>

#include <coppice/actors/detail/pool.hpp>

/// What a handler returns that has to wait: `coppice::task<>` or `coppice::task<R>`.
///
///     coppice::task<> on(const order_placed& order) {
///       auto asked = ask(inventory_, reserve{order.sku, 1}, 200ms);
///       auto left = co_await asked;   // other actors run meanwhile
///       ...
///     }
///
/// `co_await ask(...)` needs no variable. docs/coroutines.md lists the forms that g++ gets wrong.
///
/// A task starts when it is awaited (a handler's own: when it is returned), runs on its actor
/// only, and is destroyed with its actor's incarnation, innermost frame first.
namespace coppice {

namespace detail {

struct turn;

/// The part of a promise that needs no type. A frame knows who awaits it and who owns it.
struct frame {
  std::coroutine_handle<> handle;
  frame* parent = nullptr;  ///< the frame that awaits this one
  frame** owner = nullptr;  ///< where its owner keeps the pointer to it; cleared on destruction
  turn* in = nullptr;  ///< set when it starts to run
  std::exception_ptr failure;

  /// Destroys the coroutine and tells its owner.
  static void destroy(frame* f) noexcept {
    if (f->owner) *f->owner = nullptr;
    f->handle.destroy();
  }
};

void run_nested(turn& t, frame& nested) noexcept;

/// What a `catch (...)` has caught. That may be no exception but the end of the thread, which a
/// handler has called for by `pthread_exit`: its actor ends by that, but the thread goes on.
std::exception_ptr caught() noexcept;

/// Tells a fresh frame its coroutine, and where its owner keeps it. Not inline: what is stored in a
/// promise after its first suspension clang 14 takes for unused, and leaves out when it optimises.
void own(frame& fresh, std::coroutine_handle<> coroutine, frame*& owner) noexcept;

/// An awaiter may point to its awaitable: a temporary one lives until the end of the full
/// expression. `await_resume` must return a value, because the result outlives that expression.
template <class A>
concept awaitable_here = requires(A& a) { a.make_awaiter(); };

struct promise_base : frame {
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  std::suspend_always initial_suspend() const noexcept { return {}; }
  std::suspend_always final_suspend() const noexcept { return {}; }
  void unhandled_exception() noexcept { failure = caught(); }

  template <class A>
  auto await_transform(A&& awaited) {
    static_assert(awaitable_here<std::remove_reference_t<A>>,
                  "coppice: a task can wait for asks, tasks, pauses and room only");
    return awaited.make_awaiter();
  }
};

/// What a coroutine function makes first. Not the task itself: that one cannot be moved, and
/// clang 14 moves it.
template <class Promise>
struct fresh {
  Promise* promise;
};

}  // namespace detail

template <class T = void>
class [[nodiscard]] task {
 public:
  struct promise_type : detail::promise_base {
    detail::fresh<promise_type> get_return_object() noexcept { return {this}; }
    template <class U = T>
    void return_value(U&& v) {
      static_assert(std::is_constructible_v<T, U>,
                    "coppice: this value does not convert to the R of task<R>; to co_return an "
                    "error or a result, declare the coroutine as task<result<R>>");
      if constexpr (std::is_constructible_v<T, U>) {
        if (has_value) value.~T();  // a destructor has thrown after an earlier `co_return`
        has_value = false;
        ::new (static_cast<void*>(&no_value)) T(std::forward<U>(v));
        has_value = true;
      }
    }

    // Written out because a std::optional takes about forty instantiations for each `T`.
    promise_type() noexcept {}
    promise_type(const promise_type&) = delete;
    promise_type& operator=(const promise_type&) = delete;
    ~promise_type() {
      if (has_value) value.~T();
    }
    union {
      char no_value;
      T value;
    };
    bool has_value = false;
  };

  task(detail::fresh<promise_type> made) noexcept : frame_(made.promise) {
    detail::own(*made.promise, std::coroutine_handle<promise_type>::from_promise(*made.promise),
                frame_);
  }
  task(task&&) = delete;
  ~task() {
    if (frame_) detail::frame::destroy(frame_);
  }

  auto make_awaiter() noexcept { return awaiter{this}; }
  detail::frame* release() noexcept {
    frame_->owner = nullptr;
    return std::exchange(frame_, nullptr);
  }
  static T&& take(detail::frame& f) { return std::move(promise_of(f).value); }

 private:
  struct awaiter {
    task* awaited;
    bool await_ready() const noexcept { return awaited->frame_->handle.done(); }
    template <class P>
    void await_suspend(std::coroutine_handle<P> h) const noexcept {
      awaited->frame_->parent = &h.promise();
      detail::run_nested(*h.promise().in, *awaited->frame_);
    }
    T await_resume() const {
      detail::frame& f = *awaited->frame_;
      if (f.failure) std::rethrow_exception(f.failure);
      return take(f);
    }
  };

  static promise_type& promise_of(detail::frame& f) { return static_cast<promise_type&>(f); }

  detail::frame* frame_;
};

template <>
class [[nodiscard]] task<void> {
 public:
  struct promise_type : detail::promise_base {
    detail::fresh<promise_type> get_return_object() noexcept { return {this}; }
    void return_void() const noexcept {}
  };

  task(detail::fresh<promise_type> made) noexcept : frame_(made.promise) {
    detail::own(*made.promise, std::coroutine_handle<promise_type>::from_promise(*made.promise),
                frame_);
  }
  task(task&&) = delete;
  ~task() {
    if (frame_) detail::frame::destroy(frame_);
  }

  auto make_awaiter() noexcept { return awaiter{this}; }
  detail::frame* release() noexcept {
    frame_->owner = nullptr;
    return std::exchange(frame_, nullptr);
  }

 private:
  struct awaiter {
    task* awaited;
    bool await_ready() const noexcept { return awaited->frame_->handle.done(); }
    template <class P>
    void await_suspend(std::coroutine_handle<P> h) const noexcept {
      awaited->frame_->parent = &h.promise();
      detail::run_nested(*h.promise().in, *awaited->frame_);
    }
    void await_resume() const {
      if (awaited->frame_->failure) std::rethrow_exception(awaited->frame_->failure);
    }
  };

  detail::frame* frame_;
};

namespace detail {
template <class T>
inline constexpr bool is_task = false;
template <class T>
inline constexpr bool is_task<task<T>> = true;
}  // namespace detail

}  // namespace coppice
