// SPDX-License-Identifier: BSD-3-Clause
#include <pthread.h>

#include <functional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>

#include <doctest/doctest.h>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct done {};
/// Has the actor do what a library may do.
struct act {
  using reply = done;
  std::function<void()> what;
  bool as_task = false;
};

class careless : public actor<act> {
 public:
  task<done> on(const act& a) {
    if (a.as_task) {
      auto moment = pause(1ms);
      co_await moment;
    }
    a.what();
    co_return done{};
  }
};
struct act_at_once {
  using reply = done;
  std::function<void()> what;
};
class hasty : public actor<act_at_once> {
 public:
  done on(const act_at_once& a) {
    a.what();
    return {};
  }
};

/// What the asker is told, without where it was.
std::string answer_to(const std::function<void()>& what) {
  testing::executor run{1};
  const auto told = [](const auto& answer) {
    if (answer) return std::string{"answered"};
    std::string text;
    for (const cause* c = answer.error().why().get(); c; c = c->because.get())
      text += (text.empty() ? "" : " | ") + c->what;
    return text;
  };
  const std::string ended = "the actor ended while handling the event: crashed | ";
  const auto one = run.system().spawn<hasty>({.id = "hasty"});
  const std::string text = told(run.ask(one, act_at_once{what}));
  for (const bool as_task : {false, true}) {
    const auto other = run.system().spawn<careless>({.id = as_task ? "later" : "task"});
    CHECK(told(run.ask(other, act{what, as_task})) == text);
  }
  REQUIRE(text.starts_with(ended));
  return text.substr(ended.size());
}

struct mute : std::exception {
  const char* what() const noexcept override { return nullptr; }
};
struct own_class {};
struct sticky : std::runtime_error {
  sticky() : std::runtime_error("sticky") {}
  sticky(const sticky& other) : std::runtime_error(other) { throw std::runtime_error{"copied"}; }
};

}  // namespace

TEST_CASE("whatever a handler throws ends its actor with a reason that can be read") {
  CHECK(answer_to([] { throw std::runtime_error{"no paper"}; }) == "std::runtime_error: no paper");
  CHECK(answer_to([] { throw mute{}; }).ends_with("mute: without a text"));
  CHECK(answer_to([] { throw sticky{}; }).ends_with("sticky: sticky"));
  CHECK(answer_to([] { throw 42; }) == "int: 42");
  CHECK(answer_to([] { throw "a literal"; }) == "char const*: a literal");
  CHECK(answer_to([] { throw std::string{"a text"}; }) == "std::string: a text");
  CHECK(answer_to([] { throw nullptr; }).ends_with(": without a text"));
  CHECK(answer_to([] { throw own_class{}; }).ends_with("own_class, which is not a std::exception"));
  CHECK(answer_to([] { throw std::make_error_code(std::errc::no_space_on_device); }) ==
        "std::error_code: No space left on device");
  CHECK(answer_to([] { throw std::make_exception_ptr(std::runtime_error{"kept"}); }) ==
        "std::runtime_error: kept");
}

TEST_CASE("nested exceptions are a chain of causes") {
  const auto nested = [] {
    try {
      throw std::runtime_error{"inner"};
    } catch (...) {
      std::throw_with_nested(std::runtime_error{"outer"});
    }
  };
  CHECK(answer_to(nested).ends_with("outer | std::runtime_error: inner"));
  CHECK(answer_to([] { std::throw_with_nested(std::runtime_error{"alone"}); }).ends_with("alone"));
}

TEST_CASE("a long text is cut between two characters, and says how long it was") {
  const std::string cut = answer_to([] { throw std::runtime_error{std::string(1'000'000, 'x')}; });
  CHECK(cut.size() < 5'000);
  CHECK(cut.ends_with("xxx... (1000000 bytes)"));
  for (int before = 0; before < 3; ++before) {
    std::string euros(static_cast<std::size_t>(before), 'x');
    for (int i = 0; i < 2'000; ++i) euros += "\xe2\x82\xac";
    CHECK(answer_to([&] { throw std::runtime_error{euros}; }).find("\xe2\x82\xac... (") !=
          std::string::npos);
  }
}

TEST_CASE("a handler that ends its thread ends its actor; the thread goes on" *
          doctest::test_suite("real_time")) {
  std::string told;
  bool went_on = false;
  std::thread worker{[&] {
    told = answer_to([] { ::pthread_exit(nullptr); });
    went_on = true;
  }};
  worker.join();
  CHECK(went_on);
  CHECK(told.starts_with("the actor terminated a thread that it does not own"));
}
