// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>

namespace coppice::http {

/// The routes of the admin API that read stored messages and state, and that change queues. The
/// caller has authorised the request.
struct inspection_routes {
  response letters(const request& asked) const;
  response change_queue(const request& asked) const;
  response waiting(const request& asked) const;
  response retry_waiting(const request& asked) const;
  response list_state(const request& asked) const;
  response get_state(const request& asked) const;
  response pending_work(const request& asked) const;

  node_view& node;
  const api::audit& tell;
};

}  // namespace coppice::http
