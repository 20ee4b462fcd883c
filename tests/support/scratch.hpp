// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

namespace tools {

/// A folder of a test's own, removed at its end.
struct scratch {
  scratch() {
    std::string name = std::filesystem::temp_directory_path() / "coppice-log-XXXXXX";
    REQUIRE(::mkdtemp(name.data()));
    path = name;
  }
  scratch(const scratch&) = delete;
  scratch& operator=(const scratch&) = delete;
  ~scratch() { std::filesystem::remove_all(path); }

  std::string text(const std::string& file) const {
    std::ifstream from{path / file, std::ios::binary};
    return {std::istreambuf_iterator<char>{from}, {}};
  }

  std::filesystem::path path;
};

/// A pipe with a name, whose reader reads when it is told to.
class named_pipe {
 public:
  explicit named_pipe(const std::filesystem::path& path) {
    REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
    reader_ = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    REQUIRE(reader_ >= 0);
  }
  named_pipe(const named_pipe&) = delete;
  named_pipe& operator=(const named_pipe&) = delete;
  ~named_pipe() { ::close(reader_); }

  /// Reads until `text` has come so often since the last call. False: it has not within 30 s.
  bool read(const std::string& text, std::size_t times = 1) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds{30};
    while (std::chrono::steady_clock::now() < until) {
      for (std::size_t at = 0; (at = come_.find(text)) != std::string::npos;) {
        come_.erase(0, at + text.size());
        if (--times == 0) return true;
      }
      come_.erase(0, come_.size() - std::min(come_.size(), text.size()));
      pollfd readable{reader_, POLLIN, 0};
      ::poll(&readable, 1, 1'000);
      char some[65'536];
      const ssize_t got = ::read(reader_, some, sizeof some);
      if (got > 0) come_.append(some, static_cast<std::size_t>(got));
    }
    return false;
  }

 private:
  int reader_;
  std::string come_;
};

}  // namespace tools
