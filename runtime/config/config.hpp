// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/config/limits.hpp>
#include <coppice/runtime/config/liveness_options.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

/// The cluster file: one TOML file that describes a cluster and each of its nodes. The same file
/// goes to every machine; a node's name picks which of the nodes one is.
///
///     auto read = coppice::read_config("cluster.toml");
///     if (!read) { std::cerr << read.error().why()->what << '\n'; return 2; }
///     auto me = coppice::node_named(*read, "alpha");
///
/// The defaults stand in the structs below, or in those of the parts that use them. What each key
/// means, its range and why its default is what it is stand in the key tables (keys.cpp), which
/// docs/configuration.md is generated from. All functions may be called from any thread; none of
/// them logs or waits.
namespace coppice {

/// Which defaults hold: `usual` (in the file: "default") for machines on a network, `loopback`
/// for a cluster on one machine.
enum class cluster_profile : std::uint8_t { usual, loopback };

/// Where a secret is to be found; never the secret itself, which `resolve` fetches.
struct secret {
  enum class source : std::uint8_t { none, environment, file };
  source from = source::none;
  std::string of{};  ///< name of the variable, or path of the file

  bool operator==(const secret&) const = default;
};

struct cluster_identity {
  std::string name{};
  cluster_profile profile = cluster_profile::usual;
  std::vector<std::string> bulk{};  ///< patterns of paths
  bool allow_faults = false;  ///< nodes accept requests to cut their links, for `coppice chaos`
  std::chrono::milliseconds stop_deadline{25'000};  ///< see `node_options`

  bool operator==(const cluster_identity&) const = default;
};

/// Paths of PEM files. `{node}` in them is replaced by a node's name, see `for_node`.
struct tls_config {
  std::string ca{};
  std::string certificate{};
  std::string key{};
  bool insecure = false;
  std::string crl{};

  bool operator==(const tls_config&) const = default;
};

/// How many nodes of a range must run, and how many may.
struct node_count {
  std::uint32_t min = 0;
  std::uint32_t max = 0;  ///< 0: the entry is one node, not a range

  bool operator==(const node_count&) const = default;
};

namespace detail {

/// The value of one key in an `[app]` table. Only the program knows which type it must have.
struct app_setting {
  using scalar = std::variant<bool, std::int64_t, double, std::string>;

  // Defined in the library, so that programs do not instantiate the variant's members.
  app_setting();
  app_setting(const app_setting& other);
  app_setting(app_setting&& other) noexcept;
  app_setting& operator=(const app_setting& other);
  app_setting& operator=(app_setting&& other) noexcept;
  ~app_setting();

  std::vector<scalar> values;  ///< exactly one, unless it is a list
  bool is_list = false;
  std::string where;  ///< for messages: "cluster.toml:7:1: app.port"

  /// Moving a key to another line changes no setting.
  bool operator==(const app_setting& other) const;
};

/// By key, with `_` in place of `-`.
using app_table = std::map<std::string, app_setting>;

}  // namespace detail

/// One node. An entry with `count` in the file becomes `count.max` of these.
struct node_config {
  std::string name{};
  std::string address{};  ///< "host:port" or "unix:/path", where peers dial it
  std::string zone{};
  std::vector<std::string> roles{};
  std::string program{};
  std::vector<std::string> arguments{};
  std::string http{};  ///< "host:port", or empty: no HTTP
  secret http_token{};
  bool http_tls = false;
  std::string directory{};
  std::string listen{};  ///< as `address`; empty: there
  node_count count{};  ///< of the range that the node belongs to
  std::string range{};  ///< that range's name: "worker" for "worker-{n}"; empty: none
  std::uint32_t index = 0;  ///< its `n`
  std::string health{};  ///< "host:port" for probes without credentials, or empty: none
  detail::app_table app{};  ///< overrides the cluster's, key by key

  /// The cluster is complete without this node, because it is beyond its range's `min`.
  bool is_optional() const noexcept { return count.max > 0 && index >= count.min; }

  bool operator==(const node_config&) const = default;
};

/// Bounds of the connections between nodes, each per peer.
using limits_config = wire::limits;

/// When a node takes a silent peer for suspect, and for unreachable: see `liveness_options`.
struct liveness_config {
  std::chrono::milliseconds heartbeat = liveness_options{}.heartbeat;
  std::chrono::milliseconds suspect_after = liveness_options{}.suspect_after;
  std::chrono::milliseconds unreachable_after = liveness_options{}.unreachable_after;
  double phi_threshold = liveness_options{}.phi_threshold;
  std::uint32_t indirect_probes = liveness_options{}.indirect_probes;
  std::chrono::milliseconds indirect_most = liveness_options{}.indirect_limit;
  bool memory_keeper = false;
  std::chrono::milliseconds bypass_after = liveness_options{}.bypass_after;
  std::chrono::milliseconds bypass_busy_after = liveness_options{}.bypass_busy_after;

  bool operator==(const liveness_config&) const = default;
};

enum class log_severity : std::uint8_t { trace, debug, info, warning, error, off };
enum class log_format : std::uint8_t { text, json };

struct log_config {
  log_severity level = log_severity::info;
  std::string file{};  ///< empty: standard error; `{node}` is replaced by the node's name
  log_format format = log_format::text;
  std::uint32_t records_per_second = 20;

  bool operator==(const log_config&) const = default;
};

/// Bounds of each node's HTTP server; where it listens is the node's own. The defaults are those of
/// `http::limits`, whose namespace a program that only configures a node should not have to see.
struct http_config {
  std::uint32_t connections = 64;
  std::uint64_t body_bytes = 64u << 10;
  std::chrono::milliseconds request_deadline{10'000};
  std::chrono::milliseconds idle{30'000};

  bool operator==(const http_config&) const = default;
};

/// Nodes that have one of `roles` may send what matches `events` to what matches `paths`.
struct allow_rule {
  std::vector<std::string> roles{};
  std::vector<std::string> paths{};
  std::vector<std::string> events{"*"};

  bool operator==(const allow_rule&) const = default;
};

/// Bounds of each node's actor system, see `system_options`.
struct actors_config {
  std::uint32_t own_threads = system_options{}.own_threads;
  std::uint32_t pending_asks = system_options{}.pending_asks;
  std::uint64_t mailbox_bytes = system_options{}.mailbox_bytes;
  std::uint64_t mailbox_reserve_bytes = system_options{}.mailbox_reserve_bytes;

  bool operator==(const actors_config&) const = default;
};

/// Where durable actors keep their state.
struct store_config {
  std::string file{};  ///< empty: `<cluster>.db` beside the cluster file
  std::string url{};  ///< of servers, in place of a file
  secret password{};
  std::string ca{}, certificate{}, key{};  ///< as in `tls_config`
  /// Whether nodes compact and defragment etcd and clear its space alarm.
  bool maintenance = true;
  /// 3 or 5: Coppice runs that many etcd members. Reading a cluster file then fills in `url`,
  /// `directory` and, with TLS, the paths of the certificates.
  std::uint32_t replicas = 1;
  std::vector<std::string> members{};  ///< "host:port"; empty: beside the first nodes
  std::uint32_t port = 7'379;  ///< of the first member, unless `members` is given
  std::string directory{};
  std::uint64_t quota_bytes = std::uint64_t{2} << 30;
  /// Has no effect.
  bool early_releases_retired = false;
  /// For PostgreSQL: nothing is acknowledged or read unless a synchronous standby has it.
  /// Empty: true for each URL that lists several hosts.
  std::optional<bool> require_standby{};
  /// The URLs of several stores that share the records, in place of `url`. The first is the home.
  /// Reading a cluster file then sets `url` to the home's.
  std::vector<std::string> shards{};

  bool operator==(const store_config&) const = default;
};

/// A queue whose events wait with a broker, and not in the store.
struct queue_config {
  std::string name{};
  std::string url{};
  secret password{};
  std::string ca{}, certificate{}, key{};  ///< as in `tls_config`

  // For Kafka only.
  std::string topic{}, group{};  ///< empty: `<cluster>.<name>`
  std::string sasl{};  ///< the mechanism, if the URL has a user; empty: PLAIN
  std::uint32_t generation = 0;  ///< raised when the topic's offsets start again
  std::vector<std::string> properties{};  ///< for librdkafka, each `name=value`

  bool operator==(const queue_config&) const = default;
};

/// Which requests are traced, and where their spans go.
struct trace_config {
  std::string url{};  ///< of an OTLP/HTTP endpoint; empty: spans are kept only for the dashboard
  double sample = 0;  ///< the fraction of requests

  bool operator==(const trace_config&) const = default;
};

struct cluster_config {
  cluster_identity cluster{};
  tls_config tls{};
  std::vector<node_config> nodes{};
  limits_config limits{};
  liveness_config liveness{};
  log_config log{};
  http_config http{};
  std::vector<allow_rule> allow{};
  actors_config actors{};
  store_config store{};
  std::vector<queue_config> queues{};
  trace_config trace{};
  detail::app_table app{};  ///< for `program::option` and `read_setting`

  bool operator==(const cluster_config&) const = default;
};

/// A file beyond this is refused unread: a cluster of 256 nodes needs a tenth of it.
inline constexpr std::size_t most_config_bytes = 1u << 20;
/// Of more mistakes than these only the number is told.
inline constexpr std::size_t most_config_errors = 20;

/// Reads and checks a cluster file. Relative paths in it are taken from the folder it lies in and
/// come back absolute, or relative to the working folder as `path` is.
///
/// The error is `invalid`; its first cause holds one line for each mistake, all of them at once,
/// in the order of the file: `cluster.toml:7:15: what is wrong; what was expected`. Columns count
/// characters, from 1. No line quotes what could be a secret.
result<cluster_config> read_config(const std::string& path);

/// The same of a text that is there already. `name` is the file's in the error texts;
/// relative paths are taken from `folder`, and left as they are when that is empty.
result<cluster_config> parse_config(std::string_view text, std::string_view name,
                                    std::string_view folder = {});

/// The addresses that a host name has, as numbers; empty: it is not found.
using host_lookup = std::function<std::vector<std::string>(const std::string& host)>;

/// What a good file says that is probably not meant, one sentence each: nodes of a cluster on a
/// network whose address other machines cannot reach. A name may lead nowhere but to its own
/// machine, as Debian's host name does. Without `look_up` the system is asked for names, which may
/// wait for the network: for some seconds, then the rest is not looked up.
std::vector<std::string> config_warnings(const cluster_config& config,
                                         const host_lookup& look_up = {});

/// Which node of the cluster is called `name`. The error tells the nearest name there is.
result<node_config> node_named(const cluster_config& config, std::string_view name);

/// `text` with each `{node}` in it replaced by the node's name.
std::string for_node(std::string_view text, std::string_view node);

/// Fetches a secret from where it lies. Done as late as possible and not kept, so that a changed
/// secret needs no restart and a core dump holds few. What editors add
/// to a file is left out: a mark of the byte order, blanks and empty lines at the end. `warning`,
/// if given, receives a sentence when others than the owner may read the file. Neither it nor the
/// error's text holds any part of the secret.
result<std::string> resolve(const secret& where, std::string* warning = nullptr);

/// What all nodes of a cluster must agree on, one line for each key, in an order that does not
/// depend on that of the file. Holds no secrets, nor where they lie.
std::string canonical(const cluster_config& config);
/// Of the canonical text; nodes compare it when they meet. FNV-1a, 64 bits.
std::uint64_t digest(const cluster_config& config);
/// In which lines two canonical texts differ, in sentences for a log, 20 at most and then how many
/// more. `theirs` may come from anywhere: it is shortened and its control characters are escaped.
std::vector<std::string> difference(std::string_view mine, std::string_view theirs);

/// All there is to know about a key (`limits.message_bytes`, or `message_bytes` where that is
/// clear) or a section (`limits`), in lines for a terminal. The error tells the nearest key.
result<std::string> explain(std::string_view key);
/// A complete, commented cluster file of all keys with their defaults: docs/cluster.reference.toml.
std::string reference_toml();
/// The reference page: docs/configuration.md.
std::string reference_markdown();

}  // namespace coppice
