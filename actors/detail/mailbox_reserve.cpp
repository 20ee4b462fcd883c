// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/mailbox_reserve_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/overflow_advice_private.hpp>
#include <coppice/actors/system.hpp>

#include <algorithm>

namespace coppice::detail {

std::uint64_t mailbox_reserve::limit() const noexcept {
  const std::lock_guard lock{mutex_};
  return ledger_.limit();
}

std::uint64_t mailbox_reserve::used() const noexcept {
  const std::lock_guard lock{mutex_};
  return ledger_.used();
}

void mailbox_reserve::set_limit(std::uint64_t bytes) noexcept {
  const std::lock_guard lock{mutex_};
  ledger_.set_limit(bytes);
  has_default_size_ = bytes == system_options{}.mailbox_reserve_bytes;
}

void mailbox_reserve::on_memory_limit(std::uint64_t bytes) noexcept {
  const std::lock_guard lock{mutex_};
  if (has_default_size_ && bytes > 0)
    ledger_.set_limit(std::min(system_options{}.mailbox_reserve_bytes, bytes / 4));
}

bool mailbox_reserve::has_large_burst_ended() noexcept {
  constexpr std::uint64_t large_burst_bytes = std::uint64_t{16} << 20U;
  const std::lock_guard lock{mutex_};
  return ledger_.used() == 0 && ledger_.take_peak() >= large_burst_bytes;
}

std::size_t mailbox_reserve::bytes_of(const node& x) noexcept {
  // A weight is rounded down to whole KiB.
  const std::size_t own =
      x.type->bytes ? x.type->bytes(&x) : (weight_of(x) + std::size_t{1}) * 1'024;
  return (own + block_step - 1) / block_step * block_step + (span_of(x) ? sizeof(trace_span) : 0);
}

bool mailbox_reserve::has_room(list_id list, std::size_t bytes,
                               std::string_view& advice) const noexcept {
  if (ledger_.limit() == 0) return false;
  if (!ledger_.admits(list, bytes)) advice = used_up_reserve_advice;
  // What an event owns through a pointer is not counted, and may be far more than its envelope.
  else if (home_.memory >= memory_pressure::high) advice = reserve_memory_advice;
  else return true;
  return false;
}

void mailbox_reserve::open(list_id list, const cell& owner) {
  if (!ledger_.has_account(list)) ledger_.open(list, {owner.path(), home_.clock.now()});
}

bool mailbox_reserve::admits(list_id list, const cell& owner, const node& x) {
  const std::size_t bytes = bytes_of(x);
  const std::lock_guard lock{mutex_};
  std::string_view unused;
  if (!has_room(list, bytes, unused)) return false;
  open(list, owner);
  ledger_.add(list, bytes);
  return true;
}

void mailbox_reserve::note_backlog(list_id list, const cell& owner) {
  const std::lock_guard lock{mutex_};
  open(list, owner);
}

bool mailbox_reserve::settle(list_id list, std::size_t size, std::size_t capacity) noexcept {
  const std::lock_guard lock{mutex_};
  return ledger_.settle(list, size, capacity);
}

void mailbox_reserve::set_meter(meter of_node) {
  const std::lock_guard lock{meter_mutex_};
  meter_ = std::move(of_node);
  has_meter_ = meter_ != nullptr;
}

bool mailbox_reserve::lacks_memory(std::uint32_t backlog_kib, std::uint32_t kib) {
  constexpr std::uint32_t kib_per_reading = 1'024;
  if (!has_meter_.load(std::memory_order_relaxed) || backlog_kib == 0) return false;
  const std::uint32_t unmeasured = unmeasured_kib_ += kib;
  // An old reading never causes a refusal.
  if (unmeasured < kib_per_reading && backlog_kib < largest_backlog_kib_) return false;
  const std::lock_guard lock{meter_mutex_};
  unmeasured_kib_ = 0;
  largest_backlog_kib_ = meter_ ? meter_() : any_backlog;
  return backlog_kib >= largest_backlog_kib_;
}

void mailbox_reserve::note_loss(const cell& owner, std::string_view advice) noexcept {
  const tick now = home_.clock.now();
  const std::lock_guard lock{mutex_};
  if (now == last_loss_.since && !last_loss_.owner.empty()) return;
  last_loss_ = {owner.path(), now};
  loss_advice_ = advice;
}

std::optional<status_finding> mailbox_reserve::finding() const {
  constexpr tick minute_ms = 60'000;
  const tick now = home_.clock.now();
  const std::lock_guard lock{mutex_};
  if (const auto& [owner, at] = last_loss_; !owner.empty() && now - at < minute_ms)
    return status_finding{"backlog", owner,
                          "one-way messages for " + owner + " are being dropped: " + loss_advice_};
  const reserve_ledger::backlog* const oldest = ledger_.oldest();
  if (!oldest || now - oldest->since < minute_ms) return std::nullopt;
  return status_finding{"backlog", oldest->owner,
                        "a backlog of one-way messages for " + oldest->owner + " has lasted for " +
                            std::to_string((now - oldest->since) / 1'000) +
                            " s: its receiver is too slow, or its group has no host"};
}

bool reserve_share::admits(const cell& owner, const node& x) {
  if (!is_one_way(x) || !owner.home().reserve->admits(this, owner, x)) return false;
  from_ = owner.home().reserve.get();
  return true;
}

}  // namespace coppice::detail
