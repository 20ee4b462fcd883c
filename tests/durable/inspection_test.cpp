// SPDX-License-Identifier: BSD-3-Clause
// Listing a group's keys, and printing a stored state.
#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/runtime/http/key_text_private.hpp>

#include <limits>
#include <map>
#include <set>
#include <variant>

#include "durable_stage.hpp"

using namespace groups_tools;
using namespace std::string_literals;

namespace inspected {

struct balance {
  int cents = 0;
};
struct deposit {
  std::string owner;
  int cents = 0;
  static constexpr auto key = &deposit::owner;
  using reply = coppice::done;
};
class account : public coppice::durable<balance, deposit> {
 public:
  coppice::done on(const deposit& d) {
    if (d.cents < 0) erase();
    if (d.cents > 0) change().cents += d.cents;
    return {};
  }
};

struct count_keys {
  struct reply {
    std::size_t keys;
  };
};
class census : public coppice::actor<count_keys> {
 public:
  explicit census(coppice::ref<coppice::list_keys> keys) : keys_(std::move(keys)) {}
  coppice::task<coppice::result<count_keys::reply>> on(const count_keys&) {
    std::size_t count = 0;
    coppice::list_keys request;
    do {
      auto asked = ask(keys_, request, 5s);
      const auto page = co_await asked;
      if (!page) co_return page.error();
      count += page->keys.size();
      request.after = page->next;
    } while (!request.after.empty());
    co_return count_keys::reply{count};
  }

 private:
  coppice::ref<coppice::list_keys> keys_;
};

struct bank : stage {
  bank() {
    store.write_always();
    plant([this](coppice::children& top) {
      accounts = top.keyed<account>("accounts");
      keys = top.add<coppice::key_listing>("account-keys", "accounts");
      counter = top.add<census>("census", keys);
    });
  }
  std::multiset<std::string> list(coppice::list_keys request) {
    std::multiset<std::string> all;
    do {
      const coppice::key_page page = run.ask(keys, request).value();
      REQUIRE(page.keys.size() <= request.limit);
      all.insert(page.keys.begin(), page.keys.end());
      request.after = page.next;
    } while (!request.after.empty());
    return all;
  }

  coppice::ref<deposit> accounts;
  coppice::ref<coppice::list_keys> keys;
  coppice::ref<count_keys> counter;
};

template <class State>
std::string record_with(const State& state) {
  std::vector<std::byte> bytes;
  coppice::detail::writer to{bytes};
  to.unsigned_integer(1);
  to.text(coppice::detail::shape_of<State>());
  coppice::detail::encode(to, state);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
template <class State>
coppice::result<std::string> printed(const std::string& record) {
  return coppice::detail::state_as_json(record, coppice::detail::state_type_of<State>());
}

struct comment {
  std::string text;
  std::vector<comment> replies{};
};
struct everything {
  comment thread{"a\"\n", {{"b", {{"c"}}}}};
  std::map<int, balance> by_number{{-1, {2}}};
  std::map<std::pair<int, bool>, float> by_pair{{{1, true}, 0.1F}};
  std::optional<balance> some{{3}}, none{};
  std::variant<int, balance> either{balance{4}};
  double infinite = std::numeric_limits<double>::infinity();
  std::chrono::milliseconds wait{250};
};
struct newer_balance {
  int cents = 5;
  std::string currency = "EUR";
};

}  // namespace inspected

using namespace inspected;

TEST_CASE("each key with state is listed once, whatever its bytes and the page size") {
  bank b;
  const std::multiset<std::string> owners{"a",  "a\0"s, "a/1",  "a%2F",
                                          "a0", "b\n",  "\xff", "\xff\xff"};
  for (const std::string& owner : owners) REQUIRE(b.run.ask(b.accounts, deposit{owner, 1}));
  for (const int cents : {1, -1}) REQUIRE(b.run.ask(b.accounts, deposit{"erased", cents}));
  REQUIRE(b.run.ask(b.accounts, deposit{"only read", 0}));
  b.store.all.write({"s/accounts2/other", 0, record_with(balance{})});
  for (int i = 0; i < 600; ++i)  // erased in a cluster, with and without expiry
    b.store.all.write({"s/accounts/aa" + std::to_string(i), 0, i % 2 ? "\x03\x90" : "\x02\x90"});

  for (const std::uint32_t limit : {1U, 3U, 8U, 1'000U}) CHECK(b.list({.limit = limit}) == owners);
  CHECK(b.list({.prefix = "a/"}) == std::multiset{"a/1"s});
  CHECK(b.list({.prefix = "a%"}) == std::multiset{"a%2F"s});
  CHECK(b.list({.prefix = "\xff"}).size() == 2);
  CHECK(b.list({.prefix = "a", .after = "b"}).empty());
  CHECK(b.run.ask(b.keys, coppice::list_keys{.limit = 0}).error().code() == coppice::errc::invalid);
}

TEST_CASE("a program pages through large records, and starts no actor") {
  bank b;
  const std::string large = record_with(newer_balance{1, std::string(10'000, 'x')});
  for (int i = 0; i < 1'100; ++i) b.store.all.write({"s/accounts/" + std::to_string(i), 0, large});
  CHECK(b.run.ask(b.counter, count_keys{}).value().keys == 1'100);
  const auto group =
      coppice::detail_ref::make<coppice::detail::group_ref>(coppice::detail_ref::get(b.accounts));
  CHECK(b.run.ask(group, coppice::detail::get_group_state{}).value().running == 0);
}

TEST_CASE("a state is printed with its field names at every depth") {
  const std::string record = record_with(everything{});
  CHECK(printed<everything>(record).value() ==
        R"({"thread":{"text":"a\"\n","replies":[{"text":"b","replies":[{"text":"c",)"
        R"("replies":[]}]}]},"by_number":{"-1":{"cents":2}},"by_pair":[[[1,true],0.1]],)"
        R"("some":{"cents":3},"none":null,"either":{"index":1,"value":{"cents":4}},)"
        R"("infinite":"inf","wait":250})");
  for (std::size_t size = 0; size < record.size(); ++size)
    REQUIRE_FALSE(printed<everything>(record.substr(0, size)));
}

TEST_CASE("a state of another build is printed as it is stored, or refused") {
  CHECK(printed<balance>(record_with(newer_balance{})).value() == R"({"cents":5,"#2":"EUR"})");
  CHECK(printed<newer_balance>(record_with(balance{1})).value() == R"({"cents":1})");
  CHECK(printed<comment>(record_with(balance{})).error().code() == coppice::errc::invalid);
}

TEST_CASE("any key is one line of UTF-8 that reads back") {
  const std::string key = "ü\\n\n\xc2\x9b\xff\\x41\0"s;
  CHECK(coppice::http::key_to_text(key) == R"(ü\n\x0a\xc2\x9b\xff\x5cx41\x00)");
  CHECK(coppice::http::key_from_text(coppice::http::key_to_text(key)) == key);
}
