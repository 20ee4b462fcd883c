// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/signal_stack_private.hpp>

#include <sys/mman.h>

#include <csignal>
#include <cstddef>

namespace coppice::detail {

namespace {

/// A program's own handlers run on it too. Only the pages in use take memory.
constexpr std::size_t signal_stack_bytes = std::size_t{256} << 10;

}  // namespace

signal_stack::signal_stack() noexcept {
  stack_t stack{};
  if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
  void* const mapped = ::mmap(nullptr, signal_stack_bytes, PROT_READ | PROT_WRITE,
                              MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  if (mapped == MAP_FAILED) return;
  ::mprotect(mapped, 1, PROT_NONE);  // a guard page
  memory_ = stack.ss_sp = mapped;
  stack.ss_flags = 0;
  stack.ss_size = signal_stack_bytes;
  ::sigaltstack(&stack, nullptr);
}

signal_stack::~signal_stack() {
  if (!memory_) return;
  stack_t stack{};
  ::sigaltstack(nullptr, &stack);
  stack.ss_flags = SS_DISABLE;
  if (stack.ss_sp != memory_ || ::sigaltstack(&stack, nullptr) == 0)
    ::munmap(memory_, signal_stack_bytes);
}

}  // namespace coppice::detail
