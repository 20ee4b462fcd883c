// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/base/detail/event_feed.hpp>
#include <coppice/runtime/cluster/detail/channel_event.hpp>
#include <coppice/runtime/cluster/detail/given_key.hpp>
#include <coppice/supervision/options.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

/// The actor behind a `channel_ref`.
namespace coppice::detail {

class channel_member;
struct channel_context;

child_options channel_spec(std::string_view id);
// These throw `bad_result`.
void declare_channel(cell& feed, const channel_event_type& type);
void join_channel(cell& member, const cell* feed, const std::string& key);
void leave_channel(cell& member, const cell* feed, const std::string& key);

void report_channel_gap(cell& feed, bool was_forwarded) noexcept;

template <class E>
concept replies_with_done = std::same_as<typename E::reply, done>;

/// The timer of a channel that waits for members.
struct channel_wait_due {
  using runtime_only = void;
};

/// A feed that also forwards its node's events to the other nodes, and has members.
class channel_fanout {
 public:
  explicit channel_fanout(const actor_base& owner);
  ~channel_fanout();
  channel_fanout(const channel_fanout&) = delete;
  channel_fanout& operator=(const channel_fanout&) = delete;

  void publish(const feed_event& event, const std::string& key, bool is_forwarded);
  void on_gap();
  void on_wait_due();

 private:
  void meet_peers(const actor_base& owner);
  void send_to_members(const void* event);
  void await_members();
  void arm_timer();
  void resume();

  cell& here_;
  channel_context& channel_;
  feed_fanout feed_;
  /// Those of the current event's key, and then those that the channel waits for.
  std::vector<std::shared_ptr<channel_member>> members_;
  std::size_t sent_since_yield_ = 0;
  std::uint64_t ended_waits_ = 0;
  tick waits_until_ = 0;
  timer_key timer_;
};

/// The typed side of a `channel_fanout`.
template <class E>
class channel_feed final
    : public actor<E, interleaved<get_group_state>, mailbox_gap, interleaved<channel_wait_due>> {
 public:
  auto on(const E& event) {
    publish(event, false);
    if constexpr (request_event<E>) return done{};
  }
  group_state on(const get_group_state&) const { return {1, 1}; }
  void on(const mailbox_gap&) { fanout_.on_gap(); }
  void on(const channel_wait_due&) { fanout_.on_wait_due(); }

  static dispatch_result dispatch(void* object, node* x, cell& here) {
    if (x->type->sent_on != x->type || !is_same_event(x->type->event, event_type_of<E>))
      return channel_feed::template events<handlers>::template dispatch<channel_feed>(object, x,
                                                                                      here);
    static_cast<channel_feed*>(object)->publish(static_cast<event_node<E>*>(x)->value, true);
    return dispatch_result::done;
  }

 private:
  void publish(const E& event, bool is_forwarded) {
    fanout_.publish(feed_event::of(event), detail::key_of(event), is_forwarded);
  }

  channel_fanout fanout_{*this};
};

template <class E>
inline constexpr dispatch_function dispatch_of<channel_feed<E>> = &channel_feed<E>::dispatch;
template <class E>
[[gnu::visibility("hidden")]] inline constexpr gap_listener_type actor_type_of<channel_feed<E>>{
    describe<channel_feed<E>>(), &report_channel_gap};

}  // namespace coppice::detail
