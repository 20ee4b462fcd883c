// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/quarantine_private.hpp>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>
#include <tuple>
#include <utility>

namespace coppice::detail {

namespace {

constexpr tick minute_ms = 60'000, hour_ms = 60 * minute_ms, trial_ms = 1'000;
constexpr std::size_t crashes_for_type = 5;

/// Reports with a suspect have their own limit, so that other deaths do not end a quarantine.
constexpr std::array<std::size_t, 3> reports_by_pool{100, 20, 5};
std::size_t pool_of(const death_report& r) {
  return r.has_suspect() ? 0 : r.signal.empty() ? 2 : 1;
}

tick doubled(tick first, std::size_t times, tick longest) {
  return std::min(first << std::min<std::size_t>(times, 10), longest);
}
tick type_refusal_ms(std::size_t openings) { return doubled(minute_ms / 2, openings - 1, hour_ms); }

bool is_same_type(const suspect& a, const suspect& b) {
  return a.group == b.group && a.event == b.event;
}

/// A caller may repeat its request with one child after another, so equal requests stay refused.
bool spares(const quarantine::entry& e, const quarantine::dynamic_child& child) {
  return child.number <= e.last_established &&
         (e.of == quarantine::entry::scope::type || !child.is_asked);
}

}  // namespace

const death_report* quarantine::find(std::uint32_t id) const {
  const auto at = std::find_if(reports_.begin(), reports_.end(),
                               [id](const death_report& r) { return r.id == id; });
  return at == reports_.end() ? nullptr : &*at;
}

bool quarantine::merge(death_report report, tick happened, std::uint64_t last_address) {
  if (!is_within_limits(report)) return false;
  const std::uint32_t id = report.id;
  const std::size_t pool = pool_of(report);
  if (const death_report* const found = find(id)) {
    death_report& known = reports_[static_cast<std::size_t>(found - reports_.data())];
    if ((report.progress & ~known.progress) == 0) return false;
    known.progress |= report.progress;
    if (known.stack.empty()) known.stack = std::move(report.stack);
  } else {
    if (report.number == 0) report.number = reports_.empty() ? 1 : reports_.back().number + 1;
    const auto later = std::find_if(reports_.begin(), reports_.end(), [&](const death_report& r) {
      return std::tie(r.number, r.id) > std::tie(report.number, id);
    });
    reports_.insert(later, std::move(report));
    local_[id] = {happened, last_address};
    evict_for(pool);
  }
  derive_entries();
  return local_.contains(id);
}

bool quarantine::has_entry(const std::string& group) const {
  return std::ranges::any_of(entries_, [&group](const entry& e) { return e.what.group == group; });
}

void quarantine::note_dynamic(const std::string& group) {
  if (has_entry(group) && dynamic_groups_.insert(group).second) derive_entries();
}

void quarantine::evict_for(std::size_t pool) {
  const auto is_in_pool = [pool](const death_report& r) { return pool_of(r) == pool; };
  if (std::cmp_less_equal(std::count_if(reports_.begin(), reports_.end(), is_in_pool),
                          reports_by_pool[pool]))
    return;
  const auto oldest = std::find_if(reports_.begin(), reports_.end(), is_in_pool);
  local_.erase(oldest->id);
  reports_.erase(oldest);
}

std::size_t quarantine::release(std::optional<std::uint32_t> report) {
  const std::size_t before = entries_.size();
  std::set<std::uint32_t> ended;
  for (const entry& e : entries_)
    if (!report || std::find(e.reports.begin(), e.reports.end(), *report) != e.reports.end())
      ended.insert(e.reports.begin(), e.reports.end());
  for (death_report& r : reports_)
    if (report ? ended.contains(r.id) : r.has_suspect()) r.progress |= death_report::released;
  derive_entries();
  return before - std::min(before, entries_.size());
}

bool quarantine::finish_trials(tick now) {
  bool any = false;
  for (death_report& r : reports_) {
    std::optional<tick>& trial = local_.at(r.id).trial;
    if (!trial || now < *trial + trial_ms) continue;
    trial.reset();
    r.progress |= death_report::trial_passed;
    any = true;
  }
  if (any) derive_entries();
  return any;
}

const quarantine::entry* quarantine::refusal_of(const suspect& x, tick now, bool begins,
                                                std::optional<dynamic_child> receiver) {
  std::vector<std::uint32_t> on_trial;
  for (const entry& e : entries_) {
    if (e.of == entry::scope::type ? !is_same_type(e.what, x) : e.what != x) continue;
    if (e.of == entry::scope::message && x.payload == 0) continue;
    if (receiver && spares(e, *receiver)) continue;
    if (now < e.until || (e.of == entry::scope::type && is_on_trial(e, now))) return &e;
    if (e.of != entry::scope::message && begins) on_trial.push_back(e.reports.back());
  }
  for (const std::uint32_t id : on_trial) {
    if (x.is_connection()) local_.at(id).trial_connection_until = now + minute_ms;
    else local_.at(id).trial = now;
  }
  return nullptr;
}

bool quarantine::is_on_trial(const entry& e, tick now) const {
  const local_times& times = local_.at(e.reports.back());
  return times.trial || now < times.trial_connection_until;
}

void quarantine::on_trial_connection_ended(const suspect& x, tick now) {
  for (const entry& e : entries_) {
    local_times& times = local_.at(e.reports.back());
    if (e.what == x && times.trial_connection_until != 0) times.trial = now;
  }
}

// ---- from reports to entries --------------------------------------------------------------------

void quarantine::derive_entries() {
  entries_.clear();
  std::map<std::tuple<std::string, std::string, std::uint64_t>, std::vector<const death_report*>>
      by_place;
  for (const death_report& r : reports_) {
    if (r.build != build_ || !r.has_suspect() || r.has(death_report::released)) continue;
    if (r.blamed.is_connection() || (!add_to_entry(r) && !r.blamed.event.empty()))
      by_place[{r.blamed.group, r.blamed.event, r.place}].push_back(&r);
  }
  std::erase_if(entries_, [this](const entry& e) {
    return e.of == entry::scope::start && find(e.reports.back())->has(death_report::trial_passed);
  });
  std::erase_if(dynamic_groups_, [this](const std::string& group) { return !has_entry(group); });
  for (entry& e : entries_) {
    e.until = end_of_refusal(e);
    // The second crash begins a message's last refusal.
    e.last_established = local_.at(e.reports[e.reports.size() > 1 ? 1 : 0]).last_address;
    e.is_broad = e.what.payload != 0 && dynamic_groups_.contains(e.what.group);
  }
  for (const auto& [place, all] : by_place) add_type_entry(all);
}

/// Returns whether its suspect has crashed a process before. A first report may lack the payload's
/// hash. Messages of that type are then hashed before their handlers, so the second one has it.
bool quarantine::add_to_entry(const death_report& r) {
  const suspect& x = r.blamed;
  const bool is_start = x.event.empty();
  for (entry& e : entries_) {
    if (!is_same_type(e.what, x) || e.what.key != x.key || (!is_start && x.payload == 0)) continue;
    if (e.what.payload != x.payload &&
        (e.what.payload != 0 || find(e.reports.back())->place != r.place))
      continue;
    e.what = x;
    e.reports.push_back(r.id);
    return true;
  }
  entries_.push_back({is_start ? entry::scope::start : entry::scope::message, x, {r.id}});
  return false;
}

tick quarantine::end_of_refusal(const entry& e) const {
  const std::size_t crashes = e.reports.size();
  tick since = time_of(e.reports.back());
  if (e.of == entry::scope::start)
    return since + stagger_ +
           (crashes == 1 ? first_hold_ms : doubled(hour_ms, crashes - 2, 24 * hour_ms));
  if (crashes > 1) return forever;
  // Suspects take their second chances one after the other, so that most nodes stay up.
  for (const entry& other : entries_)
    if (other.reports.size() > 1 && is_same_type(other.what, e.what))
      since = std::max(since, time_of(other.reports.back()));
  return since + stagger_ + first_hold_ms;
}

/// Replays the circuit breaker of one place, at which each of these reports has another message.
void quarantine::add_type_entry(const std::vector<const death_report*>& at_one_place) {
  constexpr tick simultaneous_ms = 5'000, probation_ms = 10 * minute_ms;
  // The client of a dynamic child has to reconnect between its crashes, which takes longer.
  const suspect& blamed = at_one_place.front()->blamed;
  const tick window_ms =
      blamed.is_connection() || dynamic_groups_.contains(blamed.group) ? probation_ms : minute_ms;
  std::size_t openings = 0, last = 0;
  std::size_t first = 0;  // the report that began the present refusal
  for (std::size_t i = crashes_for_type - 1; i < at_one_place.size(); ++i) {
    const auto since = [&](std::size_t earlier) {
      return std::abs(at_one_place[i]->at_ms - at_one_place[earlier]->at_ms);
    };
    if (openings > 0 && since(last) <= type_refusal_ms(openings) + probation_ms)
      openings += since(last) > simultaneous_ms ? 1 : 0;
    else if (since(i + 1 - crashes_for_type) <= window_ms) openings = 1;
    else continue;
    if (first == 0 || at_one_place[last]->has(death_report::trial_passed)) first = i;
    last = i;
  }
  const death_report& opener = *at_one_place[last];
  if (openings == 0 || opener.has(death_report::trial_passed)) return;
  entry refused{entry::scope::type,
                {opener.blamed.group, {}, opener.blamed.event},
                {},
                time_of(opener.id) + stagger_ + type_refusal_ms(openings)};
  refused.last_established = local_.at(at_one_place[first]->id).last_address;
  refused.is_broad = true;
  for (std::size_t i = 0; i <= last; ++i) refused.reports.push_back(at_one_place[i]->id);
  entries_.push_back(std::move(refused));
}

}  // namespace coppice::detail
