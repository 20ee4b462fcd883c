// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// How many processors this process may use. A container's share of a machine is a CPU time quota,
/// which the processor count does not reflect: with 64 workers and a quota of two processors, all
/// workers are throttled for most of each period.
namespace coppice::detail {

/// `allowed`: the processors that the process may run on. `quotas`: those of its control group and
/// its ancestors, each "<time> <period>"; "max", a negative time and malformed text mean no limit.
/// The result is at least 1; a fraction of a processor is rounded up so that it is used.
unsigned processors(unsigned allowed, std::span<const std::string> quotas) noexcept;

/// The directories that may hold quotas, given the text of `/proc/self/cgroup`: those of the
/// process's control group and its ancestors, relative to `/sys/fs/cgroup`. Supports both cgroup
/// versions; in a container the ancestors are not visible.
std::vector<std::string> quota_folders(std::string_view control_groups,
                                       std::string_view controller = "cpu");

/// Empty if there is no such file, or it cannot be read: a control group may be removed meanwhile.
std::string read_kernel_file(const std::filesystem::path& file);

/// Queries the operating system. `root`: the directory that contains `proc` and `sys`.
unsigned usable_processors(const std::filesystem::path& root = "/");

}  // namespace coppice::detail
