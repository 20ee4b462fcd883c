// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/detail/entry_type.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// One node's copy of a registry, by node and by key, and what each follower has not been told.
/// Pure.
///
/// A *source* is a node, numbered from 0 in the order of `add_source`. The caller chooses the
/// *handle* that identifies a value within its source.
class entry_table {
  struct key_state;
  using keyed = std::pair<const std::string, key_state>;

 public:
  struct record {
    listed_ptr value;
    std::uint64_t stamp = 0;  ///< see `sweep`

   private:
    friend class entry_table;
    keyed* key_ = nullptr;
    std::uint64_t position_ = 0;  ///< rises with each value that the table gets
    record *older_ = nullptr, *newer_ = nullptr;  ///< with the same key
  };
  using records = std::map<std::uint64_t, record>;

  /// One follower of one key. It must not move while it follows.
  class follow {
   public:
    const std::string& key() const noexcept { return key_->first; }
    /// The memory of the removed values that it has not been told of.
    std::size_t held_bytes() const noexcept { return held_bytes_; }

   private:
    friend class entry_table;
    keyed* key_ = nullptr;
    std::size_t index_ = 0;  ///< among the key's followers
    std::uint64_t number_ = 0;
    std::uint64_t seen_ = 0;  ///< a `position_`
    bool is_woken_ = false;
    std::uint64_t first_removal_ = 0;  ///< that it has not been told of; 0: none
    std::size_t held_bytes_ = 0;
  };

  /// What the caller has to do after a change.
  struct effects {
    std::vector<follow*> woken;  ///< each gets a notice, and is not listed again until `take`
    std::vector<listed_ptr> released;  ///< their destruction may run a program's code
  };

  /// `memory`: the sum in which the lists of removals count.
  explicit entry_table(std::atomic<std::size_t>& memory);
  ~entry_table();
  entry_table(const entry_table&) = delete;
  entry_table& operator=(const entry_table&) = delete;

  std::size_t add_source(std::string node);
  /// Replaces the value with that handle. If that has the same id, only its stamp changes.
  void put(std::size_t source, std::uint64_t handle, keyed_value added, std::uint64_t stamp = 0);
  void remove(std::size_t source, std::uint64_t handle);
  /// Looks at up to `count` values from `handle` on, and removes those with a stamp below `stamp`.
  /// Advances `handle`, and returns false at the source's end.
  bool sweep(std::size_t source, std::uint64_t stamp, std::uint64_t& handle, std::size_t count);

  void add_follower(follow& added, const std::string& key);
  void remove_follower(follow& removed);
  /// The changes since the last call, in no particular order.
  entry_changes take(follow& of);
  effects take_effects() noexcept;
  /// Meanwhile, the woken followers are not listed.
  void hold_notices(bool on) noexcept { holds_notices_ = on; }

  /// In no particular order.
  std::vector<listed_ptr> find(const std::string& key) const;
  const records& of(std::size_t source) const noexcept { return sources_[source].values; }
  std::size_t size() const noexcept { return size_; }
  std::size_t key_count() const noexcept;
  /// The followers that keep removed values alive, oldest first.
  const std::map<std::uint64_t, follow*>& holders() const noexcept { return holders_; }

  static void sort(std::vector<listed_ptr>& values);

 private:
  struct removal {
    listed_ptr value;
    std::uint64_t position = 0;  ///< of its record
    std::size_t untold = 0;  ///< followers
  };
  /// With its node in the map.
  static constexpr std::size_t removal_bytes = sizeof(removal) + 5 * sizeof(void*);
  struct key_state {
    /// By number, for all followers. Null: there are none.
    std::unique_ptr<std::map<std::uint64_t, removal>> removals;
    record* newest = nullptr;
    std::size_t size = 0;
    std::vector<follow*> followers;
    std::size_t woken = 0;  ///< of those
  };
  class key_index;
  struct source_state {
    std::string node;
    records values{};
  };

  void link(record& added, std::string key);
  void unlink(record& removed);
  void wake(follow& changed);
  std::vector<listed_ptr> take_removed(follow& of);
  void erase_if_unused(keyed& key);

  std::atomic<std::size_t>& memory_;
  std::deque<source_state> sources_;
  const std::unique_ptr<key_index> keys_;
  std::map<std::uint64_t, follow*> holders_;
  effects effects_;
  std::size_t size_ = 0;
  std::uint64_t last_position_ = 0, last_follower_ = 0, last_removal_ = 0;
  bool holds_notices_ = false;
};

}  // namespace coppice::detail
