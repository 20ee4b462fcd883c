// SPDX-License-Identifier: BSD-3-Clause
#include "bank.hpp"

using namespace bank;
using namespace coppice;

namespace {

struct receipt {
  int number = 0;
};
struct purchase {
  std::string shop{}, request{}, item{};
  static constexpr auto key = &purchase::shop;
  static constexpr auto idempotency_key = &purchase::request;
  using reply = receipt;
};
struct restock {
  static constexpr std::string_view name = "test.restock";
  std::string shop{};
  int request = 0;
  static constexpr auto key = &restock::shop;
  static constexpr auto idempotency_key = &restock::request;
  using reply = done;
};
/// A field with this name is not the trait.
struct browse {
  std::string shop{}, idempotency_key{};
  static constexpr auto key = &browse::shop;
  using reply = receipt;
};

class shop : public durable<receipt, purchase, restock, browse> {
 public:
  explicit shop(int* runs) : runs_(*runs) {}
  result<receipt> on(const purchase& p) {
    ++runs_;
    if (p.item == "unknown") return fail("there is no such item");
    if (p.item == "busy") return retry_later("ask again");
    if (p.item == "unreachable") return error{errc::unreachable};
    ++change().number;
    if (p.item == "throws") throw std::runtime_error{"no"};
    const receipt reply = state();
    if (p.item == "closes") erase();
    return reply;
  }
  task<result<done>> on(const restock&) {
    auto waited = pause(5ms);
    co_await waited;
    if (++runs_ == 1) co_return fail("the first attempt fails");
    ++change().number;
    co_return done{};
  }
  receipt on(const browse&) { return {++change().number}; }

 private:
  int& runs_;
};

struct shop_site : site {
  explicit shop_site(std::chrono::milliseconds ttl = group_options{}.idempotency_ttl) {
    more = [this, ttl](children& top) {
      shops = top.keyed<shop>({.id = "shops", .idempotency_ttl = ttl}, &runs);
      restocks = top.queue<restock>("restocks", shops);
    };
    start();
  }
  result<receipt> buy(const std::string& request, const std::string& item = "tea") {
    return run.ask(shops, purchase{"corner", request, item});
  }

  int runs = 0;
  keyed_ref<shop> shops;
  ref<restock> restocks;
};

}  // namespace

TEST_CASE("a repeat gets the stored reply, also after a crash or an erase") {
  shop_site s;
  CHECK(s.buy("a").value().number == 1);
  CHECK(s.buy("b", "closes").value().number == 2);
  s.crash_and_start();
  CHECK(s.buy("a").value().number == 1);
  CHECK(s.buy("b", "closes").value().number == 2);
  CHECK(s.runs == 2);
  CHECK(s.run.ask(s.shops, purchase{"other", "a", "tea"}));
  CHECK(s.runs == 3);
}

TEST_CASE("repeats that arrive together run the handler once") {
  shop_site s;
  std::vector<testing::executor::question<purchase>> all;
  for (int i = 0; i < 30; ++i) {
    s.run.send(s.shops, browse{"corner"});  // keeps a commit in flight
    all.push_back(s.run.begin_ask(s.shops, purchase{"corner", std::to_string(i / 3), "tea"}));
  }
  s.run.advance(2s);
  CHECK(s.runs == 10);
  std::vector<int> numbers;
  numbers.reserve(all.size());
  for (auto& asked : all) numbers.push_back(asked.answered() ? asked.take().value().number : -1);
  for (std::size_t i = 0; i < numbers.size(); ++i) CHECK(numbers[i] == numbers[i - i % 3]);
}

TEST_CASE(
    "waiting requests share their lookups and commits, and repeats at any distance are found") {
  shop_site s;
  REQUIRE(s.buy("0"));
  std::vector<std::pair<int, testing::executor::question<purchase>>> all;
  for (int i = 1; i < 600; ++i)
    for (const int key : {i, i % 20 == 0 ? i - i / 5 : -1})
      if (key >= 0)
        all.emplace_back(key,
                         s.run.begin_ask(s.shops, purchase{"corner", std::to_string(key), "tea"}));
  s.run.advance(8s);
  for (auto& [key, asked] : all) {
    REQUIRE(asked.answered());
    REQUIRE(asked.take().value().number == key + 1);
  }
  CHECK(s.runs == 600);
  CHECK(s.store.records().read({"s/shops/corner"}).version < 150);  // counts all commits
}

TEST_CASE("the same key with other content is an error, and an empty key is none") {
  shop_site s;
  REQUIRE(s.buy("a"));
  const auto other = s.buy("a", "coffee");
  CHECK(other.error().code() == errc::invalid);
  CHECK(other.error().message().find("other content") != std::string::npos);
  CHECK(s.buy(std::string(257, 'k')).error().code() == errc::invalid);
  CHECK(s.buy("").value().number == 2);
  CHECK(s.buy("").value().number == 3);
  CHECK(s.run.ask(s.shops, browse{"corner", "a"}).value().number == 4);
  CHECK(s.run.ask(s.shops, browse{"corner", "a"}).value().number == 5);
  CHECK(s.buy("a/").value().number == 6);
}

TEST_CASE("a handler's refusal is stored, but a transient error or a crash is not") {
  shop_site s;
  for (const auto& [item, runs] :
       {std::pair{"unknown", 1}, {"busy", 2}, {"unreachable", 2}, {"throws", 2}}) {
    const std::string shown = item;
    CAPTURE(shown);
    s.runs = 0;
    const auto first = s.buy(item, item), second = s.buy(item, item);
    CHECK(first.error().code() == second.error().code());
    CHECK(s.runs == runs);
  }
  CHECK(s.buy("unknown", "unknown").error().why()->what == "there is no such item");
}

TEST_CASE("keys expire, their rows are deleted, and the record stays small") {
  shop_site s{1h};
  REQUIRE(s.buy("first"));
  for (const std::string& request : numbered(1'200)) {
    REQUIRE(s.buy(request));
    REQUIRE(s.store.records().all().at("s/shops/corner").value.size() < 1'500);
  }
  s.run.advance(50min);
  CHECK(s.buy("first").value().number == 1);
  s.run.advance(10min);
  CHECK(s.buy("first", "coffee").value().number == 1'202);
  s.run.advance(10min);
  CHECK(s.replies() == 1);
  CHECK(s.rows("x") == 1);
  CHECK(s.buy("first", "coffee").value().number == 1'202);
}

TEST_CASE("a key with a short time to live is deleted within seconds of its expiry") {
  shop_site s{10s};
  for (int round = 0; round < 2; ++round) {
    s.run.advance(1min);
    REQUIRE(s.buy("a"));
    s.run.advance(9s);
    CHECK(s.replies() == 1);
    s.run.advance(3s);
    CHECK(s.replies() == 0);
  }
}

TEST_CASE("while the wall clock is suspect, the newest use of a key counts whatever its age") {
  shop_site s{10s};
  REQUIRE(s.buy("a"));
  replies_in::use_single_rows(s.store.records());
  s.crash_and_start();
  s.run.advance(10'100ms);
  REQUIRE(s.buy("a").value().number == 2);
  REQUIRE(s.replies() == 2);
  s.run.wall_time(s.run.wall_time() + 2h);
  CHECK(s.buy("a").value().number == 2);
}

TEST_CASE("a key that was written while the clock was behind does not expire early") {
  shop_site s{1h};
  s.run.wall_time(s.run.wall_time() - 2h);
  REQUIRE(s.buy("a"));
  s.run.wall_time(s.run.wall_time() + 2h);
  s.run.advance(50min);
  CHECK(s.buy("a").value().number == 1);
  s.run.advance(30min);
  CHECK(s.buy("a").value().number == 2);
}

TEST_CASE("a key also counts for messages from a queue or an outbox, whose failures are retried") {
  shop_site s;
  for (int i = 0; i < 2; ++i) {
    REQUIRE(s.run.ask(s.restocks, restock{"corner", 7}));
    s.run.advance(3s);
    REQUIRE(s.in_turn("ann", [&](account& a) { deliver(a, s.shops, restock{"corner", 7}); }));
    s.run.send(s.shops, restock{"corner", 7});
  }
  s.run.advance(3s);
  CHECK(s.runs == 2);
  CHECK(s.run.ask(s.shops, browse{"corner"}).value().number == 2);
}

TEST_CASE("a commit that stores only a reply leaves a version behind") {
  shop_site s;
  CHECK(!s.buy("a", "unknown"));
  CHECK(s.store.records().all().at("s/shops/corner").value.front() == store::tombstone_format);
}
