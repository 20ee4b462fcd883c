// SPDX-License-Identifier: BSD-3-Clause
// Keeps a partition's commits within what every engine takes. A retry record and a dead letter
// contain their message, and any number of deliveries may fail while one commit is in flight.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>

namespace coppice::detail {

namespace {

constexpr std::size_t max_changed_row_bytes = std::size_t{4} << 20;
/// Counted for each row, so that the number of rows is bounded too.
constexpr std::size_t bytes_per_changed_row = 256;

}  // namespace

/// Lets the partition continue when the rows that have filled a commit are written.
class partition::commit_end final : public deferred_output {
 public:
  explicit commit_end(partition& of) noexcept : of_(of) {}
  void release() noexcept override {
    of_.changed_row_bytes_ = 0;
    of_.wake_at(of_.here_.now() + 1);
  }
  bool outlives() const noexcept override { return false; }

 private:
  partition& of_;
};

/// The count spans commits, so that it needs no knowledge of which commit a row joins. That costs
/// one wait for a commit each time it reaches the limit.
void partition::change_row(store::piece row) {
  early_.on_other_change();
  const bool was_full = is_commit_full();
  changed_row_bytes_ += row.key.size() + row.value.size() + bytes_per_changed_row;
  record_.add_row(std::move(row));
  if (!was_full && is_commit_full()) hold(new commit_end{*this});
}

bool partition::is_commit_full() const noexcept {
  return changed_row_bytes_ > max_changed_row_bytes;
}

void partition::settle_or_postpone(std::unique_ptr<pending_delivery> p, errc code, bool begun,
                                   cause_ptr why) {
  if (code == errc{} || !is_commit_full()) settle(*p, code, begun, why);
  else postponed_.push_back({std::move(p), code, begun, std::move(why)});
}

void partition::settle_postponed() {
  while (!postponed_.empty() && !is_commit_full()) {
    const delivery_outcome next = std::move(postponed_.front());
    postponed_.pop_front();
    settle(*next.delivery, next.code, next.begun, next.why);
  }
}

std::size_t partition::max_foreign_bytes() const {
  constexpr std::size_t room_for_causes = std::size_t{64} << 10;
  return durable_registry::of(here_.home()).max_value_bytes - room_for_causes;
}

}  // namespace coppice::detail
