// SPDX-License-Identifier: BSD-3-Clause
// What the signal handler and the API of a real node do with crash reports.
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/crash/raw_report_private.hpp>
#include <coppice/runtime/testing/simulation.hpp>

namespace coppice::testing {

void simulation::segfault(std::size_t node, std::uint64_t place) {
  simulated_node& n = (*this)[node];
  cluster_shell& shell = cluster_shell_access::of(n.cluster());
  coppice::detail::raw_report report;
  report.at_ms = n.run().wall_time().time_since_epoch() / std::chrono::milliseconds{1};
  report.signal = "SIGSEGV";
  report.who.identify_running();
  report.stack.place = place;
  const auto parsed =
      coppice::detail::parse_crash_file(report.encoded(shell.crashes().own()).view());
  note(headline_of(parsed.value().front()));
  shell.crashes().add(parsed.value().front(), false);
  shell.share_crashes();
  after(std::chrono::milliseconds{2}, [this, node, life = n.life()] {
    if ((*this)[node].life() == life) end(node, crash::killed);
  });
}

void simulated_node::release_quarantine() {
  cluster_shell_access::of(cluster()).crashes().release(std::nullopt);
}

}  // namespace coppice::testing
