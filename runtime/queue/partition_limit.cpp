// SPDX-License-Identifier: BSD-3-Clause
// How a partition enforces `queue_spec::most`. The rule for several nodes is `queue_quota`.
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/runtime/queue/partition_private.hpp>

namespace coppice::detail {

namespace {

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

void partition::refresh_quota(const store::record& sizes) {
  std::uint64_t others = 0;
  for (const store::piece& row : sizes.rows) {
    partition_size size;
    read_value(row.value, size);
    if (row.key != names_.size_key()) others += size.messages;
    else if (loader_) quota_->restore_published(size.messages);
  }
  const std::size_t size = schedule_.size() + (loader_ ? loader_->message_count() : 0);
  quota_->refresh(size, others, here_.now());
}

/// Renews the quota when it is used up. Messages wait for that, unless the queue is full.
void partition::watch_quota() {
  if (!quota_ || closed_) return;
  const tick now = here_.now();
  if (const tick next = quota_->next_read(now)) return wake_at(next);
  if (!quota_->begin_read(schedule_.size(), now)) return;
  record_.pause_input(!quota_->is_full());
  look(names_.sizes_question(), [this](const store::record& sizes) {
    quota_->end_read();
    record_.pause_input(false);
    refresh_quota(sizes);
  });
}

void partition::publish_size() {
  if (!quota_) return;
  if (const auto size = quota_->publish(schedule_.size()))
    record_.add_row_to_commit(
        {names_.size_key(), *size == 0 ? std::string{} : row_value(partition_size{*size})});
}

}  // namespace coppice::detail
