// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/trace/export_queue_private.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

namespace {

/// As OTLP/HTTP specifies under "Retryable Response Codes".
bool is_retryable(unsigned status) noexcept {
  return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

}  // namespace

bool export_queue::add(const span_record& x, tick now) {
  if (waiting_.size() + in_flight_ >= max_spans) {
    ++counts_.dropped;
    return false;
  }
  if (waiting_.empty()) first_added_ = now;
  waiting_.push_back(x);
  return waiting_.size() == 1 || waiting_.size() == batch_spans;
}

std::optional<tick> export_queue::next_due() const noexcept {
  if (waiting_.empty()) return std::nullopt;
  return std::max(retry_at_, first_added_ + (waiting_.size() < batch_spans ? batch_delay_ms : 0));
}

std::vector<span_record> export_queue::take_batch() {
  in_flight_ = std::min(waiting_.size(), batch_spans);
  const auto end = waiting_.begin() + static_cast<std::ptrdiff_t>(in_flight_);
  std::vector<span_record> batch(std::make_move_iterator(waiting_.begin()),
                                 std::make_move_iterator(end));
  waiting_.erase(waiting_.begin(), end);
  return batch;
}

void export_queue::on_reply(std::vector<span_record> batch, unsigned status, std::uint64_t rejected,
                            tick now, std::int64_t retry_after_seconds, std::uint32_t random) {
  in_flight_ = 0;
  if (is_retryable(status)) {
    backoff_ = std::clamp(2 * backoff_, first_backoff_ms, max_backoff_ms);
    retry_at_ =
        now + std::max(backoff_ - random % (backoff_ / 2),
                       1'000 * std::clamp<tick>(retry_after_seconds, 0, max_retry_after_seconds));
    waiting_.insert(waiting_.begin(), std::make_move_iterator(batch.begin()),
                    std::make_move_iterator(batch.end()));
    return;
  }
  backoff_ = retry_at_ = 0;
  const std::uint64_t size = batch.size();
  const std::uint64_t lost = status / 100 == 2 ? std::min(rejected, size) : size;
  counts_.dropped += lost;
  counts_.exported += size - lost;
}

void export_queue::drop_all() noexcept {
  counts_.dropped += waiting_.size();
  waiting_.clear();
}

}  // namespace coppice::detail
