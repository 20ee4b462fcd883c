// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "cashier.hpp"

#include <coppice/actors/enum_names.hpp>

#include <optional>
#include <string>

namespace travel {

/// The steps of a booking. Their numbers are stored, so add new steps at the end.
enum class step { none, reserving, charging, settling, confirmed, refunding, cancelled };

constexpr auto enumerator_names(step) {
  return coppice::enum_names<step>({{step::none, "none"},
                                    {step::reserving, "reserving"},
                                    {step::charging, "charging"},
                                    {step::settling, "settling"},
                                    {step::confirmed, "confirmed"},
                                    {step::refunding, "refunding"},
                                    {step::cancelled, "cancelled"}});
}

/// What the provider's webhook says about a charge.
enum class settlement { failed, settled };

constexpr auto enumerator_names(settlement) {
  return coppice::enum_names<settlement>(
      {{settlement::failed, "failed"}, {settlement::settled, "settled"}});
}

struct booking_state {
  std::string customer{};
  std::string id{};
  std::string flight{};
  std::string card{};  ///< the provider's token for it
  step status = step::none;
  std::string reason{};  ///< why the booking is being cancelled
  int seat = 0;
  int cents = 0;
  std::optional<charge> charged{};  ///< with its idempotency key, which a refund needs
  std::optional<settlement> outcome{};  ///< none: the webhook has not arrived
};

}  // namespace travel
