// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice {

// The nonzero exit codes of Coppice programs, including the `coppice` command.
inline constexpr int exit_failed = 1;  ///< it could not start or finish
inline constexpr int exit_usage = 2;  ///< invalid arguments or files
inline constexpr int exit_restart = 75;  ///< it requests a restart
inline constexpr int exit_killed = 130;  ///< a second signal forced the exit

}  // namespace coppice
