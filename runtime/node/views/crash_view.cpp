// SPDX-License-Identifier: BSD-3-Clause
// A node's crash reports, quarantine and overdue handlers, as its API and metrics show them.
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

namespace coppice {

namespace {

constexpr std::size_t frames_shown = 5, handlers_shown = 16;

using detail::death_report;

/// The latest report of each node.
std::map<std::string, const death_report*> last_crashes(const std::vector<death_report>& all) {
  std::map<std::string, const death_report*> last;
  for (const death_report& r : all)
    if (!r.signal.empty()) last[r.node] = &r;
  return last;
}

/// The other entries only await a trial.
std::size_t count_refusing(const detail::crash_registry::snapshot& seen) {
  return static_cast<std::size_t>(
      std::count_if(seen.entries.begin(), seen.entries.end(),
                    [&seen](const auto& e) { return e.until > seen.now; }));
}

}  // namespace

detail::crash_registry& api_view::crash_registry() const {
  return cluster_shell_access::of(*of_.nodes).crashes();
}

http::crash_listing api_view::crashes() {
  constexpr const char* scopes[] = {"message", "type", "start"};
  const auto seen = crash_registry().read();
  http::crash_listing all;
  for (const death_report& r : seen.reports)
    if (!r.signal.empty())
      all.reports.push_back({detail::report_name(r.id), r.node, r.signal, r.actor, r.blamed.key,
                             r.event, labelled_headline_of(r), r.at_ms,
                             r.has(death_report::resolved), stack_of(r),
                             detail::sanitised_label(r.label)});
  for (const detail::quarantine::entry& e : seen.entries) {
    all.quarantine.push_back({detail::report_name(e.reports.back()), scopes[static_cast<int>(e.of)],
                              e.what.group, e.what.key, e.what.event, e.reports.size()});
    if (e.until != detail::quarantine::forever)
      all.quarantine.back().trial_in_ms = std::max<detail::tick>(e.until - seen.now, 0);
  }
  return all;
}

result<std::uint64_t> api_view::release_quarantine(const std::string& report) {
  std::optional<std::uint32_t> id;
  for (const death_report& r : crash_registry().read().reports)
    if (detail::report_name(r.id) == report) id = r.id;
  if (!id && !report.empty())
    return error{errc::not_found, "there is no crash report " + detail::shortened(report) +
                                      "; `coppice quarantine` lists the entries"};
  const std::uint64_t ended = crash_registry().release(id);
  if (const result<void> saved = of_.crashes->publish(); !saved)
    return error{
        errc::failed, "it is released, but may return after a restart", {}, saved.error().why()};
  return ended;
}

void api_view::add_crashes(http::node_status& to) const {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto seen = crash_registry().read();
  for (const auto& [node, r] : last_crashes(seen.reports))
    if (const auto age = now - std::chrono::milliseconds{r->at_ms}; age < std::chrono::days{1})
      to.last_crashes.push_back(
          "crash report " + detail::report_name(r->id) + ": " + labelled_headline_of(*r) + ", " +
          std::to_string(std::max(age, {}) / std::chrono::minutes{1}) + " min ago" +
          detail::short_stack(stack_of(*r), "\n    ", frames_shown));
}

void api_view::add_crashes(problem_list& to) const {
  if (const std::size_t entries = count_refusing(crash_registry().read()))
    to.push_back(
        {"quarantine",
         {},
         "entries in the quarantine: " + std::to_string(entries) + "; see `coppice quarantine`"});
  for (const detail::overdue_handler& h : of_.crashes->overdue())
    if (to.size() < handlers_shown)
      to.push_back({"overdue_handler",
                    {},
                    "on node " + of_.options.node + ", " + headline_of(h) +
                        detail::short_stack(h.stack, "\n    ", frames_shown)});
}

void api_view::add_crashes(std::vector<http::metric>& to) const {
  constexpr auto gauge = http::metric_type::gauge;
  const auto seen = crash_registry().read();
  http::metric last{"coppice_last_crash_timestamp_seconds",
                    "When each node's process last left a crash report, in seconds since 1970.",
                    gauge};
  for (const auto& [node, r] : last_crashes(seen.reports))
    last.samples.push_back({{{"member", node}}, static_cast<double>(r->at_ms) / 1'000});
  if (last.samples.empty()) last.samples.push_back({{{"member", crash_registry().own().node}}, 0});
  to.push_back(std::move(last));
  to.push_back(http::metric::of("coppice_quarantine_entries",
                                "Messages, types and actors that the quarantine refuses.", gauge,
                                static_cast<double>(count_refusing(seen))));
  to.push_back(http::metric::of(
      "coppice_quarantine_refused_total", "Messages and starts that the quarantine has refused.",
      http::metric_type::counter,
      static_cast<double>(of_.failures().count(detail::failure_type::quarantine))));
  to.push_back(
      http::metric::of("coppice_overdue_handlers",
                       "Handlers that have outlived their requests and keep their threads.", gauge,
                       static_cast<double>(of_.crashes->overdue().size())));
}

}  // namespace coppice
