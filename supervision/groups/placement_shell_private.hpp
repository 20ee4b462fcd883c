// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ask.hpp>
#include <coppice/supervision/groups/group_members_private.hpp>
#include <coppice/supervision/groups/host_wait_private.hpp>
#include <coppice/supervision/groups/placement_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

/// Runs a group's `placement`, on the group's thread: gives it the time, announces its state, and
/// exchanges checks and reports with the other nodes.
class placement_shell {
 public:
  /// What delays the stop of a group. Only the wait for messages has a limit of its own.
  enum class stop_work : std::uint8_t { none, messages, actors };

  class owner {
   public:
    virtual ~owner() = default;
    /// The rules may have new answers. `keys`: if not null, the only ones whose routes have
/// changed.
    virtual void on_placement(const std::vector<listed_key>* keys) = 0;
    /// Called repeatedly once the group is told to stop.
    virtual stop_work prepare_stop() = 0;
    /// Whether this node owns the key, and runs its actor.
    virtual bool runs(const std::string&) { return false; }
    /// The owner of a key that this node lists has its own instance.
    virtual void on_duplicate(const std::string&) {}
    /// A host has disappeared without a drain, or has not known this node. It may have run this
    /// node's keys.
    virtual void on_possible_duplicates() {}
  };

  placement_shell(cell& group, owner& router, placement_kind kind, bool has_role);
  ~placement_shell();
  placement_shell(const placement_shell&) = delete;
  placement_shell& operator=(const placement_shell&) = delete;

  placement& rules() noexcept { return rules_; }
  const placement& rules() const noexcept { return rules_; }

  /// These two call nothing of the owner but `on_possible_duplicates`.
  void update(std::shared_ptr<const group_members> members);
  /// To be called after an event has been given to `rules`.
  void publish();

  host_report on_check(const placement_check& check);
  /// The member that has sent the request which the group is handling; null if it is none.
  const placement_member* sender() const;

  /// The group on another node with the role.
  cell* group_on(std::uint32_t node) const { return hosts_.at(node).group.get(); }
  /// Sends one of the hand-over's requests there, behind all earlier messages.
  void ask(std::uint32_t node, request* x, waiting& w);
  std::uint32_t stalled_shards(std::uint32_t node) const;

  /// A node was lost with a request.
  void note_loss() noexcept { ++losses_; }
  /// Whether `node` has answered since the last loss; if not, it is probed. A request that is only
  /// retried on such nodes is not blamed for nodes that have died together.
  bool has_survived(std::uint32_t node);
  /// Whether the group is stopping, and has used half of its time for passing on messages.
  bool is_stop_near() const noexcept {
    return stop_by_ != 0 && group_.now() >= (messages_since_ + stop_by_) / 2;
  }

 private:
  class stop_delay;
  struct alarm : waiting {
    placement_shell* shell = nullptr;
  };
  struct question : alarm {
    ~question() { drop_answer(*this); }
    std::uint32_t node = 0;
    std::uint64_t losses = 0;  ///< when it was sent
  };
  struct host {
    cell_ptr group;
    bool is_bypassed = false;  ///< its requests have been recalled
    std::uint64_t survived = 0;  ///< losses
    tick checks_from = 0;  ///< after a failed check
    std::unique_ptr<question> probe{}, check{};
  };

  std::unique_ptr<question> new_question(std::uint32_t node, void (*resume)(waiting&));
  void on_probe_answer(question& answered);
  void on_report(question& answered);
  bool delays_stop();
  bool defers_stop(const exit_reason& why, tick due);
  void set_alarm();
  void on_alarm();

  cell& group_;
  owner& router_;
  const cell_ptr registry_;  ///< `/coppice.groups`; null: the node has no peers
  placement rules_;
  std::shared_ptr<const group_members> members_;
  std::map<std::uint32_t, host> hosts_;
  std::uint64_t losses_ = 0;
  placement_state published_;
  std::optional<exit_reason> deferred_stop_;
  tick stop_due_ = 0;  ///< see `attachment::defers_stop`
  tick stop_by_ = 0;  ///< the end of the wait for messages; zero: it has not begun
  tick messages_since_ = 0;  ///< the beginning of that wait
  bool may_stop_ = false, has_failed_check_ = false;
  alarm alarm_;
};

}  // namespace coppice::detail
