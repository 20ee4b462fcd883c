// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/actor_tail_private.hpp>

#include <cstdint>
#include <mutex>
#include <string>

namespace coppice::detail {

/// What only an actor with a label or a tail needs. Only the thread that runs it writes here.
struct cell_diagnostics {
  mutable std::mutex label_mutex;  ///< protects the next two members
  std::string label;
  std::uint32_t labelled_incarnation = 0;
  tail_list tails;
};

}  // namespace coppice::detail
