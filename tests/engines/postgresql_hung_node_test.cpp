// SPDX-License-Identifier: BSD-3-Clause
// A node that stops in the middle of a PostgreSQL transaction, and what the other nodes notice.
#include <atomic>
#include <future>
#include <optional>

#include "postgresql_tools.hpp"
#include "server_user.hpp"
#include "tcp_relay.hpp"

using namespace postgresql_tools;

namespace {

/// A node whose connection stops at its next batch, until this object is destroyed.
class hung_node {
 public:
  explicit hung_node(const servers::postgresql& server)
      : server_(server), relay_(std::in_place, server.port()), options_(options_of(server)) {
    options_.url = servers::postgresql::url_at(relay_->port);
    store_ = opened(options_);
  }
  ~hung_node() { relay_.reset(); }

  /// Keeps `transaction_timeout` from ending the transaction during the test.
  void allow_long_transaction() { options_.timeout = 60s; }
  /// The server gets all of the batch but `withheld` bytes.
  void send(std::vector<change> changes, std::vector<look> looks, int withheld) {
    changes.push_back({"marker", 0, servers::tcp_relay::hang_marker});
    relay_->hang_at_marker(withheld);
    request_ = std::async(std::launch::async, [this, changes, looks] {
      static_cast<void>(store_->write_and_read(changes, looks));
    });
  }
  void send_without_commit(std::vector<change> changes) {
    constexpr int sync_message_bytes = 5;
    send(std::move(changes), {}, sync_message_bytes);
    servers::wait_until("an open transaction", [this] {
      return backends(server_, "wait_event = 'ClientRead' AND backend_xid IS NOT NULL") == 1;
    });
  }

 private:
  const servers::postgresql& server_;
  std::optional<servers::tcp_relay> relay_;
  server_options options_;
  std::unique_ptr<database> store_;
  std::future<void> request_;
};

/// Counts the replies to requests that do not block the test.
struct replies {
  std::atomic<int> written{0}, refused{0}, read{0}, stale{0};

  void ask(server_user& node, change c) {
    coppice::outside{node.home}.ask(node.engine, std::move(c), 60s, [this](auto done) {
      ++(done && done->version != 0 ? written : refused);
    });
  }
  /// Expects the value "alpha", in the record or in the first row.
  void ask(server_user& node, look l) {
    coppice::outside{node.home}.ask(node.engine, std::move(l), 60s, [this](auto found) {
      const bool is_new =
          found && (found->rows.empty() ? found->value : found->rows[0].value) == "alpha";
      ++(is_new ? read : stale);
    });
  }
};

TEST_CASE("a node that hangs while PostgreSQL sends its reads has committed, and is disconnected") {
  const servers::postgresql one;
  server_options to = options_of(one);
  const auto healthy = opened(to);
  must(put(*healthy, {"document", 0, std::string(std::size_t{8} << 20, 'x')}));
  hung_node paused{one};
  paused.allow_long_transaction();

  paused.send({{"counter", 0, "1"}}, std::vector<look>(8, {"document"}), 0);

  servers::wait_until("a full socket",
                      [&] { return backends(one, "wait_event = 'ClientWrite'") == 1; });
  const record counter = must(healthy->read({"counter"}));
  CHECK(counter.value == "1");
  CHECK(must(put(*healthy, {"counter", counter.version, "2"})) != 0);
  servers::wait_until("the end of its backend",
                      [&] { return backends(one, "application_name = 'coppice/shop'") == 1; });
}

TEST_CASE(
    "a node that hangs before its PostgreSQL commit delays only the rows that it has locked") {
  const servers::postgresql one;
  const each_route route{one};
  std::atomic<int> warnings{0};
  server_options to = route.options();
  to.warn = [&](const std::string& text) { warnings += text.contains("locked"); };
  replies got;
  server_user alpha{"alpha", to};
  const std::uint64_t version = alpha.write({"existing", 0, "old"});
  std::vector<change> locked{{"existing", version, "lost"}};
  for (int i = 0; i < 30; ++i) locked.push_back({"new" + std::to_string(i), 0, "lost"});
  std::optional<hung_node> paused{one};
  paused->allow_long_transaction();
  paused->send_without_commit(locked);

  for (const change& c : locked) {
    got.ask(alpha, change{c.key, c.seen, "alpha", false, {{"row/" + c.key, "first"}}});
    got.ask(alpha, change{"free/" + c.key, 0, "alpha"});
  }
  got.ask(alpha, change{"follower", 0, "alpha", false, {{"row/existing", "alpha"}}});
  got.ask(alpha, look{"existing"});
  got.ask(alpha, look{"", 1, "row/e", "row/f"});
  got.ask(alpha, look{"free/new29"});

  servers::wait_until("the free keys", [&] { return got.written == 31 && got.read == 1; });
  CHECK_FALSE(coppice::outside{alpha.home}.ask(alpha.engine, change{"new0", 0, "late"}, 50ms));
  std::uint64_t busy = 0;
  servers::wait_until("a warning", [&] {
    busy = alpha.write({"busy", busy, "again"});
    CHECK(alpha.health->current().state == availability::available);
    return warnings > 0;
  });
  CHECK(got.written == 31);
  CHECK(got.read == 1);

  paused.reset();

  servers::wait_until("the locked keys", [&] { return got.written == 63 && got.read == 3; });
  CHECK(got.refused + got.stale == 0);
  CHECK(alpha.read("row/existing").value == "alpha");
  CHECK(warnings == 1);
}

TEST_CASE("PostgreSQL 17 ends the transaction of a paused node") {
  const servers::postgresql one;
  if (std::stoi(one.sql("SHOW server_version_num")) < 170'000) return;
  server_user alpha{"alpha", options_of(one)};
  hung_node paused{one};

  paused.send_without_commit({{"counter", 0, "lost"}});

  CHECK(alpha.write({"counter", 0, "alpha"}) != 0);
}

TEST_CASE("a PostgreSQL read that fails does not fail the write that it accompanies") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  const auto node = opened(to);
  sql_session command{one};
  const change c{"a", 0, "1"};
  const look l{"a"};
  must(node->write_and_read({}, {&l, 1}));
  // Only the reads call the function with one argument.
  command.run("ALTER FUNCTION pg_advisory_xact_lock_shared(int8) RENAME TO missing");
  command.run("ALTER TABLE coppice_stores SET (fillfactor = 90)");  // discards prepared plans

  const batch_outcome done = must(node->write_and_read({&c, 1}, {&l, 1}));

  CHECK(done.changes.at(0).version != 0);
  CHECK(done.records.empty());
  CHECK(must(put(*node, {"a", done.changes[0].version, "2"})) != 0);
}

}  // namespace
