// SPDX-License-Identifier: BSD-3-Clause
// Messages beyond a mailbox's capacity. They wait in the lane like all others. Only a sender that
// has found the mailbox full comes here, and a receiver after each slice while `uses_reserve` is
// set.
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/detail/overflow_advice_private.hpp>

#include <algorithm>
#include <mutex>

namespace coppice::detail {

/// A program cannot choose the capacity of a group's or a guard's own mailbox.
bool cell::has_elastic_mailbox() const noexcept {
  return policy_ == overflow::reject && (capacity_ == cell_options{}.capacity || type_->forwards);
}

lane::outcome cell::push_beyond_capacity(node* x, lane::outcome why,
                                         std::string_view& advice) noexcept {
  using enum lane::outcome;
  if (why == full && has_elastic_mailbox()) why = push_into_reserve(x, advice);
  if (why != put) why = push_beside_returned(x, why);
  if (why == put || admits_own_message(x, why)) return put;
  if (why != full && why != heavy) return why;
  if (advice.empty()) advice = overflow_advice(*this, why);
  if (has_elastic_mailbox()) home().reserve->note_loss(*this, advice);
  return why;
}

lane::outcome cell::push_into_reserve(node* x, std::string_view& advice) noexcept {
  using enum lane::outcome;
  mailbox_reserve& reserve = *home().reserve;
  const std::uint32_t weight = weight_of(*x);
  const std::size_t bytes = mailbox_reserve::bytes_of(*x);
  if (weight > 0 && !put_on(weight)) return heavy;
  std::unique_lock lock{reserve.mutex_};
  lane::outcome outcome = full;
  if (reserve.has_room(this, bytes, advice)) {
    // A mailbox that is still full after this mark needs further slices, which will see the mark.
    marks_.fetch_or(uses_reserve, std::memory_order_relaxed);
    outcome = lane_.push(x, true, capacity_);
    if (outcome == full) {
      outcome = lane_.push_unlimited(x);
      if (outcome == put || outcome == wake) {
        reserve.open(this, *this);
        reserve.ledger_.add(this, bytes);
      }
    }
  }
  lock.unlock();
  if (outcome == wake) schedule_for_event();
  else if (outcome != put) take_off(weight);
  return outcome == wake ? put : outcome;
}

void cell::admit(node* x) noexcept {
  using enum lane::outcome;
  lane::outcome outcome = push(x);
  if (outcome == full || outcome == heavy || outcome == shed) {
    const std::uint32_t weight = weight_of(*x);
    weight_.fetch_add(weight, std::memory_order_relaxed);
    outcome = lane_.push_unlimited(x);
    if (outcome == wake) return schedule_for_event();
    if (outcome != put) take_off(weight);
  }
  if (outcome != put) refused(x, outcome);
}

/// Any thread.
void cell::settle_reserve() noexcept {
  if (!(marks_.load(std::memory_order_relaxed) & uses_reserve)) return;
  mailbox_reserve& reserve = *home().reserve;
  const std::lock_guard lock{reserve.mutex_};
  if (lane_.is_saturated() || reserve.ledger_.settle(this, depth(), capacity_)) return;
  marks_.fetch_and(static_cast<std::uint8_t>(~uses_reserve), std::memory_order_relaxed);
}

std::uint32_t cell::messages_in_reserve() const noexcept {
  if (!(marks_.load(std::memory_order_relaxed) & uses_reserve)) return 0;
  const std::lock_guard lock{home().reserve->mutex_};
  return static_cast<std::uint32_t>(home().reserve->ledger_.messages(this));
}

std::uint32_t cell::waiting_messages() const noexcept {
  const std::uint32_t burst = lane_.is_saturated() ? capacity_ + messages_in_reserve() : 0;
  return std::max(depth(), burst) + postponed_count();
}

/// The postponed messages have returned to the mailbox.
void cell::take_over_reserve(reserve_share& postponed) noexcept {
  if (!postponed.is_in_use()) return;
  {
    const std::lock_guard lock{home().reserve->mutex_};
    home().reserve->ledger_.transfer(&postponed, this);
    marks_.fetch_or(uses_reserve, std::memory_order_relaxed);
  }
  postponed.settle(0, capacity_);
  settle_reserve();
}

}  // namespace coppice::detail
