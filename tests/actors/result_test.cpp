// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/result.hpp>

#include <memory>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <variant>

#include <doctest/doctest.h>

using namespace coppice;

TEST_CASE("a result holds a value or an error") {
  result<int> good{7};
  CHECK(good);
  CHECK(*good == 7);
  CHECK(good.value_or(1) == 7);

  const result<int> bad{fail("no such article")};
  CHECK_FALSE(bad);
  CHECK(bad.value_or(1) == 1);
  CHECK(bad.error().code() == errc::failed);
  CHECK(bad.error().message() == "failed: no such article");
}

TEST_CASE("a result may hold what cannot be copied") {
  result<std::unique_ptr<int>> owned{std::make_unique<int>(7)};
  const std::unique_ptr<int> taken = std::move(owned).value();
  CHECK(*taken == 7);
  CHECK_FALSE(*owned);
}

TEST_CASE("a result can be copied and assigned exactly if its value can") {
  struct with_constant {
    const int number;
  };
  CHECK_FALSE(std::is_copy_constructible_v<result<std::unique_ptr<int>>>);
  CHECK_FALSE(std::is_copy_assignable_v<result<std::unique_ptr<int>>>);
  CHECK(std::is_nothrow_move_constructible_v<result<std::unique_ptr<int>>>);
  CHECK(std::is_nothrow_move_assignable_v<result<std::unique_ptr<int>>>);
  CHECK(std::is_copy_constructible_v<result<with_constant>>);
  CHECK_FALSE(std::is_move_assignable_v<result<with_constant>>);
}

TEST_CASE("assigning to a result releases the value or the error that it held") {
  using shared = result<std::shared_ptr<int>>;
  const shared good{std::make_shared<int>(7)}, bad{fail("no")};
  shared x = good;
  const auto holds = [&](long values, long errors) {
    return x.has_value() == (values == 1) && good->use_count() == 1 + values &&
           bad.error().why().use_count() == 1 + errors;
  };
  CHECK(holds(1, 0));
  for (const shared* from : {&good, &bad, &bad, &good}) {
    x = *from;
    CHECK(holds(from == &good, from == &bad));
  }
  for (const shared* from : {&good, &bad, &bad, &good}) {
    x = shared{*from};
    CHECK(holds(from == &good, from == &bad));
  }
}

TEST_CASE("a result keeps its error if copying a value into it throws") {
  struct fragile {
    fragile() = default;
    fragile(const fragile&) { throw std::runtime_error{"no copy"}; }
    fragile(fragile&&) = default;
    fragile& operator=(const fragile&) = default;
  };
  const result<fragile> good{fragile{}};
  result<fragile> x{fail("no")};
  CHECK_THROWS_AS(x = good, std::runtime_error);
  CHECK(x.error().message() == "failed: no");
}

TEST_CASE("the error of a result that has a value is a throw") {
  CHECK_THROWS_AS((void)result<int>{7}.error(), std::bad_variant_access);
  CHECK_THROWS_AS((void)result<void>{}.error(), std::bad_variant_access);
}

TEST_CASE("the value of an error is a throw that carries the error") {
  const auto thrown_by = [](auto&& act) {
    try {
      act();
    } catch (const bad_result& e) {
      return std::string{e.what()} + " " + std::string{name(e.error().code())};
    }
    return std::string{"nothing"};
  };
  const result<int> bad{error{errc::timeout, "no answer", "/shop/stock"}};
  CHECK(thrown_by([&] { (void)bad.value(); }) == "timeout: no answer (at /shop/stock) timeout");
  CHECK(thrown_by([&] { (void)*bad; }) == "timeout: no answer (at /shop/stock) timeout");
  const result<void> nothing{error{errc::gone}};
  CHECK(thrown_by([&] { nothing.value(); }) == "gone gone");
}

TEST_CASE("a result of nothing is a success by default") {
  const result<void> done;
  CHECK(done);
  done.value();
  CHECK_FALSE(result<void>{fail("no")});
}

TEST_CASE("the codes up to moved say that the event was not executed") {
  for (const errc code :
       {errc::overloaded, errc::restarting, errc::stopped, errc::gone, errc::expired, errc::cycle,
        errc::unknown_event, errc::denied, errc::parked, errc::moved}) {
    CAPTURE(name(code));
    CHECK(error{code}.not_executed());
  }
  for (const errc code :
       {errc::crashed, errc::timeout, errc::disconnected, errc::unanswered, errc::failed}) {
    CAPTURE(name(code));
    CHECK_FALSE(error{code}.not_executed());
  }
}

TEST_CASE("other nodes know errors by these numbers") {
  const struct {
    errc code;
    int number;
    const char* name;
  } all[] = {
      {errc::overloaded, 1, "overloaded"},
      {errc::restarting, 2, "restarting"},
      {errc::stopped, 3, "stopped"},
      {errc::gone, 4, "gone"},
      {errc::expired, 5, "expired"},
      {errc::cycle, 6, "cycle"},
      {errc::unknown_event, 7, "unknown_event"},
      {errc::denied, 8, "denied"},
      {errc::parked, 9, "parked"},
      {errc::unreachable, 10, "unreachable"},
      {errc::moved, 11, "moved"},
      {errc::crashed, 12, "crashed"},
      {errc::timeout, 13, "timeout"},
      {errc::disconnected, 14, "disconnected"},
      {errc::unanswered, 15, "unanswered"},
      {errc::failed, 16, "failed"},
      {errc::invalid, 17, "invalid"},
      {errc::limit, 18, "limit"},
      {errc::not_found, 19, "not_found"},
      {errc::running, 20, "running"},
      {errc::already_present, 21, "already_present"},
      {errc::already_started, 22, "already_started"},
      {errc::simple_one_for_one, 23, "simple_one_for_one"},
      {errc::later, 24, "later"},
      {errc::quarantined, 25, "quarantined"},
  };
  int last = 0;
  for (const auto& each : all) {
    CAPTURE(each.name);
    CHECK(static_cast<int>(each.code) == each.number);
    CHECK(each.number == ++last);
    CHECK(name(each.code) == each.name);
  }
  CHECK(static_cast<int>(last_errc) == last);
  CHECK(name(static_cast<errc>(last + 1)) == "unknown");
}

TEST_CASE("other nodes know exit reasons by these numbers") {
  using kind = exit_reason::kind;
  const struct {
    kind what;
    int number;
    const char* name;
  } all[] = {
      {kind::normal, 0, "normal"},       {kind::shutdown, 1, "shutdown"},
      {kind::killed, 2, "killed"},       {kind::kill, 3, "kill"},
      {kind::noproc, 4, "noproc"},       {kind::crashed, 5, "crashed"},
      {kind::failed, 6, "failed"},       {kind::start_failed, 7, "start_failed"},
      {kind::exhausted, 8, "exhausted"}, {kind::unreachable, 9, "unreachable"},
      {kind::renewed, 10, "renewed"},
  };
  int last = -1;
  for (const auto& each : all) {
    CAPTURE(each.name);
    CHECK(static_cast<int>(each.what) == each.number);
    CHECK(each.number == ++last);
    CHECK(name(each.what) == each.name);
  }
  CHECK(static_cast<int>(exit_reason::last_kind) == last);
  CHECK(name(static_cast<kind>(last + 1)) == "unknown");
}

TEST_CASE("a chain of causes reads from the near end to the root") {
  const cause_ptr root = make_cause("the disk is full", "/shop/ledger", 7);
  const cause_ptr near = make_cause("no receipt", "/shop/till", 2, root);
  CHECK(to_string(near) ==
        "no receipt (at /shop/till#2), because the disk is full (at /shop/ledger#7)");
  CHECK(error{errc::failed, near}.message() == "failed: " + to_string(near));
  CHECK(to_string(nullptr).empty());
}

TEST_CASE("a chain of causes is bounded, and keeps its root") {
  cause_ptr chain;
  for (int i = 0; i < 100; ++i) chain = make_cause(std::to_string(i), {}, 0, chain);
  int depth = 0;
  const cause* last = nullptr;
  for (const cause* c = chain.get(); c; c = c->because.get()) {
    ++depth;
    last = c;
  }
  CHECK(depth == max_cause_depth);
  CHECK(last->what == "0");
}

TEST_CASE("normal and shutdown are clean exits, all others are not") {
  CHECK(exit_reason{}.clean());
  CHECK(exit_reason::normal().clean());
  CHECK(exit_reason::shutdown().clean());
  CHECK(exit_reason::shutdown("for the night").clean());
  CHECK_FALSE(exit_reason::kill().clean());
  CHECK_FALSE(exit_reason::killed().clean());
  CHECK_FALSE(exit_reason::failed("out of paper").clean());
  CHECK_FALSE(exit_reason{exit_reason::kind::exhausted}.clean());
}

TEST_CASE("an exit reason reads as its kind and its causes") {
  CHECK(exit_reason::normal().text() == "normal");
  CHECK(exit_reason::failed("out of paper").text() == "failed: out of paper");
  CHECK(exit_reason{exit_reason::kind::crashed, make_cause("no ink", "/shop/printer", 3)}.text() ==
        "crashed: no ink (at /shop/printer#3)");
}
