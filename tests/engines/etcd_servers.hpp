// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "servers.hpp"

namespace servers {

/// An etcd cluster, with certificates on all sides if it is `secured`.
class etcd {
 public:
  explicit etcd(std::size_t size, bool secured = false, std::vector<std::string> more = {})
      : secured_(secured) {
    const std::string root = root_of("etcd-server", "/usr/bin/etcd");
    if (secured) make_certificates(here_);
    std::string all;
    for (std::size_t i = 0; i < size; ++i) {
      clients_.push_back("127.0.0.1:" + std::to_string(test_ports::free_port()));
      peers_.push_back("127.0.0.1:" + std::to_string(test_ports::free_port()));
      all += (i ? ",n" : "n") + std::to_string(i) + "=" + scheme() + peers_[i];
    }
    for (std::size_t i = 0; i < size; ++i) {
      const std::string name = "n" + std::to_string(i), client = scheme() + clients_[i],
                        peer = scheme() + peers_[i];
      std::vector<std::string> command{root + "/usr/bin/etcd",
                                       "--name",
                                       name,
                                       "--data-dir",
                                       here_.path / name,
                                       "--listen-client-urls",
                                       client,
                                       "--advertise-client-urls",
                                       client,
                                       "--listen-peer-urls",
                                       peer,
                                       "--initial-advertise-peer-urls",
                                       peer,
                                       "--initial-cluster",
                                       all,
                                       "--initial-cluster-token",
                                       here_.path,
                                       "--heartbeat-interval",
                                       "50",
                                       "--election-timeout",
                                       "500",
                                       "--logger",
                                       "zap",
                                       "--log-outputs",
                                       "stderr"};
      if (secured)
        for (const std::string kind : {"", "peer-"})
          for (const std::string& option : {"--" + kind + "cert-file=" + file("server.crt"),
                                            "--" + kind + "key-file=" + file("server.key"),
                                            "--" + kind + "trusted-ca-file=" + file("ca.crt"),
                                            "--" + kind + "client-cert-auth"})
            command.push_back(option);
      command.insert(command.end(), more.begin(), more.end());
      all_.push_back(std::make_unique<server>(command, root, here_.path / (name + ".log")));
    }
    wait_until("an etcd with a leader", [this] { return leader() < all_.size(); });
  }

  std::string url() const {
    std::string text;
    for (const std::string& c : clients_) text += (text.empty() ? "etcd://" : ",") + c;
    return text;
  }
  std::string file(const char* name) const { return here_.path / name; }
  /// A copy of all there is, while it runs.
  void back_up(const std::string& path) const {
    said_by(tool() + "--endpoints=" + scheme() + clients_[0] + " snapshot save '" + path +
            "' 2>&1");
  }
  /// Of a cluster of one: what came after the copy is gone.
  void restore(const std::string& path) {
    all_[0]->kill();
    fs::remove_all(here_.path / "n0");
    said_by(restore_tool() + "snapshot restore '" + path + "' --name n0 --data-dir " + file("n0") +
            " --initial-cluster n0=" + scheme() + peers_[0] +
            " --initial-cluster-token restored --initial-advertise-peer-urls " + scheme() +
            peers_[0] + " 2>&1");
    all_[0]->start();
    wait_until("an etcd with a leader", [this] { return leader() < all_.size(); });
  }
  /// A cluster of one loses its disk.
  void begin_anew() {
    all_[0]->kill();
    fs::remove_all(here_.path / "n0");
    all_[0]->start();
    wait_until("an etcd with a leader", [this] { return leader() < all_.size(); });
  }
  server& operator[](std::size_t i) { return *all_[i]; }
  std::size_t size() const noexcept { return all_.size(); }
  /// Which one it is; `size`: none.
  std::size_t leader() const {
    for (std::size_t i = 0; i < all_.size(); ++i) {
      if (!all_[i]->runs()) continue;
      const std::string said = ask(i, "maintenance/status", "{}");
      const auto value = [&](const std::string& name) {
        const std::size_t at = said.find('"' + name + "\":\"");
        return at == std::string::npos
                   ? std::string{}
                   : said.substr(at + name.size() + 4,
                                 said.find('"', at + name.size() + 4) - at - name.size() - 4);
      };
      if (!value("leader").empty() && value("leader") == value("member_id")) return i;
    }
    return all_.size();
  }
  std::string ask(std::size_t i, const std::string& what, const std::string& body) const {
    const std::string tls = secured_ ? " --cacert " + file("ca.crt") + " --cert " +
                                           file("client.crt") + " --key " + file("client.key")
                                     : "";
    return said_by("curl -s -m 5" + tls + " -d '" + body + "' " + scheme() + clients_[i] + "/v3/" +
                   what + " || true");
  }
  /// Runs etcdctl against the first server and returns its output. It must succeed.
  std::string etcdctl(const std::string& arguments) const {
    const std::string tls = secured_ ? " --cacert " + file("ca.crt") + " --cert " +
                                           file("client.crt") + " --key " + file("client.key")
                                     : "";
    return said_by(tool() + "--dial-timeout=60s --command-timeout=60s --endpoints=" + scheme() +
                   clients_[0] + tls + ' ' + arguments + " 2>&1");
  }

 private:
  static std::string tool() {
    return "ETCDCTL_API=3 " + root_of("etcd-client", "/usr/bin/etcdctl") + "/usr/bin/etcdctl ";
  }
  /// etcd 3.4 has no etcdutl, and the etcdctl of 3.6 cannot restore.
  static std::string restore_tool() {
    const std::string etcdutl = root_of("etcd-server", "/usr/bin/etcd") + "/usr/bin/etcdutl";
    return fs::exists(etcdutl) ? etcdutl + ' ' : tool();
  }
  std::string scheme() const { return secured_ ? "https://" : "http://"; }

  const bool secured_;
  const folder here_;
  std::vector<std::string> clients_, peers_;
  std::vector<std::unique_ptr<server>> all_;
};

}  // namespace servers
