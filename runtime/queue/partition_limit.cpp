// SPDX-License-Identifier: BSD-3-Clause
// How a partition enforces `queue_spec::most`. The rule for several nodes is `queue_quota`.
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/runtime/queue/partition_private.hpp>

namespace coppice::detail {

namespace {

/// How often a partition of a full queue checks for room.
constexpr tick full_poll_ms = 250;

/// Stored: fields are appended.
struct partition_size {
  std::uint64_t messages = 0;
};

}  // namespace

/// Counts one more message, unless the queue is full.
bool partition::take_room() {
  const std::uint64_t here = limiter_->messages++;
  if (quota_ ? quota_->admits(schedule_.size()) : here < limiter_->spec.most) return true;
  --limiter_->messages;
  return false;
}

store::look partition::sizes_question() const {
  const std::string folder = base_.substr(0, base_.size() - record_.key().size() - 1) + 'z';
  return {{}, queue_lanes, folder + '/', folder + '0'};
}

void partition::refresh_quota(const store::record& sizes) {
  const std::string own = sizes_question().from + record_.key();
  std::uint64_t others = 0;
  for (const store::piece& row : sizes.rows) {
    partition_size size;
    read_value(row.value, size);
    if (row.key != own) others += size.messages;
    else if (loader_) published_ = size.messages;
  }
  const std::size_t size = schedule_.size() + (loader_ ? loader_->message_count() : 0);
  quota_->refresh(size, others);
  full_until_ = quota_->admits(size) ? 0 : here_.now() + full_poll_ms;
}

/// Renews the quota when it is used up. Messages wait for that, unless the queue is full.
void partition::watch_quota() {
  if (!quota_ || reading_sizes_ || closed_) return;
  if (full_until_ > here_.now()) return wake_at(full_until_);
  if (full_until_ == 0 && quota_->admits(schedule_.size())) return;
  reading_sizes_ = true;
  record_.pause_input(full_until_ == 0);
  look(sizes_question(), [this](const store::record& sizes) {
    reading_sizes_ = false;
    record_.pause_input(false);
    refresh_quota(sizes);
  });
}

void partition::publish_size() {
  const std::uint64_t size = quota_ ? quota_->published(schedule_.size()) : 0;
  if (std::exchange(published_, size) == size) return;
  record_.add_row_to_commit({sizes_question().from + record_.key(),
                             size == 0 ? std::string{} : row_value(partition_size{size})});
}

}  // namespace coppice::detail
