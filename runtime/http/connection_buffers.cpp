// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/connection_buffers_private.hpp>

#include <coppice/runtime/http/stream.hpp>

#include <numeric>
#include <utility>

namespace coppice::http {

connection_buffers::connection_buffers(std::shared_ptr<detail::buffer_budget> budget,
                                       std::function<void()> close)
    : budget_(std::move(budget)), close_(std::move(close)), account_(budget_) {}

void connection_buffers::set(part which, std::size_t bytes) {
  bytes -= bytes % detail::buffer_budget::unit_bytes;  // so that small messages need no lock
  std::size_t& counted = bytes_[static_cast<std::size_t>(which)];
  if (bytes == counted) return;
  const std::lock_guard lock{mutex_};
  counted = bytes;
  update_account();
}

void connection_buffers::set_pace(detail::pace of_client) {
  if (of_client == pace_) return;
  const std::lock_guard lock{mutex_};
  pace_ = of_client;
  update_account();
}

void connection_buffers::update_account() {
  const std::size_t bytes = is_released_ ? 0 : std::reduce(bytes_.begin(), bytes_.end());
  is_counted_ = bytes > 0;
  account_.set(bytes, pace_, *this);
}

void connection_buffers::attach(std::weak_ptr<stream> records) {
  const std::lock_guard lock{mutex_};
  records_ = std::move(records);
}

void connection_buffers::release_buffers() {
  if (is_released_.exchange(true)) return;
  std::unique_lock lock{mutex_};
  const std::shared_ptr<stream> records = records_.lock();
  lock.unlock();
  close_();
  if (records) records->disconnect();
}

}  // namespace coppice::http
