// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

void buffer_budget::account::replace(std::size_t units, std::weak_ptr<buffer_holder> holder) {
  const std::lock_guard lock{budget_->mutex_};
  // `enforce` has already removed a holder that it is releasing.
  if (budget_->holders_.erase({units_, number_}) > 0) budget_->held_ -= units_ * unit_bytes;
  units_ = units;
  if (units == 0) return;
  number_ = budget_->next_number_--;
  budget_->holders_.emplace(std::pair{units_, number_}, std::move(holder));
  budget_->held_ += units_ * unit_bytes;
}

std::shared_ptr<buffer_budget> buffer_budget::of(core& home) {
  node_context& context = context_of(home);
  context.get_or_create(context.buffers);
  return context.buffers;
}

/// Buffers may fill the node to 75 %, where it passivates idle durable actors but loses no state.
/// The minimum keeps healthy connections open on a node that is full for another reason. The
/// maximum leaves room for the copy that a growing buffer needs.
void buffer_budget::on_reading(std::uint64_t limit, std::uint64_t used) {
  const std::uint64_t target = limit / 4 * 3, others = used - std::min<std::uint64_t>(used, held_);
  allowed_ = limit == 0 ? std::numeric_limits<std::size_t>::max()
                        : std::clamp(target - std::min(target, others), limit / 16, limit / 5 * 2);
  enforce();
}

void buffer_budget::enforce() {
  while (held_ > allowed_) {
    std::unique_lock lock{mutex_};
    if (held_ <= allowed_) return;
    const auto largest = holders_.extract(std::prev(holders_.end()));
    held_ -= largest.key().first * unit_bytes;
    lock.unlock();
    if (const auto holder = largest.mapped().lock()) holder->release_buffers();
  }
}

}  // namespace coppice::detail
