// SPDX-License-Identifier: BSD-3-Clause
// A node's degraded modes and overloaded receivers, as its API shows and changes them.
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace coppice {

namespace {

http::override_row as_override_row(const detail::mode_override& o) {
  return {o.name, std::string{detail::setting_name(o.setting)}, o.stamp};
}

/// A stamp at the end of its range would leave none for later commands.
std::uint64_t highest_plausible_stamp(const std::vector<detail::mode_override>& known) {
  const auto in_a_year = std::chrono::system_clock::now() + std::chrono::years{1};
  auto highest =
      static_cast<std::uint64_t>(in_a_year.time_since_epoch() / std::chrono::microseconds{1});
  for (const detail::mode_override& o : known) highest = std::max(highest, o.stamp + 1);
  return std::min(highest, detail::mode_overrides::max_stamp);
}

std::vector<std::string> overloaded_paths(const detail::metric_registry& metrics) {
  constexpr std::size_t max_paths = 100;
  std::vector<std::string> paths;
  for (const detail::metric_reading& reading : metrics.read()) {
    if (reading.name != "coppice_overloaded") continue;
    for (const detail::metric_reading::sample& s : reading.samples)
      if (s.value > 0 && !s.labels.empty() && paths.size() < max_paths)
        paths.push_back(s.labels.front().second);
  }
  return paths;
}

}  // namespace

http::mode_report api_view::modes() {
  detail::core& home = detail::core_of(*of_.home);
  http::mode_report report;
  for (const detail::mode_status& m : detail::mode_registry::of(home).all())
    report.modes.push_back(
        {m.name, m.on, std::string{detail::setting_name(m.setting)}, m.cause, m.since});
  for (const detail::mode_override& o : cluster_shell_access::of(*of_.nodes).modes().overrides())
    report.overrides.push_back(as_override_row(o));
  report.overloaded = overloaded_paths(home.metrics);
  return report;
}

result<http::override_outcome> api_view::set_mode(const http::override_row& wanted) {
  constexpr std::chrono::milliseconds save_timeout{3'000};  // below the command's deadline
  const std::optional<detail::mode_setting> setting = detail::parse_mode_setting(wanted.set);
  if (!setting)
    return error{errc::invalid,
                 "`set` must be on, off or auto, not " + detail::shortened(wanted.set)};
  if (wanted.stamp >
      highest_plausible_stamp(cluster_shell_access::of(*of_.nodes).modes().overrides()))
    return error{errc::invalid, "`stamp` is more than a year ahead of this node's clock: omit it"};
  const result<detail::mode_override> made =
      cluster_shell_access::of(*of_.nodes)
          .modes()
          .set(wanted.mode, *setting, std::chrono::system_clock::now(),
               wanted.stamp == 0 ? std::nullopt : std::optional{wanted.stamp});
  if (!made) return made.error();
  http::override_outcome outcome{as_override_row(*made)};
  const auto declared = detail::mode_registry::of(detail::core_of(*of_.home)).all();
  outcome.declared = std::any_of(declared.begin(), declared.end(),
                                 [&](const auto& m) { return m.name == wanted.mode; });
  if (const result<void> saved = of_.saved_modes->flush(save_timeout); !saved)
    outcome.not_saved = to_string(saved.error().why());
  return outcome;
}

}  // namespace coppice
