// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "eventually.hpp"
#include "folders.hpp"
#include "ports.hpp"

/// Real servers, each a process of the test's own on a free port of 127.0.0.1, in a folder of its
/// own.
namespace servers {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

struct folder {
  fs::path path;
  folder() {
    std::string name = fs::temp_directory_path() / "servers-XXXXXX";
    path = ::mkdtemp(name.data());
  }
  ~folder() {
    std::error_code failed;
    fs::remove_all(path, failed);
  }
  folder(const folder&) = delete;
  folder& operator=(const folder&) = delete;
};

/// What a command prints, without the line's end. It has to succeed.
inline std::string said_by(const std::string& command) {
  std::string text;
  std::array<char, 4'096> some{};
  FILE* const from = ::popen(command.c_str(), "r");
  while (::fgets(some.data(), some.size(), from)) text += some.data();
  REQUIRE_MESSAGE(::pclose(from) == 0, command << ": " << text);
  while (text.ends_with('\n')) text.pop_back();
  return text;
}

/// An authority, and what it has signed for a server and a client of 127.0.0.1, as ca, server and
/// client with .crt and .key.
inline void make_certificates(const folder& here) {
  const std::string in = "cd '" + here.path.string() + "' && exec 2>&1 && ";
  said_by(in +
          "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
          " -subj /CN=store-ca -keyout ca.key -out ca.crt");
  // The gateway of an etcd server is a client of its own: so its certificate is for both.
  for (const std::string name : {"server", "client"})
    said_by(in + "openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=" +
            name + " -keyout " + name + ".key -out " + name +
            ".csr && printf 'subjectAltName=IP:127.0.0.1,DNS:localhost\\n"
            "extendedKeyUsage=clientAuth" +
            (name == "server" ? ",serverAuth" : "") + "\\n' >" + name +
            ".txt && openssl x509 -req -days 2 -in " + name +
            ".csr -CA ca.crt -CAkey ca.key -CAcreateserial -extfile " + name + ".txt -out " + name +
            ".crt");
}

/// The path prefix of a package's files, which may differ between packages. See cmake/unpacked.sh.
inline std::string root_of(const std::string& package, const std::string& program) {
  return said_by("'" + source_path("cmake/unpacked.sh") + "' '" + build_path("servers") + "' '" +
                 program + "' " + package);
}

class server {
 public:
  server(std::vector<std::string> command, std::string root, fs::path log)
      : command_(std::move(command)), root_(std::move(root)), log_(std::move(log)) {
    start();
  }
  ~server() { kill(); }
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  void start() {
    std::vector<char*> arguments;
    for (std::string& a : command_) arguments.push_back(a.data());
    arguments.push_back(nullptr);
    id_ = ::fork();
    if (id_ != 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int out = ::open(log_.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    ::dup2(::open("/dev/null", O_RDONLY), 0);
    ::dup2(out, 1);
    ::dup2(out, 2);
    ::close_range(3, ~0U, 0);
    if (!root_.empty()) ::setenv("LD_LIBRARY_PATH", (root_ + "/libraries").c_str(), 1);
    ::execvp(arguments[0], arguments.data());
    ::_exit(127);
  }
  void signal(int number) const { ::kill(id_, number); }
  void kill() {
    if (id_ <= 0) return;
    signal(SIGKILL);
    signal(SIGCONT);
    ::waitpid(id_, nullptr, 0);
    id_ = -1;
  }
  bool runs() const noexcept { return id_ > 0; }
  /// By itself.
  bool has_ended() {
    if (id_ <= 0 || ::waitpid(id_, nullptr, WNOHANG) != id_) return false;
    id_ = -1;
    return true;
  }
  pid_t id() const noexcept { return id_; }

 private:
  std::vector<std::string> command_;
  const std::string root_;
  const fs::path log_;
  pid_t id_ = -1;
};

/// Until something is so, a minute at most.
inline void wait_until(const char* what, const std::function<bool()>& so) {
  REQUIRE_MESSAGE(tools::eventually(so, {.interval = 20ms}),
                  "not within a minute: " << std::string{what});
}

}  // namespace servers
