// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// `coppice queue`: shows queue backlogs and manages dead letters. The listing merges the reports
/// of all nodes; the other commands use the first node that can serve them.
namespace coppice::command {

/// Formats the response of /api/queues as a table. Fails if it is malformed.
result<std::string> queues_table(std::string_view json);
/// Formats the response of /api/letters. `whole`: shows one message in full detail.
result<std::string> letters_text(std::string_view json, bool whole);

int show_queues(const cluster_config& config, bool json, const terminal& to);
/// If `number` is empty, lists all dead letters, one per line.
int show_letters(const cluster_config& config, const std::string& queue, const std::string& number,
                 bool json, const terminal& to);

struct queue_order {
  std::string queue;
  std::string action;  ///< `retry`, `drop`, `pause`, `resume`
  std::string number{};  ///< of a dead letter or a waiting message
  bool all = false;  ///< applies to all dead letters
  bool yes = false;  ///< confirms `drop` with `all`
  bool waiting = false;  ///< `retry` applies to waiting messages instead of dead letters
  std::optional<std::string> key{};  ///< selects waiting messages
  std::string after{};  ///< with `limit`: a page of them
  std::uint32_t limit = 100;
};
/// Lists one page of waiting messages. Fails if a partition is missing from it.
int show_waiting(const cluster_config& config, const queue_order& order, bool json,
                 const terminal& to);
int change_queue(const cluster_config& config, const queue_order& order, const terminal& to);

}  // namespace coppice::command
