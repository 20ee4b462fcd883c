// SPDX-License-Identifier: BSD-3-Clause
// The warnings about hooks that are never called, and about events that hold views.
#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "tools.hpp"

using coppice::actor, coppice::exit_reason, coppice::task;
using doctest::Contains;

namespace class_warnings_test {

class private_started : public actor<> {
  void started() {}
};
class protected_started : public actor<> {
 protected:
  task<> started() { co_return; }
};
struct inherited_started : protected_started {};
class private_stopping : public actor<> {
  void stopping(const exit_reason&) {}
};
struct stopping_without_reason final : actor<> {
  void stopping() {}
};
struct stopping_with_mutable_reason : actor<> {
  void stopping(exit_reason&) {}
};

struct no_hooks : actor<> {};
struct right_hooks : actor<> {
  void started() {}
  void stopping() {}
  void stopping(const exit_reason&) { stopping(); }
};
struct own_members : actor<> {
  bool stopping() const { return !started; }
  bool started = false;
};
struct own_types : actor<> {
  struct started {};
  enum phase { running, stopping };
};
struct polymorphic : actor<> {
  virtual ~polymorphic() = default;
};
class private_data : public actor<> {
 public:
  bool is_running() const { return started; }

 private:
  bool started = false;
};

template <class Text>
struct greet {
  Text who;
};
template <class Text>
struct greeter : actor<coppice::interleaved<greet<Text>>> {
  void on(const greet<Text>&) {}
};

/// The log of a system in which three actors of class `T` have started.
template <class T, class... As>
std::vector<std::string> log_of(const As&... arguments) {
  coppice::testing::executor run;
  for (const char* id : {"a", "b", "c"}) (void)run.system().spawn<T>({.id = id}, arguments...);
  run.run_until_idle();
  return run.logged();
}

template <class T>
doctest::String only_warning_of() {
  const auto lines = log_of<T>();
  REQUIRE(lines.size() == 1);
  CHECK(lines[0].starts_with("warning "));
  return lines[0].c_str();
}

TEST_CASE("a started hook that is not public is reported once in each system") {
  CHECK(only_warning_of<private_started>() == Contains{"public `void started()`"});
  CHECK(only_warning_of<private_started>() == Contains{"::private_started"});
  CHECK(only_warning_of<protected_started>() == Contains{"`started` is never called"});
  CHECK(only_warning_of<inherited_started>() == Contains{"`started` is never called"});
}

TEST_CASE("a stopping hook that is not public or has other parameters is reported") {
  const Contains remedy{"public `stopping(const coppice::exit_reason&)`"};
  CHECK(only_warning_of<private_stopping>() == remedy);
  CHECK(only_warning_of<stopping_without_reason>() == remedy);
  CHECK(only_warning_of<stopping_with_mutable_reason>() == remedy);
}

TEST_CASE("correct hooks and other public members with their names are not reported") {
  CHECK(log_of<no_hooks>().empty());
  CHECK(log_of<right_hooks>().empty());
  CHECK(log_of<own_members>().empty());
  CHECK(log_of<own_types>().empty());
  CHECK(log_of<polymorphic>().empty());
}

TEST_CASE("private data with a hook's name compiles, and the warning says how to avoid it") {
  CHECK(only_warning_of<private_data>() == Contains{"rename the member"});
}

TEST_CASE("an event that holds a view is reported") {
  const Contains event{"::greet<"};
  CHECK(only_warning_of<greeter<std::string_view>>() == Contains{"use std::string"});
  CHECK(only_warning_of<greeter<const std::span<int>>>() == event);
  CHECK(only_warning_of<greeter<std::vector<std::optional<std::string_view>>>>() == event);
  CHECK(only_warning_of<greeter<std::array<std::string_view, 2>>>() == event);
  CHECK(log_of<greeter<std::vector<std::string>>>().empty());
}

TEST_CASE("a class gets each of its warnings, and its started hook still runs") {
  struct careless : greeter<std::string_view> {
    explicit careless(tools::record to) : seen(std::move(to)) {}
    void started() const { seen.add("started"); }
    void stopping() {}
    tools::record seen;
  };
  const tools::record seen;
  CHECK(log_of<careless>(seen).size() == 2);
  CHECK(seen.size() == 3);
}

TEST_CASE("a class without warnings does no additional work at its start") {
  CHECK_FALSE(static_cast<bool>(coppice::detail::actor_type_of<no_hooks>.started));
}

}  // namespace class_warnings_test
