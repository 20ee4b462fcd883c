// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/lazy_envelope_private.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/cluster/detail/channel_event.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

class channel_member;

/// The events of one channel that wait in its members' mailboxes on this node. Each is stored and
/// counted once. Envelopes keep this object alive. Thread-safe.
class channel_backlog final : public buffer_holder,
                              public std::enable_shared_from_this<channel_backlog> {
 public:
  struct shared_event : pool_allocated {
    const void* value;
    std::size_t bytes;
    std::atomic<std::size_t> references;
  };
  /// Members that were told together to drop their events, which may be the same ones.
  struct drop_group {
    std::int64_t max_bytes = 0;  ///< all that was counted then
    std::int64_t member_bytes = 0;  ///< the sum over those that have not dropped theirs yet
  };
  using member_list = std::list<std::weak_ptr<channel_member>>;

  channel_backlog(core& home, std::string channel_path, const channel_event_type& carried);

  /// Copies `value`. The copy lives until all its references are released.
  shared_event* share(const void* value, std::size_t references);
  void release(shared_event* event) noexcept;
  /// Has the members with the most bytes drop their events.
  void release_buffers() override;
  std::shared_ptr<drop_group> new_drop_group();
  /// Changes the bytes that members have been told to drop. These no longer count, so that a
  /// blocked member, which cannot drop its events, does not make the others lose theirs.
  void add_dropping(drop_group& group, std::int64_t bytes) noexcept;
  bool is_memory_short() const noexcept {
    return budget->held_bytes() > budget->allowed_bytes() / 2;
  }

  member_list::iterator add(const std::shared_ptr<channel_member>& member);
  void remove(member_list::iterator member) noexcept;
  /// Includes incarnations that have ended, while their events wait for the next one.
  std::vector<std::shared_ptr<channel_member>> members() const;

  const std::string path;
  const channel_event_type type;
  const lazy_node_type record;  ///< of the members' envelopes
  const std::shared_ptr<buffer_budget> budget;
  metric_series& missed;
  /// Rises with each loss that may concern all members.
  std::atomic<std::uint64_t> gaps{0};

 private:
  void count(std::int64_t change) noexcept;
  void update_account() noexcept;

  mutable std::mutex members_mutex_;
  member_list members_;
  std::mutex bytes_mutex_;
  std::int64_t bytes_ = 0;  ///< without the groups' bytes; may be negative during a drop
  buffer_budget::account account_{budget};
};

}  // namespace coppice::detail
