// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Waiting for several replies.

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/pending_replies.hpp>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace coppice {

namespace detail {

/// The request that a callback answers. It is never sent.
template <class R>
struct callback_request {
  using runtime_only = void;
  using reply = result<R>;
};

/// True wherever durable actors are declared; see runtime/durable/detail/idempotency.hpp.
template <class E>
concept can_tag_deferral = requires(persister& from, const E& e) { tag_if_deferred(from, e, 0); };

}  // namespace detail

/// A set of pending replies of the type `R`. With it, a coroutine waits for any number of replies,
/// for the first of several, or for a library's callback.
///
///     coppice::reply_set<reading> replies{*this};
///     for (const auto& sensor : sensors_) replies.ask(sensor, measure{}, 1s);
///     auto waiting = replies.all();
///     auto readings = co_await waiting;  // std::vector<coppice::result<reading>>
///
/// Make it a local variable of the coroutine. Each entry completes exactly once, with the outcomes
/// of an `ask`. The destructor drops unsent requests and later replies.
template <class R>
class reply_set {
 public:
  /// The unit of deadlines and waits.
  using milliseconds = std::chrono::milliseconds;
  /// A completed request or callback, as `next` returns it.
  struct entry {
    std::size_t index;  ///< counts the calls of `ask` and `callback` from 0
    result<R> reply;
  };

  /// Requests beyond `max_in_flight` wait in the set. 0: there is no limit but `pending_asks`.
  template <std::derived_from<actor_base> Actor>
  explicit reply_set(Actor& owner, std::size_t max_in_flight = 0)
      : pending_(detail::cell_of::get(owner), max_in_flight, gate_of(owner)) {}
  reply_set(reply_set&&) = delete;
  ~reply_set() = default;

  /// Adds a request whose reply is `R`. The deadline counts from when the request is sent.
  template <class E, class... Es, bool CanTag = detail::can_tag_deferral<E>>
  void ask(const ref<Es...>& to, E event, milliseconds deadline) {
    detail::check_accepts<ref<Es...>, E>();
    static_assert(std::is_same_v<detail::reply_of<E>, R>,
                  "coppice: a reply_set<R> takes only requests whose reply is R");
    const auto add = [&] {
      auto* const x = new detail::request_node<E>(std::move(event));
      pending_.add_request(new entry_for<E>, detail_ref::get(to), x, deadline.count());
    };
    if constexpr (CanTag) {
      if (detail::persister* const from = pending_.durable_owner()) {
        [[maybe_unused]] const auto tagged = tag_if_deferred(*from, event, 0);
        return add();
      }
    }
    add();
  }

  /// Adds an entry, which does not count towards `max_in_flight`, and returns the function that
  /// completes it. A library may call that from any thread and at any time. Only its first call
  /// counts. If all its copies are destroyed without a call, the entry fails with `unanswered`.
  std::function<void(result<R>)> callback(milliseconds deadline) {
    using envelope = detail::request_node<detail::callback_request<R>>;
    detail::request* const ready = pending_.add_callback(
        new callback_entry, new envelope{detail::callback_request<R>{}}, deadline.count());
    return [target = std::make_shared<detail::callback_target>(pending_.owner(), ready)](
               result<R> outcome) {
      auto* const x = static_cast<envelope*>(target->claim());
      if (!x) return;
      x->succeed(std::move(outcome));
      target->send(x);
    };
  }

  /// Whether all entries have been taken.
  bool empty() const noexcept { return pending_.size() == 0; }

  /// Takes the entry that completed first. Returns nothing if the set is empty or `wait` has
  /// passed, and cancels nothing. Like `all`, it throws `invalid` in another turn than the set's.
  task<std::optional<entry>> next(milliseconds wait = milliseconds::max()) {
    auto& completion = pending_.await_any(wait.count());
    co_await completion;
    co_return take();
  }

  /// Takes all remaining entries, in the order of their indexes.
  task<std::vector<result<R>>> all() {
    auto& completion = pending_.await_all();
    co_await completion;
    pending_.sort_completed();
    std::vector<result<R>> replies;
    replies.reserve(pending_.size());
    while (std::optional<entry> taken = take()) replies.push_back(std::move(taken->reply));
    co_return std::move(replies);
  }

 private:
  struct typed_entry : detail::pending_replies::entry {
    virtual result<R> take_reply() = 0;
  };
  template <class E>
  struct entry_for final : typed_entry {
    result<R> take_reply() override { return detail::take_answer<E>(*this); }
  };
  struct callback_entry final : typed_entry {
    result<R> take_reply() override {
      auto* const x = static_cast<detail::request_node<detail::callback_request<R>>*>(this->answer);
      if (!x) return error{errc::timeout, "the callback was not called within the deadline"};
      if (x->failed()) return x->as_error(x->why);
      return std::move(x->reply);
    }
  };

  template <class Actor>
  static detail::pending_replies::output_gate_access gate_of([[maybe_unused]] Actor& owner) {
    if constexpr (requires { typename Actor::durable_turns; })
      return {&Actor::durable_turns::persister_of(owner),
              [](auto& from, detail::cell* to, detail::request* x, detail::waiting& w,
                 std::int64_t ms) { from.ask(to, x, w, ms); }};
    else return {};
  }

  std::optional<entry> take() {
    const detail::scoped_delete<typed_entry> taken{
        static_cast<typed_entry*>(pending_.take_completed())};
    if (!taken.object) return std::nullopt;
    return entry{taken.object->index, taken.object->take_reply()};
  }

  detail::pending_replies pending_;
};

}  // namespace coppice
