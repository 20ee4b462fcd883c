// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/enum_names.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

/// A service whose state, events and index have an enum with names.
namespace orders {

using namespace coppice;
using namespace std::chrono_literals;

enum class status : std::int8_t { open, paid = 10, cancelled = -1 };
constexpr auto enumerator_names(status) {
  return coppice::enum_names<status>(
      {{status::open, "open"}, {status::paid, "paid"}, {status::cancelled, "cancelled"}});
}

struct order_state {
  std::string customer{};
  status now{};
  std::string note{};
};
struct set_order {
  static constexpr std::string_view name = "orders.set";
  std::string id{}, customer{};
  status now{};
  std::optional<std::string> note{};
  static constexpr auto key = &set_order::id;
  using reply = order_state;
};
struct erase_order {
  static constexpr std::string_view name = "orders.erase";
  std::string id{};
  static constexpr auto key = &erase_order::id;
  using reply = done;
};

inline constexpr journal<status> steps{.name = "steps"};

class order : public durable<order_state, set_order, erase_order> {
 public:
  static constexpr auto collections = std::tuple{steps};
  explicit order(int* activations) { ++*activations; }

  order_state on(const set_order& x) {
    steps.append(*this, x.now);
    return change() = {x.customer, x.now, x.note.value_or("")};
  }
  done on(const erase_order&) {
    erase();
    return {};
  }
};

struct buyer {
  std::string customer;
};
inline result<buyer> check_buyer(const http::request& r) {
  return buyer{r.query.contains("token") ? r.query.at("token") : "ann"};
}

inline bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

struct shop {
  using builder = std::function<void(children&, http::routes&)>;

  shop() {
    store.connect(run);
    REQUIRE(serve([this](children& top, http::routes& api) { add_orders(top, api); }) == "");
  }
  void add_orders(children& top, http::routes& api) {
    all = top.keyed<order>("orders", &activations);
    mine = top.index<order, &order_state::customer, &order_state::now>("mine", all);
    const auto reader = top.journal_reader("steps", all, steps);
    api.authenticate<buyer>(check_buyer);
    api.get("/orders", mine, {.with_state = true});
    api.get("/keys", mine);
    api.count("/count", mine);
    api.put<set_order>("/orders/{id}", all);
    api.put<set_order>("/orders/{id}/{now}", all);
    api.socket<set_order>("/socket/{id}", all);
    api.events("/feed/{id}", reader, {.is_public = true});
    api.get("/steps/{id}", reader, {.is_public = true});
    api.get<read_journal<status>>("/journal/{id}", reader, {.is_public = true});
  }
  /// Replaces the running build. Returns why the start has failed.
  std::string serve(const builder& build) {
    if (tree) store.crash(run, *tree);
    tree.emplace(run.system(), "shop", [this, build](children& top) {
      http::routes api;
      build(top, api);
      api.describe("/openapi.json", {.is_public = true});
      router = top.add<http::router>("api", api);
    });
    run.advance(20s);
    const auto ended = tree->ended();
    return ended ? ended->text() : "";
  }
  http::response call(http::request r) { return run.ask(router, std::move(r), 30s).value(); }
  std::string get(const char* path, decltype(http::request::query) query = {}) {
    return call({"GET", path, std::move(query)}).body;
  }
  void set(set_order x) { REQUIRE(run.ask(all, std::move(x))); }

  int activations = 0;
  testing::executor run;
  testing::memory_store store{{.max_latency = 4ms}};
  keyed_ref<order> all;
  index_ref mine;
  ref<http::request> router;
  std::optional<supervised_tree> tree;
};

}  // namespace orders
