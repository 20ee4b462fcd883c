// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/children.hpp>

namespace coppice {

/// Describes another program, which `children::external` runs and supervises like an actor. See
/// docs/concepts/processes.md.
///
///     top.external({.id = "ocr", .backoff = {}},
///                  {.command = {"ocrd", "--fast"}, .ready_line = "listening"});
///
/// The program's output goes to the log. Exit code 0 is a `normal` end, and any other end is a
/// crash. A stop sends SIGTERM to its process group, and SIGKILL after the child's `shutdown`.
using external_options = detail::external_options;

template <>
struct detail::external_builder<external_options> {
  static ref<> add(children& to, const child_options& spec, const external_options& options);
};

}  // namespace coppice
