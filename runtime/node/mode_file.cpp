// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/mode_file_private.hpp>

#include <coppice/runtime/node/mode_file_format_private.hpp>
#include <coppice/runtime/wire/files_private.hpp>

#include <pthread.h>

#include <condition_variable>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

namespace coppice::detail {

std::filesystem::path mode_file_path(const std::string& store_file, const std::string& cluster,
                                     const std::string& node) {
  std::filesystem::path directory = std::filesystem::path{store_file}.parent_path();
  // NOLINTNEXTLINE(concurrency-mt-unsafe): a node never changes its environment
  if (const char* const given = std::getenv("STATE_DIRECTORY"); given && *given == '/') {
    const std::string_view all = given;  // a unit may have several, separated by colons
    directory = all.substr(0, all.find(':'));
  }
  return directory / (cluster + '.' + node + ".modes");
}

/// Shared with the thread, which is detached so that a disk that hangs cannot block a shutdown.
struct mode_file::writer {
  void run() {
    ::pthread_setname_np(::pthread_self(), "coppice-modes");
    std::unique_lock lock{mutex};
    while (!pending.empty()) {
      const std::string text = std::exchange(pending, {});
      lock.unlock();
      const result<void> written = coppice::wire::write_whole(path, text, true);
      lock.lock();
      if (written) failure.clear();
      else fail(to_string(written.error().why()));
    }
    is_running = false;
    idle.notify_all();
  }

  /// Requires the mutex.
  void fail(const std::string& why) {
    failure =
        "the change is not saved, so the previous setting returns if all nodes restart and none "
        "has saved it: " +
        why +
        "; make that directory writable, or name another one in STATE_DIRECTORY, and "
        "repeat `coppice mode`";
    if (warn) warn(failure);
  }

  std::filesystem::path path;
  std::mutex mutex;
  std::condition_variable idle;
  std::function<void(const std::string&)> warn;  ///< empty once the node is gone
  std::string pending;  ///< the text to write next; empty: none
  std::string latest;  ///< the text of the last `save`
  std::string failure;  ///< of the last write; empty: it succeeded
  bool is_running = false;
};

mode_file::mode_file(std::filesystem::path path, std::function<void(const std::string&)> warn)
    : writer_(std::make_shared<writer>()) {
  writer_->path = std::move(path);
  writer_->warn = std::move(warn);
}

mode_file::~mode_file() {
  const std::lock_guard lock{writer_->mutex};
  writer_->warn = nullptr;
}

std::vector<mode_override> mode_file::load() const {
  std::error_code failed;
  if (!std::filesystem::exists(writer_->path, failed) && !failed) return {};
  const result<std::string> text = coppice::wire::read_whole(writer_->path);
  mode_file_contents read =
      text ? parse_mode_file(*text) : mode_file_contents{.problem = to_string(text.error().why())};
  if (!read.problem.empty())
    writer_->warn("cannot read the mode overrides in " + writer_->path.string() + ": " +
                  read.problem +
                  "; check the modes with `coppice mode` and set them again, which replaces the "
                  "file, or delete it");
  return std::move(read.overrides);
}

void mode_file::save(const std::vector<mode_override>& overrides) {
  const std::lock_guard lock{writer_->mutex};
  writer_->latest = format_mode_file(overrides);
  start_writing();
}

void mode_file::retry() {
  const std::lock_guard lock{writer_->mutex};
  if (!writer_->failure.empty()) start_writing();
}

void mode_file::start_writing() {
  writer_->pending = writer_->latest;
  if (writer_->is_running) return;
  try {
    std::thread{[shared = writer_] { shared->run(); }}.detach();
    writer_->is_running = true;
  } catch (const std::system_error& e) {
    writer_->fail("cannot start a thread to write " + writer_->path.string() + ": " + e.what());
  }
}

result<void> mode_file::flush(std::chrono::milliseconds deadline) const {
  std::unique_lock lock{writer_->mutex};
  if (!writer_->idle.wait_for(lock, deadline, [this] { return !writer_->is_running; }))
    return error{errc::timeout, "the change may not survive a restart: writing " +
                                    writer_->path.string() + " has not finished within " +
                                    std::to_string(deadline.count()) + " ms; check the disk"};
  if (!writer_->failure.empty()) return error{errc::failed, writer_->failure};
  return {};
}

}  // namespace coppice::detail
