// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/keep_alive_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <utility>

namespace coppice::store {

std::jthread keep_alive_while_opening(const std::string& path, std::function<void()> signal) {
  const std::string file = resolve_links(path);
  off_t bytes = 0;
  for (const std::string& name : {file, file + "-wal"})
    if (struct stat status{}; ::stat(name.c_str(), &status) == 0) bytes += status.st_size;
  const off_t seconds = bytes >> 20;
  if (!signal || seconds == 0) return {};
  try {
    return std::jthread{[seconds, signal = std::move(signal)](const std::stop_token& stop) {
      std::mutex mutex;
      std::condition_variable_any stopped;
      std::unique_lock lock{mutex};
      for (off_t second = 0; second < seconds; ++second) {
        stopped.wait_for(lock, stop, std::chrono::seconds{1}, [] { return false; });
        if (stop.stop_requested()) return;
        signal();
      }
    }};
  } catch (const std::system_error&) {
    return {};  // the usual deadlines then apply
  }
}

}  // namespace coppice::store
