// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "background_process.hpp"
#include "scratch.hpp"

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <fstream>
#include <list>
#include <stdexcept>
#include <string>

/// Redundant stores on loopback: three servers each, which flush every commit. Failures throw.
namespace coppice::bench {

/// What the command prints, without the last line's end.
inline std::string output_of(const strings& command) {
  outcome done = run(command, std::chrono::minutes{2});
  if (!done.failure.empty()) throw std::runtime_error(command.front() + ": " + done.failure);
  if (done.output.ends_with('\n')) done.output.pop_back();
  return done.output;
}

/// The path prefix of a package's files; see cmake/unpacked.sh.
inline std::string root_of(const std::string& package, const std::string& program) {
  return output_of({BENCH_UNPACK, BENCH_UNPACKED, program, package});
}

/// A primary and two standbys, either of which confirms a commit.
class quorum_postgresql {
 public:
  quorum_postgresql() {
    output_of(command("initdb", {"-D", data(0), "-A", "trust", "-U", "bench", "--locale=C", "-N"}));
    std::ofstream{data(0) + "/postgresql.conf", std::ios::app}
        << "unix_socket_directories = ''\nlog_min_messages = panic\n"
           "synchronous_standby_names = 'ANY 1 (server1, server2)'\n";
    const std::string primary = start(0);
    for (const int standby : {1, 2}) {
      output_of(command("pg_basebackup", {"-d", primary, "-D", data(standby), "-RN", "-cfast"}));
      start(standby);
    }
    const std::string count =
        "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'";
    await_start("replication", [&] {
      return output_of(command("psql", {"-XAtc", count, primary})) == "2";
    });
    output_of({"sync", "-f", folder_.path});
  }

  /// The keys of `[store]`.
  std::string store(bool require_standby = true) const {
    return "url = \"" + url_of(hosts_) +
           "\"\nrequire_standby = " + (require_standby ? "true" : "false");
  }

 private:
  static std::string url_of(const std::string& hosts) {
    return "postgresql://bench@" + hosts + "/postgres";
  }
  static std::string name(int server) { return "server" + std::to_string(server); }
  std::string data(int server) const { return folder_.path / name(server); }

  strings command(const std::string& program, strings arguments) const {
    arguments.insert(arguments.begin(), programs_ + '/' + program);
    if (!root_.empty())
      arguments.insert(arguments.begin(), {"env", "LD_LIBRARY_PATH=" + root_ + "/libraries"});
    // PostgreSQL refuses to run as root.
    if (::geteuid() == 0) arguments.insert(arguments.begin(), {"unshare", "--map-user=1000"});
    return arguments;
  }

  /// Returns the server's URL.
  std::string start(int server) {
    const std::string host = "127.0.2." + std::to_string(server + 1),
                      port = std::to_string(free_port(host));
    servers_.emplace_back(command("postgres", {"-D", data(server), "-h", host, "-p", port,
                                               "--cluster_name=" + name(server)}),
                          SIGQUIT);
    await_start("PostgreSQL", [&] {
      return run(command("pg_isready", {"-h", host, "-p", port, "-Ubench"}),
                 std::chrono::seconds{10})
          .failure.empty();
    });
    hosts_ += (hosts_.empty() ? "" : ",") + host + ':' + port;
    return url_of(host + ':' + port);
  }

  const std::string root_ = root_of("postgresql", "/usr/lib/postgresql/*/bin/postgres");
  const std::string programs_ = output_of(
      {"sh", "-c", R"sh(dirname "$(ls "$0"/usr/lib/postgresql/*/bin/postgres | tail -n 1)")sh",
       root_});
  scratch folder_;
  std::list<background_process> servers_;
  std::string hosts_;
};

class etcd_cluster {
 public:
  etcd_cluster() {
    const std::string program = root_of("etcd-server", "/usr/bin/etcd") + "/usr/bin/etcd";
    const strings names{"1", "2", "3"};
    strings peers;
    std::string members;
    for (const std::string& name : names) {
      peers.push_back("http://" + free_address("127.0.3." + name));
      members += (members.empty() ? "" : ",") + name + '=' + peers.back();
    }
    for (const std::string& name : names) {
      const std::string client = free_address("127.0.4." + name), peer = peers[servers_.size()];
      hosts_ += (hosts_.empty() ? "" : ",") + client;
      servers_.emplace_back(strings{
          program, "--name=" + name, "--data-dir=" + (folder_.path / name).string(),
          "--listen-client-urls=http://" + client, "--advertise-client-urls=http://" + client,
          "--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
          "--initial-cluster=" + members, "--logger=zap", "--log-level=fatal"});
    }
  }

  /// The keys of `[store]`. Nodes wait for the election.
  std::string store() const { return "url = \"etcd://" + hosts_ + '"'; }

 private:
  scratch folder_;
  std::list<background_process> servers_;
  std::string hosts_;
};

}  // namespace coppice::bench
