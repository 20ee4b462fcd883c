// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "process.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <stdexcept>
#include <string>
#include <thread>

/// Servers that run on loopback while a row is measured.
namespace coppice::bench {

/// What the kernel has counted for a thread.
struct thread_usage {
  std::string name;
  double cpu_seconds = 0;
  double context_switches = 0;  ///< voluntary and involuntary
};

/// Runs a command until it is destroyed. The command's standard output is discarded.
class background_process {
 public:
  explicit background_process(const strings& command, int stop_signal = SIGKILL)
      : pid_(::fork()), stop_signal_(stop_signal) {
    if (pid_ < 0) throw std::runtime_error("cannot start " + command.front());
    if (pid_ == 0) exec_child(command, ::open("/dev/null", O_WRONLY));
  }
  ~background_process() {
    ::kill(pid_, stop_signal_);
    ::waitpid(pid_, nullptr, 0);
  }
  background_process(const background_process&) = delete;
  background_process& operator=(const background_process&) = delete;

  /// The bytes that the process has caused to be written to disk, as the kernel counts them.
  double disk_bytes() const {
    std::ifstream io("/proc/" + std::to_string(pid_) + "/io");
    double bytes = 0;
    for (std::string field; io >> field >> bytes;)
      if (field == "write_bytes:") return bytes;
    throw std::runtime_error("/proc/PID/io has no write_bytes");
  }
  /// Of all its threads, in user space and in the kernel.
  double cpu_seconds() const {
    clockid_t clock{};
    timespec used{};
    if (::clock_getcpuclockid(pid_, &clock) != 0 || ::clock_gettime(clock, &used) != 0)
      throw std::runtime_error("cannot read a server's CPU time");
    return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
  }
  double resident_bytes() const {
    std::ifstream totals("/proc/" + std::to_string(pid_) + "/smaps_rollup");
    double kib = 0;
    for (std::string word; totals >> word;)
      if (word == "Rss:" && totals >> kib) return 1'024 * kib;
    throw std::runtime_error("/proc/PID/smaps_rollup has no Rss");
  }
  /// The threads that exist now, by their ids.
  std::map<std::string, thread_usage> threads() const {
    std::map<std::string, thread_usage> all;
    const std::filesystem::path tasks = "/proc/" + std::to_string(pid_) + "/task";
    for (const auto& entry : std::filesystem::directory_iterator(tasks)) {
      const std::filesystem::path& task = entry.path();
      thread_usage& thread = all[task.filename()];
      double number = 0;
      if (std::ifstream(task / "schedstat") >> number) thread.cpu_seconds = number / 1e9;
      std::getline(std::ifstream(task / "comm"), thread.name);
      std::ifstream status(task / "status");
      for (std::string word; status >> word;)
        if (word.ends_with("ctxt_switches:") && status >> number) thread.context_switches += number;
    }
    return all;
  }
  double context_switches() const {
    double sum = 0;
    for (const auto& [id, thread] : threads()) sum += thread.context_switches;
    return sum;
  }

 private:
  pid_t pid_;
  int stop_signal_;
};

/// A port that is free on the given loopback address. Outgoing connections take their ports from
/// 127.0.0.1, so a port on another address stays free until a server binds it.
inline std::uint16_t free_port(const std::string& host) {
  const int probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  const bool found = ::inet_pton(AF_INET, host.c_str(), &address.sin_addr) == 1 &&
                     ::bind(probe, generic, size) == 0 && ::getsockname(probe, generic, &size) == 0;
  ::close(probe);
  if (!found) throw std::runtime_error("no free port on " + host);
  return ntohs(address.sin_port);
}
inline std::string free_address(const std::string& host) {
  return host + ':' + std::to_string(free_port(host));
}

/// Polls `is_ready`, and throws if `what` has not started within half a minute.
inline void await_start(const std::string& what, const std::function<bool()>& is_ready) {
  using namespace std::chrono_literals;
  const auto deadline = std::chrono::steady_clock::now() + 30s;
  while (!is_ready()) {
    if (std::chrono::steady_clock::now() > deadline)
      throw std::runtime_error(what + " has not started");
    std::this_thread::sleep_for(20ms);
  }
}

}  // namespace coppice::bench
