// SPDX-License-Identifier: BSD-3-Clause
// `coppice_store_seconds` for the engines that run in the node. node_metrics_test.sh covers the
// store process.
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <thread>

#include "http/tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct database_faults {
  std::atomic<bool> unreachable{false}, hangs{false};
  std::atomic<int> writes{0};  ///< attempts
};

class faulty_database final : public store::database {
 public:
  explicit faulty_database(database_faults& faults) : faults_(faults) {}

  const std::string& id() const noexcept override { return id_; }
  result<std::uint64_t> take_number() override { return std::uint64_t{1}; }
  result<store::record> read(const store::look& l) override { return records_.read(l); }
  result<std::vector<store::written>> write(std::span<const store::change> all) override {
    ++faults_.writes;
    while (faults_.hangs && !stop.stop_requested()) std::this_thread::sleep_for(1ms);
    if (faults_.unreachable) return error{errc::unreachable, "connection refused"};
    std::vector<store::written> done;
    done.reserve(all.size());
    for (const store::change& c : all) done.push_back(records_.write(c));
    return done;
  }

 private:
  database_faults& faults_;
  store::table records_;
  std::string id_ = "test";
};

struct measured_store {
  measured_store() {
    const store::batcher::opener open = [this](const std::stop_token&) {
      return std::unique_ptr<store::database>{std::make_unique<faulty_database>(faults)};
    };
    engine = actors.spawn<store::batcher>({.id = "store", .own_thread = true}, open,
                                          std::make_shared<store::health>());
  }
  /// Sends a change, and waits until the database is working on it.
  void begin_commit() {
    talk.send(engine, store::change{"first", 0, "value"});
    REQUIRE(tools::eventually([this] { return faults.writes > 0; }));
  }
  /// A read is answered after all earlier changes.
  void finish_commits() { REQUIRE(talk.ask(engine, store::look{"first"}, 10s)); }
  double value(const std::string& part, std::string_view operation) {
    return metrics::value(actors, "coppice_store_seconds_" + part, {{"operation", operation}})
        .value_or(-1);
  }

  database_faults faults;
  coppice::system actors;
  outside talk{actors};
  store::address engine;
};

}  // namespace

TEST_CASE("each request of a batch is recorded with its own wait") {
  detail::metric_registry registry;
  store::request_timer timer{registry, "commit"};
  const store::arrival_times::time_point start{};
  for (int n = 0; n < 3; ++n) timer.arrived(start);
  timer.arrived(start + 1'980ms);
  timer.answered(2, start + 1s);
  timer.answered(2, start + 2s);

  const auto sample = registry.read().at(0).samples.at(0);
  CHECK(sample.value == doctest::Approx(1 + 1 + 2 + 0.02));
  decltype(detail::metric_reading::sample::buckets) expected{};
  expected[7] = 1;   // up to 25 ms
  expected[12] = 2;  // up to 1 s
  expected[13] = 1;  // up to 2.5 s
  CHECK(sample.buckets == expected);
}

TEST_CASE("a commit that is retried during an outage is recorded once, with the whole wait") {
  measured_store node;
  node.faults.unreachable = true;
  node.begin_commit();
  std::this_thread::sleep_for(200ms);
  CHECK(node.value("count", "commit") == 0);
  node.faults.unreachable = false;
  node.finish_commits();
  CHECK(node.value("count", "commit") == 1);
  CHECK(node.value("sum", "commit") >= 0.2);
  CHECK(node.value("count", "read") >= 1);
}

TEST_CASE("requests that wait behind a hung call record that wait, and later ones do not") {
  measured_store node;
  node.faults.hangs = true;
  node.begin_commit();
  for (int n = 0; n < 10; ++n) node.talk.send(node.engine, store::change{"next", 0, "value"});
  std::this_thread::sleep_for(200ms);
  node.faults.hangs = false;
  node.finish_commits();
  CHECK(node.value("count", "commit") == 11);
  const double during_outage = node.value("sum", "commit");
  CHECK(during_outage >= 0.2 + 10 * 0.1);

  const auto before = std::chrono::steady_clock::now();
  REQUIRE(node.talk.ask(node.engine, store::change{"last", 0, "value"}, 10s));
  const std::chrono::duration<double> seen = std::chrono::steady_clock::now() - before;
  CHECK(node.value("count", "commit") == 12);
  CHECK(node.value("sum", "commit") - during_outage <= seen.count() + 0.05);
}
