// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// Keeps the machine's load out of the results of `./dev test`. ctest sets COPPICE_ONE_THREAD for
/// those tests, and main.cpp then calls these functions.
namespace determinism {

/// Makes an endless loop end with SIGXCPU. Unlike a timeout, this does not count waiting for a
/// core.
void limit_processor_time();

/// What the process has done so far that a deterministic test must not do, as in "starts a thread".
/// Null if there is nothing. Sockets and sleeps inside shared libraries are not seen.
const char* use_of_real_time();

}  // namespace determinism
