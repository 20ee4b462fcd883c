// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/metric_registry.hpp>

#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The members of one channel on one node, by key. Thread-safe.
class channel_members {
 public:
  explicit channel_members(metric_series& gauge, std::size_t capacity = 10'000'000)
      : gauge_(gauge), capacity_(capacity) {}

  /// Appends the key's members. The caller sends to them without the lock, which a large fan-out
  /// would otherwise keep from actors that join or exit.
  void copy_members(const std::string& key, std::vector<cell_ptr>& to) const;
  std::size_t key_count() const;

 private:
  friend class channel_memberships;
  struct entry {
    cell* actor;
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
  result<void> add(channel_members& channel, const std::string& key, cell& actor);
  void remove(channel_members& channel, const std::string& key);

 private:
  /// Each position is guarded by its channel's lock.
  std::map<channel_members::joined*, std::size_t> positions_;
};

}  // namespace coppice::detail
