// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>
#include <string_view>

/// `coppice queue`: shows queue backlogs and manages dead letters. The listing merges the reports
/// of all nodes; the other commands use the first node that can serve them.
namespace coppice::command {

/// Formats the response of /api/queues as a table. Fails if it is malformed.
result<std::string> queues_table(std::string_view json);
/// Formats the response of /api/letters. `whole`: shows one dead letter in full detail.
result<std::string> letters_text(std::string_view json, bool whole);

int show_queues(const cluster_config& config, bool json, const terminal& to);
/// If `number` is empty, lists all dead letters, one per line.
int show_letters(const cluster_config& config, const std::string& queue, const std::string& number,
                 bool json, const terminal& to);

struct queue_order {
  std::string queue;
  std::string action;  ///< `retry`, `drop`, `pause`, `resume`
  std::string number{};  ///< of a dead letter
  bool all = false;  ///< applies to all dead letters
  bool yes = false;  ///< confirms `drop` with `all`
};
int change_queue(const cluster_config& config, const queue_order& order, const terminal& to);

}  // namespace coppice::command
