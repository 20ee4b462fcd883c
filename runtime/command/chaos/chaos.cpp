// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/chaos/chaos.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/chaos/chaos_faults.hpp>
#include <coppice/runtime/command/chaos/chaos_probe.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/command/shell_command.hpp>
#include <coppice/runtime/command/stop_signals.hpp>

#include <signal.h>

#include <algorithm>
#include <iomanip>
#include <list>
#include <ostream>
#include <thread>

namespace coppice::command::chaos {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

std::string time_since(steady_clock::time_point then) {
  return duration_text(std::chrono::duration_cast<milliseconds>(steady_clock::now() - then));
}

/// Such a fault delays requests instead of failing them.
bool is_silent(const fault& f) { return f.lasts.count() > 0; }

/// Functions that return a string return why the run has failed; empty if it goes on.
class chaos_run {
 public:
  chaos_run(const cluster_config& config, up_client& up, const run_options& options,
            const terminal& to)
      : config_(config), up_(up), options_(options), to_(to) {}

  std::string play();
  std::size_t injected() const noexcept { return injected_; }

 private:
  std::string play(const plan_step& step);
  std::string wait_until(steady_clock::time_point time) const;
  std::string await_recovery(const std::list<injected_fault>& faults);
  std::string why_unhealthy(const std::list<injected_fault>& faults);
  std::string why_abort() const;
  std::string run_check() const;
  void timeline(steady_clock::time_point at, const std::string& text) const;

  const cluster_config& config_;
  up_client& up_;
  const run_options& options_;
  const terminal& to_;
  std::optional<probe_loop> probe_;
  bool has_begun_ = false;  ///< the service was healthy once
  steady_clock::time_point begin_ = steady_clock::now();
  std::size_t injected_ = 0;
};

void chaos_run::timeline(steady_clock::time_point at, const std::string& text) const {
  const auto time = std::chrono::duration_cast<milliseconds>(at - begin_);
  to_.out << std::setw(10) << duration_text(time) << "  " << text << std::endl;
}

std::string chaos_run::why_abort() const {
  if (stop_signals::received() != 0) return "interrupted";
  if (!probe_ || !has_begun_) return {};
  const probe_loop::reading now = probe_->read();
  if (now.outages.longest() <= options_.gap) return {};
  return "the probe has failed for more than " + duration_text(options_.gap) + " (" +
         now.last_failure + ')';
}

std::string chaos_run::wait_until(steady_clock::time_point time) const {
  for (;; std::this_thread::sleep_for(milliseconds{10})) {
    std::string why = why_abort();
    if (!why.empty() || steady_clock::now() >= time) return why;
  }
}

std::string chaos_run::why_unhealthy(const std::list<injected_fault>& faults) {
  up_.refresh();
  for (const injected_fault& each : faults)
    if (std::string missing = each.still_missing(); !missing.empty()) return missing;
  if (std::string missing = missing_members(config_); !missing.empty()) return missing;
  const std::vector<std::string>& nodes = options_.plan.nodes;
  std::vector<node_row> rows = up_.survey().rows;
  // `coppice scale` may remove an optional node meanwhile.
  std::erase_if(rows, [&nodes](const node_row& row) {
    return row.absent || std::find(nodes.begin(), nodes.end(), row.name) == nodes.end();
  });
  for (const node_row& row : rows)
    if (!row.degraded.empty()) return row.name + ": " + row.degraded.front();
  return what_is_missing(rows);
}

std::string chaos_run::await_recovery(const std::list<injected_fault>& faults) {
  const auto since = steady_clock::now();
  for (;;) {
    if (std::string why = wait_until(steady_clock::now() + milliseconds{30}); !why.empty())
      return why;
    if (!up_.is_running()) return "`coppice up` has exited";
    std::string missing = why_unhealthy(faults);
    if (missing.empty() && probe_)
      if (const auto now = probe_->read(); !now.outages.passes_since(since))
        missing = "the probe has not passed (" + now.last_failure + ')';
    if (missing.empty()) return {};
    if (steady_clock::now() - since > options_.recovery)
      return "not healthy after " + duration_text(options_.recovery) + ": " + missing;
  }
}

std::string chaos_run::play(const plan_step& step) {
  // Faults that call the nodes' API come before those that take nodes down.
  std::vector<fault> ordered = step.faults;
  std::stable_partition(ordered.begin(), ordered.end(), [](const fault& f) {
    return f.kind == fault_kind::cut || f.kind == fault_kind::actor;
  });
  const auto at = steady_clock::now();
  std::list<injected_fault> faults;
  std::string text, why;
  milliseconds lasts{0};
  up_.refresh();
  for (const fault& next : ordered) {
    const auto done = faults.emplace_back(config_, up_, next).inject();
    text += (text.empty() ? "" : ", ") + faults.back().text();
    if (!done) {
      why = "the fault could not be injected: " + sentence(done.error());
      break;
    }
    ++injected_;
    lasts = std::max(lasts, next.lasts);
  }
  const auto ends = steady_clock::now() + lasts;
  if (why.empty()) why = wait_until(ends);
  if (why.empty()) why = await_recovery(faults);
  text += why.empty() ? ": recovered after " + time_since(ends) : ": " + why;
  if (why.empty() && probe_) {
    if (const milliseconds outage = probe_->read().outages.longest(); outage.count() > 0)
      text += "; the probe failed for " + duration_text(outage);
    if (std::ranges::any_of(step.faults, is_silent))
      text += "; the longest wait was " + duration_text(probe_->read().outages.longest_wait());
    why = why_abort();
    probe_->reset();
  }
  timeline(at, text);
  return why;
}

std::string chaos_run::run_check() const {
  const auto at = steady_clock::now();
  const std::string failure =
      run_in_shell({options_.check, options_.check_timeout,
                    [this](std::string_view text) { to_.out << text << std::flush; },
                    [] { return stop_signals::received() != 0; }});
  timeline(at, failure.empty() ? "the check has passed" : "the check has failed: " + failure);
  return failure.empty() ? failure : "the check has failed (" + failure + ')';
}

std::string chaos_run::play() {
  if (!options_.probe.empty()) probe_.emplace(options_.probe, options_.gap);
  if (const std::string why = await_recovery({}); !why.empty())
    return "before the first fault, " + why;
  if (probe_) probe_->reset();
  has_begun_ = true;
  begin_ = steady_clock::now();
  for (const plan_step& step : make_plan(options_.plan)) {
    std::string why = wait_until(begin_ + step.at);
    if (why.empty()) why = await_recovery({});
    if (why.empty()) why = play(step);
    if (!why.empty()) return why;
  }
  std::string why = wait_until(begin_ + options_.plan.duration);
  if (why.empty()) why = await_recovery({});
  probe_.reset();
  return why.empty() && !options_.check.empty() ? run_check() : why;
}

}  // namespace

int execute(const cluster_config& config, up_client& up, const run_options& options,
            const terminal& to) {
  const stop_signals signals{SIGINT, SIGTERM};
  chaos_run run{config, up, options, to};
  const std::string why = run.play();
  const std::string faults =
      std::to_string(run.injected()) + (run.injected() == 1 ? " fault" : " faults");
  if (why.empty()) {
    to.out << "PASSED: recovered from " << faults << ", seed " << options.plan.seed << std::endl;
    return 0;
  }
  if (stop_signals::received() != 0)
    to.err << "Interrupted after " << faults << "; none is still in effect.\n";
  else to.err << "FAILED after " << faults << ": " << why << '\n';
  to.err << "To repeat the run: " << options.repeat << std::endl;
  return stop_signals::received() != 0 ? 128 + stop_signals::received() : exit_failed;
}

}  // namespace coppice::command::chaos
