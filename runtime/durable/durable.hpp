// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/durable/detail/durable_turns.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/runtime/durable/repeated_request.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/detail/event_key.hpp>

#include <chrono>
#include <concepts>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace coppice {

/// A request sent by a durable actor. Await it or call `then`, as with any other ask.
template <class E>
class [[nodiscard]] durable_ask {
 public:
  using reply = detail::reply_of<E>;

  auto make_awaiter() noexcept { return awaiter{this, asked_.make_awaiter()}; }

  /// Changes made by `f` are committed as a separate turn, or with the turn that is suspended when
  /// `f` runs. If that is the turn of another message and can return an error, `f` waits for it.
  /// If the turn that has asked is rolled back first, `f` does not run.
  template <class F>
  void then(F f) && {
    auto in_turn = [by = by_, next = by_->continuation_of(std::move(issued_.key)),
                    f = std::move(f)](result<reply> answer) mutable {
      next.body = [body = std::move(f), got = std::move(answer)]() mutable {
        body(std::move(got));
      };
      by->continue_with(std::move(next));
    };
    std::move(asked_).then(std::move(in_turn));
  }
  template <detail::task_continuation<reply> F>
  [[deprecated("coppice: a coroutine passed to `then` never runs; co_await the ask instead")]] void
  then(F f) && {
    std::move(*this).then(detail::discarding_task<F>{std::move(f)});
  }

 private:
  template <class State, class... Es>
  friend class durable;
  durable_ask(detail::persister& by, detail::cell* to, E&& event, std::int64_t ms)
      : by_(&by),
        issued_(by.next_key(to, detail::event_type_of<E>, actor_key_in(event), content_of(event))),
        asked_(start(to, std::move(event), ms)) {}

  struct awaiter {
    bool await_ready() const noexcept { return inner.await_ready(); }
    template <class P>
    void await_suspend(std::coroutine_handle<P> h) const noexcept {
      inner.await_suspend(h);
    }
    result<reply> await_resume() const {
      result<reply> outcome = inner.await_resume();
      if (!outcome) of->by_->on_request_failed(std::move(of->issued_));
      return outcome;
    }

    durable_ask* of;
    decltype(std::declval<asked<E>&>().make_awaiter()) inner;
  };

  static std::uint64_t content_of([[maybe_unused]] const E& event) {
    if constexpr (detail::has_payload_hash<E>) return detail::payload_hash(event);
    else return 0;
  }
  static std::string actor_key_in([[maybe_unused]] const E& event) {
    if constexpr (detail::keyed_event<E>) return detail::key_of(event);
    else return {};
  }
  asked<E> start(detail::cell* to, E&& event, std::int64_t ms) {
    detail::asker_with_key<detail::persister> asker{
        *by_, issued_.key.text.empty() ? nullptr
                                       : std::make_unique<const detail::request_key>(issued_.key)};
    return detail_asked::make<E>(asker, to, std::move(event), ms);
  }

  detail::persister* by_;
  detail::derived_keys::issued issued_;
  asked<E> asked_;
};

namespace detail {

template <class E>
inline constexpr bool is_interleaved_event = bare<E>::interleaved;

/// The schema of the reply to `event`. Null unless it is one of `Es`, and a request with a name.
template <class... Es>
const schema* reply_schema_among([[maybe_unused]] const event_type& event) {
  const schema* found = nullptr;
  [[maybe_unused]] const auto compare = [&]<class E>(std::type_identity<E>) {
    if constexpr (request_event<E> && !wire_name<E>().empty())
      if (is_same_event(&event, event_type_of<E>)) found = &schema_of<typename E::reply>();
  };
  (compare(std::type_identity<bare_t<Es>>{}), ...);
  return found;
}

}  // namespace detail

/// The base class of an actor whose state survives its process. `State` is a default-constructible
/// aggregate, and `Es` are the events that the actor handles. Add it as a keyed actor or a
/// singleton. It has neither `offer` nor interleaved events. See docs/concepts/state.md.
///
///     struct total { int visits = 0; };
///     struct visit {
///       std::string page;
///       static constexpr auto key = &visit::page;      // each page has an actor of its own
///       using reply = total;
///     };
///     class page : public coppice::durable<total, visit> {
///      public:
///       total on(const visit&) { ++change().visits; return state(); }
///     };
///     ...
///     coppice::ref<visit> pages = site.keyed<page>("pages");
///
/// A turn is one event with all that its handler waits for. Its changes are committed whole or not
/// at all, and its reply and sends leave after the commit. A handler that throws or returns an
/// error changes nothing.
///
/// A handler may run more than once. Its requests to durable actors still take effect once. Its
/// other requests and its direct side effects (writing a file, sending mail) are repeated.
///
/// Sends are not stored: if the process is killed after the commit, they are lost. For a message
/// that must arrive use `deliver` from runtime/queue/outbox.hpp.
template <class State, class... Es>
class durable : public actor<Es...> {
  static_assert(std::is_default_constructible_v<State> && std::is_aggregate_v<State>,
                "coppice: a durable actor's state must be a default-constructible aggregate");
  static_assert(
      !(detail::is_interleaved_event<Es> || ...),
      "coppice: a durable actor handles one event at a time, so its events cannot be interleaved");

 public:
  /// Marks the class as durable for the runtime. Programs do not use it.
  using durable_turns = detail::durable_turns;

 protected:
  using milliseconds = actor_base::milliseconds;

  durable()
      : keeper_(*this->cell_, detail::codec_for(state_, (detail::allows_stale_read<Es>() || ...)),
                &detail::reply_schema_among<Es...>, detail::is_partition_state<State>) {}

  /// Returns the state for reading.
  const State& state() const noexcept { return state_; }
  /// Returns the state for modification. The reference is valid until the turn ends, even after a
  /// `co_await` or `commit`.
  State& change() {
    keeper_.lend();
    return state_;
  }
  /// Resets the state to its default value, and cancels all reminders. It deletes the record, which
  /// can leave a tombstone.
  void erase() {
    keeper_.erase();
    state_ = State{};
    keeper_.watch_state();
  }
  /// This actor's key in its group.
  const std::string& key() const noexcept { return keeper_.key(); }

  /// For `send`, `offer` and `ask` see `actor_base`. A send is released when its turn is committed.
  /// A request is released when all earlier turns are committed.
  template <class E, class... Rs>
  void send(const ref<Rs...>& to, E event) {
    detail::check_accepts<ref<Rs...>, E>();
    if (!keeper_.in_turn()) return actor_base::send(to, std::move(event));
    detail::cell* const x = detail_ref::get(to);
    if (!x) return actor_base::send(to, std::move(event));
    if (x->type().durable) keeper_.hint_at_deliver(*x);
    [[maybe_unused]] const auto tagged = detail::tag_if_deferred(keeper_, event);
    keeper_.defer(new detail::deferred_send{detail::cell_ptr{x},
                                            new detail::event_node<E>(std::move(event))});
  }
  /// Not available: whether the mailbox has room is unknown until the turn ends.
  template <class E, class... Rs>
  void offer(const ref<Rs...>&, E) {
    static_assert(!std::is_class_v<E>,
                  "coppice: a durable actor cannot use offer, because its messages are sent only "
                  "after the turn is committed: use send or ask");
  }
  template <class E, class... Rs>
  durable_ask<E> ask(const ref<Rs...>& to, E event, milliseconds deadline) {
    detail::check_accepts<ref<Rs...>, E>();
    [[maybe_unused]] const auto tagged = detail::tag_if_deferred(keeper_, event, 0);
    return durable_ask<E>{keeper_, detail_ref::get(to), std::move(event), deadline.count()};
  }
  /// See `actor::send_after`. A request that its handler postpones in this way is not a repeat.
  template <class E>
  detail::timer_key send_after(milliseconds delay, E event) {
    return send_after({}, delay, std::move(event));
  }
  template <class E>
  detail::timer_key send_after(std::string_view name, milliseconds delay, E event) {
    [[maybe_unused]] const auto tagged = detail::tag_if_deferred(keeper_, event, delay.count());
    return actor<Es...>::send_after(name, delay, std::move(event));
  }

 private:
  friend struct detail::durable_turns;

  /// Runs `f` on the committed state.
  template <class F>
  void with_confirmed(const F& f) {
    struct exchanged {
      explicit exchanged(durable& x) : of(x), newer(std::exchange(x.state_, State{})) {}
      exchanged(const exchanged&) = delete;
      exchanged& operator=(const exchanged&) = delete;
      ~exchanged() { of.state_ = std::move(newer); }
      durable& of;
      State newer;
    };
    if (keeper_.is_committed()) return f();
    const exchanged meanwhile{*this};
    keeper_.load_committed();
    f();
  }

  State state_{};
  detail::persister keeper_;
};

}  // namespace coppice
