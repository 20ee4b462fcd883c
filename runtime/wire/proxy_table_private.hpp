// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::wire {

/// The proxies for actors of one other node, by their paths and numbers there. A peer may name as
/// many of its actors as it likes: to find one takes hardly longer however many there are. Not
/// thread-safe, the owner locks.
///
/// A *pinned* proxy represents the actor of one number permanently. Any other represents the actor
/// that has the path: which number that is may be found out later, and changes.
class proxy_table {
 public:
  using cell_ptr = detail::cell_ptr;

  /// So many, with paths of so many bytes together.
  proxy_table(std::size_t most, std::size_t most_path_bytes) noexcept
      : most_(most), most_path_bytes_(most_path_bytes) {}

  /// The proxy for an actor, of several always the same. `number` zero: for the actor that has the
  /// path. One of which the number is not known has this one from now on.
  cell_ptr find(std::string_view path, std::uint64_t number, bool pinned) const;
  /// Whether there is room for one more in a share of the table: 2 is half of it.
  bool has_room(std::string_view path, bool pinned, std::size_t share = 1) const;
  void add(const cell_ptr& proxy);
  /// The table's own reference. Empty: it is not in it any more.
  cell_ptr take(const detail::cell& proxy);
  std::vector<cell_ptr> take_pinned();
  std::vector<cell_ptr> take_all();

  /// All that represent the actor of that number; zero: those of which it is not known.
  std::vector<cell_ptr> standing_for(std::string_view path, std::uint64_t number) const;
  /// All that are not pinned and have this path.
  std::vector<cell_ptr> bound_to(std::string_view path) const;
  std::vector<cell_ptr> all() const;
  std::size_t size() const noexcept { return by_path_.size() + pinned_.size(); }

  template <class F>
  bool any_of(F&& f) const {
    for (const auto& [path, x] : by_path_)
      if (f(*x)) return true;
    for (const auto& [where, x] : pinned_)
      if (f(*x)) return true;
    return false;
  }

 private:
  using place = std::pair<std::string_view, std::uint64_t>;  ///< path and number
  const std::size_t most_, most_path_bytes_;
  std::size_t path_bytes_ = 0;
  // The keys are the paths that the proxies themselves hold. No hashes: a peer could choose numbers
  // that fall together.
  std::multimap<std::string_view, cell_ptr> by_path_;
  std::map<place, cell_ptr> pinned_;
};

}  // namespace coppice::wire
