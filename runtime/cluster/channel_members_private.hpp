// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/cluster/channel_member_private.hpp>

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The members of one channel on one node, by key. Thread-safe.
class channel_members {
 public:
  channel_members(std::shared_ptr<channel_backlog> backlog, metric_series& gauge,
                  std::size_t capacity = 10'000'000)
      : backlog_(std::move(backlog)), gauge_(gauge), capacity_(capacity) {}

  /// Appends the key's members. The caller sends to them without the lock, which a large fan-out
  /// would otherwise keep from actors that join or exit.
  void copy_members(const std::string& key, std::vector<std::shared_ptr<channel_member>>& to) const;
  std::size_t key_count() const;

 private:
  friend class channel_memberships;
  struct entry {
    std::shared_ptr<channel_member> member;
    std::size_t*
        index;  ///< the actor's note of this entry's position, for removal without a search
  };
  struct member_list {
    channel_members* owner;
    std::vector<entry> entries{};
  };
  using joined = std::pair<const std::string, member_list>;

  /// Requires the lock.
  void remove(joined& key, std::size_t index) noexcept;

  const std::shared_ptr<channel_backlog> backlog_;
  metric_series& gauge_;
  const std::size_t capacity_;
  mutable std::mutex mutex_;
  std::unordered_map<std::string, member_list> keys_;
  std::size_t size_ = 0;
};

/// What one incarnation has joined, in all channels. Only for the thread that runs the actor.
class channel_memberships final : public attachment {
 public:
  static constexpr std::size_t capacity = 10'000;

  ~channel_memberships() override;
  bool is_in_use() const noexcept override { return !positions_.empty(); }
  result<void> add(channel_members& channel, const std::string& key, cell& actor);
  void remove(channel_members& channel, const std::string& key);

 private:
  std::shared_ptr<channel_member> member_of(const channel_members& channel, cell& actor);

  std::vector<std::shared_ptr<channel_member>> members_;  ///< one for each channel
  /// Each position is guarded by its channel's lock.
  std::map<channel_members::joined*, std::size_t> positions_;
};

}  // namespace coppice::detail
