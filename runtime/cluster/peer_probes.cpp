// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/peer_probes_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>

#include <utility>

namespace coppice::detail {

namespace {

/// Each further probe occupies a place in a stuck peer's mailbox.
constexpr std::int64_t probe_deadline_ms = 10'000;
/// The network thread runs at least once in two polls, unless it is starved.
constexpr tick longest_network_gap_ms = 3 * bypass_rules::poll_ms;

}  // namespace

peer_probes::peer_probes(actor_base& owner, cell& here, bypass_rules rules, ports cluster)
    : owner_(owner), here_(here), rules_(std::move(rules)), cluster_(std::move(cluster)) {
  for (std::size_t i = 0; i < cluster_.names.size(); ++i)
    probes_.emplace_back(*this, i).resume = [](waiting& w) {
      auto& ended = static_cast<probe&>(w);
      ended.owner.on_end(ended);
    };
}

void peer_probes::poll() {
  if (probes_.empty()) return;
  samples_.clear();
  for (const probe& each : probes_) samples_.push_back(cluster_.sample(each.peer));
  const tick now = cluster_.now();
  const bool has_run = now - cluster_.network_ran_at() <= longest_network_gap_ms;
  for (const std::size_t peer : rules_.on_poll(now, has_run, samples_)) send(probes_[peer]);
  for (probe& each : probes_) report(each);
}

void peer_probes::forget(std::size_t peer) {
  probe& of = probes_[peer];
  of.forget();
  drop_answer(of);
  rules_.on_lost(peer);
  report(of, true);
}

void peer_probes::send(probe& next) {
  const ref<> there = cluster_.registry_of(next.peer);
  if (!there) return rules_.on_probe_lost(next.peer);
  next.complete = false;
  next.sent_at = cluster_.now();
  here_.await_room(detail_ref::get(there), next, probe_deadline_ms);
  if (next.complete) on_end(next);
}

void peer_probes::on_end(probe& ended) {
  const request* const answer = ended.answer;
  // A refusal shows no fault of the peer, unless the probe has not reached it.
  const bool is_lost = !answer || answer->status == errc::timeout ||
                       answer->status == errc::disconnected || answer->status == errc::unreachable;
  if (!is_lost && !answer->failed())
    rules_.on_round_trip(ended.peer, cluster_.now() - ended.sent_at);
  drop_answer(ended);
  if (is_lost) rules_.on_probe_lost(ended.peer);
  else rules_.on_reply(ended.peer);
  report(ended);
}

void peer_probes::report(probe& of, bool is_lost) {
  const bypass_level level = rules_.level(of.peer), before = std::exchange(of.level, level);
  const bool was_held = std::exchange(of.is_held, rules_.is_held(of.peer));
  const bool was_responding = std::exchange(of.is_responding, rules_.is_responding(of.peer));
  if (level == before && of.is_held == was_held && of.is_responding == was_responding) return;
  cluster_.on_change(of.peer);
  if (level == before || is_lost) return;  // the loss has its own log line
  const std::string& name = cluster_.names[of.peer];
  if (before == bypass_level::none) of.bypassed_at = cluster_.now();
  if (level == bypass_level::none)
    return log(owner_, log_level::info, "node " + name + " responds again, and is not bypassed",
               {{"after_ms", cluster_.now() - of.bypassed_at}});
  log(owner_, level == bypass_level::durable ? log_level::warning : log_level::info,
      "node " + name +
          " is bypassed: " + (rules_.is_silent(of.peer) ? "it is silent" : "it has no worker free"),
      {{"by",
        level == bypass_level::durable ? "replicas, durable actors and queues" : "replicas"}});
}

}  // namespace coppice::detail
