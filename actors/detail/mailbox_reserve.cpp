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
  const reserve_ledger::verdict verdict = ledger_.judge(list, bytes, home_.clock.now());
  if (verdict == reserve_ledger::verdict::lasting_overload) advice = lasting_overload_advice;
  else if (verdict == reserve_ledger::verdict::used_up) advice = used_up_reserve_advice;
  // What an event owns through a pointer is not counted, and may be far more than its envelope.
  else if (home_.memory >= memory_pressure::high) advice = reserve_memory_advice;
  else return true;
  return false;
}

bool mailbox_reserve::admits(list_id list, const node& x) {
  const std::size_t bytes = bytes_of(x);
  const std::lock_guard lock{mutex_};
  std::string_view unused;
  if (!has_room(list, bytes, unused)) return false;
  ledger_.add(list, bytes, home_.clock.now());
  return true;
}

bool mailbox_reserve::settle(list_id list, std::size_t size, std::size_t capacity) noexcept {
  const std::lock_guard lock{mutex_};
  return ledger_.settle(list, size, capacity, home_.clock.now());
}

}  // namespace coppice::detail
