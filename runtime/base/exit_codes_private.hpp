// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice {

// What a program of ours, the command included, says to its parent process beside "all went well".
inline constexpr int exit_failed = 1;  ///< it could not start, or did not get done
inline constexpr int exit_usage = 2;  ///< its arguments or files are wrong
inline constexpr int exit_restart = 75;  ///< it wants to be started again
inline constexpr int exit_killed = 130;  ///< a second signal was impatient

}  // namespace coppice
