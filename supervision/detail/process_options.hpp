// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

/// The structs that the headers in runtime/process/ name. The builder needs their definitions.
namespace coppice::detail {

/// For `children::isolated`. A process that exceeds a limit is killed, which counts as a crash.
struct isolation_options {
  /// How long one handler may take, with its awaits. 10 ms to 24 h; 0: no limit.
  std::chrono::milliseconds handler_limit{60'000};
  /// The peak resident memory of one process, with the program's code. 16 MiB to 1 PiB; 0: no
  /// limit.
  std::uint64_t memory_bytes = 0;
};

/// For `children::external`.
struct external_options {
  /// The program and its arguments. A name without a slash is looked up in the node's `PATH`.
  std::vector<std::string> command{};
  /// The start is complete when the program prints this text, on either stream. Empty: at once.
  std::string ready_line{};
  /// The working directory. Empty: the node's.
  std::string directory{};
  /// Entries `NAME=value` that are added to the node's environment, or replace its entries.
  std::vector<std::string> environment{};
};

template <class T>
struct isolated_builder;
template <class Options>
struct external_builder;
struct isolated_group;

}  // namespace coppice::detail
