// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <coppice/actors/actor.hpp>

namespace coppice {

/// Reports whether the actor is ready. While it is not, its node answers `/health/ready` with 503,
/// the actor's path and the reason, so load balancers avoid the node.
///
///     void started() {
///       ready(*this, false, "fills its cache");
///       ...
///     }
///     void on(const filled&) { ready(*this); }
///
/// The report applies until the next call or the end of this incarnation; each incarnation starts
/// ready. Other threads may call this too, while the actor lives.
void ready(const actor_base& here, bool is_ready = true, std::string_view why = {}) noexcept;

namespace detail {

/// One call of `ready`, for an `observer`. Valid during the call.
class readiness {
 public:
  readiness(cell& of, bool is_ready, std::string_view because) noexcept
      : ready(is_ready), why(because), here(of) {}

  bool ready;
  std::string_view why;

  std::string path() const { return here.path(); }
  std::uint32_t incarnation() const noexcept { return here.incarnation(); }
  std::string_view type() const noexcept { return here.type().name; }  ///< the actor's class

  cell& here;
};

}  // namespace detail

/// One call of `ready`, as an `observer` receives it. It is valid only during the call.
using readiness = detail::readiness;

}  // namespace coppice
