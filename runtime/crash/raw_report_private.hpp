// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/crash/crash_registry_private.hpp>
#include <coppice/runtime/crash/stack_trace_private.hpp>

#include <cstdint>
#include <string_view>

namespace coppice::detail {

/// A `death_report` as a signal handler can make it.
struct raw_report {
  using file = fixed_text<4'096>;

  /// A crash file with this one report.
  file encoded(const crash_registry::identity& of) const noexcept;

  std::int64_t at_ms = 0;
  std::string_view signal, detail;
  culprit who;
  raw_stack stack;
};

/// Returns whether all bytes were written. Safe in a signal handler.
bool write_unsynced(const char* path, std::string_view bytes) noexcept;

}  // namespace coppice::detail
