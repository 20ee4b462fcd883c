// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "authentication.hpp"
#include "report.hpp"
#include "rollout.hpp"
#include "signer.hpp"
#include "twin.hpp"
#include "twin_state.hpp"

#include <coppice/coppice.hpp>

#include <chrono>

/// A backend for parcel lockers; see README.md.
namespace fleet {

using namespace std::chrono_literals;

/// Adds the service's actors to `top`, and returns the routes to them. Every node runs this tree.
inline coppice::http::routes build(coppice::children& top,
                                   const coppice::http::routes_options& options) {
  // A signer blocks during each call, so it gets one request at a time. The pool grows with the
  // load. If it is still overloaded, the mode "lean" turns on.
  const auto signers =
      top.isolated<signer>({.id = "signers", .max_in_flight = 1, .max_replicas = 4});
  const auto lean = top.mode({.id = "lean", .when = {signers}, .after = 1s, .recover_after = 5s});

  const auto twins = top.keyed<twin>("twins");
  const auto rollouts = top.keyed<rollout>("rollouts", signers);

  // The indexed fields mean the same in both versions of the state. With `since_version`, an
  // upgrade therefore does not rebuild the indexes.
  const auto by_region =
      top.index<twin, &twin_state::tenant, &twin_state::region, &twin_state::online>(
          {.id = "by-region", .since_version = 1}, twins);
  const auto by_status =
      top.index<twin, &twin_state::online>({.id = "by-status", .since_version = 1}, twins);
  top.singleton<report>("report", by_status);

  coppice::http::routes api{options};
  api.authenticate<caller>(check_token);

  // Routes for lockers. Unknown fields are ignored, because a newer firmware may report more.
  const auto feed = top.journal_reader("commands", twins, commands);
  api.socket<telemetry>("/lockers/{id}/socket", twins, feed,
                        {.ignore_unknown_fields = true, .presence = true});
  api.events("/lockers/{id}/commands", feed);
  api.post<telemetry>("/lockers/{id}/telemetry", twins, {.ignore_unknown_fields = true});

  // Routes for operators. The status 202 says that the work is stored, but not yet done.
  const auto history_reader = top.journal_reader("history", twins, history);
  api.post<command>("/lockers/{id}/commands", twins, {.status = 202});
  api.get<get_twin>("/lockers/{id}", twins);
  api.get("/lockers/{id}/history", history_reader);
  api.get("/lockers", by_region);
  api.put<start_rollout>("/rollouts/{id}", rollouts, {.status = 202});
  api.get<get_rollout>("/rollouts/{id}", rollouts);

  // Routes for signatures. Under overload, refusing previews leaves the signers to the others.
  api.get<sign_firmware>("/signatures/{id}", signers, {.deadline = 1s});
  api.get<sign_code>("/codes/{id}", signers, {.deadline = 1s});
  api.get<sign_preview>("/previews/{id}", signers, {.deadline = 1s});
  api.disable_in(lean, "GET", "/previews/{id}");

  api.describe("/openapi.json", {.is_public = true});
  return api;
}

}  // namespace fleet
