// SPDX-License-Identifier: BSD-3-Clause
// Exchanges wall clock readings with the peers; see `clock_rules`.
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

#include <chrono>

namespace coppice {

void cluster_shell::ask_for_clock(peer& p, time_point at) {
  constexpr std::chrono::seconds interval{2};
  if (at < p.next_clock_question || p.machine->link() == wire::no_link) return;
  p.next_clock_question = at + interval;
  send_gossip(p, {.clock_question = clocks_.question()});
}

void cluster_shell::on_clock_gossip(peer& p, const gossip& g) {
  if (g.clock_question) send_gossip(p, {.clock_answer = clocks_.answer(*g.clock_question)});
  if (g.clock_answer) clocks_.compare(p.index, *g.clock_answer);
}

}  // namespace coppice
