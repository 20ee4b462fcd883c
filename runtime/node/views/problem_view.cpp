// SPDX-License-Identifier: BSD-3-Clause
// The list of a node's problems, from which its status, its dashboard and its alert are derived.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>

#include <algorithm>
#include <set>
#include <utility>

namespace coppice {

namespace {

void add_findings(detail::core& core, const std::string& node, http::node_status& to) {
  std::vector<detail::status_finding> all = core.failures->board().findings(core.clock.read());
  if (auto backlog = core.reserve->finding()) all.push_back(std::move(*backlog));
  for (const detail::status_finding& one : all) {
    to.warnings.push_back(
        detail::escaped("on node " + node + ", " + one.text, detail::escape_style::line));
    if (!one.problem.empty()) to.problems.push_back({one.problem, one.subject, to.warnings.back()});
  }
}

}  // namespace

api_view::problem_list api_view::outages() const {
  problem_list all;
  add_dependencies(all);
  detail::core& core = detail::core_of(*of_.home);
  for (const auto& [queue, why] : detail::queue_registry::of(core).stalled(core.clock.read()))
    all.push_back({"queue_stalled", queue, "the queue '" + queue + "' " + why});
  for (auto& [group, text] : crash_registry().outages())
    all.push_back({"quarantine", group, std::move(text)});
  return all;
}

/// The other lists of the status are excerpts.
void api_view::add_problems(http::node_status& to) const {
  problem_list incidents;
  add_crashes(incidents);
  add_build(incidents);
  if (std::string why = credentials_problem(*of_.options.config, of_.options.node); !why.empty())
    incidents.push_back({"credentials", {}, std::move(why)});
  if (of_.read_generated_token)
    if (const auto token = of_.read_generated_token(); !token)
      incidents.push_back({"credentials",
                           {},
                           "node " + of_.options.node +
                               " refuses all changes, because it cannot keep its token: " +
                               to_string(token.error().why())});
  to.problems = outages();
  for (http::problem_row& one : incidents) {
    to.incidents.push_back(one.text);
    if (one.kind == "unreadable" && !one.subject.empty()) to.unreadable.push_back(one.subject);
    to.problems.push_back(std::move(one));
  }
  to.warnings = detail::clock_monitor::of(detail::core_of(*of_.home)).warnings();
  for (const std::string& text : to.warnings) to.problems.push_back({"clock", {}, text});
  for (http::problem_row& one : start_problems()) {
    to.warnings.push_back(one.text);
    to.problems.push_back(std::move(one));
  }
  add_findings(detail::core_of(*of_.home), of_.options.node, to);
  const auto warn = [&to](const char* kind, const std::string& text) {
    to.warnings.push_back(text);
    to.problems.push_back({kind, {}, text});
  };
  for (http::problem_row& one : failing_messages()) {
    to.warnings.push_back(one.text);
    to.problems.push_back(std::move(one));
  }
  if (const std::string shortage = of_.memory ? of_.memory->problem() : ""; !shortage.empty())
    warn("memory", shortage);
  const std::vector<store::member_status> replicas = of_.store->members();
  if (const std::string loss = store::lost_redundancy(replicas); !loss.empty())
    warn("store_redundancy", loss);
  if (const std::string difference = of_.store->member_difference(); !difference.empty())
    warn("store_divergence", difference);
  if (std::ranges::any_of(replicas, [this](const store::member_status& each) {
        return each.bytes > of_.options.config->store.quota_bytes / 5 * 4;
      }))
    warn("store_quota", "the store uses over 80 % of its quota; raise `quota_bytes` in [store]");
  for (const detail::registry_view& v : detail::entry_lists::of(detail::core_of(*of_.home)).views())
    for (const std::string& text : v.problems) {
      to.warnings.push_back(text);
      to.problems.push_back({"registry", v.path, text});
    }
  for (const auto& [peer, text] : cluster_shell_access::of(*of_.nodes).protocol_problems()) {
    to.warnings.push_back(text);
    to.problems.push_back({"protocol", peer, text});
  }
  for (const member& peer : of_.nodes->members()) {
    if (peer.relay.empty()) continue;
    to.warnings.push_back(relay_problem(of_.options.node, peer.name, peer.relay));
    to.problems.push_back({"relayed", peer.name, to.warnings.back()});
  }
  for (std::string& text : of_.audit.findings().sentences())
    to.problems.push_back({"unserved", {}, std::move(text)});
  for (const detail::missing_host& one : of_.hosts.findings()) {
    to.warnings.push_back(one.text);
    if (one.is_problem) to.problems.push_back({"no_host", one.path, one.text});
  }
}

void api_view::add_problems(std::vector<http::metric>& to) const {
  http::node_status status;
  add_problems(status);
  http::metric each{"coppice_problem", "1 for each problem that `coppice status` shows.",
                    http::metric_type::gauge};
  std::set<std::pair<std::string, std::string>> seen;
  for (const http::problem_row& one : status.problems)
    if (seen.emplace(one.kind, one.subject).second)
      each.samples.push_back({{{"kind", one.kind}, {"subject", one.subject}}, 1});
  if (each.samples.empty()) each.samples.push_back({{{"kind", "none"}, {"subject", ""}}, 0});
  to.push_back(std::move(each));
  http::metric hostless{"coppice_group_without_host",
                        "1 for each group that has the problem `no_host`, with its role.",
                        http::metric_type::gauge};
  for (const detail::missing_host& one : of_.hosts.findings())
    if (one.is_problem) hostless.samples.push_back({{{"group", one.path}, {"role", one.role}}, 1});
  if (hostless.samples.empty()) hostless.samples.push_back({{{"group", "none"}, {"role", ""}}, 0});
  to.push_back(std::move(hostless));
}

}  // namespace coppice
