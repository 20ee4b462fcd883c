// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

/// Asks all lanes of a queue, wherever they are served: for `coppice queue` and the node's API.
namespace coppice {

struct queue_question {
  std::string queue;
  detail::queue_call::verb what = detail::queue_call::verb::look;
  /// Of a letter, as people see it: its lane's number is its rest by 32. 0: of all.
  std::uint64_t number = 0;
  /// How long lanes have for their answers; those without one are missing in `lanes`.
  std::chrono::milliseconds timeout{1'500};
  using reply = detail::queue_report;  ///< all lanes together
};

class queue_office : public actor<interleaved<queue_question>> {
 public:
  void on(const queue_question& q, reply_slot<detail::queue_report> slot);
};

/// The ids of a node's queues.
std::vector<std::string> queues_of(coppice::system& home);

}  // namespace coppice
