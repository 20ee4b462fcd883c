// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <functional>
#include <string>
#include <thread>

namespace coppice::store {

/// Opening a large store file can take longer than `coppice up` and systemd wait, because of a
/// migration or the recovery of its WAL. While the returned thread exists, it calls `signal` once a
/// second. It gives up after one second per MiB of the file and its WAL, so that a process that
/// hangs is still restarted. Returns no thread if `signal` is empty or the file is below 1 MiB.
std::jthread keep_alive_while_opening(const std::string& path, std::function<void()> signal);

}  // namespace coppice::store
