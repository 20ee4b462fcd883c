// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/log/log_file_private.hpp>

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <stdexcept>
#include <system_error>
#include <utility>

#include <spdlog/sinks/rotating_file_sink.h>

namespace coppice::detail {

namespace {

constexpr std::chrono::seconds path_check_interval{1};

std::string reason(int number) { return std::generic_category().message(number); }

}  // namespace

log_file::log_file(std::string path, log_file_bounds bounds)
    : path_(std::move(path)), bounds_(bounds), file_(path_.empty() ? STDERR_FILENO : -1) {
  if (path_.empty()) return;
  if (const int error_number = open())
    throw std::runtime_error("cannot open the log file " + path_ + ": " + reason(error_number));
}

log_file::~log_file() {
  if (!path_.empty()) ::close(file_);
}

int log_file::open() {
  std::error_code ignored;  // on failure, opening the file fails too
  if (const auto folder = std::filesystem::path{path_}.parent_path(); !folder.empty())
    std::filesystem::create_directories(folder, ignored);
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-vararg)
  const int opened = ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, mode_);
  if (opened < 0) return errno;
  struct stat found {};
  if (::fstat(opened, &found) != 0) {
    const int error_number = errno;
    ::close(opened);
    return error_number;
  }
  if (file_ >= 0) ::close(file_);
  file_ = opened;
  if (S_ISREG(found.st_mode)) mode_ = found.st_mode & ACCESSPERMS;
  device_ = found.st_dev;
  inode_ = found.st_ino;
  regular_ = S_ISREG(found.st_mode);
  size_ = static_cast<std::uint64_t>(found.st_size);
  written_ = 0;
  return 0;
}

void log_file::look(time_point now) {
  if (path_.empty()) return;
  next_check_ = now + path_check_interval;
  struct stat found {};
  if (::stat(path_.c_str(), &found) == 0 && found.st_dev == device_ && found.st_ino == inode_) {
    const auto size = static_cast<std::uint64_t>(found.st_size);
    if (regular_ && size < size_) {
      rotated_externally_ = true;
      written_ = 0;
    }
    size_ = size;
    reopen_failed_ = false;
    return;
  }
  rotated_externally_ = true;
  // Until the path can be opened, records go to the previous file so that they are not lost.
  const int error_number = open();
  reopen_failed_ = error_number != 0;
  if (reopen_failed_) fail("open", error_number);
}

void log_file::rotate() {
  const auto name = [this](std::size_t age) {
    return spdlog::sinks::rotating_file_sink_mt::calc_filename(path_, age);
  };
  int error_number = 0;
  for (std::size_t age = bounds_.old_files; age > 0; --age)
    error_number = std::rename(name(age - 1).c_str(), name(age).c_str()) == 0 ? 0 : errno;
  if (error_number == 0 || error_number == ENOENT) error_number = open();
  if (error_number == 0) return;
  fail("rotate", error_number);
  // The file keeps growing up to the larger bound, and is then truncated.
  if (std::exchange(rotated_externally_, true) && ::ftruncate(file_, 0) == 0) size_ = 0;
}

bool log_file::write(std::string_view record, time_point now) {
  const std::uint64_t failures = failures_;
  const auto full = [&] {
    const auto most = rotated_externally_ ? bounds_.rotated_at_beside_others : bounds_.rotated_at;
    return regular_ && written_ == 0 && size_ > 0 && size_ + record.size() > most;
  };
  // An external tool may have rotated the full file since the last check; do not rotate it twice.
  if (now >= next_check_ || full()) look(now);
  if (full()) rotate();
  while (written_ < record.size()) {
    const ssize_t n = ::write(file_, record.data() + written_, record.size() - written_);
    if (n > 0) {
      written_ += static_cast<std::size_t>(n);
      size_ += static_cast<std::uint64_t>(n);
    } else if (n < 0 && errno == EAGAIN) {  // another process made standard error non-blocking
      pollfd room{file_, POLLOUT, 0};
      ::poll(&room, 1, -1);
    } else if (n == 0 || errno != EINTR) {
      fail("write", n == 0 ? ENOSPC : errno);
      return false;
    }
  }
  written_ = 0;
  if (!reopen_failed_ && failures_ == failures) trouble_.clear();
  return true;
}

void log_file::fail(const char* what, int number) {
  ++failures_;
  trouble_ = std::string{"cannot "} + what + " the log " +
             (path_.empty() ? std::string{"to standard error"} : "file " + path_) + ": " +
             reason(number);
}

}  // namespace coppice::detail
