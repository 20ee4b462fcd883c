// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/admin/api_audit_private.hpp>

/// The routes of the admin API that change a node, its topics or its stored state.
namespace coppice::http {

audited_route change_topic, migrate_state, erase_state, set_mode, cut_link, change_quarantine;
audited_route accept_unreadable, stop_node, restart_node, drain_node, undrain_node;

}  // namespace coppice::http
