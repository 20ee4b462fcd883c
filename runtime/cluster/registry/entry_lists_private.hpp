// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/registry/entry_list_private.hpp>
#include <coppice/runtime/cluster/registry/entry_memory_private.hpp>
#include <coppice/runtime/config/limits.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

/// A registry as an operator sees it.
struct registry_view {
  std::string path;
  std::size_t entries = 0, own_entries = 0;
  std::vector<std::string> problems{};  ///< one for each peer that lacks entries of this node
};

/// The registries of one actor system by path, and the limits that they share. Thread-safe.
class entry_lists {
 public:
  static constexpr std::size_t capacity = 1'000;
  /// A follower is *stalled* once its notice has waited for this long.
  static constexpr tick stalled_after_ms = 2'000;

  entry_lists() = default;
  ~entry_lists();
  entry_lists(const entry_lists&) = delete;
  entry_lists& operator=(const entry_lists&) = delete;

  static entry_lists& of(core& home);

  /// Creates the list at its first use.
  result<std::shared_ptr<entry_list>> open(const cell& address, const entry_type& type);
  /// The actor of the registry at this path. Null: there is none.
  cell_ptr receiver_at(const std::string& path) const;
  std::vector<registry_view> views() const;
  /// The actor `/coppice.registries`, which the first call starts.
  template <class F>
  cell_ptr messenger(const F& start) {
    const std::lock_guard lock{mutex_};
    if (!messenger_) messenger_ = start();
    return messenger_;
  }

  // ---- once a list is open ----
  const entry_memory& memory() const { return memory_.value(); }
  /// Whether so many further bytes fit, if necessary after evicting followers. Call it without
  /// any list's lock.
  bool make_room(std::size_t bytes, entry_memory::use of);

  /// Those of the node, or else the defaults.
  const coppice::wire::limits& limits() const noexcept { return limits_; }
  std::size_t max_addresses() const noexcept { return limits_.remote_addresses / 2; }
  /// Counts the actors that an own value refers to. False, without a change: there would be more
  /// than `max_addresses` in all registries, and peers could then not resolve some of them.
  bool replace_addresses(std::span<const cell* const> removed, std::span<const cell* const> added);

 private:
  std::vector<std::shared_ptr<entry_list>> lists() const;
  void evict_followers(std::size_t bytes, entry_memory::use of);

  std::optional<entry_memory> memory_;
  coppice::wire::limits limits_;
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<entry_list>> all_;
  cell_ptr messenger_;
  std::mutex addresses_mutex_;
  std::unordered_map<const cell*, std::uint32_t> addresses_;
};

/// A sentence, or nothing for `none`.
std::string describe(const entry_sync::problem& with_peer);

}  // namespace coppice::detail
