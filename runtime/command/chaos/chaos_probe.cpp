// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/chaos/chaos_probe.hpp>

#include <coppice/runtime/command/shell_command.hpp>

#include <algorithm>
#include <utility>

namespace coppice::command::chaos {

probe_loop::probe_loop(std::string command, std::chrono::milliseconds timeout)
    : command_(std::move(command)),
      timeout_(timeout),
      thread_([this](const std::stop_token& stop) { loop(stop); }) {}

probe_loop::reading probe_loop::read() const {
  const std::lock_guard lock{mutex_};
  return reading_;
}

void probe_loop::reset() {
  const std::lock_guard lock{mutex_};
  reading_.outages.reset();
}

void probe_loop::loop(const std::stop_token& stop) {
  constexpr std::chrono::milliseconds interval{100};
  constexpr std::size_t kept_bytes = 300;
  for (; !stop.stop_requested(); std::this_thread::sleep_for(interval)) {
    std::string output;
    const auto keep_end = [&output](std::string_view more) {
      output += more;
      if (output.size() > kept_bytes) output.erase(0, output.size() - kept_bytes);
    };
    const auto started = std::chrono::steady_clock::now();
    const std::string failure =
        run_in_shell({command_, timeout_, keep_end, [&stop] { return stop.stop_requested(); }});
    std::replace(output.begin(), output.end(), '\n', ' ');
    output.erase(output.find_last_not_of(' ') + 1);
    const std::lock_guard lock{mutex_};
    reading_.outages.record(started, std::chrono::steady_clock::now(), failure.empty());
    if (!failure.empty()) reading_.last_failure = failure + (output.empty() ? "" : ": " + output);
  }
}

}  // namespace coppice::command::chaos
