// SPDX-License-Identifier: BSD-3-Clause
// The health of a node's store, brokers and certificates, as its API and metrics show it.
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/wire/tls_expiry_private.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace coppice {

namespace {

std::string state_name(store::availability state) {
  if (state == store::availability::available) return "available";
  return state == store::availability::full ? "full" : "unreachable";
}

http::dependency_row store_row(const node_store& of) {
  const store::outage::view now = of.health().current();
  http::dependency_row row{of.location(), state_name(now.state), now.reason,
                           of.health().identity()};
  row.commits = of.health().commits();
  row.writer = std::to_string(of.health().writer());
  if (std::string why = of.why_not_ready(); !why.empty()) {
    row.reason = std::move(why);
    if (of.is_refused()) row.state = "mismatch";
    else if (now.state == store::availability::available) row.state = "connecting";
  }
  return row;
}

http::dependency_row server_row(const std::string& name, const store::outage::view& now) {
  if (now.connecting) return {name, "connecting", "it has not been reached yet"};
  return {name, state_name(now.state), now.reason};
}

http::shard_row row_of_shard(const node_store::shard_view& shard) {
  http::shard_row row{server_row(shard.location, shard.health->current()), shard.health->rewinds()};
  row.store.identity = shard.health->identity();
  row.store.commits = shard.health->commits();
  row.store.writer = std::to_string(shard.health->writer());
  return row;
}

void add_outage(std::vector<http::problem_row>& to, http::problem_row what,
                const http::dependency_row& row) {
  if (row.state == "available") return;
  what.text += " is " + row.state + ": " + row.reason;
  to.push_back(std::move(what));
}

/// A node that is not ready for its store gives that reason instead of an outage.
void add_store_problems(std::vector<http::problem_row>& to, const node_store& of) {
  const bool is_in_use = of.is_open() && of.why_not_ready().empty();
  const auto add = [&](const std::string& subject, const std::string& name,
                       const http::dependency_row& row, const store::health& health) {
    if (is_in_use) add_outage(to, {"store", subject, name}, row);
    if (std::string loss = health.rewind_report(name); !loss.empty())
      to.push_back({"lost_commits", subject, std::move(loss)});
  };
  const std::vector<node_store::shard_view> shards = of.shards();
  if (shards.empty()) add({}, "the store", store_row(of), of.health());
  for (std::size_t i = 0; i < shards.size(); ++i)
    add("shard " + std::to_string(i), store::shard_name(i), row_of_shard(shards[i]).store,
        *shards[i].health);
}

double is_up(const http::dependency_row& row) {
  return row.state == "available" || row.state == "full" ? 1 : 0;
}
double is_full(const http::dependency_row& row) { return row.state == "full" ? 1 : 0; }

void add_member_metrics(const http::dependency_row& store, std::vector<http::metric>& to) {
  constexpr auto gauge = http::metric_type::gauge;
  http::metric up{"coppice_store_member_up", "1 while this member of the store has a leader.",
                  gauge},
      leader{"coppice_store_member_leader", "1 for the member that leads the store.", gauge},
      used{"coppice_store_member_quota_ratio", "The share of its quota that the member uses.",
           gauge};
  for (const http::dependency_row::replica& each : store.members) {
    const std::string number = std::to_string(up.samples.size() + 1);
    const bool leads = each.role == "leader";
    up.samples.push_back({{{"member", number}}, leads || each.role == "follower" ? 1.0 : 0.0});
    leader.samples.push_back({{{"member", number}}, leads ? 1.0 : 0.0});
    used.samples.push_back(
        {{{"member", number}},
         static_cast<double>(each.bytes) / static_cast<double>(each.quota_bytes)});
  }
  if (!store.members.empty()) to.insert(to.end(), {up, leader, used});
}

void add_shard_metrics(const std::vector<http::shard_row>& shards, std::vector<http::metric>& to) {
  constexpr auto gauge = http::metric_type::gauge;
  http::metric up{"coppice_store_shard_up", "1 while this shard of the store answers.", gauge},
      full{"coppice_store_shard_full", "1 while this shard refuses writes for lack of space.",
           gauge},
      rewinds{"coppice_store_shard_rewinds_total",
              "Times that this shard has lost commits of this process.",
              http::metric_type::counter};
  for (const http::shard_row& each : shards) {
    const std::string number = std::to_string(up.samples.size());
    up.samples.push_back({{{"shard", number}}, is_up(each.store)});
    full.samples.push_back({{{"shard", number}}, is_full(each.store)});
    rewinds.samples.push_back({{{"shard", number}}, static_cast<double>(each.rewinds)});
  }
  if (!shards.empty()) to.insert(to.end(), {up, full, rewinds});
}

/// Reads the certificate files, so that a renewal shows before the next connection.
void refresh_certificate_expiry(const node_options& own, const http::node_status& now,
                                detail::metric_registry& to) {
  const cluster_config& config = *own.config;
  wire::refresh_node_expiry(to, socket_part(config, own.node));
  if (now.store && !config.store.certificate.empty())
    wire::refresh_client_expiry(to, {{"certificate", "store"}},
                                for_node(config.store.certificate, own.node));
  for (const queue_config& queue : config.queues)
    if (!queue.certificate.empty() && !queue.url.starts_with("amqp://") &&
        std::any_of(now.brokers.begin(), now.brokers.end(),
                    [&queue](const http::dependency_row& row) { return row.name == queue.name; }))
      wire::refresh_client_expiry(to, {{"certificate", "broker"}, {"queue", queue.name}},
                                  for_node(queue.certificate, own.node));
}

}  // namespace

result<void> api_view::check_store_answers() const {
  if (std::string why = of_.store->why_not_ready(); !why.empty())
    return error{errc::later, std::move(why)};
  if (!of_.store->is_reachable())
    return error{errc::later, "the store is unreachable: " + of_.store->health().current().reason};
  return {};
}

void api_view::add_dependencies(http::node_status& to) const {
  if (of_.store->is_open()) {
    constexpr std::array roles{"unreachable", "leaderless", "follower", "leader", "learner"};
    to.store = store_row(*of_.store);
    for (const store::member_status& each : of_.store->members())
      to.store->members.push_back({each.address, roles[static_cast<std::size_t>(each.is)],
                                   each.bytes, of_.options.config->store.quota_bytes, each.reason});
    for (const node_store::shard_view& shard : of_.store->shards())
      to.shards.push_back(row_of_shard(shard));
  }
  for (const auto& [queue, now] : of_.brokers.states())
    to.brokers.push_back(server_row(queue, now));
}

void api_view::add_dependencies(http::health_report& to) const {
  if (std::string why = of_.store->why_not_ready(); !why.empty())
    to.reasons.push_back(std::move(why));
  if (std::string why = of_.catalog.why_not_ready(); !why.empty() && to.reasons.empty())
    to.reasons.push_back(std::move(why));
}

void api_view::add_dependencies(problem_list& to) const {
  add_store_problems(to, *of_.store);
  for (const auto& [queue, now] : of_.brokers.states())
    add_outage(to, {"broker", queue, "the broker of the queue '" + queue + "'"},
               server_row(queue, now));
}

void api_view::add_dependencies(std::vector<http::metric>& to) const {
  constexpr auto gauge = http::metric_type::gauge;
  http::node_status now;
  add_dependencies(now);
  refresh_certificate_expiry(of_.options, now, detail::core_of(*of_.home).metrics);
  if (of_.view)
    to.push_back(http::metric::of("coppice_ready", "1 while /health/ready answers 200.", gauge,
                                  of_.view->health().ready ? 1 : 0));
  if (now.store) {
    add_member_metrics(*now.store, to);
    add_shard_metrics(now.shards, to);
    std::uint64_t rewinds = now.shards.empty() ? of_.store->health().rewinds() : 0;
    for (const http::shard_row& shard : now.shards) rewinds += shard.rewinds;
    to.push_back(http::metric::of("coppice_store_up", "1 while the cluster's store answers.", gauge,
                                  is_up(*now.store)));
    to.push_back(http::metric::of("coppice_store_full",
                                  "1 while the store refuses writes for lack of space.", gauge,
                                  is_full(*now.store)));
    to.push_back(http::metric::of("coppice_store_rewinds_total",
                                  "Times that the store has lost commits of this process.",
                                  http::metric_type::counter, static_cast<double>(rewinds)));
    to.push_back(http::metric::of("coppice_unserved_queues",
                                  "Queues with stored messages that no running node serves.", gauge,
                                  static_cast<double>(of_.audit.findings().unserved.size())));
  }
  if (now.brokers.empty()) return;
  http::metric up{"coppice_broker_up", "1 while the queue's broker answers.", gauge};
  http::metric full{"coppice_broker_full", "1 while the queue's broker refuses messages.", gauge};
  for (const http::dependency_row& row : now.brokers) {
    up.samples.push_back({{{"queue", row.name}}, is_up(row)});
    full.samples.push_back({{{"queue", row.name}}, is_full(row)});
  }
  to.push_back(std::move(up));
  to.push_back(std::move(full));
}

}  // namespace coppice
