// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/memory/checkpoint_state_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Each move during an outage adds one. If a dropped one was written, the instance restarts.
constexpr std::size_t max_lineage_ids = 1'000;

void add_id(std::vector<std::uint64_t>& to, std::uint64_t id) {
  std::erase(to, id);
  if (to.size() == max_lineage_ids) to.pop_back();
  to.push_back(id);
}

}  // namespace

void checkpoint_state::inherit(checkpoint_lineage from, tick now) {
  lineage_ = std::move(from);
  is_known_ = true;
  has_conflict_ = lineage_.ids.empty();  // only a read tells the version
  if (lineage_.is_behind) due_at_ = std::max<tick>(now, 1);
}

void checkpoint_state::on_change(tick now) noexcept {
  if (due_at_ == 0 && is_known_) due_at_ = std::max(now + period_, earliest_due_);
}

void checkpoint_state::hurry(tick now) noexcept {
  if (due_at_ != 0) due_at_ = std::clamp<tick>(now, 1, due_at_);
  retry_at_ = 0;
}

void checkpoint_state::on_release(bool is_kept, tick now) noexcept {
  if (step_ == step::snapshot) {
    step_ = step::none;
    due_at_ = std::max<tick>(now, 1);
  }
  if (!is_kept) due_at_ = 0;
}

checkpoint_lineage checkpoint_state::hand_over(std::uint64_t id) {
  is_sent_ = true;
  checkpoint_lineage passed = lineage_;
  passed.is_behind = is_behind() || wants_check_ || lineage_.has_lost || step_ != step::none;
  if (is_behind() && !passed.ids.empty()) add_id(passed.ids, id);
  passed.needs_tombstone = passed.needs_tombstone || (passed.version == 0 && passed.ids.size() > 1);
  return passed;
}

void checkpoint_state::resume() noexcept {
  is_sent_ = false;
  next_id_ = 0;
  wants_check_ = wants_check_ || lineage_.has_lost;
}

checkpoint_state::step checkpoint_state::next(tick now) const noexcept {
  if (step_ != step::none || now < retry_at_) return step::none;
  if (wants_load_ || has_conflict_) return step::read;
  if (due_at_ != 0 && now >= due_at_) return step::snapshot;
  return wants_check_ ? step::check : step::none;
}

tick checkpoint_state::next_due() const noexcept {
  if (step_ != step::none) return 0;
  if (wants_load_ || has_conflict_ || wants_check_) return retry_at_;
  return due_at_ == 0 ? 0 : std::max(due_at_, retry_at_);
}

void checkpoint_state::begin(step what) noexcept {
  step_ = what;
  if (what != step::snapshot) wants_check_ = false;
}

std::uint64_t checkpoint_state::next_id(std::uint64_t unused) noexcept {
  if (next_id_ == 0) next_id_ = std::max(unused, checkpoint_lineage::no_header + 1);
  return next_id_;
}

bool checkpoint_state::begin_write(std::uint64_t id) {
  due_at_ = 0;
  const bool is_needed = id != checkpoint_lineage::no_state || lineage_.ids != std::vector{id};
  step_ = is_needed ? step::write : step::none;
  if (!is_needed) return false;
  wants_check_ = false;
  add_id(lineage_.ids, id);
  return true;
}

void checkpoint_state::on_reply(std::uint64_t version, bool is_deleted, tick now) {
  const bool is_write = std::exchange(step_, step::none) == step::write;
  has_conflict_ = version == 0;
  if (!is_write) return;
  if (has_conflict_) {
    due_at_ = std::max<tick>(now, 1);
    return;
  }
  lineage_.version = is_deleted ? 0 : version;
  lineage_.ids.erase(lineage_.ids.begin(), lineage_.ids.end() - 1);
  lineage_.has_lost = false;
  if (!is_sent_) next_id_ = 0;
}

void checkpoint_state::on_failure(tick now) noexcept {
  const step failed = std::exchange(step_, step::none);
  retry_at_ = now + std::min(period_, longest_retry_ms);
  if (failed == step::check) wants_check_ = true;
  if (failed == step::snapshot || failed == step::write) due_at_ = now + period_;
}

checkpoint_state::verdict checkpoint_state::on_read(std::uint64_t version, std::uint64_t id) {
  const std::vector<std::uint64_t>& ids = lineage_.ids;
  const bool is_start = std::exchange(wants_load_, false);
  // The successor may have erased the state, and may not know this node's writes.
  const bool is_own = is_sent_
                          ? id != checkpoint_lineage::no_state && std::ranges::contains(ids, id)
                          : !is_start && (ids.empty() || std::ranges::contains(ids, id));
  step_ = step::none;
  has_conflict_ = false;
  lineage_.has_lost = !is_start && (lineage_.has_lost || !is_own);
  if (!is_own) due_at_ = 0;
  if (is_sent_ && !is_own) return verdict::keep;
  if (!is_sent_) next_id_ = 0;
  is_known_ = true;
  lineage_.version = version;
  lineage_.ids = {id};
  return is_own ? verdict::keep : verdict::restore;
}

bool checkpoint_state::is_older_than(const checkpoint_lineage& other,
                                     bool has_recovered) const noexcept {
  if (other.has_lost) return false;
  return lineage_.has_lost ? other.version >= lineage_.version
                           : has_recovered && other.version > lineage_.version;
}

bool checkpoint_state::is_behind() const noexcept {
  return due_at_ != 0 || has_conflict_ || step_ == step::write;
}

bool checkpoint_state::is_stored() const noexcept {
  return is_behind() || std::ranges::any_of(lineage_.ids, [](std::uint64_t id) {
           return id != checkpoint_lineage::no_state;
         });
}

}  // namespace coppice::detail
