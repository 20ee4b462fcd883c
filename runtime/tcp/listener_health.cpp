// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/listener_health_private.hpp>

#include <algorithm>

namespace coppice::tcp {

namespace {

bool is_frequent(std::uint64_t bad, std::uint64_t all, std::uint64_t percentage) {
  constexpr std::uint64_t fewest = 10;
  return bad >= fewest && 100 * bad >= percentage * all;
}

}  // namespace

connection_outcome outcome_of(close_reason why) noexcept {
  switch (why) {
    case close_reason::none:
    case close_reason::closed:
    case close_reason::peer_closed:
    case close_reason::broken:
    case close_reason::idle:
    case close_reason::drained:
    case close_reason::quarantined:  // the quarantine reports its own problem
      return connection_outcome::served;
    case close_reason::connection_limit:
    case close_reason::low_memory: return connection_outcome::refused;
    case close_reason::start_failed: return connection_outcome::start_failed;
    default: return connection_outcome::peer_fault;
  }
}

void listener_health::add(connection_outcome what, std::string cause, detail::tick now) {
  const detail::tick period = now / period_ms;
  bucket& current = buckets_[static_cast<std::size_t>(period) % periods];
  if (current.period != period) current = {period};
  ++current.counts[static_cast<std::size_t>(what)];
  last_causes_[static_cast<std::size_t>(what)] = std::move(cause);
}

std::uint64_t listener_health::count(connection_outcome what, detail::tick now) const {
  std::uint64_t sum = 0;
  for (const bucket& x : buckets_)
    if (std::cmp_less(now / period_ms - x.period, periods))
      sum += x.counts[static_cast<std::size_t>(what)];
  return sum;
}

std::vector<detail::status_finding> listener_health::findings(std::uint64_t open,
                                                              detail::tick now) const {
  using enum connection_outcome;
  const auto n = [&](connection_outcome what) { return count(what, now); };
  const std::uint64_t recent =
      n(started) - std::min(n(started), n(probed)) + n(start_failed) + n(refused);
  const std::uint64_t all = open + n(served) + n(crashed) + n(peer_fault);

  std::vector<detail::status_finding> found;
  const auto report = [&](const char* problem, connection_outcome what, std::uint64_t of,
                          const char* predicate) {
    found.push_back(
        {problem, listener_,
         std::to_string(n(what)) + " of " + std::to_string(of) + " TCP connections to " +
             listener_ + ' ' + predicate +
             " in the last minute; the latest: " + last_causes_[static_cast<std::size_t>(what)]});
  };
  if (is_frequent(n(start_failed), recent, 10))
    report("tcp_errors", start_failed, recent, "failed to start");
  if (is_frequent(n(crashed), all, 10)) report("tcp_errors", crashed, all, "crashed");
  if (n(refused) > 0)
    report(is_frequent(n(refused), recent, 10) ? "tcp_refusals" : "", refused, recent,
           "were refused");
  if (is_frequent(n(peer_fault), all, 50))
    report("", peer_fault, all, "violated its protocol or limits");
  return found;
}

}  // namespace coppice::tcp
