// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/config/keys.hpp>
#include <coppice/runtime/config/node_ranges_private.hpp>
#include <coppice/runtime/config/reading_private.hpp>
#include <coppice/runtime/config/text_private.hpp>

#include <algorithm>
#include <map>
#include <set>

namespace coppice::detail {

namespace {

/// The role of those who may address the runtime's own actors; there without being given.
constexpr std::string_view admin = "admin";

std::string line_of(const std::optional<place>& at) {
  return at ? "line " + std::to_string(at->line) : std::string{"another one"};
}

// ---- nodes -------------------------------------------------------------------------------------

void check_names(reading& of) {
  std::map<std::string_view, std::size_t> seen;
  std::map<std::string, std::size_t> certified;
  const auto& nodes = of.config.nodes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (nodes[i].name.empty()) continue;
    const auto [first, fresh] = seen.emplace(nodes[i].name, i);
    const auto [like, other] = certified.emplace(in_small_letters(nodes[i].name), i);
    if (fresh && !other && !of.config.tls.insecure)
      of.wrong.add(of.nearest_place("node.name", i),
                   "node.name is " + in_quotes(nodes[i].name) +
                       ", which no certificate tells from " + in_quotes(nodes[like->second].name) +
                       " on " + line_of(of.where("node", like->second)) +
                       "; expected a name that differs by more than capitals");
    if (!fresh)
      of.wrong.add(of.nearest_place("node.name", i),
                   "node.name is " + in_quotes(nodes[i].name) + ", as that of the node on " +
                       line_of(of.where("node", first->second)) + "; expected a name of its own");
  }
}

/// Everything that some node listens on. Nodes are on one machine if their addresses name the
/// same host, or are all loopback or Unix sockets.
struct listener {
  std::size_t node;
  std::string key;
  std::string machine;
  endpoint at;
};

std::vector<listener> listeners(const reading& of) {
  std::vector<listener> out;
  const auto& nodes = of.config.nodes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const auto address = endpoint_of(nodes[i].address);
    if (!address) continue;
    std::string machine = address->loopback() ? std::string{} : address->host;
    if (const auto bound = endpoint_of(nodes[i].listen)) {
      // Its address is somebody else's, who leads to it: with whom it shares a machine is unknown.
      machine = "that of node " + std::to_string(i);
      out.push_back({i, "node.listen", machine, *bound});
      out.push_back(
          {i, "node.address", "that of the address of node " + std::to_string(i), *address});
    } else {
      out.push_back({i, "node.address", machine, *address});
    }
    if (const auto http = endpoint_of(nodes[i].http))
      out.push_back({i, "node.http", machine, *http});
    if (const auto health = endpoint_of(nodes[i].health))
      out.push_back({i, "node.health", machine, *health});
  }
  return out;
}

bool clash(const listener& a, const listener& b) {
  if (a.at.port != b.at.port || a.at.unix_path != b.at.unix_path) return false;
  // Peers tell nodes apart by their addresses, on whatever machine they are.
  const bool both_addresses = a.key == b.key && a.key == "node.address";
  if (both_addresses || a.machine == b.machine)
    return a.at.host == b.at.host || a.at.wildcard() || b.at.wildcard();
  return false;
}

void check_listeners(reading& of) {
  // Only what has the same port or path can clash; that keeps it cheap for many nodes.
  std::map<std::pair<std::uint16_t, std::string>, std::vector<listener>> by_port;
  for (listener& now : listeners(of)) {
    auto& others = by_port[{now.at.port, now.at.unix_path}];
    const auto first = std::find_if(others.begin(), others.end(),
                                    [&now](const listener& other) { return clash(now, other); });
    if (first != others.end())
      of.wrong.add(of.nearest_place(now.key, now.node),
                   now.key + " is where " + first->key + " on " +
                       line_of(of.where(first->key, first->node)) +
                       " listens already; expected a port or path of its own");
    others.push_back(std::move(now));
  }
}

/// An address that only its own machine reaches, beside one on a network: that all are on that
/// machine nobody can see from the file, and if they are not, two of them never meet.
void check_reach(reading& of) {
  const auto& nodes = of.config.nodes;
  const auto stays_here = [](const node_config& node) {
    const auto at = endpoint_of(node.address);
    return !at || at->loopback();
  };
  const auto away = std::find_if_not(nodes.begin(), nodes.end(), stays_here);
  if (away == nodes.end()) return;
  const auto line =
      line_of(of.where("node.address", static_cast<std::size_t>(away - nodes.begin())));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (nodes[i].address.empty() || !stays_here(nodes[i])) continue;
    of.wrong.add(of.nearest_place("node.address", i),
                 "node.address is " + in_quotes(nodes[i].address) +
                     ", which only its own machine reaches: the node on " + line + ", at " +
                     in_quotes(away->address) +
                     ", could not connect to it from another one; expected an address on the "
                     "network for every node, or for none");
  }
}

void check_http(reading& of) {
  const auto& nodes = of.config.nodes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const auto http = endpoint_of(nodes[i].http);
    const bool guarded = nodes[i].http_tls || nodes[i].http_token.from != secret::source::none ||
                         of.bad("node.http_tls", i) || of.bad("node.http_token", i);
    if (!http || http->loopback() || guarded) continue;
    of.wrong.add(of.nearest_place("node.http", i),
                 "node.http is " + in_quotes(nodes[i].http) +
                     ", open to other machines, with nothing that a caller must know; expected "
                     "http_token or http_tls beside it, or a loopback address");
  }
}

/// A node below this limit would refuse all requests. The number is probably meant as MiB.
void check_memory(reading& of) {
  constexpr std::int64_t smallest = std::int64_t{16} << 20;
  if (const std::int64_t bytes = of.config.limits.memory_bytes; bytes > 0 && bytes < smallest)
    of.wrong.add(of.nearest_place("limits.memory_bytes"),
                 "limits.memory_bytes is " + std::to_string(bytes) +
                     ", which is too little for a node; expected at least " +
                     std::to_string(smallest) + " (16 MiB), or 0 to ignore all memory limits");
}

/// Two processes that rotate one file lose records.
void check_log_file(reading& of) {
  if (of.config.log.file.empty() || of.config.log.file.find("{node}") != std::string::npos) return;
  std::set<std::string> machines;
  for (const listener& l : listeners(of))
    if (l.key == "node.address" && !machines.insert(l.machine).second)
      return of.wrong.add(of.nearest_place("log.file"),
                          "log.file is one file for several nodes on one machine; expected {node} "
                          "in its name");
}

// ---- roles -------------------------------------------------------------------------------------

void check_roles(reading& of) {
  std::set<std::string_view> known{admin};
  bool all_good = true;
  const auto& nodes = of.config.nodes;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    std::set<std::string_view> own;
    for (const std::string& role : nodes[i].roles)
      if (known.insert(role), !own.insert(role).second)
        of.wrong.add(of.nearest_place("node.roles", i),
                     "node.roles has " + in_quotes(role) + " twice; expected once");
    all_good = all_good && !of.bad("node.roles", i);
  }
  if (!all_good) return;
  for (std::size_t i = 0; i < of.config.allow.size(); ++i)
    for (const std::string& role : of.config.allow[i].roles) {
      if (known.contains(role)) continue;
      const auto near = nearest(role, {known.begin(), known.end()});
      of.wrong.add(of.nearest_place("allow.roles", i),
                   "allow.roles has " + in_quotes(role) + ", a role that no node has" +
                       (near ? "; did you mean " + in_quotes(*near) + '?'
                             : "; expected one of the nodes' roles, or " + in_quotes(admin)));
    }
}

// ---- TLS ---------------------------------------------------------------------------------------

void check_tls(reading& of) {
  const tls_config& tls = of.config.tls;
  if (of.bad("tls") || of.bad("tls.insecure")) return;
  std::vector<std::string> given, missing;
  for (const char* path : {"tls.ca", "tls.certificate", "tls.key"}) {
    if (of.bad(path)) return;
    const key& k = key_at(path);
    const bool there = !is_none(k.field.get(of.config, 0));
    (there ? given : missing).emplace_back(k.name);
  }
  if (tls.insecure) {
    for (std::size_t i = 0; i < of.config.nodes.size(); ++i)
      if (of.config.nodes[i].http_tls)
        of.wrong.add(of.nearest_place("node.http_tls", i),
                     "node.http_tls is true although tls.insecure leaves no certificates to show; "
                     "expected [tls] with ca, certificate and key");
    if (!tls.crl.empty()) given.emplace_back("tls.crl");
    if (!given.empty())
      of.wrong.add(of.nearest_place("tls.insecure"), "tls.insecure is true although there is " +
                                                         listed(given, "and") +
                                                         "; expected either, not both");
    return;
  }
  if (missing.empty()) return;
  if (!given.empty())
    return of.wrong.add(of.nearest_place("tls"), "tls has " + listed(given, "and") + " but not " +
                                                     listed(missing, "and") +
                                                     "; expected all three");
  std::vector<std::string> examples;
  for (const char* path : {"tls.ca", "tls.certificate", "tls.key"}) {
    const key& k = key_at(path);
    examples.push_back(std::string{k.name} + " = " + std::string{k.example});
  }
  of.wrong.add(of.nearest_place("tls"),
               "nothing says how nodes prove who they are; expected [tls] with " +
                   listed(examples, "and") +
                   ", or, to let everybody in who can reach a node, [tls] with insecure = true");
}

// ---- the store ---------------------------------------------------------------------------------

void check_standby_engines(reading& of) {
  const store_config& store = of.config.store;
  const auto check = [&of](const std::string& name, const std::string& url) {
    if (scheme_of(url) != "postgresql" && scheme_of(url) != "postgres")
      of.wrong.add(of.nearest_place("store.require_standby"),
                   "store.require_standby is true, but " + name +
                       " is not on PostgreSQL; expected a postgresql:// URL, or false");
  };
  if (store.shards.empty()) check("the store", store.url);
  for (std::size_t i = 0; i < store.shards.size(); ++i)
    check("shard " + std::to_string(i), store.shards[i]);
}

void check_store(reading& of) {
  const store_config& store = of.config.store;
  const auto wrong = [&of](const char* key, const std::string& what) {
    of.wrong.add(of.nearest_place(key), std::string{key} + what);
  };
  if (!store.url.empty() && !store.file.empty())
    wrong("store.file",
          " is given, and store.url too; expected one of them: a file is for a "
          "cluster on one machine");
  if (store.certificate.empty() != store.key.empty() && !of.bad("store.certificate") &&
      !of.bad("store.key"))
    wrong(store.key.empty() ? "store.certificate" : "store.key",
          std::string{" is given without store."} + (store.key.empty() ? "key" : "certificate") +
              "; expected both");
  if (!store.certificate.empty() && store.ca.empty() && !of.bad("store.ca"))
    wrong("store.certificate",
          " is given without store.ca; expected that too: without it nothing is encrypted");
  if (of.bad("store.url") || of.bad("store.shards")) return;
  if (store.require_standby == true) check_standby_engines(of);
  if (!store.url.empty() || !store.shards.empty() || store.replicas > 1) return;
  for (const char* key : {"store.password", "store.ca", "store.certificate", "store.key"})
    if (of.where(key) && !of.bad(key))
      return wrong(key, " is given without store.url; expected the servers that it is for");
}

// ---- queues ------------------------------------------------------------------------------------

void refuse_queue_key(reading& of, std::size_t at, const char* key, const std::string& what) {
  of.wrong.add(of.nearest_place(key, at), key + what);
}

void check_kafka_login(reading& of, std::size_t at) {
  const queue_config& queue = of.config.queues[at];
  const auto url = parse_url(queue.url);
  const bool has_user = url && !url->user.empty();
  const bool has_secret = queue.password.from != secret::source::none;
  if (has_user && !has_secret && !of.bad("queue.password", at))
    refuse_queue_key(of, at, "queue.url",
                     " has a user, and queue.password is missing; expected both");
  if (has_user) return;
  const char* const no_user =
      " is given, and queue.url has no user; expected one, as in \"kafka+ssl://user@host\"";
  if (has_secret) refuse_queue_key(of, at, "queue.password", no_user);
  else if (!queue.sasl.empty()) refuse_queue_key(of, at, "queue.sasl", no_user);
}

void check_kafka_properties(reading& of, std::size_t at) {
  std::set<std::string_view> names;
  for (const std::string_view property : of.config.queues[at].properties) {
    const std::string_view name = property.substr(0, property.find('='));
    if (!names.insert(name).second)
      refuse_queue_key(of, at, "queue.properties",
                       " sets " + shortened(name) + " twice; expected each property once");
  }
  // A program that lists the engine itself gets these errors when the queue starts.
  const auto engine = find_engine(of.config.queues[at].url);
  if (!engine || !(*engine)->check_queue || of.bad("queue.properties", at)) return;
  for (const std::string& mistake : (*engine)->check_queue(of.config.queues[at]))
    refuse_queue_key(of, at, "queue.properties", ' ' + mistake);
}

/// Two queues in one consumer group would each receive a part of the other's messages.
void check_kafka_groups(reading& of) {
  std::map<std::pair<std::string, std::string>, std::size_t> seen;
  const auto& all = of.config.queues;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!is_kafka_url(all[i].url) || all[i].name.empty() || of.bad("queue.topic", i) ||
        of.bad("queue.group", i))
      continue;
    const auto or_default = [&](const std::string& name) {
      return name.empty() ? of.config.cluster.name + '.' + all[i].name : name;
    };
    const auto [first, fresh] =
        seen.insert({{or_default(all[i].topic), or_default(all[i].group)}, i});
    if (!fresh && all[first->second].name != all[i].name)
      refuse_queue_key(of, i, "queue.group",
                       " and queue.topic are those of the queue on " +
                           line_of(of.where("queue", first->second)) +
                           ", so each would get only a part of the records; expected another "
                           "group or topic");
  }
}

void check_kafka_keys(reading& of, std::size_t at) {
  const queue_config& queue = of.config.queues[at];
  if (queue.url.empty()) return;
  if (!is_kafka_url(queue.url)) {
    for (const char* key :
         {"queue.topic", "queue.group", "queue.sasl", "queue.generation", "queue.properties"})
      if (of.where(key, at) && !of.bad(key, at))
        refuse_queue_key(of, at, key,
                         " is only for Kafka; expected a kafka:// or kafka+ssl:// URL in "
                         "queue.url, or no such key");
    return;
  }
  if (scheme_of(queue.url) == "kafka" && !queue.certificate.empty())
    refuse_queue_key(of, at, "queue.certificate",
                     " is given, and queue.url is not kafka+ssl://; expected that, or no "
                     "certificate");
  check_kafka_login(of, at);
  check_kafka_properties(of, at);
}

void check_queues(reading& of) {
  std::set<std::string_view> seen;
  const auto& all = of.config.queues;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto wrong = [&](const char* key, const std::string& what) {
      refuse_queue_key(of, i, key, what);
    };
    if (!all[i].name.empty() && !seen.insert(all[i].name).second)
      wrong("queue.name", " is that of a queue before it; expected each queue once");
    const std::string tls_scheme = is_kafka_url(all[i].url) ? "kafka+ssl://" : "amqps://";
    const bool tls = all[i].url.starts_with(tls_scheme);
    if (tls && all[i].ca.empty() && !of.bad("queue.ca", i))
      wrong("queue.url", " is " + tls_scheme + ", and queue.ca is missing; expected whom to trust");
    if (!tls && !all[i].url.empty() && !all[i].ca.empty())
      wrong("queue.ca",
            " is given, and queue.url is not " + tls_scheme + "; expected that, or no ca");
    if (all[i].certificate.empty() != all[i].key.empty() && !of.bad("queue.certificate", i) &&
        !of.bad("queue.key", i))
      wrong(all[i].key.empty() ? "queue.certificate" : "queue.key",
            all[i].key.empty() ? " is given without queue.key; expected both"
                               : " is given without queue.certificate; expected both");
    check_kafka_keys(of, i);
  }
  check_kafka_groups(of);
}

// ---- orders ------------------------------------------------------------------------------------

/// `larger` must be `more` than `smaller`: so many times as much, and so many heartbeats besides.
struct order {
  const char* smaller;
  const char* larger;
  const char* more;
  std::int64_t times = 1;
  std::int64_t heartbeats = 0;
};
constexpr const char* heartbeat = "liveness.heartbeat_ms";
constexpr order orders[] = {
    {heartbeat, "liveness.suspect_after_ms", "at least 3 times", 3},
    {"liveness.suspect_after_ms", "liveness.unreachable_after_ms",
     "at least 2 heartbeats more than", 1, 2},
    {"liveness.unreachable_after_ms", "liveness.indirect_most_ms", "at least"},
    {"limits.reconnect_first_ms", "limits.reconnect_most_ms", "at least"},
    {"limits.ack_every_bytes", "limits.send_buffer_bytes", "at least 2 times", 2},
    // A peer that confirms nothing for a session's limit has its session ended.
    {"limits.ack_every_ms", "limits.session_limit_ms", "at least 2 times", 2},
};

void check_orders(reading& of) {
  const auto number = [&of](const char* path) {
    return std::get<std::int64_t>(key_at(path).field.get(of.config, 0));
  };
  for (const order& o : orders) {
    if (of.bad(o.smaller) || of.bad(o.larger) || (o.heartbeats > 0 && of.bad(heartbeat))) continue;
    const std::int64_t small = number(o.smaller), large = number(o.larger);
    if (large >= o.times * small + o.heartbeats * number(heartbeat)) continue;
    const auto told = [&of](const char* path, std::int64_t n) {
      return std::to_string(n) + (of.where(path) ? "" : " by default");
    };
    // Point at what the file says: the other one may be a default.
    of.wrong.add(of.where(o.larger) ? *of.where(o.larger) : of.nearest_place(o.smaller),
                 std::string{o.larger} + " is " + told(o.larger, large) + "; expected " + o.more +
                     ' ' + o.smaller + ", which is " + told(o.smaller, small));
  }
}

}  // namespace

void check_rules(reading& of) {
  check_names(of);
  check_node_ranges(of);
  check_listeners(of);
  check_reach(of);
  check_http(of);
  check_memory(of);
  check_log_file(of);
  check_roles(of);
  check_tls(of);
  check_store(of);
  check_queues(of);
  check_orders(of);
}

}  // namespace coppice::detail
