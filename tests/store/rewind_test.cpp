// SPDX-License-Identifier: BSD-3-Clause
// The two store actors, against stores that go back in time or refuse requests.
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/runtime/store/rewind_detector_private.hpp>
#include <coppice/runtime/store/sqlite/client_private.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <array>
#include <filesystem>
#include <future>
#include <mutex>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>

#include "eventually.hpp"
#include "golden_rows.hpp"
#include "scratch.hpp"
#include "store_checks.hpp"

using namespace std::chrono_literals;
using namespace coppice;
using namespace coppice::store;
using store_checks::store_user;

namespace {

/// Servers that issue versions again after a rewind, as etcd does.
struct table_servers {
  void restart_with(const table& copy) {
    const std::lock_guard lock{mutex};
    records = copy;
    ++restarts;
  }
  table copy() {
    const std::lock_guard lock{mutex};
    return records;
  }

  std::mutex mutex;
  table records;
  int restarts = 0;
  std::size_t changes_per_write = 100;
  std::atomic<bool> is_down{false};
  std::atomic<int> reads_with_writes{0};
};

class table_connection final : public database {
 public:
  explicit table_connection(table_servers& to) : to_(to) {
    const std::lock_guard lock{to_.mutex};
    restarts_ = to_.restarts;
  }
  const std::string& id() const noexcept override { return id_; }
  result<std::uint64_t> take_number() override { return std::uint64_t{1}; }
  std::size_t max_changes_per_write(std::span<const change> all) const override {
    return std::min(all.size(), to_.changes_per_write);
  }
  result<std::vector<written>> write(std::span<const change> all) override {
    const std::lock_guard lock{to_.mutex};
    if (is_broken()) return error{errc::unreachable, "connection lost"};
    CHECK(all.size() <= to_.changes_per_write);
    for (const change& c : all)
      if (c.value == "refused") return error{errc::invalid, "refused"};
    std::vector<written> done;
    done.reserve(all.size());
    for (const change& c : all) done.push_back(to_.records.write(c));
    return done;
  }
  result<record> read(const look& l) override {
    const std::lock_guard lock{to_.mutex};
    if (is_broken()) return error{errc::unreachable, "connection lost"};
    return to_.records.read(l);
  }
  result<std::vector<record>> read_together(std::span<const look> all) override {
    for (const look& l : all)
      if (l.key == "unreadable") return error{errc::invalid, "refused"};
    return database::read_together(all);
  }
  result<batch_outcome> write_and_read(std::span<const change> changes,
                                       std::span<const look> looks) override {
    auto done = database::write_and_read(changes, looks);
    if (!done) return done;
    if (auto found = read_together(looks)) done->records = std::move(*found);
    if (!done->records.empty()) ++to_.reads_with_writes;
    return done;
  }

 private:
  bool is_broken() const { return to_.is_down || restarts_ != to_.restarts; }

  table_servers& to_;
  int restarts_ = 0;
  std::string id_ = "id";
};

struct batcher_user : store_user {
  batcher_user(const std::string& name, batcher::opener open) : store_user(name) {
    engine = home.spawn<batcher>({.id = "store", .own_thread = true}, std::move(open), health);
  }
  batcher_user(const std::string& name, table_servers& to)
      : batcher_user(name, [&to](const std::stop_token&) {
          return std::unique_ptr<database>{std::make_unique<table_connection>(to)};
        }) {}
};

/// A store process on a thread.
struct served_file {
  served_file() { start(); }
  ~served_file() { stop(); }
  void start() {
    REQUIRE(::pipe(stop_pipe.data()) == 0);
    thread = std::thread{[this, file = std::move(sqlite_file::open(path, 1s).value()),
                          socket = listen_at(socket_of(path)).value()]() mutable {
      CHECK(server{std::move(file), socket}.run(stop_pipe[0]));
    }};
  }
  void stop() {
    CHECK(::write(stop_pipe[1], "", 1) == 1);
    thread.join();
    for (const int end : stop_pipe) ::close(end);
  }
  void restart_after_copying(const std::string& from, const std::string& to) {
    stop();
    std::filesystem::copy_file(from, to, std::filesystem::copy_options::overwrite_existing);
    start();
  }

  tools::scratch folder;
  std::string path = folder.path / "a.db", copy = folder.path / "copy.db";
  std::array<int, 2> stop_pipe{};
  std::thread thread;
};

struct socket_thread {
  boost::asio::io_context io;
  std::shared_ptr<wire::socket_watch> watch = std::make_shared<wire::socket_watch>(io);
  std::thread thread{[this] {
    const auto keep_running = boost::asio::make_work_guard(io);
    io.run();
  }};
};

struct client_user : socket_thread, store_user {
  client_user(const std::string& name, const served_file& to) : store_user(name) {
    engine = home.spawn<store_client>({.id = "store"}, socket_of(to.path), health, watch);
  }
  ~client_user() {
    io.stop();
    thread.join();
    watch->end();
  }
};

void commit_marker(rewind_detector& by, table& to) {
  const change marker = by.next_pipelined_marker();
  by.on_written(marker, to.write(marker));
}

}  // namespace

TEST_CASE("a node reports a rewind of its servers, and its old versions match no reissued one") {
  table_servers servers;
  SUBCASE("with the marker in the same transaction") {}
  SUBCASE("with no room for the marker") { servers.changes_per_write = 1; }
  batcher_user alpha{"alpha", servers}, beta{"beta", servers};
  table copy;
  store_checks::reports_rewinds(
      alpha, beta, [&] { servers.restart_with(copy = servers.copy()); },
      [&] { servers.restart_with(copy); });
}

TEST_CASE("a node reports that the store process serves an earlier copy of its file") {
  served_file store;
  client_user alpha{"alpha", store}, beta{"beta", store};
  store_checks::reports_rewinds(
      alpha, beta, [&] { store.restart_after_copying(store.path, store.copy); },
      [&] { store.restart_after_copying(store.copy, store.path); });
}

TEST_CASE("a change that waits during a rewind does not match the version that it expected") {
  served_file store;
  client_user alpha{"alpha", store};
  const std::uint64_t version = alpha.write({"a", 0, "kept"});
  store.restart_after_copying(store.path, store.copy);
  REQUIRE(alpha.write({"b", 0, "lost"}) != 0);
  store.stop();
  outside{alpha.home}.send(alpha.engine, change{"a", version, "may depend on b"});
  std::filesystem::rename(store.copy, store.path);
  store.start();

  CHECK(alpha.read("a").value == "kept");
  CHECK(alpha.health->rewinds() == 1);
}

TEST_CASE(
    "a marker of an overlapping process is no loss, but a return to a predecessor's marker is") {
  table records;
  rewind_detector earlier{"alpha", 1}, later{"alpha", 2};
  const look marker{earlier.key()};
  REQUIRE(earlier.check(records.read(marker)) == 0);
  commit_marker(earlier, records);
  const table copy = records;
  REQUIRE(later.check(records.read(marker)) == 0);
  for (int i = 0; i < 5; ++i) commit_marker(later, records);

  SUBCASE("overlap") {
    commit_marker(earlier, records);
    CHECK(later.check(records.read(marker)) == 0);
    commit_marker(later, records);
    CHECK(earlier.check(records.read(marker)) == 0);
  }
  SUBCASE("rewind") {
    CHECK(later.check(copy.read(marker)) == 5);
    CHECK(later.check(copy.read(marker)) == 0);
  }
}

TEST_CASE("the golden commit marker is read and continued") {
  rewind_detector detector{"alpha", 7};
  CHECK(detector.check({5, golden_store_row(detector.key())}) == 0);
  const change next = detector.next_marker();
  CHECK(next.seen == 5);
  CHECK(next.value == "43 7");
}

TEST_CASE(
    "the store client reads after earlier changes, and a change that is too large fails alone") {
  const served_file store;
  client_user alpha{"alpha", store};
  store_checks::reads_after_earlier_changes(alpha, 30);
  store_checks::fails_alone(alpha, {"huge", 0, std::string(framed_connection::max_bytes, 'x')});
}

TEST_CASE("the batcher reads after earlier changes, and a refused request fails alone") {
  table_servers servers;
  servers.changes_per_write = 3;
  batcher_user alpha{"alpha", servers};
  store_checks::reads_after_earlier_changes(alpha, 8);
  store_checks::fails_alone(alpha, {"key", 0, "refused"});

  servers.is_down = true;
  auto readable = std::async(std::launch::async, [&alpha] { return alpha.read("last").value; });
  REQUIRE(
      tools::eventually([&] { return alpha.health->current().state != availability::available; }));
  outside{alpha.home}.send(alpha.engine, look{"unreadable"});
  servers.is_down = false;
  CHECK(readable.get() == "written");
}

TEST_CASE("the batcher drops a read whose deadline passes during an outage, and keeps the others") {
  table_servers servers;
  batcher_user alpha{"alpha", servers};
  REQUIRE(alpha.write({"a", 0, "kept"}) != 0);
  servers.is_down = true;
  auto patient = std::async(std::launch::async, [&alpha] { return alpha.read("a").value; });
  const auto& seconds = detail::core_of(alpha.home)
                            .metrics.own(detail::metric_kind::histogram, "coppice_store_seconds",
                                         "", {{"operation", "read"}});
  const auto reads_ended = [&seconds] {
    std::uint64_t count = 0;
    for (std::size_t i = 0; i <= detail::metric_bounds.size(); ++i) count += seconds.buckets[i];
    return count;
  };
  const auto before = reads_ended();
  CHECK(tools::eventually([&] {
    return !outside{alpha.home}.ask(alpha.engine, look{"b"}, 20ms) && reads_ended() > before + 1;
  }));
  servers.is_down = false;
  CHECK(patient.get() == "kept");
}

TEST_CASE("reads go with the last write before them, and an invalid one fails no change") {
  table_servers servers;
  servers.changes_per_write = 2;
  servers.is_down = true;
  std::atomic<int> attempts{0};
  batcher_user alpha{
      "alpha", [&](const std::stop_token&) {
        ++attempts;
        return std::unique_ptr<database>{std::make_unique<table_connection>(servers)};
      }};
  outside talk{alpha.home};
  std::string first_read = "a";
  SUBCASE("all are valid") {}
  SUBCASE("one is invalid") { first_read = "unreadable"; }
  for (const char* key : {"a", "b", "c"}) talk.send(alpha.engine, change{key, 0, key});
  talk.send(alpha.engine, look{first_read});
  const int before = attempts;
  REQUIRE(tools::eventually([&] { return attempts > before + 3; }));  // it has taken them all

  servers.is_down = false;

  CHECK(alpha.read("c").value == "c");
  CHECK(servers.reads_with_writes == (first_read == "a" ? 1 : 0));
}

TEST_CASE("a change whose deadline passes during an outage is not sent afterwards") {
  const auto check = [](store_user& node, const auto& stop, const auto& start) {
    REQUIRE(node.write({"first", 0, "value"}) != 0);
    stop();
    CHECK_FALSE(outside{node.home}.ask(node.engine, change{"late", 0, "value"}, 50ms));
    REQUIRE(
        tools::eventually([&] { return node.health->current().state != availability::available; }));
    start();
    CHECK(node.read("late").version == 0);
  };
  SUBCASE("to the store process") {
    served_file store;
    client_user alpha{"alpha", store};
    check(
        alpha, [&] { store.stop(); }, [&] { store.start(); });
  }
  SUBCASE("to servers") {
    table_servers servers;
    batcher_user alpha{"alpha", servers};
    check(
        alpha, [&] { servers.is_down = true; }, [&] { servers.is_down = false; });
  }
}
