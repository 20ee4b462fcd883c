// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "authentication.hpp"
#include "booking.hpp"

#include <coppice/coppice.hpp>

#include <string>

namespace travel {

/// Adds the service's actors to `top`, and returns their routes. `provider` is a URL.
inline http::routes build(coppice::children& top, const coppice::ref<http::fetch>& web,
                          const std::string& provider) {
  const auto cashiers = top.add<cashier>("cashier", web, provider);
  const coppice::retry_options briefly{.initial_delay = 500ms, .max_delay = 2s, .max_attempts = 4};
  const auto charges =
      top.activity<charge>({.id = "charges", .retry = briefly, .time_to_live = 1min}, cashiers);
  const auto refunds = top.activity<refund>("refunds", cashiers);

  const auto flights = top.keyed<flight>("flights");
  const auto bookings = top.keyed<booking>("bookings", flights, charges, refunds);
  const auto history = top.journal_reader("steps", bookings, steps);
  const auto by_customer =
      top.index<booking, &booking_state::customer, &booking_state::status>("by-customer", bookings);
  top.index<booking, &booking_state::status>("by-status", bookings);  // for operators

  http::routes api;
  api.describe("/openapi.json", {.is_public = true});

  auto customers = api.group<traveller>(check_customer);
  customers.put<book>("/bookings/{id}", bookings, {.status = 202});
  customers.get<get_booking>("/bookings/{id}", bookings);
  customers.events("/bookings/{id}/events", history);
  customers.get("/bookings", by_customer, {.with_state = true});

  auto staff = api.group<employee>(check_staff);
  staff.put<open_flight>("/flights/{flight}", flights);

  auto providers = api.group(check_provider, {.signed_body = true});
  providers.post<webhook>("/webhook", bookings, {.ignore_unknown_fields = true});
  return api;
}

}  // namespace travel
