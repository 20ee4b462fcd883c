// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <poll.h>

#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "etcd_tools.hpp"
#include "grpc_peer.hpp"

namespace etcd_tools {

/// A node that reaches etcd through a proxy on loopback, so that a test can act between two
/// requests of one operation. The proxy runs on the test's thread and the operation on another.
class proxied_node {
 public:
  /// What the node receives for a request that etcd has executed.
  enum class response { delivered, lost, etcd_is_full };
  /// Receives the body of each request after etcd has executed it.
  using observer = std::function<response(const std::string&)>;

  explicit proxied_node(const servers::etcd& server)
      : options_(options_of(server)), upstream_(options_, servers_in(options_.url).all.front()) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof at;
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&at), size) == 0);
    REQUIRE(::getsockname(listener_, reinterpret_cast<sockaddr*>(&at), &size) == 0);
    REQUIRE(::listen(listener_, 8) == 0);
    options_.url = "etcd://127.0.0.1:" + std::to_string(ntohs(at.sin_port));
    options_.written = 0;  // no compaction after the first write
    options_.warn = [this](const std::string& text) {
      if (warn) warn(text);
    };
    reconnect();
  }
  ~proxied_node() { ::close(listener_); }
  proxied_node(const proxied_node&) = delete;
  proxied_node& operator=(const proxied_node&) = delete;

  void reconnect() {
    servers::wait_until("a connection", [this] {
      auto made = run([this] { return open_etcd(options_); }, {});
      if (made) store_ = std::move(*made);
      return made.has_value();
    });
  }
  coppice::result<std::vector<written>> write(const change& c, const observer& on_request = {}) {
    return run([&] { return store_->write({&c, 1}); }, on_request);
  }
  coppice::result<record> read(const look& l, const observer& on_request = {}) {
    return run([&] { return store_->read(l); }, on_request);
  }

  std::function<void(const std::string&)> warn{};  ///< receives the node's warnings

 private:
  template <class Operation>
  std::invoke_result_t<Operation> run(Operation operation, const observer& on_request) {
    options_.timeout = 60s;  // the observer may be slow
    auto done = std::async(std::launch::async, operation);
    while (done.wait_for(0s) != std::future_status::ready) {
      std::vector<pollfd> all{{listener_, POLLIN, 0}};
      for (const auto& [client, peer] : clients_) all.push_back({client, POLLIN, 0});
      ::poll(all.data(), all.size(), 2);
      for (const pollfd& each : all) {
        if (each.revents == 0) continue;
        if (each.fd == listener_) {
          const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
          clients_.try_emplace(client, client);
        } else if (!forward(clients_.at(each.fd), on_request)) {
          clients_.erase(each.fd);
        }
      }
    }
    return done.get();
  }

  /// Forwards a request once it is complete. Returns whether the connection stays open.
  bool forward(grpc_peer& client, const observer& on_request) {
    if (!client.exchange()) return false;
    if (!client.has_call()) return true;
    const grpc_peer::call asked = client.take_call();
    const auto answer = upstream_.post(asked.path.c_str(), asked.body, 60s);
    const response fate = on_request ? on_request(asked.body) : response::delivered;
    if (fate == response::lost) return false;
    if (fate == response::etcd_is_full)
      return client.refuse("etcdserver: mvcc: database space exceeded");
    return answer ? client.answer(answer->bytes()) : client.refuse(outcome(answer));
  }

  server_options options_;
  etcd_connection upstream_;
  const int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::map<int, grpc_peer> clients_;
  std::unique_ptr<database> store_;
};

/// Writes what a writer of release 6398330 leaves if it dies after committing a large change.
inline void abandon_large_change(const servers::etcd& server, const std::string& key,
                                 const std::string& encoded_rows) {
  const std::string parts = "shop/p/" + key + '\0' + "dead-1/";
  transaction t;
  t.put(parts + '0', encoded_rows);
  t.put("shop/r/" + key, "state");
  t.put("shop/n/" + key, parts + '1');
  post(server, "KV/Txn", t.text());
}

/// The keys in etcd under a prefix that ends in '/', without that prefix.
inline std::vector<std::string> keys_under(const servers::etcd& server, const std::string& prefix) {
  const auto found =
      post(server, "KV/Range", etcd_range{prefix, etcd_keys::end_of(prefix), 0, true}.text());
  std::vector<std::string> keys;
  for (const etcd_entry& each : entries_in(found)) keys.push_back(each.key.substr(prefix.size()));
  return keys;
}

}  // namespace etcd_tools
