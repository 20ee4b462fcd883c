// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <memory>
#include <utility>

#include <coppice/actors/detail/slot_scope.hpp>
#include <coppice/actors/ref.hpp>

/// Waiting: for an answer (`asked`), for room in a mailbox (`room_wait`), for time to pass
/// (`pause_wait`). Made by an actor's `ask`, `room` and `pause`; awaited or, for answers,
/// continued with `then`. Every wait has a deadline.
namespace coppice {

namespace detail {

/// Puts a continuation in a wait's place.
void move_wait(waiting& from, waiting& to) noexcept;
/// Deletes a wait's answer, if it has one.
void drop_answer(waiting& w) noexcept;

/// Deletes an object at the end of a scope. A std::unique_ptr takes twenty instantiations per type.
template <class T>
struct scoped_delete {
  explicit scoped_delete(T* x) noexcept : object(x) {}
  scoped_delete(const scoped_delete&) = delete;
  scoped_delete& operator=(const scoped_delete&) = delete;
  ~scoped_delete() { delete object; }

  T* const object;
};

template <class E>
result<reply_of<E>> take_answer(waiting& w) {
  if (!w.answer) return error{errc::timeout, "no answer within the deadline"};
  const scoped_delete<request_node<E>> answer{
      static_cast<request_node<E>*>(std::exchange(w.answer, nullptr))};
  return answer.object->outcome();
}

template <class E, class F>
struct continuation final : waiting {
  continuation(F&& f, const cell& of) : body(std::move(f)), origin(of.current_message()) {
    origin.envelope = nullptr;
    span = trace.get();
    resume = &run;
    discard = &drop;
  }
  ~continuation() { drop_answer(*this); }

  static void run(waiting& w) {
    const scoped_delete<continuation> self{static_cast<continuation*>(&w)};
    const message_scope blamed{self.object->origin};
    self.object->body(take_answer<E>(w));
  }
  static void drop(waiting& w) noexcept { delete static_cast<continuation*>(&w); }

  F body;
  const parent_span trace{current_span};
  running_message origin;  ///< whose handler has asked
};

/// A task starts only when it is awaited, and nothing awaits the result of a continuation.
template <class F, class R>
concept task_continuation = is_task<std::invoke_result_t<F&, result<R>>>;

template <class F>
struct discarding_task {
  template <class R>
  void operator()(result<R> outcome) {
    (void)body(std::move(outcome));
  }
  F body;
};

}  // namespace detail

/// An ask in flight. The question was sent when this was made; several may run side by side.
/// Belongs to the turn or continuation that made it; destroyed unawaited it forgets its answer.
template <class E>
class [[nodiscard]] asked : private detail::waiting {
 public:
  using reply = detail::reply_of<E>;

  asked(asked&&) = delete;
  ~asked() { detail::drop_answer(*this); }

  auto make_awaiter() noexcept { return awaiter{this}; }

  /// Goes on with `f(coppice::result<reply>)` when the answer is there or the deadline has
  /// passed, on the same actor: between its events, and while the handler that has asked is
  /// suspended. A throw in `f` is a crash. Unlike an awaited ask it does not hold the actor: other
  /// events are handled meanwhile. `f` must not be a coroutine.
  template <class F>
  void then(F f) && {
    static_assert(std::is_invocable_r_v<void, F&, result<reply>>,
                  "coppice: a continuation takes a result of the reply and returns nothing");
    if (complete) {
      f(detail::take_answer<E>(*this));
      return;
    }
    auto* next_step = new detail::continuation<E, F>(std::move(f), *here);
    detail::move_wait(*this, *next_step);
  }
  template <detail::task_continuation<reply> F>
  [[deprecated("coppice: a coroutine passed to `then` never runs; co_await the ask instead")]] void
  then(F f) && {
    std::move(*this).then(detail::discarding_task<F>{std::move(f)});
  }

 private:
  friend class actor_base;
  struct awaiter {
    asked* awaited;
    bool await_ready() const noexcept { return awaited->complete; }
    template <class P>
    void await_suspend(std::coroutine_handle<P> h) const noexcept {
      awaited->suspend(h.promise());
    }
    result<reply> await_resume() const { return detail::take_answer<E>(*awaited); }
  };

  friend struct detail_asked;
  template <class Asker>
  asked(Asker& asker, detail::cell* to, E&& event, std::int64_t ms) {
    asker.ask(to, new detail::request_node<E>(std::move(event)), *this, ms);
  }
};

namespace detail {

/// An asker for `detail_asked` that gives its request a key. `key` may be null.
template <class Asker>
struct asker_with_key {
  void ask(cell* to, request* x, waiting& w, std::int64_t ms) {
    x->key = std::move(key);
    asker.ask(to, x, w, ms);
  }

  Asker& asker;
  std::unique_ptr<const request_key> key;
};

}  // namespace detail

/// The runtime's way to ask on an actor's behalf: `asker` has an `ask` like a cell's.
struct detail_asked {
  template <class E, class Asker>
  static asked<E> make(Asker& asker, detail::cell* to, E event, std::int64_t ms) {
    return asked<E>{asker, to, std::move(event), ms};
  }
};

/// Waiting for room in a full mailbox: a credit that rides its tail.
class [[nodiscard]] room_wait : private detail::waiting {
 public:
  room_wait(room_wait&&) = delete;
  ~room_wait() { detail::drop_answer(*this); }

  auto make_awaiter() noexcept { return awaiter{this}; }

 private:
  friend class actor_base;
  struct awaiter {
    room_wait* awaited;
    bool await_ready() const noexcept { return awaited->complete; }
    template <class P>
    void await_suspend(std::coroutine_handle<P> h) const noexcept {
      awaited->suspend(h.promise());
    }
    result<void> await_resume() const {
      if (!awaited->answer) return error{errc::timeout, "no room within the deadline"};
      auto* credit = static_cast<detail::credit_node*>(awaited->answer);
      if (!credit->failed()) return {};
      return error{credit->status, credit->why};
    }
  };

  room_wait(detail::cell& asker, detail::cell* to, std::int64_t ms) {
    asker.await_room(to, *this, ms);
  }
};

/// Waiting for time to pass.
class [[nodiscard]] pause_wait : private detail::waiting {
 public:
  pause_wait(pause_wait&&) = delete;
  ~pause_wait() = default;

  auto make_awaiter() noexcept { return awaiter{this}; }

 private:
  friend class actor_base;
  struct awaiter {
    pause_wait* awaited;
    bool await_ready() const noexcept { return awaited->complete; }
    template <class P>
    void await_suspend(std::coroutine_handle<P> h) const noexcept {
      awaited->suspend(h.promise());
    }
    void await_resume() const noexcept {}
  };

  pause_wait(detail::cell& asker, std::int64_t ms) { asker.expect(*this, asker.deadline_in(ms)); }
};

/// The duty to answer a request later, from anywhere, once. Destroyed without it, the caller who
/// asked gets `unanswered`. A handler takes it by value: `void on(reserve, reply_slot<reserved>)`.
template <class R>
class reply_slot {
 public:
  reply_slot(reply_slot&& other) noexcept
      : waiting_(std::exchange(other.waiting_, nullptr)), succeed_(other.succeed_) {}
  reply_slot& operator=(reply_slot&& other) noexcept {
    reply_slot old{std::move(*this)};
    waiting_ = std::exchange(other.waiting_, nullptr);
    succeed_ = other.succeed_;
    return *this;
  }
  ~reply_slot() {
    if (!waiting_) return;
    const bool thrown = std::uncaught_exceptions() > 0;
    detail::answer_failed(
        std::exchange(waiting_, nullptr), thrown ? errc::crashed : errc::unanswered,
        make_cause(thrown ? "the handler threw" : "the reply slot was destroyed"));
  }

  /// False if nobody waits: the event was sent one-way, or is answered already.
  explicit operator bool() const noexcept { return waiting_; }

  void answer(R value) noexcept {
    if (!waiting_) return detail::unread_reply<R>::discard(value);
    succeed_(*waiting_, std::move(value));
    detail::answer(std::exchange(waiting_, nullptr));
  }
  void answer(const error& e) noexcept {
    if (!waiting_) return;
    waiting_->note_error(e);
    detail::answer_failed(std::exchange(waiting_, nullptr), e.code(), e.why());
  }
  void answer(result<R> outcome) noexcept {
    if (outcome) answer(std::move(*outcome));
    else answer(outcome.error());
  }

 private:
  friend struct detail_slot;
  reply_slot(detail::request* r, void (*succeed)(detail::request&, R&&)) noexcept
      : waiting_(r), succeed_(succeed) {}

  detail::request* waiting_;
  void (*succeed_)(detail::request&, R&&);
};

/// The runtime's way to make slots, and to see the request in one or take it out.
struct detail_slot {
  /// Null: nobody waits for an answer.
  template <class R>
  static detail::request* peek(const reply_slot<R>& slot) noexcept {
    return slot.waiting_;
  }
  template <class R>
  static detail::request* take(reply_slot<R>& slot) noexcept {
    return std::exchange(slot.waiting_, nullptr);
  }
  template <class E>
  static reply_slot<typename E::reply> make(detail::request* r) noexcept {
    return {r, &succeed<E>};
  }

 private:
  template <class E>
  static void succeed(detail::request& x, typename E::reply&& value) {
    static_cast<detail::request_node<E>&>(x).succeed(std::move(value));
  }
};

}  // namespace coppice
