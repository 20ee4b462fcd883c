// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_buffer_private.hpp>

#include <algorithm>

namespace coppice::detail {

bool key_buffer::has_room(const node& x, std::uint32_t mailbox_kib) const noexcept {
  const std::uint32_t kib = weight_of(x);
  return items_.size() < capacity && (kib == 0 || kib_ == 0 || kib_ + kib <= mailbox_kib);
}

bool key_buffer::may_precede(const request& x) const noexcept {
  const auto sender_of = [](const request& r) {
    return r.remote && r.mark() ? r.mark()->from : "";
  };
  return std::ranges::any_of(items_, [&](const moving_item& each) {
    return !each.message || each.message->type->kind != node_kind::request ||
           sender_of(*static_cast<const request*>(each.message)) == sender_of(x);
  });
}

bool key_buffer::fill(node* x) {
  if (placeholders_.empty() || x->type->kind != node_kind::request) return false;
  const call_mark* const mark = static_cast<request*>(x)->mark();
  if (!mark) return false;
  const auto place = placeholders_.extract({std::string{mark->from}, mark->number});
  if (!place) return false;
  *place.mapped() = {.message = x};
  kib_ += weight_of(*x);
  return true;
}

void key_buffer::add(moving_item x) {
  if (x.message) kib_ += weight_of(*x.message);
  const auto added = items_.insert(items_.end(), std::move(x));
  if (added->kind == moved_kind::placeholder) placeholders_[{added->name, added->number}] = added;
}

void key_buffer::add_older(node* first) {
  for (const auto newer = items_.begin(); first;) {
    kib_ += weight_of(*first);
    items_.insert(newer, {.message = std::exchange(first, std::exchange(first->next, nullptr))});
  }
}

moving_item key_buffer::take_first() {
  moving_item first = std::move(items_.front());
  items_.pop_front();
  if (first.message) kib_ -= weight_of(*first.message);
  if (first.kind == moved_kind::placeholder) placeholders_.erase({first.name, first.number});
  return first;
}

moving_items key_buffer::take_all() {
  placeholders_.clear();
  kib_ = 0;
  return std::exchange(items_, {});
}

}  // namespace coppice::detail
