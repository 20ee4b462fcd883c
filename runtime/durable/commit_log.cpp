// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/commit_log.hpp>

namespace coppice::detail {

void commit_log::add(commit_id stored) { confirmed_.push_back(stored); }

bool commit_log::has_only(std::uint64_t writer) const noexcept {
  return std::all_of(confirmed_.begin(), confirmed_.end(),
                     [writer](const commit_id& x) { return x.writer == writer; });
}

bool commit_log::contains(const commit_id& x) const noexcept {
  return std::find(confirmed_.begin(), confirmed_.end(), x) != confirmed_.end();
}

/// 0: none is known.
std::uint64_t commit_log::last_number_of(std::uint64_t writer) const noexcept {
  const auto at = std::find_if(confirmed_.begin(), confirmed_.end(),
                               [writer](const commit_id& x) { return x.writer == writer; });
  return at == confirmed_.end() ? 0 : at->number;
}

/// The commits of other writers than the pending commit's.
std::size_t commit_log::others() const noexcept {
  return static_cast<std::size_t>(
      std::count_if(confirmed_.begin(), confirmed_.end(),
                    [this](const commit_id& x) { return x.writer != pending_.writer; }));
}

/// How many of them the pending commit displaces.
std::size_t commit_log::surplus() const noexcept {
  return pending_.writer == 0 ? 0 : std::max(others() + 1, max_writers) - max_writers;
}

void commit_log::confirm() {
  if (pending_.writer == 0) return;
  std::size_t kept = 0;
  confirmed_.push_back(pending_);  // makes room, and is skipped as a commit of the pending writer
  for_each([&](const commit_id& x) { confirmed_[kept++] = x; });
  confirmed_.resize(kept);
  pending_ = {};
}

commit_log::verdict commit_log::judge(const commit_log* found,
                                      std::chrono::milliseconds age) const noexcept {
  if (pending_.writer == 0) return verdict::not_written;
  if (!found) return verdict::unknown;
  if (found->contains(pending_)) return verdict::written;
  bool has_predecessor = false;
  for (const commit_id& x : found->confirmed_) {
    // A store that has gone back in time has earlier commits than the known ones.
    if (contains(x) || x.number < last_number_of(x.writer)) has_predecessor = true;
    // An earlier attempt was written although the store refused its repetition, as a full one does.
    else if (x.writer == pending_.writer) return verdict::unknown;
  }
  // Whatever removes a commit from the log also removes those before it.
  if (has_predecessor) return verdict::not_written;
  const bool may_be_removed = found->confirmed_.size() >= max_writers || age >= retention;
  return may_be_removed ? verdict::unknown : verdict::not_written;
}

}  // namespace coppice::detail
