// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <vector>

/// The stack at which an exception was thrown. A `catch` comes too late to see it, so it is
/// captured during the throw. Code that does not throw pays nothing. Thread-safe.
namespace coppice {
struct cause;
}

namespace coppice::detail {

/// Return addresses, the innermost first. A recursion takes one.
using throw_stack = std::vector<std::uintptr_t>;

/// Empty if none was captured: the thread had used up its `capture_budget`, too many exceptions
/// were alive, or the program links libstdc++ statically.
throw_stack stack_of(const std::exception& thrown);
throw_stack stack_of(const std::exception_ptr& thrown);

/// Returns a pointer to the same cause, which also owns the stack.
std::shared_ptr<const cause> with_stack(std::shared_ptr<const cause> why, throw_stack stack);
/// The stack of this link of a chain, and never of a later one. Null: it has none.
const throw_stack* stack_in(const std::shared_ptr<const cause>& why) noexcept;

}  // namespace coppice::detail
