// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>

namespace coppice::detail {

/// Why a durable actor refuses a request whose id is outdated. Queues recognise this text, which
/// passes through handlers and comes from other releases too, so it must not change.
inline std::string replaced_process_reason(std::string_view node) {
  return "the request is a late duplicate, or a newer process runs as node " + std::string{node} +
         " and this one must be stopped or restarted";
}

}  // namespace coppice::detail
