// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/primary_search_private.hpp>

#include <algorithm>
#include <ctime>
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

primary_search::primary_search(const server_options& to, std::uint64_t min_timeline)
    : choice_{min_timeline, to.require_standby} {
  for (server_address& each : addresses_of(to)) probes_.emplace_back(to, std::move(each)).start();
  began_ = clock::now();
}

void primary_search::advance(clock::duration longest, pollfd other) {
  std::vector<pollfd> sockets;
  for (server_probe& probe : probes_) {
    if (!probe.is_running() && !choice_.is_suitable(probe.state()) &&
        clock::now() >= probe.ended() + retry_interval)
      probe.start();
    sockets.push_back(probe.awaited());
  }
  sockets.push_back(other);
  poll_for(sockets, longest);
  for (std::size_t i = 0; i < probes_.size(); ++i) probes_[i].advance(sockets[i].revents != 0);
}

std::vector<server_state> primary_search::states() const {
  std::vector<server_state> all(probes_.size());
  std::ranges::transform(probes_, all.begin(), &server_probe::state);
  return all;
}

bool primary_search::has_suitable() const {
  return choice_.is_suitable(probes_[choice_.best(states())].state());
}

result<found_primary> primary_search::take_best() {
  server_probe& best = probes_[choice_.best(states())];
  if (best.state().is == server_state::kind::writable)
    return found_primary{best.take_connection(), best.state().timeline};
  std::string problems;
  for (const server_probe& probe : probes_)
    if (problems.find(probe.problem()) == std::string::npos)
      problems += (problems.empty() ? "" : "; ") + probe.problem();
  return failure(problems);
}

result<found_primary> find_primary(const server_options& to) {
  constexpr std::chrono::milliseconds step{25};
  if (!may_fail_over(to)) {
    auto only = dial(to);
    if (!only) return only.error();
    return found_primary{std::move(*only)};
  }
  primary_search search{to, to.timeline};
  while (!search.is_over()) {
    if (to.stop.stop_requested()) return failure("the request was interrupted");
    search.advance(step);
  }
  return search.take_best();
}

result<void> successor_watch::wait(clock::duration longest, pollfd socket) {
  if (!search_ && timeline_ != 0 && clock::now() >= next_search_)
    search_.emplace(options_, timeline_ + 1);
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
