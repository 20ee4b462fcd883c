// SPDX-License-Identifier: BSD-3-Clause
// Events without a name, in a store that a build of another compiler has written. The tests depend
// on the qualified names of their types, so this file cannot be part of a batch.
#include "bank.hpp"

#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/catalog/key_rules_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/type_spelling_private.hpp>

using namespace coppice;

namespace {

/// All instances have the same fields.
template <class... Tags>
struct entry {
  std::string till = "a";
  int request = 1, amount = 5;
  static constexpr auto key = &entry::till;
  static constexpr auto idempotency_key = &entry::request;
  using reply = done;
};
struct sale {};
struct long_refund {};

struct named_entry {
  static constexpr std::string_view name = "test.entry";
  std::string till = "a";
  int request = 1, amount = 5;
  static constexpr auto key = &named_entry::till;
  static constexpr auto idempotency_key = &named_entry::request;
  using reply = done;
};
struct tip {
  std::string till = "a";
  int request = 1, cents = 5;
  static constexpr auto key = &tip::till;
  static constexpr auto idempotency_key = &tip::request;
  using reply = done;
};

constexpr std::string_view gcc_sale = "{anonymous}::entry<{anonymous}::sale>",
                           clang_sale = "(anonymous namespace)::entry<(anonymous namespace)::sale>";

class till : public durable<bank::history, entry<sale>, entry<long_refund>, named_entry, tip> {
 public:
  explicit till(int* runs) : runs_(*runs) {}
  done on(const entry<sale>&) { return count(); }
  done on(const entry<long_refund>&) { return count(); }
  done on(const named_entry&) { return count(); }
  done on(const tip&) { return count(); }

 private:
  done count() {
    ++runs_;
    return {};
  }
  int& runs_;
};

struct till_site : bank::site {
  /// Executes the request, and rewrites its row as if its event were spelled `stored_name`.
  template <class E>
  till_site(const E& request, std::string_view stored_name) {
    more = [this](children& top) { tills = top.keyed<till>("tills", &runs); };
    start();
    REQUIRE(run.ask(tills, request));
    replies_in::use_single_rows(store.records());
    crash_and_start();
    const auto [key, stored] = *store.records().all().lower_bound("i/");
    detail::idempotency_record row;
    REQUIRE(detail::read_value(stored.value, row));
    written_name = std::exchange(row.fingerprint.front(), detail::route_hash(stored_name));
    store.records().write(store::change{"x", 0, {}, false, {{key, detail::row_value(row)}}});
  }

  /// Empty: the request gets the stored reply.
  template <class E>
  std::optional<errc> refusal_of(const E& request) {
    const result<done> reply = run.ask(tills, request);
    CHECK(runs == 1);
    return reply ? std::nullopt : std::optional{reply.error().code()};
  }

  ref<entry<sale>, entry<long_refund>, named_entry, tip> tills;
  int runs = 0;
  std::uint64_t written_name = 0;
};

template <class T>
void check_spellings(std::string_view gcc, std::string_view clang) {
  CAPTURE(detail::pretty_name<T>());
  for (const std::string_view own : {gcc, clang, detail::pretty_name<T>()})
    for (const std::string_view stored : {gcc, clang}) {
      CHECK(detail::is_same_event_name(stored, own));
      CHECK(detail::is_hash_of_event_name(detail::route_hash(stored), own));
    }
}

}  // namespace

TEST_CASE("the names of types are translated between g++ and clang") {
  check_spellings<entry<sale>>(gcc_sale, clang_sale);
  check_spellings<std::tuple<long, unsigned long, long long, unsigned long long>>(
      "std::tuple<long int, long unsigned int, long long int, long long unsigned int>",
      "std::tuple<long, unsigned long, long long, unsigned long long>");
  check_spellings<std::tuple<short, unsigned short, unsigned, long_refund>>(
      "std::tuple<short int, short unsigned int, unsigned int, {anonymous}::long_refund>",
      "std::tuple<short, unsigned short, unsigned int, (anonymous namespace)::long_refund>");
  check_spellings<std::optional<std::string>>("std::optional<std::__cxx11::basic_string<char> >",
                                              "std::optional<std::basic_string<char>>");
  CHECK_FALSE(detail::is_same_event_name("add<long int>", "add<long long>"));
  CHECK_FALSE(detail::is_same_event_name("{anonymous}::add", "add"));
}

TEST_CASE("a repeat of an unnamed event matches the row of either compiler") {
  for (const std::string_view spelling : {gcc_sale, clang_sale}) {
    till_site s{entry<sale>{}, spelling};
    CHECK_FALSE(s.refusal_of(entry<sale>{}));
    CHECK(s.refusal_of(entry<sale>{.amount = 6}) == errc::invalid);
    CHECK(s.refusal_of(entry<long_refund>{}) == errc::invalid);
  }
}

TEST_CASE("a row has its own compiler's spelling, which release 0.5 needs after a rollback") {
  CHECK(till_site{tip{}, ""}.written_name == detail::route_hash(detail::pretty_name<tip>()));
}

TEST_CASE("no event gets the reply of a row whose event the build does not know") {
  for (const std::string_view stored : {"tip<main()::local>", "test.removed"}) {
    till_site s{tip{}, stored};
    CHECK(s.refusal_of(tip{}) == errc::unanswered);
    CHECK(s.refusal_of(entry<sale>{}) == errc::unanswered);
    CHECK(s.refusal_of(named_entry{}) == errc::invalid);
  }
}

TEST_CASE("the catalog finds the requests and the keys that the other compiler has recorded") {
  const auto entry_of = [](std::string_view name) {
    return detail::schema_use{detail::data_role::reply, &detail::schema_of<done>(), name}.entry_for(
        "tills");
  };
  const detail::build_description build{{{entry_of(clang_sale), std::string{clang_sale}}}};
  CHECK(detail::reader_of(entry_of(gcc_sale), build));
  CHECK_FALSE(detail::reader_of(entry_of("{anonymous}::tip"), build));

  const auto keyed_by = [](std::string_view event, const std::string& field) {
    return detail::key_definitions{{std::string{event}, {field}, {"till", "request"}}};
  };
  const detail::stored_keys stored{{keyed_by(gcc_sale, "till")}};
  CHECK(detail::key_change(stored, keyed_by(clang_sale, "till")).empty());
  CHECK_FALSE(detail::key_change(stored, keyed_by(clang_sale, "request")).empty());
}
