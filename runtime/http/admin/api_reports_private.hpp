// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>

/// The routes of the admin API that report on a node's groups, queues, schemas and crashes.
namespace coppice::http {

response report_groups(node_view& node);
response report_queues(node_view& node);
response report_topics(node_view& node);
response report_catalog(node_view& node, const request& asked);
response report_crashes(node_view& node);

}  // namespace coppice::http
