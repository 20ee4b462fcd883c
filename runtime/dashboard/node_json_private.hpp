// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/span_record.hpp>
#include <coppice/runtime/dashboard/timeline_private.hpp>
#include <coppice/runtime/dashboard/tree_browser_private.hpp>
#include <coppice/runtime/http/metrics.hpp>

#include <string>
#include <vector>

/// The JSON with which one node replies. Pure. Peers of other releases read it, so members may only
/// be added.
namespace coppice::dashboard {

struct summary_parts {
  std::string members, groups;  ///< the bodies of `/api/members` and `/api/groups`
  std::vector<http::metric> metrics{};
  std::vector<std::string> durable_groups{}, queues{};
  bool live = true;
  std::int64_t at_ms = 0;
};

std::string summary_json(const summary_parts& parts);
std::string outbox_json(const std::vector<http::metric>& metrics);
std::string timeline_json(const std::vector<timeline_event>& events);
std::string spans_json(const std::vector<detail::span_record>& spans);
std::string children_json(const children_page& page, std::size_t offset);
std::string search_json(const search_result& found);

}  // namespace coppice::dashboard
