// SPDX-License-Identifier: BSD-3-Clause
// A node's account of failed work, as its status and metrics show it.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace coppice {

void api_view::add_failures(http::node_status& to) const {
  constexpr std::chrono::minutes shown_for{1};
  constexpr std::size_t shown_per_type = 3;
  const detail::tick now = detail::core_of(*of_.home).clock.read();
  for (std::size_t i = 0; i < detail::failure_types.size(); ++i) {
    const auto type = static_cast<detail::failure_type>(i);
    if (type == detail::failure_type::error_reply) continue;  // it concerns only its caller
    std::vector<detail::failure_sample> latest = of_.failures().latest(type);
    latest.resize(std::min(latest.size(), shown_per_type));
    for (const detail::failure_sample& one : latest) {
      const std::chrono::milliseconds ago{std::max<detail::tick>(now - one.at, 0)};
      if (ago > shown_for) break;
      to.failures.push_back({std::string{traits_of(type).name}, one.path,
                             std::string{traits_of(type).headline} + ": " + one.cause, ago});
    }
  }
}

void api_view::add_failures(std::vector<http::metric>& to) const {
  http::metric counts{"coppice_failures_total", "Work that has failed, by kind."};
  for (std::size_t i = 0; i < detail::failure_types.size(); ++i) {
    const auto type = static_cast<detail::failure_type>(i);
    counts.samples.push_back({{{"kind", std::string{traits_of(type).name}}},
                              static_cast<double>(of_.failures().count(type))});
  }
  to.push_back(std::move(counts));

  const auto add_counter = [&to](const char* name, const char* help, std::uint64_t value) {
    to.push_back({name, help});
    to.back().samples.push_back({{}, static_cast<double>(value)});
  };
  add_counter("coppice_unreadable_messages_total",
              "Deliveries that have failed because this build cannot read their messages.",
              of_.failures().unreadable_messages());
  add_counter("coppice_consumer_requests_crashed_total",
              "Requests by the handlers of deliveries that were answered with `crashed`.",
              of_.failures().crashed_requests());

  http::metric starts{"coppice_failing_starts",
                      "Consecutive failed starts of an actor, or the most of any actor in a group.",
                      http::metric_type::gauge};
  for (const auto& streak : of_.failures().failed_starts(detail::core_of(*of_.home).clock.read()))
    starts.samples.push_back(
        {{{"group", streak.last.group}}, static_cast<double>(streak.failures)});
  if (!starts.samples.empty()) to.push_back(std::move(starts));
}

api_view::problem_list api_view::start_problems() const {
  problem_list all;
  for (const auto& streak : of_.failures().failed_starts(detail::core_of(*of_.home).clock.read())) {
    if (streak.failures < detail::failing_starts::problem_threshold) continue;
    const std::string text = "on node " + of_.options.node + ", " + streak.last.path +
                             " has failed to start " + std::to_string(streak.failures) +
                             " times in a row: " + streak.last.cause;
    all.push_back(
        {"start_failing", streak.last.group, detail::escaped(text, detail::escape_style::line)});
  }
  return all;
}

}  // namespace coppice
