// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

/// Queries all partitions of a queue, on whichever nodes, for `coppice queue` and the node's API.
namespace coppice {

struct queue_question {
  std::string queue;
  detail::queue_call::verb what = detail::queue_call::verb::look;
  /// A message's number as operators see it; modulo 32 it gives the partition. 0: all.
  std::uint64_t number = 0;
  /// Partitions that do not reply within this time are not counted in `lanes`.
  std::chrono::milliseconds timeout{1'500};
  detail::message_filter filter{};
  static constexpr auto priority = detail::never_shed;
  using reply = detail::queue_report;  ///< the sum over all partitions
};

class queue_office : public actor<interleaved<queue_question>> {
 public:
  void on(const queue_question& q, reply_slot<detail::queue_report> slot);
};

/// The ids of a node's queues.
std::vector<std::string> queues_of(coppice::system& home);

}  // namespace coppice
