// SPDX-License-Identifier: BSD-3-Clause
// The router's side of presence.hpp. The lease makes up for any request that fails.
#include <coppice/runtime/http/live_clients_private.hpp>

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/http/presence.hpp>

namespace coppice::http {

void live_clients::announce(client& c) {
  if (socket_prefix_.empty())
    socket_prefix_ = detail::hex_of(detail::durable_registry::of(here_.home()).unique_id()) + '-';
  const detail::route& route = all_[c.route];
  const detail::tick interval = options_.presence_timeout.count() / 3;
  c.renew_at = never;
  ++notifications_;
  detail_asked::make<connected>(
      here_, detail_ref::get(route.target),
      {c.actor_key, socket_prefix_ + std::to_string(c.id), 0, options_.presence_timeout},
      route.deadline.count())
      .then([this, id = c.id, interval, since = here_.now()](const result<done>& outcome) {
        --notifications_;
        if (client* const of = find(id)) {
          of->renew_at = since + (outcome ? interval : std::min(interval, retry_ms));
          if (outcome) accept(*of);
          else if (of->opening || outcome.error().code() == errc::failed)
            refuse(*of, outcome.error());
        }
        send_departures();
      });
}

void live_clients::note_departure(const client& c) {
  if (departures_.size() < options_.streams)
    departures_.push_back({c.route, c.actor_key, socket_prefix_ + std::to_string(c.id)});
}

void live_clients::send_departures() {
  // An ask that fails at once calls back from within this loop.
  if (std::exchange(is_sending_departures_, true)) return;
  for (; !departures_.empty() && notifications_ < max_notifications; departures_.pop_front()) {
    const departure& x = departures_.front();
    ++notifications_;
    detail_asked::make<disconnected>(here_, detail_ref::get(all_[x.route].target),
                                     {x.actor_key, x.socket}, all_[x.route].deadline.count())
        .then([this](const result<done>&) {
          --notifications_;
          send_departures();
        });
  }
  is_sending_departures_ = false;
}

}  // namespace coppice::http
