// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ask.hpp>
#include <coppice/supervision/groups/group_members_private.hpp>
#include <coppice/supervision/groups/placement_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>

namespace coppice::detail {

/// The limit of one group's one-way messages that wait for a node.
inline constexpr std::size_t max_held_events = 60'000;
/// How long such a message waits if the group has no host at all.
inline constexpr tick event_wait_for_host_ms = 10'000;

/// Makes a one-way message a dead letter of `group`.
void discard(node* event, dead_letter_reason why, const cell& group) noexcept;

/// Runs a group's `placement`, on the group's thread: gives it the time, announces its state, and
/// finds out when the messages to another node have arrived.
class placement_shell {
 public:
  class owner {
   public:
    virtual ~owner() = default;
    /// The rules may have new answers, or a node has answered a probe.
    virtual void on_placement() = 0;
    /// While this holds, a stop of the group is delayed, for at most the actors' `shutdown` time.
    virtual bool has_messages_to_finish() const = 0;
  };

  placement_shell(cell& group, owner& router, placement_kind kind, bool has_role,
                  const shutdown& of_actors);
  placement_shell(const placement_shell&) = delete;
  placement_shell& operator=(const placement_shell&) = delete;

  placement& rules() noexcept { return rules_; }
  const placement& rules() const noexcept { return rules_; }

  /// These two do not call the owner.
  void update(std::shared_ptr<const group_members> members);
  /// To be called after an event has been given to `rules`.
  void publish();

  /// The group on another node with the role, to which the caller is about to send.
  cell* use(std::uint32_t node);
  std::uint32_t stalled_shards(std::uint32_t node) const;

  /// A node was lost with a request.
  void note_loss() noexcept { ++losses_; }
  /// Whether `node` has answered since the last loss; if not, it is probed. A request that is only
  /// retried on such nodes is not blamed for nodes that have died together.
  bool has_survived(std::uint32_t node);

 private:
  class stop_delay;
  struct alarm : waiting {
    placement_shell* shell = nullptr;
  };
  /// A request for room in the host's mailbox. It travels behind all earlier messages.
  struct probe : alarm {
    ~probe() { drop_answer(*this); }
    std::uint32_t node = 0;
    std::uint64_t losses = 0;  ///< when it was sent
    bool is_flush = false;
  };
  struct host {
    cell_ptr group;
    bool is_used = false;  ///< since the last flush
    bool is_bypassed = false;  ///< its requests have been recalled
    std::uint64_t survived = 0;  ///< losses
    std::unique_ptr<probe> open{};
  };

  void send_probe(std::uint32_t node, host& to, bool is_flush);
  void on_answer(probe& answered);
  bool has_messages_to_finish() const;
  bool defers_stop(const exit_reason& why);
  void set_alarm();
  void on_alarm();

  cell& group_;
  owner& router_;
  const cell_ptr registry_;  ///< `/coppice.groups`; null: the node has no peers
  const tick shutdown_ms_;
  placement rules_;
  std::shared_ptr<const group_members> members_;
  std::map<std::uint32_t, host> hosts_;
  std::uint64_t flushed_view_ = 0, losses_ = 0;
  placement_state published_;
  std::optional<exit_reason> deferred_stop_;
  tick stop_by_ = 0;
  bool may_stop_ = false;
  alarm alarm_;
};

}  // namespace coppice::detail
