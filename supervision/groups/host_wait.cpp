// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/host_wait_private.hpp>

#include <coppice/actors/detail/core.hpp>

#include <string_view>

namespace coppice::detail {

void discard(node* event, dead_letter_reason why, const cell& group) noexcept {
  group.home().dead(why, *event, &group);
  destroy(event);
}

host_wait::~host_wait() {
  if (size_ > 0) group_.home().reserve->settle(this, 0, 0);
}

std::optional<wait_budget::share> host_wait::add(node* event) {
  constexpr std::string_view advice =
      "the messages that wait for a host of the group have reached `mailbox_bytes`, or have used "
      "up the mailbox reserve; see `coppice groups`, and let the senders await replies";
  mailbox_reserve& reserve = *group_.home().reserve;
  if (!bytes.fits(weight_of(*event)) || (size_ >= capacity && !reserve_.admits(group_, *event))) {
    reserve.note_loss(group_, advice);
    group_.home().dead(dead_letter_reason::overflow, *event, &group_, advice);
    destroy(event);
    return std::nullopt;
  }
  if (size_++ == 0) reserve.note_backlog(this, group_);
  return bytes.take(weight_of(*event));
}

void host_wait::remove() noexcept {
  reserve_.settle(--size_, capacity);
  if (size_ == 0) group_.home().reserve->settle(this, 0, 0);
}

}  // namespace coppice::detail
