// SPDX-License-Identifier: BSD-3-Clause
// Routes that return the states of an index's keys.
#include "orders.hpp"

#include <coppice/runtime/http/json.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <chrono>
#include <cstddef>
#include <variant>
#include <vector>

using namespace orders;

namespace listing {

using texts = std::vector<std::string>;

struct page {
  texts keys;
  std::string next;
  std::vector<order_state> states;
};

struct listing_shop : shop {
  page list(decltype(http::request::query) query = {}) {
    return http::from_json<page>(get("/orders", std::move(query))).value();
  }
  std::string record(const std::string& key) {
    return store.records().read({"s/orders/" + key}).value;
  }
  /// The index keeps its row, so a query sees what it would after a commit just behind its scan.
  void replace_record(const std::string& key, const std::string& value) {
    const std::string at = "s/orders/" + key;
    store.records().write({at, store.records().read({at}).version, value});
  }
};

struct newer_state {
  static constexpr int schema_version = 2;
  using previous_version = order_state;
  static newer_state upgrade(const order_state& x) { return {{x.note}, x.customer}; }
  texts notes{};
  std::string customer{};
};
template <class Field>
struct state_with {
  std::string customer{};
  Field other{};
};
template <class State>
struct holder : durable<State, erase_order> {
  done on(const erase_order&) { return {}; }
};
template <class State>
index_ref index_of(children& top, const std::string& group) {
  return top.index<holder<State>, &State::customer>(group + "-index",
                                                    top.keyed<holder<State>>(group));
}

}  // namespace listing

using namespace listing;

TEST_CASE_FIXTURE(listing_shop,
                  "an index route returns the caller's states, and activates no actor") {
  set({"1", "ann", status::paid, "a"});
  set({"2", "bob", status::paid, "b"});
  set({"a/b", "ann", status::open, "c"});
  REQUIRE(serve([this](children& top, http::routes& api) { add_orders(top, api); }) == "");
  activations = 0;
  CHECK(get("/orders", {{"customer", "bob"}}) ==
        R"({"keys":["a/b","1"],"next":"","states":[{"customer":"ann","now":"open","note":"c"},)"
        R"({"customer":"ann","now":"paid","note":"a"}]})"
        "\n");
  CHECK(get("/orders", {{"token", "eve"}}) == "{\"keys\":[],\"next\":\"\",\"states\":[]}\n");
  CHECK(activations == 0);
  CHECK(call({"GET", "/orders", {{"limit", "1001"}}}).status == 400);
}

TEST_CASE_FIXTURE(listing_shop,
                  "a state that no longer matches the query is left out with its key") {
  set({"1", "ann", status::open});
  set({"2", "ann", status::open});
  set({"other", "ann", status::open});
  decltype(http::request::query) query{{"limit", "1"}};
  SUBCASE("it has another tenant") { set({"other", "anna", status::open}); }
  SUBCASE("it is erased") { REQUIRE(run.ask(all, erase_order{"other"})); }
  SUBCASE("it has left the range") {
    set({"other", "ann", status::paid});
    query["now.to"] = "paid";
  }
  replace_record("1", record("other"));
  const page first = list(query);
  CHECK(first.keys.empty());
  CHECK(first.states.empty());
  query["after"] = first.next;
  CHECK(list(query).keys == texts{"2"});
}

TEST_CASE_FIXTURE(listing_shop,
                  "a state that has changed within the query is returned as it is now") {
  set({"1", "ann", status::open});
  set({"2", "ann", status::paid});
  replace_record("1", record("2"));
  const page all_of_ann = list();
  CHECK(all_of_ann.keys == texts{"1", "2"});
  CHECK(all_of_ann.states.at(0).now == status::paid);
}

TEST_CASE_FIXTURE(listing_shop, "no query returns a state that is moving to another tenant") {
  for (int round = 0; round < 30; ++round) {
    set({"1", "ann", status::open});
    run.send(all, set_order{"1", "bob", status::open});
    CHECK_FALSE(has(get("/orders"), "bob"));
  }
}

TEST_CASE_FIXTURE(listing_shop, "pages of large states end at 1 MiB, and miss no key") {
  for (int i = 100; i < 200; ++i) {
    // In JSON, each control character takes six bytes.
    const std::string note =
        i == 104 ? std::string(200'000, '\1') : std::string(i < 104 ? 300'000 : 1, 'x');
    set({std::to_string(i), "ann", status::open, note});
  }
  std::vector<std::size_t> sizes;
  int expected_key = 100;
  for (page last; sizes.empty() || (!last.next.empty() && sizes.size() < 10);) {
    last = list({{"after", last.next}});
    sizes.push_back(last.states.size());
    for (const std::string& key : last.keys) CHECK(key == std::to_string(expected_key++));
  }
  CHECK(sizes == std::vector<std::size_t>{3, 1, 1, 95});
}

TEST_CASE_FIXTURE(listing_shop, "a state of an older version is returned upgraded") {
  set({"1", "ann", status::paid, "old"});
  REQUIRE(serve([](children& top, http::routes& api) {
            api.get("/orders", index_of<newer_state>(top, "orders"), {.with_state = true});
          }) == "");
  CHECK(has(get("/orders"), R"("states":[{"notes":["old"],"customer":"ann"}])"));
}

TEST_CASE_FIXTURE(listing_shop, "an unreadable state fails only the pages that contain it") {
  set({"1", "ann", status::open});
  set({"2", "bob", status::open});
  replace_record("1", record("1").substr(0, 5));
  CHECK(call({"GET", "/orders"}).status == 500);
  CHECK(list({{"token", "bob"}}).keys == texts{"2"});
}

TEST_CASE_FIXTURE(listing_shop, "an index of a state without a JSON form serves its keys") {
  using real_time = std::chrono::sys_time<std::chrono::duration<double>>;
  REQUIRE(serve([](children& top, http::routes& api) {
            api.get("/a", index_of<state_with<std::vector<std::variant<int, bool>>>>(top, "a"));
            api.get("/b", index_of<state_with<real_time>>(top, "b"));
          }) == "");
  for (const char* const path : {"/a", "/b"}) CHECK(has(get(path), R"("keys":[])"));
}

TEST_CASE_FIXTURE(listing_shop, "with_state on a route that cannot have it fails the start") {
  builder add;
  std::string cause = "a route that gets the keys of an index";
  constexpr http::route_options wrong{.with_state = true};
  SUBCASE("a count") {
    add = [&](children&, http::routes& api) { api.count("/x", mine, wrong); };
  }
  SUBCASE("a request") {
    add = [&](children&, http::routes& api) { api.get<set_order>("/x", all, wrong); };
  }
  SUBCASE("a state without a JSON form") {
    cause = "a state with a JSON form";
    add = [&](children& top, http::routes& api) {
      api.get("/x", index_of<state_with<std::vector<std::variant<int, bool>>>>(top, "a"), wrong);
    };
  }
  const std::string why = serve([&](children& top, http::routes& api) {
    add_orders(top, api);
    add(top, api);
  });
  CHECK_MESSAGE(has(why, "route GET /x: `with_state` needs " + cause), why);
}
