// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/steer_private.hpp>

#include <chrono>
#include <ostream>
#include <thread>

/// `coppice drain` and `coppice undrain`.
namespace coppice::command {

namespace {

int undrain(const cluster_config& config, const node_config& node, const terminal& to) {
  // The API accepts the request during a shutdown too, and peers would route to the node again.
  if (const auto row = row_of(config, node); row && row->stopping)
    return failed(to, node.name, "is stopping, and cannot be undrained");
  return post(config, node, "/api/undrain", "node", node.name, "receives requests again", to);
}

/// As `only_here`. The node may not have heard yet that `peers` drain.
std::string without_other_host(const node_groups& node, const std::set<std::string>& hosted,
                               const std::vector<node_groups>& peers) {
  std::set<std::string> leaving;
  for (const node_groups& peer : peers)
    if (peer.report.draining) leaving.insert(peer.name);
  return only_here(node.report, hosted, leaving);
}

std::string unfinished_work(const node_groups& node) {
  std::string text;
  for (const std::string& line : staying_keys(node)) text += line + ". ";
  return text.empty() ? "TCP connections are still open, or other nodes still wait for its replies"
                      : text + "Wait for that work, or run `coppice undrain " + node.name +
                            "`. A stop of the node cuts off the work that outlasts its drain time";
}

int undo_drain(const cluster_config& config, const node_config& node, const std::string& paths,
               const terminal& to) {
  const bool is_undone = undrain(config, node, to) == 0;
  return failed(
      to, node.name,
      "has become the last node that serves " + paths +
          (is_undone ? ", so the drain was undone: drain one node at a time, or confirm with --yes"
                     : ", and is still draining: run `coppice undrain " + node.name + '`'));
}

}  // namespace

int drain(const cluster_config& config, const std::string& name, bool on, bool last_too,
          const terminal& to) {
  constexpr std::chrono::seconds longest{60};
  constexpr std::chrono::milliseconds look_again{50};
  const auto node = node_named(config, name);
  if (!node) {
    to.err << sentence(node.error()) << '\n';
    return exit_usage;
  }
  if (!on) return undrain(config, *node, to);
  std::set<std::string> hosted;  // the groups that must keep another host
  if (!last_too) {
    const auto now = await_peer_groups(config, *node);
    if (!now) return failed(to, name, sentence(now.error()) + how_to_start(now.error()));
    if (!now->report.draining) hosted = paths_hosted_by(now->report);
    if (const std::string paths = only_here(now->report, hosted); !paths.empty())
      return failed(to, name,
                    "is the last node that serves " + paths +
                        ": start another node for them first, or confirm with --yes");
  }
  if (const int code =
          post(config, *node, "/api/drain", "node", name, "is being drained", to, true))
    return code;
  bool has_asked_peers = false;
  for (const auto until = std::chrono::steady_clock::now() + longest;;) {
    const auto now = groups_of(config, *node);
    if (!now) return failed(to, name, sentence(now.error()));
    if (!hosted.empty()) {
      // Each of two simultaneous commands drains first and asks then, so one sees the other.
      const auto peers =
          has_asked_peers ? std::vector<node_groups>{} : groups_of(config, other_hosts(*now));
      has_asked_peers = true;
      if (const std::string paths = without_other_host(*now, hosted, peers); !paths.empty())
        return undo_drain(config, *node, paths, to);
    }
    if (now->report.left) break;
    if (std::chrono::steady_clock::now() > until)
      return failed(to, name, "is still draining after 60 s: " + unfinished_work(*now));
    std::this_thread::sleep_for(look_again);
  }
  to.out << name << ": is drained\n";
  return 0;
}

}  // namespace coppice::command
