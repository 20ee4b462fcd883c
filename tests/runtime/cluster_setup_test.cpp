// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/cluster_setup_private.hpp>

#include <coppice/runtime/config/keys.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <random>
#include <set>
#include <string>
#include <type_traits>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

std::string file(const std::string& profile, const std::string& more) {
  return "[cluster]\nname = \"shop\"\nprofile = \"" + profile +
         "\"\n[tls]\ninsecure = true\n[[node]]\nname = \"alpha\"\naddress = \"127.0.0.1:7101\"\n" +
         more;
}

std::string complaint(const liveness_options& o) {
  const auto checked = validate(o);
  return checked ? "none" : checked.error().message();
}

/// Times for [liveness] of which about half go together: most of them at the edge of what the one
/// before allows, some anywhere.
class times {
 public:
  std::string next() {
    std::string text = "[liveness]\n";
    const std::int64_t beat = set(text, "heartbeat_ms", any(10, minute), 200);
    const std::int64_t suspect = set(text, "suspect_after_ms", edge(3 * beat, 30, hour), 1'000);
    const std::int64_t unreachable =
        set(text, "unreachable_after_ms", edge(suspect + 2 * beat, 50, day), 5'000);
    set(text, "indirect_most_ms", edge(unreachable, 50, day), 15'000);
    return text;
  }

 private:
  static constexpr std::int64_t minute = 60'000, hour = 60 * minute, day = 24 * hour;

  std::int64_t any(std::int64_t least, std::int64_t most) {
    if (random_() % 8 == 0) return random_() % 2 ? least : most;
    std::uniform_real_distribution<double> size{std::log(static_cast<double>(least)),
                                                std::log(static_cast<double>(most))};
    return std::clamp(std::llround(std::exp(size(random_))), static_cast<long long>(least),
                      static_cast<long long>(most));
  }
  std::int64_t edge(std::int64_t at, std::int64_t least, std::int64_t most) {
    const std::int64_t by = static_cast<std::int64_t>(random_() % 8) - 1;
    return std::clamp(by < 5 ? at + by : any(least, most), least, most);
  }
  /// Now and then the key is left out.
  std::int64_t set(std::string& text, const char* key, std::int64_t to, std::int64_t otherwise) {
    if (random_() % 8 == 0) return otherwise;
    text += std::string{key} + " = " + std::to_string(to) + '\n';
    return to;
  }

  std::mt19937_64 random_{1};
};

/// All that is made of a config for one of its nodes.
struct parts {
  cluster_options cluster;
  wire::socket_options sockets;
  http::server_options http;
  store::server_options store;
};

template <class T>
detail::value whole(const T& of) {
  if constexpr (std::is_integral_v<T>) return static_cast<std::int64_t>(of);
  else return std::int64_t{of.count()};
}

/// Where a key's value arrives.
struct use {
  std::string_view key;
  detail::value (*of)(const parts&);
};
const use uses[] = {
    {"cluster.name", [](const parts& p) -> detail::value { return p.sockets.cluster; }},
    {"cluster.bulk", [](const parts& p) -> detail::value { return p.cluster.bulk; }},
    {"tls.ca", [](const parts& p) -> detail::value { return p.sockets.tls.ca; }},
    {"tls.certificate", [](const parts& p) -> detail::value { return p.sockets.tls.certificate; }},
    {"tls.key", [](const parts& p) -> detail::value { return p.sockets.tls.key; }},
    {"tls.crl", [](const parts& p) -> detail::value { return p.sockets.tls.crl; }},
    {"tls.insecure", [](const parts& p) -> detail::value { return p.sockets.tls.insecure; }},
    {"node.name", [](const parts& p) -> detail::value { return p.cluster.nodes[0].name; }},
    {"node.address", [](const parts& p) -> detail::value { return p.cluster.nodes[0].address; }},
    {"node.listen", [](const parts& p) -> detail::value { return p.sockets.listen; }},
    {"node.zone", [](const parts& p) -> detail::value { return p.cluster.nodes[0].zone; }},
    {"node.roles", [](const parts& p) -> detail::value { return p.cluster.nodes[0].roles; }},
    {"node.http", [](const parts& p) -> detail::value { return p.http.address; }},
    {"node.http_token",
     // NOLINTNEXTLINE(concurrency-mt-unsafe): nobody changes the environment meanwhile.
     [](const parts& p) -> detail::value {
       return std::string{p.http.token == std::getenv("PATH") ? "env:PATH" : "another one"};
     }},
    {"node.http_tls", [](const parts& p) -> detail::value { return p.http.tls.has_value(); }},
    {"limits.message_bytes", [](const parts& p) { return whole(p.cluster.limits.message_bytes); }},
    {"limits.send_buffer_bytes",
     [](const parts& p) { return whole(p.cluster.limits.send_buffer_bytes); }},
    {"limits.ack_every_bytes",
     [](const parts& p) { return whole(p.cluster.limits.ack_every_bytes); }},
    {"limits.ack_every_ms", [](const parts& p) { return whole(p.cluster.limits.ack_every); }},
    {"limits.connect_deadline_ms",
     [](const parts& p) { return whole(p.sockets.connect_deadline); }},
    {"limits.handshake_deadline_ms",
     [](const parts& p) { return whole(p.sockets.handshake_deadline); }},
    {"limits.session_limit_ms",
     [](const parts& p) { return whole(p.cluster.limits.session_limit); }},
    {"limits.reconnect_first_ms",
     [](const parts& p) { return whole(p.cluster.limits.reconnect_first); }},
    {"limits.reconnect_most_ms",
     [](const parts& p) { return whole(p.cluster.limits.reconnect_most); }},
    {"limits.pending_handshakes",
     [](const parts& p) { return whole(p.sockets.pending_handshakes); }},
    {"limits.remote_addresses",
     [](const parts& p) { return whole(p.cluster.limits.remote_addresses); }},
    {"limits.pending_asks", [](const parts& p) { return whole(p.cluster.limits.pending_asks); }},
    {"limits.busy_wait_us", [](const parts& p) { return whole(p.sockets.busy_wait); }},
    {"liveness.heartbeat_ms", [](const parts& p) { return whole(p.cluster.liveness.heartbeat); }},
    {"liveness.suspect_after_ms",
     [](const parts& p) { return whole(p.cluster.liveness.suspect_after); }},
    {"liveness.unreachable_after_ms",
     [](const parts& p) { return whole(p.cluster.liveness.unreachable_after); }},
    {"liveness.phi_threshold",
     [](const parts& p) -> detail::value { return p.cluster.liveness.phi_threshold; }},
    {"liveness.indirect_probes",
     [](const parts& p) { return whole(p.cluster.liveness.indirect_probes); }},
    {"liveness.indirect_most_ms",
     [](const parts& p) { return whole(p.cluster.liveness.indirect_limit); }},
    {"liveness.bypass_after_ms",
     [](const parts& p) { return whole(p.cluster.liveness.bypass_after); }},
    {"liveness.bypass_busy_after_ms",
     [](const parts& p) { return whole(p.cluster.liveness.bypass_busy_after); }},
    {"http.connections", [](const parts& p) { return whole(p.http.limits.connections); }},
    {"http.body_bytes", [](const parts& p) { return whole(p.http.limits.body_bytes); }},
    {"http.request_deadline_ms",
     [](const parts& p) { return whole(p.http.limits.request_deadline); }},
    {"http.idle_ms", [](const parts& p) { return whole(p.http.limits.idle); }},
    {"allow.roles", [](const parts& p) -> detail::value { return p.cluster.allow[0].roles; }},
    {"allow.paths", [](const parts& p) -> detail::value { return p.cluster.allow[0].paths; }},
    {"allow.events", [](const parts& p) -> detail::value { return p.cluster.allow[0].events; }},
    {"store.url", [](const parts& p) -> detail::value { return p.store.url; }},
    {"store.password",
     [](const parts& p) -> detail::value { return detail::reference_to(p.store.password); }},
    {"store.require_standby",
     [](const parts& p) -> detail::value { return p.store.require_standby == true; }},
    {"store.ca", [](const parts& p) -> detail::value { return p.store.ca; }},
    {"store.certificate", [](const parts& p) -> detail::value { return p.store.certificate; }},
    {"store.key", [](const parts& p) -> detail::value { return p.store.key; }},
    {"store.maintenance", [](const parts& p) -> detail::value { return p.store.maintenance; }},
};

/// Keys of which nothing is made here: who needs them reads them in the config itself.
const std::set<std::string> read_in_place{"cluster.profile",
                                          "node.program",
                                          "node.arguments",
                                          "node.app",
                                          "node.directory",
                                          "node.health",
                                          "limits.memory_bytes",
                                          "liveness.memory_keeper",
                                          "log.level",
                                          "log.file",
                                          "log.format",
                                          "log.records_per_second",
                                          "trace.url",
                                          "trace.sample",
                                          "actors.own_threads",
                                          "actors.pending_asks",
                                          "actors.mailbox_bytes",
                                          "actors.mailbox_reserve_bytes",
                                          "cluster.allow_faults",
                                          "cluster.stop_deadline_ms",
                                          "node.count",
                                          "store.file",
                                          "store.early_releases_retired",
                                          "store.replicas",
                                          "store.shards",
                                          "store.members",
                                          "store.port",
                                          "store.directory",
                                          "store.quota_bytes",
                                          "queue.name",
                                          "queue.url",
                                          "queue.password",
                                          "queue.ca",
                                          "queue.certificate",
                                          "queue.key",
                                          "queue.topic",
                                          "queue.group",
                                          "queue.sasl",
                                          "queue.generation",
                                          "queue.properties"};

detail::value changed(const detail::key& k, const detail::value& before) {
  using detail::key_type;
  switch (k.field.type) {
    case key_type::boolean: return before != detail::value{true};
    case key_type::whole: return std::get<std::int64_t>(before) + 1;
    case key_type::real: return std::get<double>(before) + 0.5;
    case key_type::choice: return std::int64_t{1};
    case key_type::text: return std::string{"127.0.0.1:7"};
    case key_type::texts: return std::vector<std::string>{"/other"};
    case key_type::secret: return std::string{"env:PATH"};
    case key_type::count: return node_count{1, 2};
    case key_type::settings: break;
  }
  return before;
}

}  // namespace

// A key was read, checked and explained, and then not copied to where it counts.
TEST_CASE("each key of the file arrives where it is used") {
  const cluster_config before =
      parse_config(file("default",
                        "http = \"127.0.0.1:8101\"\n[[allow]]\nroles = [\"admin\"]\npaths = "
                        "[\"/a\"]\n[store]\nurl = \"etcd://127.0.0.1:6\"\n"),
                   "test.toml")
          .value();
  std::size_t used = 0;
  for (const detail::section& s : detail::sections())
    for (const detail::key& k : s.keys) {
      const std::string path = std::string{s.name} + '.' + std::string{k.name};
      CAPTURE(path);
      if (read_in_place.contains(path)) continue;
      const auto at = std::find_if(std::begin(uses), std::end(uses),
                                   [&path](const use& u) { return u.key == path; });
      REQUIRE(at != std::end(uses));
      cluster_config after = before;
      const detail::value to = changed(k, k.field.get(before, 0));
      k.field.set(after, 0, to);
      const std::string& me = after.nodes[0].name;
      const auto http = http_part(after, me);
      REQUIRE(http);
      CHECK(at->of({cluster_part(after, me), socket_part(after, me), **http,
                    store_servers(after, me).value()}) == to);
      ++used;
    }
  CHECK(used == std::size(uses));
}

TEST_CASE("the launch digest covers the settings that apply to the node, and not their layout") {
  const auto of = [](const char* more) {
    const cluster_config config = parse_config(file("default", more), "test.toml").value();
    return launch_digest(config, config.nodes.back());
  };
  CHECK(of("[app]\n") == of(""));
  CHECK(of("[app]\na = 1\n") != of("[app]\na = 2\n"));
  CHECK(of("[app]\na = 1\nb-c = 2\n") == of("app.a = 1\n[app]\nb_c = 2\na = 3\n"));
}

TEST_CASE("all nodes of a large cluster may come at once") {
  cluster_config config = parse_config(file("default", ""), "test.toml").value();
  config.nodes.resize(60, config.nodes[0]);
  CHECK(socket_part(config, "alpha").pending_handshakes == 120);
  CHECK(cluster_part(config, "alpha").limits.pending_handshakes == 120);
}

TEST_CASE("a profile's times reach the node as they are") {
  for (const char* profile : {"default", "loopback"}) {
    const cluster_config config = parse_config(file(profile, ""), "test.toml").value();
    CHECK(cluster_part(config, "alpha").liveness == liveness_profile(profile).value());
  }
}

// Such a file was accepted, and every node of the cluster aborted at its start.
TEST_CASE("whatever times the rules between keys accept, a node can be started with") {
  times random;
  int accepted = 0, refused = 0;
  for (int i = 0; i < 6'000; ++i) {
    const std::string text = file(i % 2 ? "default" : "loopback", random.next());
    const auto read = parse_config(text, "test.toml");
    ++(read ? accepted : refused);
    if (!read) continue;
    CAPTURE(text);
    REQUIRE(complaint(cluster_part(*read, "alpha").liveness) == "none");
  }
  CHECK(accepted > 1'000);
  CHECK(refused > 1'000);
}
