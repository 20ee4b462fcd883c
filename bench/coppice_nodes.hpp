// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "rows.hpp"
#include "scratch.hpp"

#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/wire/certificates.hpp>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <exception>
#include <filesystem>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Clusters on this machine for the rows between nodes: one node in this process, each other one
/// in a process forked from it, over TCP on loopback.
namespace coppice::bench {

using namespace std::chrono_literals;

inline void check(bool holds, const std::string& sentence) {
  if (!holds) throw std::runtime_error(sentence);
}

/// A process that does `body`, and is killed with its owner. To be made while this process
/// has no other threads.
class forked {
 public:
  explicit forked(const std::function<void()>& body) {
    std::fflush(nullptr);
    pid_ = ::fork();
    check(pid_ >= 0, "cannot start a process");
    if (pid_ > 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    try {
      body();
    } catch (const std::exception& error) {
      std::fprintf(stderr, "in a process beside: %s\n", error.what());
    }
    ::_exit(1);
  }
  forked(const forked&) = delete;
  forked& operator=(const forked&) = delete;
  ~forked() {
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
  }

  void signal(int number) const { ::kill(pid_, number); }

 private:
  pid_t pid_;
};

/// Default options for a node without peers, whose store and log are in `folder`.
inline node_options lone_node_options(const scratch& folder) {
  return {.name = "bench", .log = {.file = folder.path / "log"}, .data = folder.file()};
}

struct cluster_wish {
  bool tls = false;
  std::string_view profile = "default";
  std::vector<std::string> nodes = {"alpha", "beta"};
  bool memory_keeper = false;
  std::string_view others_role = {};  ///< of all nodes but the first
  bool admin_http = false;  ///< each node gets an `http` address
  double trace_sample = 0;
};

/// A cluster file with free addresses, and certificates if it wants them.
class cluster_on_loopback {
 public:
  explicit cluster_on_loopback(const cluster_wish& wish) {
    std::string text = "[cluster]\nname = \"bench\"\nprofile = \"";
    text += std::string{wish.profile} + "\"\n[tls]\n";
    text += wish.tls ? "ca = \"ca.crt\"\ncertificate = \"{node}.crt\"\nkey = \"{node}.key\"\n"
                     : "insecure = true\n";
    if (wish.memory_keeper) text += "[liveness]\nmemory_keeper = true\n";
    text += "[log]\nlevel = \"error\"\n";
    text += "[trace]\nsample = " + std::to_string(wish.trace_sample) + '\n';
    for (std::size_t i = 0; i < wish.nodes.size(); ++i)
      text += "[[node]]\nname = \"" + wish.nodes[i] + "\"\naddress = \"" +
              free_address(static_cast<unsigned>(i) + 1) + "\"\n" +
              (wish.admin_http ? "http = \"" + free_address(static_cast<unsigned>(i) + 101) + "\"\n"
                               : "") +
              (i > 0 && !wish.others_role.empty()
                   ? "roles = [\"" + std::string{wish.others_role} + "\"]\n"
                   : "");
    if (wish.tls) {
      auto pattern = (std::filesystem::temp_directory_path() / "coppice_bench_XXXXXX").string();
      check(::mkdtemp(pattern.data()) != nullptr, "cannot create " + pattern);
      folder_ = pattern;
      wire::create_authority(folder_.string(), "bench").value();
      for (const auto& n : wish.nodes) wire::issue_certificate(folder_.string(), n).value();
    }
    config_ = std::make_shared<cluster_config>(
        parse_config(text, "cluster.toml", folder_.string()).value());
  }
  cluster_on_loopback(const cluster_on_loopback&) = delete;
  cluster_on_loopback& operator=(const cluster_on_loopback&) = delete;
  ~cluster_on_loopback() {
    std::error_code ignored;
    if (!folder_.empty()) std::filesystem::remove_all(folder_, ignored);
  }

  node_options options(std::string_view node) const {
    node_options o;
    o.name = "bench";
    o.config = config_;
    o.node = node;
    o.log.level = log_level::error;
    return o;
  }
  const cluster_config& config() const { return *config_; }

 private:
  /// Each node has an address of its own, 127.0.1.1 and so on. The nodes listen later than this
  /// looks for a port, and until then others connect: what they connect from is a port of
  /// 127.0.0.1, and would be taken from a node there now and then.
  static std::string free_address(unsigned number) {
    const int s = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in a{};
    a.sin_family = AF_INET;
    a.sin_addr.s_addr = htonl((127u << 24) + (1u << 8) + number);
    socklen_t size = sizeof a;
    const bool found = ::bind(s, reinterpret_cast<sockaddr*>(&a), size) == 0 &&
                       ::getsockname(s, reinterpret_cast<sockaddr*>(&a), &size) == 0;
    ::close(s);
    check(found, "no free port");
    return "127.0.1." + std::to_string(number) + ':' + std::to_string(ntohs(a.sin_port));
  }

  std::filesystem::path folder_;  // of the certificates, if there are any
  std::shared_ptr<const cluster_config> config_;
};

/// A node in a process of its own. `then` is called when it is up.
class far_node {
 public:
  far_node(
      const cluster_on_loopback& in, const std::string& name, const children::builder& build,
      const std::function<void(node&)>& then = [](node&) {})
      : process_([&] {
          node here{in.options(name), build};
          here.start().value();
          then(here);
          for (;;) ::pause();
        }) {}

  void signal(int number) const { process_.signal(number); }

 private:
  forked process_;
};

/// What a thread outside waits for: that an actor has done its work, or says why it could not.
class work {
 public:
  void done() { gate_.open(); }
  void failed(std::string why) {
    failure_ = std::move(why);
    gate_.open();
  }
  /// Throws if it has failed.
  void wait() {
    gate_.wait();
    check(failure_.empty(), failure_);
  }

 private:
  gate gate_;
  std::string failure_;
};

}  // namespace coppice::bench
