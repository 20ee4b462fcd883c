// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/channel_backlog_private.hpp>
#include <coppice/runtime/cluster/channel_pace_private.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

namespace coppice::detail {

/// One incarnation of an actor as a member of one channel: its waiting events, and its notices of
/// lost ones. Its envelopes keep it alive.
class channel_member final : public buffer_holder,
                             public std::enable_shared_from_this<channel_member> {
 public:
  /// While so many notices wait, further events are dropped, which extends the last gap.
  static constexpr std::uint32_t max_notices = 64;

  static lazy_node_type record_for(const event_type& event) noexcept;
  static std::shared_ptr<channel_member> make(cell& actor,
                                              std::shared_ptr<channel_backlog> channel);
  /// Only for `make`.
  channel_member(cell& actor, std::shared_ptr<channel_backlog> channel);
  ~channel_member();

  // ---- the member's thread ----
  void on_joined() noexcept;
  void on_left() noexcept { --keys_; }

  // ---- the channel's thread ----
  /// Takes one reference to `event`. True: the channel should wait for `to`.
  static bool send(const std::shared_ptr<channel_member>& to, channel_backlog::shared_event* event,
                   bool is_memory_short) noexcept;
  /// Keeps `token` until the member has a worker and is outside a handler, or has ended.
  void probe(std::shared_ptr<const void> token);
  /// Whether a probe is unanswered only because the member has no worker.
  bool awaits_worker() const noexcept;

  // ---- any thread ----
  cell& actor() const noexcept { return *actor_; }
  const channel_backlog& channel() const noexcept { return *channel_; }
  /// Sends a notice, unless the member has joined after the channel's last gap.
  void on_channel_gap() noexcept;
  std::size_t droppable_bytes() const noexcept;
  void release_buffers() override { begin_drop(channel_->new_drop_group()); }
  void begin_drop(std::shared_ptr<channel_backlog::drop_group> group);

 private:
  struct waiting_event;
  struct waiting_notice;
  /// `load_` has the number of waiting events above their bytes, so one operation changes both.
  static constexpr std::uint64_t one_event = std::uint64_t{1} << 44;

  bool must_wait(std::uint64_t load, bool is_memory_short) noexcept;
  void push(waiting_event* x) noexcept;
  void on_load_changed(std::uint64_t higher) noexcept;
  void on_time_used(tick since) noexcept;
  void on_loss(dead_letter_reason why) noexcept;
  void drop_waiting() noexcept;
  void notify_next() noexcept;
  void notify_later() noexcept;
  void notify_last() noexcept;
  void push_notice() noexcept;

  std::atomic<std::uint64_t> load_{0};
  const cell_ptr actor_;
  const std::shared_ptr<channel_backlog> channel_;
  const std::uint32_t incarnation_;
  const bool wants_notices_;
  std::atomic<bool> is_dropping_{false}, is_probed_{false};
  bool has_reported_eviction_ = false;  ///< since its last event; only for the member's thread
  std::atomic<member_speed> speed_{member_speed{}};  ///< written by the member's thread
  std::optional<tick> opened_at_;  ///< of the event in its handler; only for the member's thread
  tick charged_until_ = 0;  ///< to `speed_`; only for the member's thread
  member_pace pace_;  ///< only for the channel's thread
  std::atomic<std::uint32_t> keys_{0};
  std::atomic<std::uint64_t> gaps_at_join_{0};
  std::optional<channel_backlog::member_list::iterator> position_;

  std::mutex mutex_;
  std::uint32_t notices_ = 0;  ///< that wait
  bool is_notice_last_ = false;  ///< one of them has no event behind it
  std::shared_ptr<channel_backlog::drop_group> drop_group_;  ///< while it is dropping
  std::int64_t dropping_bytes_ = 0;
  buffer_budget::account envelopes_;
};

}  // namespace coppice::detail
