// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/key_sweep_private.hpp>

#include <coppice/runtime/base/clock_rules_private.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

namespace coppice::detail {

namespace {

std::string expiry_key_at(std::int64_t wall) { return key_at_time(std::string{expiry_root}, wall); }

/// The rows are written together, and with others if the change still fits an etcd transaction.
void add_unguarded(std::vector<store::piece> rows, std::vector<store::change>& to) {
  constexpr std::size_t rows_per_change = 50;
  // No record has this key, so the change has only rows.
  if (to.empty() || to.back().seen != 0 || to.back().pieces.size() + rows.size() > rows_per_change)
    to.push_back({'x' + std::to_string(to.size()), 0, {}});
  std::ranges::move(rows, std::back_inserter(to.back().pieces));
}

/// Returns how many of the expired rows `x/` the step has room for.
std::size_t fill_step(std::span<const store::piece> expired, std::size_t max_keys,
                      key_sweep::step& step) {
  constexpr std::size_t max_records = 256;
  std::size_t taken = 0;
  for (; taken < expired.size() && step.keys < max_keys && step.records.size() < max_records;
       ++taken) {
    const store::piece& row = expired[taken];
    const expiry_row listed{row.key};
    ++step.keys;
    if (listed.lists_record()) {
      step.records.push_back(row.key);
      continue;
    }
    std::vector<std::string> names;
    read_value(row.value, names);
    step.keys += names.size();
    if (!listed.name.empty()) names.push_back(key_at_time(std::string{listed.name}, listed.time));
    std::vector<store::piece> rows;
    rows.reserve(names.size() + 1);
    for (const std::string& name : names)
      rows.push_back({std::string{key_root}.append(listed.path) + name, {}});
    rows.push_back({row.key, {}});
    add_unguarded(std::move(rows), step.deletions);
  }
  return taken;
}

}  // namespace

key_sweep::key_sweep(tick max_interval, std::uint32_t seed)
    : max_interval_(std::min(max_interval, longest_interval_ms)), random_(seed) {}

tick key_sweep::patience() {
  const auto extra = static_cast<tick>(random_()) % (most_patience_ms - least_patience_ms);
  return std::min(least_patience_ms + extra, max_interval_);
}

/// Until a vacuum, PostgreSQL visits all deleted rows in a range, and etcd visits a whole range
/// whatever the limit. So the range is narrow while keys expire. An occasional read from the start
/// finds the rows that were committed late, or that a store has got back by losing commits.
store::look key_sweep::question(const conditions& at, std::uint32_t max_keys) {
  constexpr tick restart_interval_ms = 60'000, short_horizon_ms = 10'000;
  if (at.now >= restart_at_ || at.wall < asked_at_.wall) {
    cursor_ = expiry_root;
    restart_at_ = at.now + std::min(restart_interval_ms, max_interval_);
  }
  if (clock_settles_at_ == 0)
    clock_settles_at_ = at.now + std::min(clock_rules::settling_time, max_interval_);
  asked_at_ = at;
  max_keys_ = max_keys;
  horizon_ = at.wall + (had_expired_keys_ ? short_horizon_ms : longest_interval_ms);
  return {{}, max_keys_ + 1, cursor_, expiry_key_at(horizon_)};
}

void key_sweep::choose_role(const std::string& oldest, bool has_expired, const conditions& at) {
  const bool has_rival = !oldest_.empty() && (oldest.empty() || oldest > oldest_);
  constexpr std::int64_t tolerated_lag_ms = 60'000;
  const std::int64_t lag = has_expired ? asked_at_.wall - time_in_key(oldest, expiry_root) : 0;
  const bool is_losing_ground = lag > std::max(std::exchange(lag_, lag), tolerated_lag_ms);
  if ((has_rival && !is_losing_ground) || !has_expired) take_over_at_ = 0;
  // A machine that boots with its clock ahead sees a long backlog until NTP corrects the clock.
  const bool is_plausible = lag <= clock_rules::plausible_age || at.now >= clock_settles_at_;
  // The clock is checked after it was read, and by then it may have been corrected.
  const bool may_delete = at.is_clock_trusted && is_plausible && at.wall >= asked_at_.wall;
  const bool has_turn = is_sweeping_ ? !has_rival : take_over_at_ != 0 && at.now >= take_over_at_;
  is_sweeping_ = may_delete && (has_turn || !at.has_other_writers);
  if (is_sweeping_) take_over_at_ = 0;
  else if (has_expired && take_over_at_ <= at.now) take_over_at_ = at.now + patience();
}

key_sweep::step key_sweep::take(const std::vector<store::piece>& rows, const conditions& at) {
  const std::string first_unexpired = expiry_key_at(asked_at_.wall);
  const auto expired = static_cast<std::size_t>(
      std::ranges::lower_bound(rows, first_unexpired, {}, &store::piece::key) - rows.begin());
  const auto key_of = [&](std::size_t i) { return i < rows.size() ? rows[i].key : std::string{}; };
  const auto due_of = [&](std::size_t i) {
    const std::int64_t expiry = i < rows.size() ? time_in_key(rows[i].key, expiry_root) : horizon_;
    return asked_at_.now + (expiry - asked_at_.wall);
  };
  had_expired_keys_ = expired > 0;
  choose_role(key_of(0), had_expired_keys_, at);

  step next;
  const std::size_t taken =
      fill_step(std::span{rows}.first(is_sweeping_ ? expired : 0), max_keys_, next);
  next.due = due_of(0);
  oldest_ = key_of(taken);
  if (had_expired_keys_) cursor_ = rows.front().key;
  end_of_page_ = taken > 0 ? rows[taken - 1].key + '\0' : cursor_;
  // A reply may have been cut short, so only an unexpired row or an empty reply ends the work.
  const bool may_have_more = taken > 0 && (taken < expired || expired == rows.size());
  next.due_afterwards = due_of(may_have_more ? std::min(taken, expired - 1) : taken);
  if (may_have_more) return next;
  if (take_over_at_ != 0) next.wait = take_over_at_ - at.now;
  else next.wait = std::max<tick>(next.due_afterwards - at.now, 0) + shortest_interval_ms;
  // A record may be listed again for any later time.
  if (!next.records.empty()) next.wait = shortest_interval_ms;
  next.wait = std::min(next.wait, max_interval_);
  return next;
}

/// An actor does not list its record again, so the row may go only together with the replies.
void key_sweep::sweep_record(const std::string& listed, const store::record& found,
                             std::vector<store::change>& to) const {
  const expiry_row row{listed};
  recent_replies replies;
  const std::optional<std::string_view> rest = split_record(found.value, replies);
  std::vector<store::piece> rows{{listed, {}}};
  if (rest && replies.listed_at != 0 && row.name == name_of_listed_record(replies.listed_at)) {
    if (replies.expiry < asked_at_.wall)
      return to.push_back({row.record(), found.version, std::string{*rest}, false, rows});
    rows.push_back({expiry_row_key(replies.expiry, row.path, row.name), row_value(done{})});
  }
  add_unguarded(std::move(rows), to);
}

tick key_sweep::on_failure() {
  restart_at_ = 0;
  return patience();
}

}  // namespace coppice::detail
