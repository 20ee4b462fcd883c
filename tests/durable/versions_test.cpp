// SPDX-License-Identifier: BSD-3-Clause
// Values and records of types with versions, as other builds and release 0.3 read and write them.
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/fingerprint_private.hpp>
#include <coppice/runtime/durable/reminder_identity_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>

#include <doctest/doctest.h>

#include <map>
#include <random>
#include <unordered_map>

using namespace coppice;
using namespace coppice::detail;

namespace {

struct euros {
  int price = 0;
  std::unordered_map<int, std::string> notes{};
};
struct cents {
  int price = 0;
  std::unordered_map<int, std::string> notes{};
  static constexpr int schema_version = 2;
  using previous_version = euros;
  static cents upgrade(const euros& x) { return {x.price % 1'000'000 * 100, x.notes}; }
  static euros downgrade(const cents& x) {
    if (x.price < 0) throw std::range_error{"it is negative"};
    return {x.price / 100, x.notes};
  }
};
/// Has deleted `euros`, and has appended a field.
struct taxed_cents {
  int price = 0;
  std::unordered_map<int, std::string> notes{};
  int tax = 0;
  static constexpr int schema_version = 2;
  using previous_version = void;
};
struct exact {
  double price = 0;
  static constexpr int schema_version = 20'270'101;
  using previous_version = cents;
  static exact upgrade(const cents& x) { return {1.0 * x.price}; }
  static cents downgrade(const exact& x) { return {static_cast<int>(x.price)}; }
};
struct own_numbering {
  int price = 0;
  std::unordered_map<int, std::string> notes{};
  static constexpr int schema_version = 2;
};
template <class Price>
struct basket {
  std::map<int, Price> items{};
};

/// A record as one build has loaded it.
template <class State>
struct loaded {
  explicit loaded(const std::string& value)
      : outcome(decode_state(parse_record(value, table).value(), codec_for(state, false))) {}
  explicit loaded(State initial) : state(std::move(initial)) {}

  result<std::string> commit() {
    std::vector<std::byte> buffer;
    return encode_record(table, codec_for(state, false), {.preserved = outcome.value().get()},
                         buffer);
  }
  bool refuses(std::string_view part) const {
    return !outcome && outcome.error().message().find(part) != std::string::npos;
  }

  dedup_table table;
  State state{};
  result<preserved_fields> outcome = preserved_fields{};
};
template <class State>
std::string record_of(State state) {
  return loaded<State>{std::move(state)}.commit().value();
}

/// Release 0.3 writes its own fields again, and keeps the rest.
std::string rewritten_by_old_release(std::string record, const euros& from, const euros& to) {
  const std::string fields = row_value(from).substr(1);
  return record.replace(record.find(fields), fields.size(), row_value(to).substr(1));
}

}  // namespace

TEST_CASE("each build of a chain reads the records of all others") {
  CHECK(loaded<exact>{record_of(euros{3})}.state.price == 300);
  CHECK(loaded<cents>{record_of(exact{250.5})}.state.price == 250);
  CHECK(loaded<euros>{record_of(exact{250.5})}.state.price == 2);
  CHECK(loaded<taxed_cents>{record_of(exact{250.5})}.state.price == 250);
  CHECK(loaded<basket<cents>>{record_of(basket<euros>{{{1, {3}}}})}.state.items.at(1).price == 300);
  CHECK(loaded<basket<euros>>{record_of(basket<cents>{{{1, {350}}}})}.state.items.at(1).price == 3);
}

TEST_CASE("a newer form survives the commits of an older build until that changes the state") {
  loaded<euros> old{record_of(cents{250})};
  CHECK(loaded<cents>{old.commit().value()}.state.price == 250);
  old.state.price = 4;
  CHECK(loaded<cents>{old.commit().value()}.state.price == 400);
}

TEST_CASE("a form that release 0.3 has preserved counts only while version 1 is unchanged") {
  const cents price{250, {{1, "a"}, {2, "b"}, {3, "c"}}};
  const euros written = cents::downgrade(price),
              reordered{2, {written.notes.begin(), written.notes.end()}};
  REQUIRE(row_value(written) != row_value(reordered));
  CHECK_FALSE(shapes_differ(shape_of<euros>(), shape_of<cents>()));
  CHECK(loaded<cents>{rewritten_by_old_release(record_of(price), written, reordered)}.state.price ==
        250);
  const std::string changed = rewritten_by_old_release(record_of(price), written, {4});
  CHECK(loaded<cents>{changed}.state.price == 400);
  CHECK(loaded<taxed_cents>{changed}.refuses("version 1"));
  CHECK(loaded<taxed_cents>{convert_record(changed, state_type_of<cents>()).value()}.state.price ==
        400);
}

TEST_CASE("without a common version a record is refused, although the fields are the same") {
  CHECK(shapes_differ(shape_of<euros>(), shape_of<taxed_cents>()));  // as release 0.3 compares
  CHECK(loaded<euros>{record_of(taxed_cents{250})}.refuses("`downgrade`"));
  CHECK(loaded<taxed_cents>{record_of(euros{2})}.refuses("`previous_version`"));
}

TEST_CASE("a `schema_version` alone changes no byte, and does not read that version as the first") {
  CHECK(record_of(own_numbering{2}) == record_of(euros{2}));
  CHECK(loaded<own_numbering>{record_of(cents{250})}.refuses("previous_version = void"));
}

TEST_CASE("a field appended to a version is preserved, and no upgrade drops it") {
  loaded<cents> old{record_of(taxed_cents{250, {}, 19})};
  old.state.price = 300;
  const loaded<taxed_cents> again{old.commit().value()};
  CHECK(again.state.price == 300);
  CHECK(again.state.tax == 19);
  CHECK(loaded<exact>{old.commit().value()}.refuses("would lose"));
}

TEST_CASE("the size limit applies to each form") {
  const std::string record = record_of(cents{250, {{1, std::string(1'000'000, 'x')}}});
  CHECK(loaded<cents>{record}.state.price == 250);
  CHECK(loaded<cents>{loaded<euros>{record}.commit().value()}.state.price == 250);
  CHECK_FALSE(loaded<cents>{cents{250, {{1, std::string(1'100'000, 'x')}}}}.commit());
}

TEST_CASE("a `downgrade` that throws refuses the commit") {
  CHECK(loaded<cents>{cents{-1}}.commit().error().message().find("it is negative") !=
        std::string::npos);
}

TEST_CASE("a repeated request is compared only within one version, because conversions can lose") {
  const auto is_repeat = [](const auto& first, const std::string& shape, const cents& second) {
    const std::string a = row_value(first), b = row_value(second);
    const auto of_a = encoded_fingerprint("e", std::as_bytes(std::span{a})),
               of_b = encoded_fingerprint("e", std::as_bytes(std::span{b}));
    return have_equal_fields({of_a, of_a, shape}, {of_b, of_b, shape_of<cents>()});
  };
  const euros lossy{1'000'003};
  CHECK(is_repeat(lossy, shape_of<euros>(), cents::upgrade(lossy)));
  CHECK(is_repeat(lossy, "", cents::upgrade(lossy)));  // a row of release 0.3
  CHECK_FALSE(is_repeat(cents{301}, shape_of<cents>(), cents{302}));
}

TEST_CASE("`started` recognises its reminder after an upgrade and after a rollback") {
  const auto message = []<class E>(const E& event) {
    return stored_message{"a", "a", "e", shape_of<E>(), schema_of<E>().names, row_value(event)};
  };
  const stored_message old = message(euros{3}), now = message(taxed_cents{300});
  CHECK(is_same_reminder({1, 1, reminder_fingerprint(old), reminder_hashes(old)}, now));
  CHECK(is_same_reminder({1, 1, reminder_fingerprint(now), reminder_hashes(now)}, old));
  CHECK_FALSE(is_same_reminder({1, 1, reminder_fingerprint(now), reminder_hashes(now)},
                               message(taxed_cents{5})));
}

TEST_CASE("a damaged record with versions is read or refused") {
  const std::string whole = record_of(basket<exact>{{{1, {250.5}}, {2, {7}}}});
  constexpr std::string_view letters = "{}<>,tv12i\xc7\x92\x94";
  std::minstd_rand random{1};
  int refused = 0;
  for (int round = 0; round < 3'000; ++round) {
    std::string value = whole;
    for (int i = 0; i <= round % 2; ++i)
      value[random() % value.size()] = letters[random() % letters.size()];
    refused += state_as_json(value, state_type_of<basket<cents>>()) ? 0 : 1;
  }
  CHECK(refused > 1'000);
  CHECK(refused < 3'000);
}
