// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "background_process.hpp"
#include "requests.hpp"
#include "scratch.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <list>
#include <stdexcept>
#include <string>

/// Starts the servers that the network rows measure.
namespace coppice::bench::network {

/// Returns the command of a server that listens on `port` and keeps its files in `folder`.
using launcher = std::function<strings(const std::string& port, const scratch& folder)>;

/// A server's process. The constructor returns when the server accepts connections.
struct server {
  explicit server(const launcher& launch) : process(launch(std::to_string(port), folder)) {
    await_start("a server", [this] {
      try {
        const connection probe{port};
        return true;
      } catch (const std::runtime_error&) {
        return false;
      }
    });
  }

  const scratch folder;
  const std::uint16_t port = free_port(host);
  const background_process process;
};

/// `program` is a build of service.cpp.
inline launcher service(const std::string& program, const std::string& mode,
                        const strings& options = {}) {
  return [=](const std::string& port, const scratch& folder) {
    strings command = {program, "--log-level=error", "--serve",
                       mode,    "--listen",          host + (':' + port)};
    command.insert(command.end(), options.begin(), options.end());
    if (options.empty() || options.front() != "--config")
      command.insert(command.end(), {"--data", folder.file()});
    return command;
  };
}

/// Creates a self-signed certificate in `folder`, and returns the service's options for it.
inline strings tls_options(const scratch& folder) {
  const std::string certificate = folder.path / "certificate.pem", key = folder.path / "key.pem";
  const auto openssl = [](const strings& command) {
    const outcome made = run(command, std::chrono::seconds{30});
    if (!made.failure.empty())
      throw std::runtime_error("openssl (Debian: openssl) has failed: " + made.failure);
  };
  openssl({"openssl", "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", key});
  openssl({"openssl", "req", "-x509", "-key", key, "-subj", "/CN=bench", "-days", "365", "-out",
           certificate});
  return {"--certificate", certificate, "--key", key};
}

/// `protocol` is `echo` or `http`.
inline launcher epoll_loop(const std::string& protocol) {
  return [=](const std::string& port, const scratch&) {
    return strings{"/proc/self/exe", "--serve", protocol, port};
  };
}

/// Busy waiting is off, because it would count as OTP's CPU time.
inline launcher otp_echo(const std::string& modules) {
  return [=](const std::string& port, const scratch&) {
    return strings{"erl", "+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", "-noshell",
                   "-pa", modules, "-run", "otp_echo",  "main", host,       port};
  };
}

inline constexpr const char* nginx_program = "/usr/sbin/nginx";

/// One process in the foreground, with a constant response and no access log.
inline strings nginx(const std::string& port, const scratch& folder) {
  std::ofstream file{folder.path / "nginx.conf"};
  file << "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}\n"
          "http { access_log off; keepalive_requests 1000000000; default_type application/json;\n";
  for (const char* kind : {"client_body", "proxy", "fastcgi", "uwsgi", "scgi"})
    file << kind << "_temp_path " << kind << ";\n";
  file << "server { listen " << host << ':' << port << "; return 200 '{\"value\":1}'; } }\n";
  return {nginx_program, "-p", folder.path, "-c", "nginx.conf"};
}

/// Three nodes of the durable service and their store process, with the profile `loopback` and
/// without TLS. The constructor returns when each node has answered a request.
class cluster {
 public:
  /// `command` is the `coppice` command of the same build as `program`.
  cluster(const std::string& program, const std::string& command)
      : store_(strings{command, "store", "serve", write_file()}) {
    for (const char* node : names)
      nodes_.emplace_back(service(program, "durable", {"--config", file_, "--node", node}));
    for (const server& node : nodes_) {
      connection client{node.port};
      round_trip(client, post_to_counter(0));
    }
  }

  /// The sum of a measurement over all four processes.
  double total(double (background_process::*measure)() const) const {
    double sum = (store_.*measure)();
    for (const server& node : nodes_) sum += (node.process.*measure)();
    return sum;
  }

 private:
  static constexpr std::array names{"a", "b", "c"};

  std::string write_file() const {
    std::ofstream file{file_};
    file << "[cluster]\nname = \"idle\"\nprofile = \"loopback\"\n[tls]\ninsecure = true\n"
         << "[store]\nfile = \"" << folder_.file() << "\"\n";
    int number = 0;
    for (const char* node : names)
      file << "[[node]]\nname = \"" << node << "\"\naddress = \""
           << free_address("127.0.1." + std::to_string(++number)) << "\"\n";
    return file_;
  }

  const scratch folder_;
  const std::string file_ = folder_.path / "cluster.toml";
  const background_process store_;
  std::list<server> nodes_;
};

}  // namespace coppice::bench::network
