// SPDX-License-Identifier: BSD-3-Clause
// The variables that installed headers use. As inline variables, they could exist once per binary.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/replica_entry.hpp>
#include <coppice/actors/detail/running_message.hpp>
#include <coppice/actors/detail/slot_scope.hpp>
#include <coppice/actors/detail/trace_scope.hpp>

namespace coppice::detail {

thread_local constinit thread_context this_worker{};
thread_local constinit trace_span* current_span = nullptr;
thread_local constinit const running_message* message_scope::current = nullptr;
thread_local constinit tick slot_scope::deadline = slot_scope::no_request;
std::atomic<int> inspection::under_way{0};
std::mutex inspection::guard;
void (*replica_entry)() = nullptr;

}  // namespace coppice::detail
