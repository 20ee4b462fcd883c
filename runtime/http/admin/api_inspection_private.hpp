// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/admin/api_audit_private.hpp>

/// The routes of the admin API that read stored messages and state, and that change queues. The
/// caller has authorised the request.
namespace coppice::http {

/// Writes an audit record if the request is for one message's event.
response show_letters(node_view& node, const api::audit& tell, const request& asked);
response show_waiting(node_view& node, const request& asked);
audited_route change_queue, retry_waiting, drop_waiting, list_state, find_state, get_state,
    pending_work;

}  // namespace coppice::http
