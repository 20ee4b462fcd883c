// SPDX-License-Identifier: BSD-3-Clause
// A store whose home and shard 1 are on PostgreSQL, and whose shard 2 is on etcd.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/shards/backup_private.hpp>
#include <coppice/runtime/store/shards/creation_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/move_private.hpp>
#include <coppice/runtime/store/shards/restore_private.hpp>

#include <atomic>
#include <future>
#include <optional>
#include <thread>

#include "engine_tools.hpp"
#include "shard_bank.hpp"

namespace {

struct mixed_shards {
  servers::postgresql postgresql;
  each_route route{postgresql};
  servers::etcd etcd{1};
  std::vector<std::string> urls{new_database("home"), route.options().url, etcd.url()};

  std::string new_database(const std::string& name) const {
    postgresql.sql("CREATE DATABASE " + name);
    return "postgresql://shop@127.0.0.1:" + std::to_string(postgresql.port()) + '/' + name;
  }
  std::shared_ptr<engine_servers> connect() const {
    return std::make_shared<engine_servers>(route.options());
  }
  shard_bank::node node() const {
    return {urls, 1, [this] { return connect(); }};
  }
  shard_bank::row_map back_up() const {
    return shard_bank::rows_of(*read_shards(connect(), urls).value());
  }
};

}  // namespace

TEST_CASE_FIXTURE(mixed_shards, "engines admit only requests with a shard's current label") {
  std::vector<std::future<std::string>> nodes(4);
  for (auto& one : nodes)
    one = std::async(std::launch::async,
                     [this] { return create_or_check_shards(*connect(), urls).value().value(); });
  const shard_list list = create_or_check_shards(*connect(), urls).value();
  for (auto& one : nodes) CHECK(one.get() == list.value());
  CHECK(postgresql.sql("SELECT format FROM coppice_stores WHERE cluster = 'shop'") == "2");
  CHECK(decode_etcd_mark(etcd.etcdctl("get --print-value-only shop/store")).written_as == 2);

  for (const std::size_t shard : {1U, 2U}) {
    const std::string &url = urls[shard], &id = list.shards[shard].id;
    server_options unsharded = route.options();
    unsharded.url = url;
    CHECK(open_servers(unsharded).error().message().find("holds one shard") != std::string::npos);
    CHECK_FALSE(coppice::detail::find_engine(url).value()->read_snapshot(unsharded));

    const auto command = connect(), writer = connect(), reader = connect();
    const auto writing = writer->open(url, id).value(), reading = reader->open(url, id).value();
    const auto hold = command->prepare_hold(url, id).value();
    const std::string fenced = list.shards[shard].label().with(shard_label::phase::fenced).id();
    REQUIRE(command->relabel(url, id, fenced));
    const change late{"a", 0, "late"};
    CHECK_FALSE(writing->write({&late, 1}));
    CHECK_FALSE(reading->read({"a"}));
    CHECK_FALSE((hold->begin() && hold->end()));
    CHECK_FALSE(command->open(url, id));
    CHECK_FALSE(command->read(url, id));
    for (const std::string& outdated : {id, std::string{}}) {
      CHECK(command->relabel(url, outdated, id).error().code() == coppice::errc::later);
      CHECK(command->write(url, outdated, id).error().code() == coppice::errc::later);
    }
    CHECK(command->read(url, fenced).value()->next().value().empty());
  }
}

TEST_CASE_FIXTURE(mixed_shards,
                  "the hold of a frozen backup ends by itself, and fails the attempt") {
  shard_bank::node writer = node();
  REQUIRE(writer.reaches_all());
  const auto command = connect();
  const shard_list list = read_shard_list(*command, urls).value();
  for (const std::size_t shard : {1U, 2U}) {
    const auto hold = command->prepare_hold(urls[shard], list.shards[shard].id).value();
    REQUIRE(hold->begin());
    const auto since = std::chrono::steady_clock::now();
    servers::wait_until("a commit", [&] { return writer.reaches_all(); });
    MESSAGE("shard " << shard << " waited " << (std::chrono::steady_clock::now() - since) / 1ms
                     << " ms");
    CHECK_FALSE(hold->end());
  }
  etcd.etcdctl("put shop/hold abandoned");
  CHECK(shard_bank::sum_of(back_up()) == 0);
}

TEST_CASE_FIXTURE(mixed_shards, "backups and moves of shards under load conserve all transfers") {
  shard_bank::node writer = node();
  REQUIRE(writer.reaches_all());
  std::atomic<int> steps{0};
  std::jthread load{[&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); ++steps) {
      writer.rows_per_transfer = steps % 8 == 0 ? 300 : 1;  // a large change for etcd
      writer.step();
    }
  }};
  const std::string spare = new_database("spare");
  for (const std::string& target : {spare, etcd.url(), spare, etcd.url()}) {
    servers::wait_until("more transfers", [&, from = steps.load()] { return steps > from + 30; });
    auto concurrent = std::async(std::launch::async, [this] { return back_up(); });
    CHECK(shard_bank::sum_of(back_up()) == 0);
    CHECK(shard_bank::sum_of(concurrent.get()) == 0);
    CHECK(move_shard(*connect(), urls, {2, target}).value().has_changed);
  }
  load = {};
  servers::wait_until("a commit on each shard", [&] { return writer.reaches_all(); });
  CHECK_FALSE(writer.has_lost_a_commit);
  const shard_bank::row_map backup = back_up();
  CHECK(shard_bank::sum_of(backup) == 0);

  // Into four shards whose home is etcd, after an interrupted attempt.
  urls = {etcd.url(), spare, urls[0], urls[1]};
  const auto command = connect();
  CHECK(write_shards(*command, urls).error().code() == coppice::errc::invalid);
  etcd.etcdctl("del --prefix shop/");
  REQUIRE(write_shards(*command, urls));
  CHECK(create_or_check_shards(*connect(), urls).error().code() == coppice::errc::invalid);
  const auto to = write_shards(*command, urls).value();
  std::vector<piece> rows;
  for (const auto& [key, value] : backup) rows.push_back({key, value});
  to->add(rows).value();
  to->commit(0).value();
  CHECK(move_shard(*connect(), urls, {3, new_database("last")}).value().has_changed);
  CHECK((back_up() == backup));
  CHECK(node().reaches_all());
}

TEST_CASE_FIXTURE(mixed_shards,
                  "a node opens the shards that its program lists, as the home admits") {
  coppice::cluster_config config;
  config.cluster.name = "shop";
  config.nodes.emplace_back().name = "alpha";
  config.store = {.password = route.options().password, .shards = urls};
  std::optional<coppice::node_store> own;  // outlives the engines
  coppice::system actors;
  own.emplace(actors, "", coppice::store_servers(config, "alpha"), coppice::detail::engine_list{},
              [](bool, const std::string&) {});
  CHECK(coppice::detail::durable_registry::of(coppice::detail::core_of(actors)).max_value_bytes ==
        coppice::detail::find_engine(etcd.url()).value()->max_value_bytes);
  own->engine();
  const auto last = own->shards().at(2).health;
  servers::wait_until("the last shard", [&] { return last->has_connected(); });
  CHECK(own->why_not_ready().empty());

  const std::string spare = new_database("spare");
  REQUIRE(move_shard(*connect(), urls, {2, spare}));
  servers::wait_until("the new location", [&] { return own->shards()[2].location == spare; });
  CHECK(last->is_admitted());
  own->decide(false, "another");
  CHECK_FALSE(last->is_admitted());

  config.store.url = spare;
  CHECK_THROWS_AS(coppice::store_servers(config, "alpha"), coppice::bad_result);
}
