// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/calendar_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/failure_kind.hpp>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <sstream>

namespace coppice::detail {

namespace {

constexpr std::int64_t never_due = cron_schedule::never;
constexpr std::string_view calendar_marker = "/cron/";

struct cron_field_rule {
  const char* name;
  int low, high;
  std::string_view words{};  ///< of three letters each, from `low` on
};
constexpr std::array<cron_field_rule, 5> cron_rules{
    {{"minute", 0, 59},
     {"hour", 0, 23},
     {"day of the month", 1, 31},
     {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
     {"day of the week", 0, 7, "sunmontuewedthufrisat"}}};

/// -1: it is invalid.
int cron_value(std::string_view text, const cron_field_rule& rule) {
  const auto is_letter = [](char given, char small) { return (given | ' ') == small; };
  for (std::size_t at = 0; at < rule.words.size(); at += 3)
    if (std::ranges::equal(text, rule.words.substr(at, 3), is_letter))
      return rule.low + static_cast<int>(at / 3);
  int value = -1;
  const char* const last = text.data() + text.size();
  const bool is_number = std::from_chars(text.data(), last, value).ptr == last;
  return is_number && value >= rule.low && value <= rule.high ? value : -1;
}

/// 0: it is invalid.
std::uint64_t cron_values(std::string_view list, const cron_field_rule& rule) {
  constexpr auto none = std::string_view::npos;
  for (std::uint64_t bits = 0;; list.remove_prefix(list.find(',') + 1)) {
    const std::string_view item = list.substr(0, list.find(','));
    const std::size_t slash = item.find('/');
    const std::string_view range = item.substr(0, slash);
    const std::size_t dash = range.find('-');
    const int step = slash == none ? 1 : cron_value(item.substr(slash + 1), {"", 1, rule.high + 1});
    const int first = range == "*" ? rule.low : cron_value(range.substr(0, dash), rule);
    int last = range == "*" || slash != none ? rule.high : first;
    if (dash != none) last = cron_value(range.substr(dash + 1), rule);
    if (last == 0 && first > 0 && rule.words.starts_with("sun")) last = rule.high;  // fri-sun
    if (step < 0 || first < 0 || last < first) return 0;
    for (int value = first; value <= last; value += step) bits |= std::uint64_t{1} << value;
    if (item.size() == list.size()) return bits;
  }
}

/// cctz also takes paths and `localtime`, and remembers each name that it has failed to load.
bool is_zone_name(std::string_view name) {
  constexpr std::string_view allowed =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-";
  if (name == "UTC") return true;
  if (name.empty() || name.front() < 'A' || name.front() > 'Z' ||
      name.find_first_not_of(allowed) != std::string_view::npos ||
      name.find("//") != std::string_view::npos)
    return false;
  const char* const folder = ::secure_getenv("TZDIR");
  std::error_code failed;
  return is_regular_file(
      std::filesystem::path{folder && *folder ? folder : "/usr/share/zoneinfo"} / name, failed);
}

constexpr const char* install_zones_advice =
    "install tzdata, and tzdata-legacy for old names such as US/Eastern";

}  // namespace

bool is_zone_installed(std::string_view name) {
  cctz::time_zone loaded;
  return is_zone_name(name) && cctz::load_time_zone(std::string{name}, &loaded);
}

std::string_view missing_zone_of(const stored_message& x) {
  const std::string_view suffix = calendar_suffix_in(x);
  const std::string_view zone = suffix.substr(suffix.rfind(' ') + 1);
  return suffix.empty() || is_zone_installed(zone) ? std::string_view{} : zone;
}

std::string missing_zone_text(std::string_view zone) {
  return "calendar reminders are postponed, because their time zone '" + std::string{zone} +
         "' is missing; " + install_zones_advice;
}

result<cron_schedule> cron_schedule::parse(std::string_view cron, std::string_view zone) {
  constexpr std::size_t longest = 500, shown = 64;
  const auto wrong = [cron](const std::string& why) {
    return invalid_request("the cron expression '" + clipped(cron, shown) + "' " + why);
  };
  if (cron.size() > longest) return wrong("is longer than 500 bytes");
  cron_schedule made;
  std::istringstream text{std::string{cron}};
  std::vector<std::string> words;
  for (std::string word; text >> word;) words.push_back(word);
  if (words.size() != cron_rules.size())
    return wrong("needs five fields: minute, hour, day of the month, month and day of the week");
  for (std::size_t i = 0; i < words.size(); ++i) {
    const cron_field_rule& rule = cron_rules[i];
    made.fields_[i] = {cron_values(words[i], rule), words[i].starts_with('*')};
    if (made.fields_[i].values == 0)
      return wrong(std::string{"has a wrong "} + rule.name + "; use `*` or " +
                   std::to_string(rule.low) + " to " + std::to_string(rule.high) +
                   ", as in `1,3-5` or `*/2`");
  }
  made.fields_[weekday].values |= (made.fields_[weekday].values & 1) << 7;  // Sunday
  if (made.next_after(0) == never_due) return wrong("names a date that does not exist");
  if (is_zone_name(zone) && cctz::load_time_zone(std::string{zone}, &made.zone_)) return made;
  return invalid_request("the time zone '" + clipped(zone, shown) +
                         "' is unknown; use a name such as Europe/Berlin, or " +
                         install_zones_advice);
}

std::optional<cron_schedule> cron_schedule::of(const stored_message& reminder) {
  std::string_view text = calendar_suffix_in(reminder);
  if (text.empty()) return std::nullopt;
  text.remove_prefix(calendar_marker.size());
  const auto parsed = parse(text.substr(0, text.rfind(' ')), text.substr(text.rfind(' ') + 1));
  return parsed ? std::optional{*parsed} : std::nullopt;
}

bool cron_schedule::includes(cctz::civil_day date) const {
  const bool by_day = fields_[day].has(date.day());
  const bool by_weekday = fields_[weekday].has(static_cast<int>(cctz::get_weekday(date)) + 1);
  const bool needs_both = fields_[day].is_wildcard || fields_[weekday].is_wildcard;
  return fields_[month].has(date.month()) &&
         (needs_both ? by_day && by_weekday : by_day || by_weekday);
}

std::int64_t cron_schedule::next_after(std::int64_t time) const {
  // A leap day falls on each day of the week within 40 years.
  constexpr int longest_wait_years = 41, longest_clock_change_minutes = 180;
  using lookup = cctz::time_zone::civil_lookup;
  const auto ms = [](auto x) { return x.time_since_epoch() / std::chrono::milliseconds{1}; };
  const bool follows_clock = fields_[minute].is_wildcard || fields_[hour].is_wildcard;
  const cctz::civil_minute now{
      cctz::convert(std::chrono::sys_seconds{std::chrono::seconds{time / 1'000}}, zone_)};
  std::int64_t repeated = never_due;
  for (auto at = now - longest_clock_change_minutes; at.year() <= now.year() + longest_wait_years;
       ++at) {
    if (const cctz::civil_day date{at}; !includes(date)) {
      at = cctz::civil_minute{date + 1} - 1;
      continue;
    }
    if (!fields_[hour].has(at.hour()) || !fields_[minute].has(at.minute())) continue;
    const lookup found = zone_.lookup(at);
    if (found.kind == lookup::SKIPPED && follows_clock) continue;
    if (const auto first = ms(found.kind == lookup::SKIPPED ? found.trans : found.pre);
        first > time)
      return std::min(first, repeated);
    if (follows_clock && ms(found.post) > time) repeated = std::min(repeated, ms(found.post));
  }
  return repeated;
}

std::string calendar_suffix(std::string_view cron, std::string_view zone) {
  return std::string{calendar_marker}.append(cron).append(" ").append(zone);
}

/// The sender is a group and a key, whose own slashes are escaped.
std::string_view calendar_suffix_in(const stored_message& x) noexcept {
  const std::size_t at = x.from.find(calendar_marker, x.from.find('/') + 1);
  return x.period <= 0 || at == std::string::npos ? "" : std::string_view{x.from}.substr(at);
}

std::int64_t advance_reminder(stored_message& x, std::int64_t due, std::int64_t now) {
  now = std::max(now, due);
  const auto schedule = cron_schedule::of(x);
  const std::int64_t next = schedule ? schedule->next_after(now) : never_due;
  if (!schedule || next == never_due) return due + ((now - due) / x.period + 1) * x.period;
  if (const std::int64_t later = schedule->next_after(next); later != never_due)
    x.period = later - next;
  return next;
}

bool is_too_far_ahead(const stored_message& x, std::int64_t due, std::int64_t now) {
  if (x.period <= 0 || due - now <= 2 * x.period) return false;
  if (calendar_suffix_in(x).empty()) return true;
  const auto schedule = cron_schedule::of(x);
  return schedule && due > schedule->next_after(std::min(schedule->next_after(now), due));
}

}  // namespace coppice::detail
