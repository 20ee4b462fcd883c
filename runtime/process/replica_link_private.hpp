// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/child_process_private.hpp>
#include <coppice/runtime/process/detail/isolated_class.hpp>
#include <coppice/runtime/process/frames_private.hpp>
#include <coppice/runtime/process/replica_status_private.hpp>

#include <functional>
#include <memory>
#include <span>

namespace coppice::detail {

/// A replica's process as its host sees it. It lives until the host's incarnation ends, and calls
/// back on it.
class replica_link {
 public:
  struct callbacks {
    std::function<void(std::span<const std::byte>)> on_bytes;
    std::function<void(const process_exit&)> on_exit;  ///< after all bytes
  };

  virtual ~replica_link() = default;
  /// Never blocks.
  virtual void send(frame_bytes bytes) = 0;
  /// Passes on what has arrived, now.
  virtual void poll() {}
  virtual void kill() = 0;
  /// 0: it has exited, or is simulated.
  virtual int pid() const { return 0; }
  virtual const replica_status& status() const = 0;
};

/// Starts the program again. Throws `std::system_error`.
std::unique_ptr<replica_link> spawn_replica(cell& host, const replica_settings& settings,
                                            replica_link::callbacks to);
/// Runs the replica in the host's own system, for virtual time.
std::unique_ptr<replica_link> simulate_replica(cell& host, const isolated_class& of,
                                               replica_link::callbacks to);

}  // namespace coppice::detail
