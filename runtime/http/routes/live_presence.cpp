// SPDX-License-Identifier: BSD-3-Clause
// The router's side of presence.hpp. The lease makes up for any request that fails.
#include <coppice/runtime/http/routes/live_clients_private.hpp>

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/http/presence.hpp>

namespace coppice::http {

namespace {

std::map<std::string, std::string> fields_by_name(const detail::bound_fields& bound) {
  std::map<std::string, std::string> all;
  for (const auto& [name, value] : bound) all[std::string{name}] = value;
  return all;
}

bool is_refusal(errc code) {
  return code == errc::failed || code == errc::not_found || code == errc::invalid;
}

}  // namespace

void live_clients::announce(client& c) {
  if (socket_prefix_.empty())
    socket_prefix_ = detail::hex_of(detail::durable_registry::of(here_.home()).unique_id()) + '-';
  const detail::route& route = all_[c.route];
  const detail::tick interval = options_.presence_timeout.count() / 3;
  const auto timeout = c.opening ? route.deadline : options_.presence_timeout;
  c.renew_at = never;
  detail_asked::make<connected>(here_, detail_ref::get(route.target),
                                {c.actor_key, socket_prefix_ + std::to_string(c.id),
                                 fields_by_name(c.bound), 0, options_.presence_timeout},
                                timeout.count())
      .then([this, id = c.id, interval, since = here_.now()](const result<done>& outcome) {
        client* const of = find(id);
        if (!of) return;
        of->renew_at = outcome ? since + interval : here_.now() + std::min(interval, retry_ms);
        if (outcome) accept(*of);
        if (outcome && of->may_have_more) want_read(*of);
        if (!outcome && (of->opening || is_refusal(outcome.error().code())))
          refuse(*of, outcome.error());
        start_reads();
        send_departures();
      });
}

void live_clients::note_departure(const client& c) {
  if (departures_.size() < options_.streams)
    departures_.push_back(
        {c.route, c.actor_key, socket_prefix_ + std::to_string(c.id), fields_by_name(c.bound)});
}

void live_clients::send_departures() {
  // An ask that fails at once calls back from within this loop.
  if (std::exchange(is_sending_departures_, true)) return;
  for (; !departures_.empty() && notifications_ < max_notifications; departures_.pop_front()) {
    const departure& x = departures_.front();
    ++notifications_;
    detail_asked::make<disconnected>(here_, detail_ref::get(all_[x.route].target),
                                     {x.actor_key, x.socket, x.fields},
                                     all_[x.route].deadline.count())
        .then([this](const result<done>&) {
          --notifications_;
          send_departures();
        });
  }
  is_sending_departures_ = false;
}

}  // namespace coppice::http
