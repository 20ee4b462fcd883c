// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/relation_set_private.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

/// Fibonacci hashing, because the numbers of related actors often have a constant distance.
std::uint32_t relation_hash(std::uint64_t number) noexcept {
  return static_cast<std::uint32_t>(number * 0x9e37'79b9'7f4a'7c15 >> 32U);
}

void free_relations(relation_set::entry* all, std::uint32_t capacity) noexcept {
  if (!all) return;
  std::destroy_n(all, capacity);
  std::allocator<relation_set::entry>{}.deallocate(all, capacity);
}

}  // namespace

void relation_set::add(cell* who, std::uint32_t incarnation) {
  if (size_ == capacity_) grow();
  entry added{cell_ptr{who}, incarnation, relation_hash(who->number())};
  put(size_++, added);
}

cell* relation_set::find(std::uint64_t number) const noexcept {
  for (std::uint32_t at = first_in_chain(number); at != none; at = entries_[at].next)
    if (entries_[at].who->number() == number) return entries_[at].who.get();
  return nullptr;
}

bool relation_set::erase(const cell* who) noexcept {
  cell_ptr erased;  // it may be the last reference
  for (std::uint32_t at = position_of(who); at != none; at = position_of(who)) {
    unchain(at);
    erased = std::move(entries_[at].who);
    if (at == --size_) continue;
    unchain(size_);
    put(at, entries_[size_]);
  }
  return static_cast<bool>(erased);
}

void relation_set::clear() noexcept {
  size_ = 0;
  free_relations(std::exchange(entries_, nullptr), std::exchange(capacity_, 0));
}

std::uint32_t relation_set::first_in_chain(std::uint64_t number) const noexcept {
  return size_ == 0 ? none : bucket_of(relation_hash(number));
}

std::uint32_t relation_set::position_of(const cell* who) const noexcept {
  std::uint32_t at = who ? first_in_chain(who->number()) : none;
  while (at != none && entries_[at].who.get() != who) at = entries_[at].next;
  return at;
}

void relation_set::put(std::uint32_t position, entry& from) noexcept {
  entry& to = entries_[position];
  to.who = std::move(from.who);
  to.incarnation = from.incarnation;
  to.hash = from.hash;
  to.next = std::exchange(bucket_of(to.hash), position);
}

void relation_set::unchain(std::uint32_t position) noexcept {
  std::uint32_t* link = &bucket_of(entries_[position].hash);
  while (*link != position) link = &entries_[*link].next;
  *link = entries_[position].next;
}

void relation_set::grow() {
  const std::uint32_t capacity = std::max(2 * capacity_, 1U);
  entry* const old = std::exchange(entries_, std::allocator<entry>{}.allocate(capacity));
  capacity_ = capacity;
  std::uninitialized_value_construct_n(entries_, capacity_);
  for (std::uint32_t at = 0; at < size_; ++at) put(at, old[at]);
  free_relations(old, size_);
}

}  // namespace coppice::detail
