// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/actor_session_private.hpp>
#include <coppice/runtime/wire/proxy_table_private.hpp>

#include <utility>

namespace coppice::wire {

namespace {

/// A path has a second number once its actor has been deleted and another one started there. So
/// many at a time, each referred to by somebody, are made up.
constexpr std::size_t most_of_one_path = 64;

const remote_address& at(const cell_ptr& proxy) { return **address_of(*proxy); }

std::uint64_t number_of(const cell_ptr& proxy) {
  return at(proxy).number.load(std::memory_order_relaxed);
}

}  // namespace

cell_ptr proxy_table::find(std::string_view path, std::uint64_t number, bool pinned) const {
  const auto [first, last] = by_path_.equal_range(path);
  if (number == 0) {
    for (auto i = first; i != last; ++i)
      if (!at(i->second).gone) return i->second;
    return {};
  }
  // There may be one by path and one by ref: what comes of an actor is always given to the same.
  const auto exact = pinned_.find({path, number});
  if (pinned && exact != pinned_.end()) return exact->second;
  cell_ptr unknown;
  for (auto i = first; i != last; ++i) {
    const std::uint64_t known = number_of(i->second);
    if (known == number) return i->second;
    if (known == 0 && !at(i->second).asked && !unknown) unknown = i->second;
  }
  if (exact != pinned_.end()) return exact->second;
  // It represents whichever actor is found there, and that is this one.
  if (unknown) (*address_of(*unknown))->number.store(number, std::memory_order_relaxed);
  return unknown;
}

bool proxy_table::has_room(std::string_view path, bool pinned, std::size_t share) const {
  return size() < most_ / share && path_bytes_ + path.size() <= most_path_bytes_ / share &&
         (pinned || by_path_.count(path) < most_of_one_path);
}

void proxy_table::add(const cell_ptr& proxy) {
  const remote_address& where = at(proxy);
  path_bytes_ += where.path.size();
  if (where.pinned) pinned_.emplace(place{where.path, number_of(proxy)}, proxy);
  else by_path_.emplace(where.path, proxy);
}

cell_ptr proxy_table::take(const cell& proxy) {
  const remote_address& where = **address_of(proxy);
  cell_ptr own;
  if (where.pinned) {
    const auto found = pinned_.find({where.path, where.number.load(std::memory_order_relaxed)});
    if (found == pinned_.end() || found->second.get() != &proxy) return {};
    own = std::move(found->second);
    pinned_.erase(found);
  } else {
    const auto [first, last] = by_path_.equal_range(where.path);
    auto found = first;
    while (found != last && found->second.get() != &proxy) ++found;
    if (found == last) return {};
    own = std::move(found->second);
    by_path_.erase(found);
  }
  path_bytes_ -= where.path.size();
  return own;
}

std::vector<cell_ptr> proxy_table::take_pinned() {
  std::vector<cell_ptr> taken;
  taken.reserve(pinned_.size());
  for (auto& [where, x] : pinned_) {
    path_bytes_ -= where.first.size();
    taken.push_back(std::move(x));
  }
  pinned_.clear();
  return taken;
}

std::vector<cell_ptr> proxy_table::take_all() {
  std::vector<cell_ptr> taken = all();
  by_path_.clear();
  pinned_.clear();
  path_bytes_ = 0;
  return taken;
}

std::vector<cell_ptr> proxy_table::standing_for(std::string_view path, std::uint64_t number) const {
  std::vector<cell_ptr> found;
  const auto [first, last] = by_path_.equal_range(path);
  for (auto i = first; i != last; ++i)
    if (number_of(i->second) == number) found.push_back(i->second);
  if (const auto exact = pinned_.find({path, number}); exact != pinned_.end())
    found.push_back(exact->second);
  return found;
}

std::vector<cell_ptr> proxy_table::bound_to(std::string_view path) const {
  std::vector<cell_ptr> found;
  const auto [first, last] = by_path_.equal_range(path);
  for (auto i = first; i != last; ++i) found.push_back(i->second);
  return found;
}

std::vector<cell_ptr> proxy_table::all() const {
  std::vector<cell_ptr> everyone;
  everyone.reserve(size());
  for (const auto& [path, x] : by_path_) everyone.push_back(x);
  for (const auto& [where, x] : pinned_) everyone.push_back(x);
  return everyone;
}

}  // namespace coppice::wire
