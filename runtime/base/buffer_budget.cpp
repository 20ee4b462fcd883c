// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

void buffer_budget::account::replace(std::size_t units, pace of_receiver,
                                     std::weak_ptr<buffer_holder> holder) {
  const std::lock_guard lock{budget_->mutex_};
  // `enforce` has already removed a holder that it is releasing.
  const auto old = budget_->holders_.find({pace_, units_, number_});
  if (old != budget_->holders_.end()) budget_->remove(old);
  units_ = units;
  pace_ = of_receiver;
  number_ = budget_->next_number_--;
  if (units > 0) budget_->add({pace_, units_, number_}, std::move(holder));
}

std::shared_ptr<buffer_budget> buffer_budget::of(core& home) {
  node_context& context = context_of(home);
  context.get_or_create(context.buffers);
  return context.buffers;
}

/// The allowance ends where a node refuses requests. The minimum keeps healthy connections open on
/// a node that is full for another reason. The upper bounds leave room for what is not counted yet,
/// such as the copy that a growing buffer needs.
void buffer_budget::set_limits(std::uint64_t limit, std::uint64_t used) {
  limit_ = limit;
  const std::uint64_t others = used - std::min<std::uint64_t>(used, held_);
  const auto room = [&](std::uint64_t node_percent, std::uint64_t own_percent) -> std::size_t {
    if (limit == 0) return unlimited;
    const std::uint64_t target = limit / 100 * node_percent;
    return std::clamp(target - std::min(target, others), limit / 16,
                      std::max(limit / 16, limit / 100 * own_percent));
  };
  allowed_ = room(85, 40);
  exhausted_from_ = room(85, 60);
  maximum_ = room(90, 50);
  maximum_with_readers_ = room(90, 75);
}

void buffer_budget::on_reading(std::uint64_t limit, std::uint64_t used) {
  set_limits(limit, used);
  enforce();
}

void buffer_budget::set_meter(meter of_node) {
  const std::lock_guard lock{meter_mutex_};
  meter_ = std::move(of_node);
}

void buffer_budget::measure_again(std::size_t uncounted_bytes) {
  const std::unique_lock lock{meter_mutex_, std::try_to_lock};
  if (!lock || !meter_) return;
  const auto begin = std::chrono::steady_clock::now();
  if (begin < next_measurement_) return;
  if (const std::uint64_t limit = limit_; const auto used = meter_(limit))
    set_limits(limit, *used - std::min<std::uint64_t>(*used, uncounted_bytes));
  // At most a tenth of the time, unless the thread was preempted.
  const auto took = std::chrono::steady_clock::now() - begin;
  next_measurement_ =
      begin + std::min<std::chrono::nanoseconds>(10 * took, std::chrono::milliseconds{5});
}

bool buffer_budget::make_room(std::size_t bytes) {
  if (held_ + bytes <= allowed_) return true;
  if (bytes > maximum_) measure_again(bytes);  // the last reading may have included them
  if (bytes <= maximum_) release_for(bytes);
  // One large buffer may exceed the allowance, but many must leave room for those that grow.
  return held_ + bytes <= (held_ > allowed_ / 2 + largest_bytes() ? allowed_ : maximum_);
}

std::size_t buffer_budget::largest_bytes() {
  const std::lock_guard lock{mutex_};
  std::size_t units = 0;
  for (const pace of : {pace::moving, pace::unmeasured, pace::unknown}) {
    const auto behind = holders_.lower_bound({of, unlimited, 0});
    if (behind != holders_.begin()) units = std::max(units, std::get<1>(std::prev(behind)->first));
  }
  return units * unit_bytes;
}

void buffer_budget::add(const rank& at, std::weak_ptr<buffer_holder> holder) {
  const auto& [of, units, number] = at;
  holders_.emplace(at, std::move(holder));
  held_ += units * unit_bytes;
  by_pace_.at(static_cast<std::size_t>(of)) += units * unit_bytes;
}

std::weak_ptr<buffer_holder> buffer_budget::remove(holder_map::iterator holder) {
  const auto removed = holders_.extract(holder);
  const auto& [of, units, number] = removed.key();
  held_ -= units * unit_bytes;
  by_pace_.at(static_cast<std::size_t>(of)) -= units * unit_bytes;
  return std::move(removed.mapped());
}

buffer_budget::holder_map::iterator buffer_budget::next_to_release(std::size_t further_bytes) {
  if (held_ + further_bytes <= allowed_ || holders_.empty()) return holders_.end();
  if (held_by(pace::stalled) > 0) return std::prev(holders_.end());
  // Nothing tells whether these are stalled, but their sum does not get this large otherwise.
  if (held_ > allowed_ && held_by(pace::unmeasured) > allowed_ / 2)
    return std::prev(holders_.lower_bound({pace::unknown, 0, 0}));
  const bool is_too_much =
      held_ > maximum_with_readers_ || held_ - held_by(pace::moving) > maximum_;
  return is_too_much ? std::prev(holders_.end()) : holders_.end();
}

void buffer_budget::release_for(std::size_t further_bytes) {
  for (bool is_first = true;; is_first = false) {
    std::unique_lock lock{mutex_};
    const auto next = next_to_release(further_bytes);
    if (next == holders_.end()) return;
    if (is_first) {
      lock.unlock();
      measure_again(further_bytes);
      continue;
    }
    const std::weak_ptr<buffer_holder> chosen = remove(next);
    lock.unlock();
    if (const auto holder = chosen.lock()) holder->release_buffers();
  }
}

}  // namespace coppice::detail
