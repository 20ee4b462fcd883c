// SPDX-License-Identifier: BSD-3-Clause
// The build check and the admin API of real nodes, while a shard on PostgreSQL is down.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <doctest/doctest.h>

#include "postgresql_servers.hpp"
#include "site.hpp"

#include <array>
#include <atomic>
#include <optional>

namespace shard_catalog {
namespace {

using coppice::done;

struct first_state {
  int size = 0, colour = 0;
};
struct shorter_state {
  int size = 0;
};
struct reusing_state {
  int size = 0, weight = 0;
};
struct unreadable_state {
  std::string size;
};
struct touch {
  static constexpr std::string_view name = "boxes.touch";
  std::string id;
  static constexpr auto key = &touch::id;
  using reply = done;
};
template <class State>
struct box : coppice::durable<State, touch> {
  done on(const touch&) {
    this->change().size += 1;
    return {};
  }
};
struct packer : coppice::actor<touch> {
  explicit packer(std::atomic<int>* count) : handled(*count) {}
  done on(const touch&) {
    ++handled;
    return {};
  }
  std::atomic<int>& handled;
};

bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

/// Two nodes, and three shards on one server.
struct depot {
  static constexpr std::size_t shards = 3;
  static constexpr const char* token = "s3cret";

  depot() {
    coppice::cluster_config c = *place.config;
    c.nodes.resize(nodes.size());
    std::ofstream{server.file("token")} << token;
    for (auto& node : c.nodes) {
      node.http = "127.0.0.1:" + std::to_string(test_ports::free_port());
      node.http_token = {coppice::secret::source::file, server.file("token")};
    }
    for (std::size_t i = 0; i < shards; ++i) {
      server.sql("CREATE DATABASE " + database(i));
      c.store.shards.push_back("postgresql://shop@127.0.0.1:" + std::to_string(server.port()) +
                               '/' + database(i));
    }
    c.store.url = c.store.shards.front();
    c.store.password = {coppice::secret::source::file, server.file("password")};
    place.config = std::make_shared<const coppice::cluster_config>(std::move(c));
  }
  static std::string database(std::size_t shard) { return "shard_" + std::to_string(shard); }
  static std::string key_on(std::size_t shard) {
    std::string key = "k";
    while (coppice::store::shard_of_record("s/boxes/" + key, shards) != shard) key += 'k';
    return key;
  }

  /// Replaces the node's process, and waits until it is ready.
  template <class State>
  void start(std::size_t number) {
    process& here = nodes.at(number).emplace();
    here.node.emplace(place.options(site::nodes[number]), [this, &here](coppice::children& all) {
      const auto boxes = all.keyed<box<State>>("boxes");
      all.index<box<State>, &State::size>("by-size", boxes);
      here.boxes = boxes;
      here.jobs = all.queue<touch>({.id = "jobs"}, all.add<packer>("packer", &handled));
    });
    here.node->start().value();
    await_readiness(number, R"("ready":true)");
  }
  void await_readiness(std::size_t node, const char* text) const {
    servers::wait_until(text, [&] { return has(call(node, "/health/ready"), text); });
  }
  void await_row(std::size_t shard, const std::string& key) const {
    const std::string query =
        "SELECT count(*) FROM coppice_records WHERE position('" + key + "' IN key) > 0";
    servers::wait_until(key.c_str(), [&] {
      return server.run_at(place.config->store.shards[shard], "psql", "-XAtqc \"" + query + '"') ==
             "1";
    });
  }
  void set_outage(std::size_t shard, bool on) const {
    server.sql("ALTER DATABASE " + database(shard) + " ALLOW_CONNECTIONS " +
               (on ? "false" : "true"));
    if (on)
      server.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '" +
                 database(shard) + '\'');
  }
  std::string call(std::size_t node, const std::string& path, const std::string& body = {}) const {
    const coppice::http::call to{
        .address = place.config->nodes[node].http, .path = path, .token = token, .deadline = 60s};
    return (body.empty() ? get(to) : post(to, body)).value().body;
  }
  /// Repeats the request, whose deadlines in the node a busy machine may miss.
  void await_answer(const std::string& path, const std::string& body,
                    const std::string& text) const {
    std::string last;
    INFO(path, " ", body, ": ", last);
    servers::wait_until(text.c_str(), [&] { return has(last = call(0, path, body), text); });
  }
  coppice::result<done> touch_box_on(std::size_t shard) {
    return nodes[0]->node->outside().ask(nodes[0]->boxes, touch{key_on(shard)}, 60s);
  }

  struct process {
    std::optional<coppice::node> node;
    coppice::ref<touch> boxes, jobs;
  };
  const servers::postgresql server;
  site place;
  std::atomic<int> handled{0};
  std::array<std::optional<process>, 2> nodes;
};

TEST_CASE_FIXTURE(depot, "a node serves while a shard is down, and requests that need it name it") {
  start<first_state>(0);
  for (std::size_t i = 0; i < shards; ++i) REQUIRE(touch_box_on(i));
  for (std::size_t i = 0; i < shards; ++i) await_row(i, "k/%epoch/catalog");
  nodes[0].reset();
  set_outage(1, true);
  start<shorter_state>(0);
  CHECK(touch_box_on(2));
  for (int i = 0; i < 20; ++i)
    nodes[0]->node->outside().send(nodes[0]->jobs, touch{std::to_string(i)});
  servers::wait_until("a queued message", [&] { return handled > 0; });

  const auto about_box_on = [](std::size_t shard, const char* more = "") {
    return R"({"group":"boxes","key":")" + key_on(shard) + '"' + more + '}';
  };
  const std::string down = "shard 1 of the store";
  await_answer("/api/state/get", about_box_on(1), down);
  await_answer("/api/state/list", R"({"group":"boxes"})", down);
  await_answer("/api/state/list", R"({"group":"boxes/by-size"})", down);
  await_answer("/api/state/migrate", R"({"group":"boxes","action":"refresh"})", down);
  await_answer("/api/topic", R"({"topic":"a","subscription":"b","action":"unsubscribe"})", down);
  await_answer("/api/catalog?store=true", {}, down);
  await_answer("/api/waiting?queue=jobs", {}, down);
  await_answer("/api/state/pending", about_box_on(2), "only in part: " + down);
  await_answer("/api/state/get", about_box_on(2), R"("size":2)");
  call(0, "/api/state/erase", about_box_on(2, R"(,"action":"erase")"));
  await_answer("/api/state/get", about_box_on(2), "has no state");

  set_outage(1, false);
  await_row(1, "k/boxes/removed");
  set_outage(0, true);
  await_answer("/api/state/get", about_box_on(0), "shard 0 of the store");
  await_answer("/api/state/get", about_box_on(1), R"("size":1)");
  set_outage(0, false);
  start<reusing_state>(0);
  CHECK(has(touch_box_on(1).error().message(), "an earlier build has removed"));
}

TEST_CASE_FIXTURE(depot, "a build is held back when a shard with unreadable data returns") {
  start<first_state>(0);
  REQUIRE(touch_box_on(2));
  await_row(2, "k/%epoch/catalog");
  set_outage(2, true);
  start<unreadable_state>(1);
  set_outage(2, false);
  await_readiness(1, "held back, because alpha");
}

}  // namespace
}  // namespace shard_catalog
