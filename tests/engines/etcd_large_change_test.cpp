// SPDX-License-Identifier: BSD-3-Clause
// A change that exceeds one etcd transaction places each row once, in ascending key order.
#include "etcd_proxy.hpp"

using namespace etcd_tools;

namespace {

using response = proxied_node::response;

/// Enough for four transactions.
constexpr int large_change_rows = 400;

/// In descending key order.
std::vector<piece> outbox_rows(int first = 1'000) {
  std::vector<piece> rows;
  for (int i = large_change_rows; i-- > 0;) rows.push_back({"o/" + std::to_string(first + i), "x"});
  return rows;
}

/// Deletes the rows under `o/` as they appear, without finishing any change.
class row_consumer {
 public:
  explicit row_consumer(const servers::etcd& server) : server_(server) {}

  /// Returns how many rows have appeared so far.
  std::size_t take() {
    const std::vector<std::string> keys = keys_under(server_, "shop/r/o/");
    if (!keys.empty()) post(server_, "KV/DeleteRange", etcd_range{"shop/r/o/", "shop/r/o0"}.text());
    taken_.insert(taken_.end(), keys.begin(), keys.end());
    return taken_.size();
  }
  /// Takes rows after each request, and breaks the connection once more than `count` have appeared.
  proxied_node::observer disconnect_after(std::size_t count) {
    return [this, count](const std::string&) {
      return take() > count ? response::lost : response::delivered;
    };
  }
  void check_each_row_appeared_once_in_order() {
    CHECK(take() == large_change_rows);
    CHECK(std::adjacent_find(taken_.begin(), taken_.end(), std::greater_equal<>{}) == taken_.end());
    CHECK(keys_under(server_, "shop/n/").empty());
    CHECK(keys_under(server_, "shop/p/").empty());
  }

 private:
  const servers::etcd& server_;
  std::vector<std::string> taken_;
};

TEST_CASE("a large change places each row once, whichever of its requests seems to fail") {
  const servers::etcd one{1};
  response fault = response::lost;
  SUBCASE("the response is lost") {}
  SUBCASE("etcd applies the request and reports that it is full") {
    fault = response::etcd_is_full;
  }
  // Ends with the first write that needs too few requests to reach the fault.
  for (int failing = 1, requests = 0; requests >= failing - 1; ++failing) {
    CAPTURE(failing);
    proxied_node writer{one};
    row_consumer consumer{one};
    const change c{"s/" + std::to_string(failing), 0, "state", false, outbox_rows()};
    requests = 0;
    const auto done = writer.write(c, [&](const std::string&) {
      consumer.take();
      return ++requests == failing ? fault : response::delivered;
    });
    if (!done) {
      writer.reconnect();
      REQUIRE(writer.write(c));
    }
    consumer.check_each_row_appeared_once_in_order();
  }
}

TEST_CASE("two nodes that finish the same large change place each row once") {
  const servers::etcd one{1};
  proxied_node first{one}, second{one};
  row_consumer consumer{one};
  abandon_large_change(one, "s/a", encode_etcd_rows(outbox_rows()));
  bool overtaken = false;

  const auto found = first.read({"s/a"}, [&](const std::string&) {
    const std::size_t placed = consumer.take();
    if (placed > 0 && !std::exchange(overtaken, true))
      CHECK_FALSE(second.read({"s/a"}, consumer.disconnect_after(placed)));
    return response::delivered;
  });

  CHECK(found.value().value == "state");
  consumer.check_each_row_appeared_once_in_order();
}

TEST_CASE("a backup omits the rows of an unfinished large change that were placed and deleted") {
  const servers::etcd one{1};
  proxied_node node{one};
  row_consumer consumer{one};
  abandon_large_change(one, "s/a", encode_etcd_rows(outbox_rows()));
  REQUIRE_FALSE(node.read({"s/a"}, consumer.disconnect_after(0)));
  const std::size_t placed = consumer.take();

  server_options to = options_of(one);
  const std::vector<piece> rows = read_etcd_snapshot(to).value()->next().value();

  CHECK(rows.size() == large_change_rows - placed + 1);
  CHECK(rows.front().key == "o/" + std::to_string(1'000 + placed));
}

TEST_CASE("the progress of a large change is stored where earlier releases delete it") {
  const servers::etcd one{1};
  proxied_node node{one};
  row_consumer consumer{one};
  abandon_large_change(one, "s/a", encode_etcd_rows(outbox_rows()));
  const auto stored = [&one](const std::string& key) {
    return first_entry(post(one, "KV/Range", etcd_range{key}.text()));
  };
  const etcd_entry note = stored("shop/n/s/a");

  REQUIRE_FALSE(node.read({"s/a"}, consumer.disconnect_after(0)));

  CHECK(stored("shop/n/s/a").revision == note.revision);
  CHECK(stored(std::string{"shop/p/s/a"} + '\0' + "dead-1/placed").value ==
        std::to_string(consumer.take()));
}

TEST_CASE("large changes that leave their record absent do not lose each other's rows") {
  const servers::etcd one{1};
  proxied_node first{one}, second{one};
  const change early{"none", 0, {}, false, outbox_rows(1'000)};
  const change late{"none", 0, {}, false, outbox_rows(2'000)};

  SUBCASE("the earlier one is committed and unfinished") {
    REQUIRE_FALSE(first.write(early, [&](const std::string&) {
      return keys_under(one, "shop/n/").empty() ? response::delivered : response::lost;
    }));
    CHECK(second.write(late).value().front().version != 0);
  }
  SUBCASE("the earlier one finishes while the later one is staged") {
    bool overtaken = false;
    const auto done = second.write(late, [&](const std::string&) {
      if (!std::exchange(overtaken, true)) CHECK(first.write(early));
      return response::delivered;
    });
    CHECK(done.value().front().version != 0);
  }

  CHECK(keys_under(one, "shop/r/o/").size() == 2 * large_change_rows);
  CHECK(keys_under(one, "shop/p/").empty());
}

}  // namespace
