// SPDX-License-Identifier: BSD-3-Clause
// Which requests with one idempotency key are equal, within one build and between two.
#include "bank.hpp"
#include "folders.hpp"

#include <coppice/runtime/durable/fingerprint_private.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>

#include <array>
#include <cmath>
#include <fstream>
#include <unordered_map>
#include <unordered_set>
#include <variant>

using namespace bank;
using namespace coppice;

namespace {

using label_set = std::unordered_set<int>;
struct label_tree {
  std::unordered_map<std::string, label_set> by_name{};
  std::optional<std::optional<label_set>> wrapped{};
  std::variant<int, std::pair<float, label_set>> either{};
  std::chrono::duration<double> wait{};
  std::vector<label_tree> below{};
};

std::vector<std::uint64_t> canonical_hashes(const label_tree& x) {
  const std::string bytes = detail::row_value(x);
  return detail::canonical_fingerprint("x", std::as_bytes(std::span{bytes}),
                                       detail::shape_of<label_tree>());
}

struct route_v1 {
  std::string from{}, to{};
};
struct route_swapped {
  std::string to{}, from{};
};
struct route_appended {
  std::string from{}, to{}, via{};
};
struct fare_v1 {
  int paid = 500, fee = 3;
};
struct fare_swapped {
  int fee = 0, paid = 0;
};
struct fare_appended {
  int paid = 0, fee = 0, tip = 7;
};
struct fare_retyped {
  std::chrono::seconds paid{}, fee{};
};
struct fare_sparse {
  std::vector<std::optional<std::array<int, 100>>> slots =
      std::vector<std::optional<std::array<int, 100>>>(10'000);
};

template <class Route, class Fare>
struct ride {
  static constexpr std::string_view name = "test.ride";
  std::string taxi = "a";
  std::optional<int> request = 1;
  Route route{};
  label_set labels{};
  static constexpr auto key = &ride::taxi;
  static constexpr auto idempotency_key = &ride::request;
  using reply = Fare;
};
using ride_v1 = ride<route_v1, fare_v1>;

template <class Ride>
class taxi : public durable<history, Ride> {
 public:
  explicit taxi(int* runs) : runs_(*runs) {}
  typename Ride::reply on(const Ride&) {
    ++runs_;
    return {};
  }

 private:
  int& runs_;
};

struct taxi_site : site {
  /// Deploys the build that has this event, and asks it.
  template <class Ride>
  result<typename Ride::reply> ask_build(const Ride& event) {
    if (tree) crash();
    ref<Ride> taxis;
    more = [this, &taxis](children& top) { taxis = top.keyed<taxi<Ride>>("taxis", &runs); };
    start();
    return run.ask(taxis, event);
  }
  std::string only_row() {
    replies_in::use_single_rows(store.records());
    REQUIRE(rows("i/") == 1);
    return store.records().all().lower_bound("i/")->second.value;
  }

  int runs = 0;
};

template <class R>
bool fails_with(const result<R>& outcome, errc code, std::string_view part) {
  return !outcome && outcome.error().code() == code &&
         outcome.error().message().find(part) != std::string::npos;
}

std::string golden_key_row(std::string_view wanted) {
  std::ifstream file{source_path("tests/store/golden/idempotency-schema-rows.txt")};
  std::string name, digits, bytes;
  while (file >> name >> digits && name != wanted) digits.clear();
  for (std::size_t i = 0; i < digits.size(); i += 2)
    bytes += static_cast<char>(detail::hex_in<unsigned>(digits.substr(i, 2)));
  return bytes;
}

/// The row as release 9174f75 declares it.
struct released_key_row {
  std::vector<std::uint64_t> fingerprint{};
  std::uint8_t code = 0;
  std::string reply{};
  std::uint8_t kind = 0;
};

}  // namespace

TEST_CASE("equal values have one fingerprint, whatever their order, zero or NaN") {
  const auto tree = [](const label_set& labels, const texts& names, float x) {
    label_tree leaf{.wrapped = labels,
                    .either = std::pair{x, labels},
                    .wait = std::chrono::duration<double>{x}};
    for (const std::string& name : names) leaf.by_name[name] = labels;
    return label_tree{.below = {leaf, {.below = {leaf}}}};
  };
  const label_tree one = tree({1, 2, 3}, {"a", "b"}, 0), same = tree({3, 2, 1}, {"b", "a"}, -0.0F);
  REQUIRE(detail::row_value(one) != detail::row_value(same));
  CHECK(canonical_hashes(one) == canonical_hashes(same));
  CHECK(canonical_hashes(tree({}, {}, std::nanf("1"))) ==
        canonical_hashes(tree({}, {}, -std::nanf("2"))));
  CHECK(canonical_hashes(one) != canonical_hashes(tree({1, 2, 4}, {"a", "b"}, 0)));
  CHECK(canonical_hashes(one) != canonical_hashes(tree({1, 2, 3}, {"a", "c"}, 0)));
  CHECK(canonical_hashes(one) != canonical_hashes(tree({1, 2, 3}, {"a", "b"}, 1)));
  CHECK(canonical_hashes({.below = {one, {}}}) != canonical_hashes({.below = {{}, one}}));
}

TEST_CASE("a repeat may list the elements of an unordered container in another order") {
  taxi_site s;
  REQUIRE(s.ask_build(ride_v1{.labels = {1, 2, 3}}));
  CHECK(s.ask_build(ride_v1{.labels = {3, 2, 1}}));
  CHECK(fails_with(s.ask_build(ride_v1{.labels = {1, 2}}), errc::invalid, "other content"));
  CHECK(s.runs == 1);
}

TEST_CASE("an empty optional is no idempotency key, but 0 is one") {
  taxi_site s;
  for (int i = 0; i < 2; ++i) REQUIRE(s.ask_build(ride_v1{.request = std::nullopt}));
  CHECK(s.runs == 2);
  for (int i = 0; i < 2; ++i) REQUIRE(s.ask_build(ride_v1{.request = 0}));
  CHECK(s.runs == 3);
}

TEST_CASE("a stored reply is never read with moved fields or as another type") {
  taxi_site s;
  REQUIRE(s.ask_build(ride_v1{}));
  CHECK(fails_with(s.ask_build(ride<route_v1, fare_swapped>{}), errc::unanswered,
                   "`fee` has moved from position 2 to position 1"));
  CHECK(fails_with(s.ask_build(ride<route_v1, fare_retyped>{}), errc::unanswered,
                   "a type has changed"));
  const fare_appended read = s.ask_build(ride<route_v1, fare_appended>{}).value();
  CHECK((read.paid == 500 && read.fee == 3 && read.tip == 7));
  CHECK(s.runs == 1);
}

TEST_CASE("a request is never compared with moved fields, but fields may be appended anywhere") {
  taxi_site s;
  REQUIRE(s.ask_build(ride_v1{.route = {"x", "y"}}));
  for (const route_swapped& route : {route_swapped{"x", "y"}, route_swapped{"y", "x"}})
    CHECK(fails_with(s.ask_build(ride<route_swapped, fare_v1>{.route = route}), errc::unanswered,
                     "`to` has moved"));
  using appended = ride<route_appended, fare_v1>;
  CHECK(s.ask_build(appended{.route = {"x", "y"}}));
  CHECK(fails_with(s.ask_build(appended{.route = {"x", "y"}, .labels = {1}}), errc::invalid,
                   "other content"));
  CHECK(s.runs == 1);
}

TEST_CASE("a stored reply can be read although it is far larger in memory") {
  taxi_site s;
  for (int i = 0; i < 2; ++i)
    CHECK(s.ask_build(ride<route_v1, fare_sparse>{}).value().slots.size() == 10'000);
  CHECK(s.runs == 1);
}

TEST_CASE("this build and release 9174f75 match each other's rows for idempotency keys") {
  const ride_v1 event{.route = {"x", "y"}, .labels = {1, 2, 3}};
  taxi_site s;
  REQUIRE(s.ask_build(event));
  CHECK(s.only_row() == golden_key_row("with-request"));
  released_key_row as_released;
  REQUIRE(detail::read_value(s.only_row(), as_released));
  CHECK(detail::row_value(as_released) == golden_key_row("released"));

  const std::string key = s.store.records().all().lower_bound("i/")->first;
  for (const char* const row : {"released", "with-request-time"}) {
    s.store.records().write(store::change{row, 0, {}, false, {{key, golden_key_row(row)}}});
    CHECK(s.ask_build(event).value().paid == 500);
    CHECK(fails_with(s.ask_build(ride_v1{}), errc::invalid, "other content"));
  }
  CHECK(s.runs == 1);
}

TEST_CASE("the row for an idempotency key is read with its deferred events") {
  detail::idempotency_record row;
  REQUIRE(detail::read_value(golden_key_row("with-deferral"), row));
  CHECK(row.is_from_itself);
  REQUIRE(row.deferrals.size() == 1);
  const detail::listed_deferral& sent = row.deferrals.front();
  CHECK(sent.receiver == "q");
  CHECK((sent.identity == 1 && sent.shape == 2 && sent.content == 3 && sent.is_on_broker));
  CHECK((sent.further == 0 && row.reply_expiry == 0));

  REQUIRE(detail::read_value(golden_key_row("with-counted-deferral"), row));
  REQUIRE(row.deferrals.size() == 1);
  CHECK(row.deferrals.front().means == 2);
  CHECK((row.deferrals.front().further == 4 && row.reply_expiry == 5));
}
