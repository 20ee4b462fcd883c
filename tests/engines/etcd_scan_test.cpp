// SPDX-License-Identifier: BSD-3-Clause
// A scan of etcd reads one revision, and finishes the large changes of writers that have died.
#include "etcd_proxy.hpp"

using namespace etcd_tools;

namespace {

const look outbox_scan{{}, 100, "o/", "o0"};

void put_rows(const servers::etcd& server, int first, int count) {
  transaction t;
  for (int i = first; i < first + count; ++i) t.put("shop/r/o/" + std::to_string(i), "x");
  post(server, "KV/Txn", t.text());
}

TEST_CASE("the first scan of an etcd connection finishes all abandoned large changes") {
  const servers::etcd one{1};
  proxied_node node{one};
  for (int i = 0; i < 70; ++i)  // more than one page of notes
    abandon_large_change(one, "s/" + std::to_string(i),
                         encode_etcd_rows({{"o/" + std::to_string(i), "x"}}));

  CHECK(node.read(outbox_scan).value().rows.size() == 70);
  CHECK(keys_under(one, "shop/n/").empty());
}

TEST_CASE("later scans check for notes once a second, and finish those that two checks have seen") {
  const servers::etcd one{1};
  proxied_node node{one};
  const auto start = std::chrono::steady_clock::now();
  REQUIRE(node.read(outbox_scan));
  abandon_large_change(one, "s/a", encode_etcd_rows({{"o/1", "x"}}));
  int checks = 0;
  const auto count_checks = [&](const std::string& request) {
    checks += request.contains("shop/n0");
    return proxied_node::response::delivered;
  };

  servers::wait_until("the abandoned row",
                      [&] { return !node.read(outbox_scan, count_checks).value().rows.empty(); });

  CHECK(checks == 2);
  CHECK(checks <= (std::chrono::steady_clock::now() - start) / 1s);
}

TEST_CASE("an abandoned large change that is damaged causes a warning and blocks no scan") {
  const servers::etcd one{1};
  proxied_node node{one};
  abandon_large_change(one, "s/a", "not rows");
  abandon_large_change(one, "s/b", encode_etcd_rows({{"o/1", "x"}}));
  std::string warnings;
  node.warn = [&warnings](const std::string& text) { warnings += text; };

  CHECK(node.read(outbox_scan).value().rows.size() == 1);
  check_contains(warnings, "record 's/a' are damaged");
}

TEST_CASE("a scan of etcd succeeds while etcd is too full to finish an abandoned large change") {
  const servers::etcd one{1};
  proxied_node node{one};
  put_rows(one, 100, 3);
  abandon_large_change(one, "s/a", encode_etcd_rows({{"t/1", "x"}}));
  int refused = 0;

  const auto found = node.read(outbox_scan, [&](const std::string& request) {
    if (!request.contains("shop/r/t/1")) return proxied_node::response::delivered;
    ++refused;
    return proxied_node::response::etcd_is_full;
  });

  CHECK(refused > 0);
  CHECK(found.value().rows.size() == 3);
}

TEST_CASE("a scan of etcd that takes several requests returns the rows of one revision") {
  const servers::etcd one{1};
  proxied_node node{one};
  put_rows(one, 200, 50);
  bool compacts = false;
  look scan = outbox_scan;
  SUBCASE("without a key") {}
  SUBCASE("with a key") { scan.key = "s/a"; }
  SUBCASE("with a compaction after the first page") { compacts = true; }
  bool changed = false;

  const auto found = node.read(scan, [&](const std::string& request) {
    if (request.contains("shop/r/o0") && !std::exchange(changed, true)) {
      put_rows(one, 100, 1);
      put_rows(one, 300, 1);
      if (compacts) compact(one, revision(one));
    }
    return proxied_node::response::delivered;
  });

  REQUIRE(changed);
  CHECK(found.value().rows.size() == (compacts ? 52 : 50));
}

TEST_CASE("a scan of a few rows is one etcd request, also when it checks for notes") {
  const servers::etcd one{1};
  proxied_node node{one};
  put_rows(one, 100, 8);
  int requests = 0;
  const auto count_requests = [&](const std::string&) {
    ++requests;
    return proxied_node::response::delivered;
  };

  look scan = outbox_scan;
  SUBCASE("without a key") {}
  SUBCASE("with a key") { scan.key = "s/a"; }

  for (int i = 0; i < 2; ++i) CHECK(node.read(scan, count_requests).value().rows.size() == 8);

  CHECK(requests == 2);
}

TEST_CASE("gets and scans that share an etcd request each receive their own result") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  const auto shop = opened(to);
  put_rows(one, 100, 20);
  std::size_t end = 120;
  SUBCASE("without a note") {}
  SUBCASE("with an abandoned change") {
    abandon_large_change(one, "s/a", encode_etcd_rows({{"o/120", "x"}}));
    ++end;
  }
  std::vector<look> looks;
  std::vector<std::size_t> expected_rows;
  for (std::size_t first = 100; first < 120; ++first) {
    const std::string key = "o/" + std::to_string(first);
    looks.insert(looks.end(),
                 {{key}, {{}, 100, key, "o0"}, {{}, 1, key, key}, {key, 1, key, "o0"}});
    expected_rows.insert(expected_rows.end(), {0, end - first, 0, 1});
  }

  for (std::size_t i = 0; i < looks.size();) {
    const std::vector<record> some = shop->read_together(std::span{looks}.subspan(i)).value();
    for (const record& found : some) {
      CHECK(found.value == (looks[i].key.empty() ? "" : "x"));
      CHECK(found.rows.size() == expected_rows[i++]);
    }
  }
}

}  // namespace
