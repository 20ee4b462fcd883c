// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/primary_search_private.hpp>

#include <coppice/runtime/engines/postgresql/host_resolver_private.hpp>

#include <algorithm>
#include <cstddef>
#include <ctime>
#include <iterator>
#include <span>
#include <string>
#include <utility>

namespace coppice::store::pg {

namespace {

void poll_for(std::span<pollfd> sockets, std::chrono::nanoseconds longest) {
  constexpr std::chrono::seconds second{1};
  const timespec limit{longest / second, (longest % second).count()};
  ::ppoll(sockets.data(), sockets.size(), &limit, nullptr);
}

}  // namespace

primary_search::primary_search(const server_options& to, purpose use, std::uint64_t min_timeline)
    : options_(to), purpose_(use), choice_{min_timeline, requires_standby(to)} {
  for (const server_address& host : hosts_of(to)) {
    server_probe& probe = probes_.emplace_back(to, use, host);
    if (host.needs_lookup()) to.resolver->refresh(host.host);
    else probe.start();
  }
  // With `require_standby`, a single host is a proxy or a name for the current primary.
  may_fail_over_ = probes_.size() > 1 || choice_.needs_standby;
}

/// Replaces each resolved name by a probe per address. Returns whether any name was unresolved.
bool primary_search::collect_lookups() {
  bool was_waiting = false;
  for (auto next = probes_.begin(); next != probes_.end();) {
    const auto probe = next++;
    const server_address& name = probe->address();
    if (!name.needs_lookup() || probe->state().is != server_state::kind::silent) continue;
    was_waiting = true;
    const auto ips = options_.resolver->addresses(name.host, options_.warn);
    if (!ips) continue;
    if (!*ips) {
      probe->fail(ips->error().why()->what);
      continue;
    }
    for (const std::string& ip : **ips)
      probes_.emplace(probe, options_, purpose_, server_address{name.host, name.port, ip})->start();
    probes_.erase(probe);
    began_ = clock::now();
  }
  return was_waiting;
}

void primary_search::advance(clock::duration longest, pollfd other) {
  constexpr clock::duration lookup_poll = std::chrono::milliseconds{5};
  if (collect_lookups()) longest = std::min(longest, lookup_poll);
  std::vector<pollfd> sockets;
  for (server_probe& probe : probes_) {
    if (!probe.is_running() && !probe.address().needs_lookup() &&
        !choice_.is_suitable(probe.state()) && clock::now() >= probe.ended() + retry_interval)
      probe.start();
    sockets.push_back(probe.awaited());
  }
  sockets.push_back(other);
  poll_for(sockets, longest);
  auto socket = sockets.begin();
  for (server_probe& probe : probes_) probe.advance((socket++)->revents != 0);
}

std::vector<server_state> primary_search::states() const {
  std::vector<server_state> all(probes_.size());
  std::ranges::transform(probes_, all.begin(), &server_probe::state);
  return all;
}

bool primary_search::is_over() const {
  return (!may_fail_over_ && has_suitable()) || choice_.is_final(states(), clock::now() - began_);
}

bool primary_search::has_suitable() const {
  return std::ranges::any_of(
      probes_, [this](const server_probe& probe) { return choice_.is_suitable(probe.state()); });
}

result<found_primary> primary_search::take_best() {
  server_probe& best =
      *std::next(probes_.begin(), static_cast<std::ptrdiff_t>(choice_.best(states())));
  if (best.state().is == server_state::kind::primary)
    return found_primary{best.take_connection(), may_fail_over_ ? best.state().timeline : 0};
  std::string problems;
  for (const server_probe& probe : probes_)
    if (problems.find(probe.problem()) == std::string::npos)
      problems += (problems.empty() ? "" : "; ") + probe.problem();
  return failure(problems + sslmode_advice(options_));
}

result<found_primary> find_primary(const server_options& to, purpose use) {
  constexpr std::chrono::milliseconds step{25};
  primary_search search{to, use, to.timeline};
  while (!search.is_over()) {
    if (to.stop.stop_requested()) return failure("the request was interrupted");
    search.advance(step);
  }
  return search.take_best();
}

result<void> successor_watch::wait(clock::duration longest, pollfd socket) {
  if (!search_ && timeline_ != 0 && clock::now() >= next_search_)
    search_.emplace(options_, purpose::write, timeline_ + 1);
  if (!search_) {
    poll_for({&socket, 1}, longest);
    return {};
  }
  search_->advance(longest, socket);
  if (search_->has_suitable()) return failure("another server has become the primary");
  if (search_->is_over()) {
    search_.reset();
    // A statement of a restore can take an hour, so the searches become rarer.
    const auto now = clock::now();
    next_search_ =
        now + std::max<clock::duration>(primary_search::retry_interval, (now - began_) / 50);
  }
  return {};
}

}  // namespace coppice::store::pg
