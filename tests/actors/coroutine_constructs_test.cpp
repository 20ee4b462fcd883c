// SPDX-License-Identifier: BSD-3-Clause
// What compilers get wrong about coroutines. The constructs that are safe everywhere run directly.
// The others run in a child process, because they corrupt memory where they are wrong. Each must be
// right if cmake/coroutine_rules.sh allows it for this compiler. See docs/coroutines.md.
//
// A tiny coroutine type of its own keeps the library out of the picture.
#include <array>
#include <coroutine>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <doctest/doctest.h>

namespace {

/// How many parts live. Each construct must leave none, and never destroy one twice.
int alive = 0;
/// What destroyed a part that was none any more.
bool destroyed_twice = false;

class part {
 public:
  explicit part(int value) : value_(value) { ++alive; }
  part(const part& other) : value_(other.value_) { ++alive; }
  part(part&& other) noexcept : value_(other.value_) { ++alive; }
  part& operator=(const part&) = default;
  ~part() {
    if (mark_ != lives) destroyed_twice = true;
    mark_ = 0;
    --alive;
  }
  int value() const { return mark_ == lives ? value_ : -1; }

 private:
  static constexpr unsigned lives = 0xc0ffee;
  // Volatile, so that the mark of a dead part is written and read all the same.
  volatile unsigned mark_ = lives;
  int value_;
};

struct event {
  part content;
  int quantity = 1;
};

std::coroutine_handle<> suspended;

struct wait {
  int value;
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> h) const noexcept { suspended = h; }
  int await_resume() const noexcept { return value; }
};

wait ask(event e) { return {e.content.value() + e.quantity}; }
wait ask_by_reference(const event& e) { return {e.content.value() + e.quantity}; }
wait ask_number(int value) { return {value}; }
int add(int a, int b) { return a + b; }

/// Like the library's awaitables, it is immovable, has a destructor and returns a class.
class request {
 public:
  explicit request(const event& e) : reply_(e.content.value() + e.quantity) {}
  request(request&&) = delete;

  struct awaiter : wait {
    part await_resume() const { return awaited->reply_; }
    const request* awaited;
  };
  awaiter operator co_await() const { return {{0}, this}; }

 private:
  part reply_;
};
request ask_part(event e) { return request{e}; }
int add_parts(part a, part b) { return a.value() + b.value(); }
std::vector<part> list_of(const part& p) { return {p}; }

class job {
 public:
  struct promise_type {
    int result = 0;
    job get_return_object() {
      return job{std::coroutine_handle<promise_type>::from_promise(*this)};
    }
    std::suspend_never initial_suspend() const noexcept { return {}; }
    std::suspend_always final_suspend() const noexcept { return {}; }
    void return_value(int value) noexcept { result = value; }
    void unhandled_exception() const noexcept { std::terminate(); }
  };

  explicit job(std::coroutine_handle<promise_type> h) : handle_(h) {}
  job(job&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  ~job() {
    if (handle_) handle_.destroy();
  }
  bool done() const { return handle_.done(); }
  int result() const { return handle_.promise().result; }

 private:
  std::coroutine_handle<promise_type> handle_;
};

// ---- allowed ----------------------------------------------------------------------------------

job named_awaitable(part p) {
  auto asked = ask(event{p, 1});
  auto answer = co_await asked;
  co_return answer;
}
job named_event(part p) {
  event e{p, 1};
  auto asked = ask(std::move(e));
  co_await asked;
  co_return 42;
}
job in_an_if(part p) {
  auto asked = ask(event{p, 1});
  if (auto answer = co_await asked; answer > 1) co_return answer;
  co_return 0;
}
job in_a_loop(part p) {
  int sum = 0;
  for (int i = 0; i < 6; ++i) {
    auto asked = ask(event{part{p.value() - 35}, 1});
    auto answer = co_await asked;
    sum += answer;
  }
  co_return sum;
}
job in_a_try(part p) {
  int got = 0;
  try {
    auto asked = ask(event{p, 1});
    auto answer = co_await asked;
    if (answer) throw answer;
  } catch (const int& answer) {
    got = answer;
  }
  co_return got;
}
job switch_on_a_variable(part p) {
  auto asked = ask(event{p, 1});
  auto answer = co_await asked;
  switch (answer) {
    case 42: co_return 42;
    default: co_return 0;
  }
}
job side_by_side(part p) {
  auto first = ask(event{p, 1});
  auto second = ask(event{p, 2});
  auto a = co_await second;
  auto b = co_await first;
  co_return a + b - 43;
}

// ---- refused with STRICT ----------------------------------------------------------------------

job temporary_aggregate(part p) {
  int answer = co_await ask(event{p, 1});
  co_return answer;
}
job temporary_aggregate_by_reference(part p) {
  int answer = co_await ask_by_reference(event{p, 1});
  co_return answer;
}
job braces_as_an_argument(part p) {
  int answer = co_await ask({p, 1});
  co_return answer;
}
job designated_braces(part p) {
  int answer = co_await ask({.content = p, .quantity = 1});
  co_return answer;
}
job lambda_with_a_copy(part p) {
  int answer = co_await ask_number([p] { return p.value() + 1; }());
  co_return answer;
}
job comma_behind(part p) {
  int answer = (co_await ask(event{p, 1}), 42);
  co_return answer;
}
job await_in_braces(part p) {
  event e{p, co_await ask_number(1)};
  co_return e.content.value() + e.quantity;
}
job switch_on_an_await(part p) {
  switch (co_await ask_number(p.value())) {
    case 41: co_return 42;
    default: co_return 1;
  }
}
job await_as_an_argument(part p) {
  co_return add(co_await ask_number(p.value()), co_await ask_number(1));
}
job await_in_a_loop_condition(part p) {
  int rounds = 0;
  while (co_await ask_number(rounds) < p.value()) ++rounds;
  co_return rounds + 1;
}
job await_in_a_loop_with_an_empty_body(part p) {
  while (co_await ask_number(p.value()) != 41) {
  }
  co_return 42;
}
job await_in_a_choice(part p) {
  int answer = p.value() == 41 ? co_await ask_number(42) : co_await ask_number(0);
  co_return answer;
}
job await_in_a_return(part p) { co_return co_await ask_number(p.value() + 1); }
job choice_by_an_await_in_a_return(part p) {
  co_return co_await ask_number(p.value()) == 41 ? 42 : 0;
}
job immovable_temporary(part p) {
  auto answer = co_await ask_part(event{p, 1});
  co_return answer.value();
}
job nested_aggregates(part p) {
  struct order {
    part first;
    std::array<event, 2> lines;
    std::string note;
  };
  const auto ask_order = [](order o) { return request{o.lines[1]}; };
  auto answer = co_await ask_order({p, {{{p, 0}, {p, 1}}}, std::string(40, 'x')});
  co_return answer.value();
}
job member_of_a_result(part p) { co_return (co_await ask_part(event{p, 1})).value(); }
job temporary_in_an_if(part p) {
  if (auto answer = co_await ask_part(event{p, 1}); answer.value()) co_return answer.value();
  co_return 0;
}
job temporary_in_a_condition(part p) {
  if ((co_await ask_part(event{p, 1})).value() == 42) co_return 42;
  co_return 0;
}
job reference_to_a_result(part p) {
  const auto& answer = co_await ask_part(event{p, 1});
  co_await ask_number(0);
  co_return answer.value();
}
job objects_as_arguments(part p) { co_return add_parts(p, co_await ask_part(event{p, -40})); }
job awaited_objects_as_arguments(part p) {
  co_return add_parts(co_await ask_part(event{p, 0}), co_await ask_part(event{p, -40}));
}
job await_in_an_awaited_event(part p) { co_return co_await ask(event{p, co_await ask_number(1)}); }
job await_in_a_list(part p) {
  const std::vector<part> all{p, co_await ask_part(event{p, 1})};
  co_return all[1].value();
}
job list_in_an_argument(part p) { co_return co_await ask(event{std::vector<part>{p, p}[1], 1}); }
job await_in_a_capture(part p) {
  const auto sum = [p, n = co_await ask_number(1)] { return p.value() + n; };
  co_return sum();
}
job choice_of_objects(part p) {
  auto answer = p.value() == 41 ? co_await ask_part(event{p, 1}) : co_await ask_part(event{p, 2});
  co_return answer.value();
}
job choice_in_an_argument(part p) {
  auto answer = co_await ask_part(p.value() == 41 ? event{p, 1} : event{p, 2});
  co_return answer.value();
}
job choice_in_a_field(part p) {
  auto answer = co_await ask_part(event{p.value() == 41 ? p : part{0}, 1});
  co_return answer.value();
}
job unchosen_operand(part p) {
  int calls = 0;
  const int answer = co_await ask_number(p.value() == 41 ? 42 : ask(event{p, ++calls}).value);
  co_return answer + calls;
}
job choice_of_numbers(part p) {
  int calls = 0;
  const int answer = co_await ask(event{p, p.value() == 41 || ++calls > 0 ? 1 : ++calls});
  co_return answer + calls;
}
job choice_as_an_argument(part p) {
  co_return add_parts(p, p.value() != 41 ? co_await ask_part(event{p, 1}) : part{1});
}
job short_circuit(part p) {
  int asks = 0;
  const bool both = p.value() != 41 && co_await ask(event{p, ++asks}) > 0;
  co_return both ? 0 : 42 + asks;
}
job short_circuit_in_an_argument(part p) {
  int calls = 0;
  co_await ask_number(p.value() != 41 && ask(event{p, ++calls}).value > 0);
  co_return 42 + calls;
}
job short_circuit_as_an_argument(part p) {
  int asks = 0;
  const int sum = add(42, p.value() != 41 && co_await ask(event{p, ++asks}) > 0);
  co_return sum + asks;
}
job short_circuit_in_a_loop(part p) {
  int asks = 0;
  while (p.value() != 41 && (co_await ask_part(event{p, ++asks})).value() > 0) ++asks;
  co_return 42 + asks;
}
job choice_in_an_assignment(part p) {
  int asks = 0;
  p = p.value() != 41 ? co_await ask_part(event{p, ++asks}) : part{42};
  co_return p.value() + asks;
}
job await_in_a_range(part p) {
  int sum = 0;
  for (const part& each : list_of(co_await ask_part(event{p, 1}))) sum += each.value();
  co_return sum;
}

/// An `await_transform` that hands out a reference to the awaitable that it was given.
struct referring {
  struct counter {
    int value;
    int suspensions = 0;
    bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<> h) noexcept {
      ++suspensions;
      suspended = h;
    }
    int await_resume() const noexcept { return value; }
    counter(int v) : value(v) {}
    counter(const counter&) = default;
  };
  struct promise_type {
    int result = 0;
    referring get_return_object() {
      return {std::coroutine_handle<promise_type>::from_promise(*this)};
    }
    std::suspend_never initial_suspend() const noexcept { return {}; }
    std::suspend_always final_suspend() const noexcept { return {}; }
    counter& await_transform(counter& x) noexcept { return x; }
    void return_value(int value) noexcept { result = value; }
    void unhandled_exception() const noexcept { std::terminate(); }
  };
  std::coroutine_handle<promise_type> handle;
};
referring reference_from_await_transform() {
  referring::counter once{41};
  int answer = co_await once;
  co_return answer + once.suspensions;
}

/// A chain of coroutines that hand over to each other by symmetric transfer.
struct transferring {
  struct promise_type {
    std::coroutine_handle<> caller;
    transferring get_return_object() {
      return {std::coroutine_handle<promise_type>::from_promise(*this)};
    }
    std::suspend_always initial_suspend() const noexcept { return {}; }
    auto final_suspend() const noexcept {
      struct back {
        bool await_ready() const noexcept { return false; }
        std::coroutine_handle<> await_suspend(
            std::coroutine_handle<promise_type> h) const noexcept {
          return h.promise().caller ? h.promise().caller : std::noop_coroutine();
        }
        void await_resume() const noexcept {}
      };
      return back{};
    }
    void return_void() const noexcept {}
    void unhandled_exception() const noexcept { std::terminate(); }
  };
  std::coroutine_handle<promise_type> handle;

  bool await_ready() const noexcept { return false; }
  std::coroutine_handle<> await_suspend(std::coroutine_handle<> h) const noexcept {
    handle.promise().caller = h;
    return handle;
  }
  void await_resume() const noexcept {}
};
transferring nothing() { co_return; }
transferring many_transfers() {
  for (int i = 0; i < 1'000'000; ++i) {
    auto next = nothing();
    co_await next;
    next.handle.destroy();
  }
}

// ---- how they are run -------------------------------------------------------------------------

/// Runs a construct to its end: 42, and nothing left over, is right.
bool runs_right(job (*construct)(part)) {
  alive = 0;
  destroyed_twice = false;
  bool right;
  {
    job j = construct(part{41});
    for (int i = 0; i < 100 && !j.done(); ++i) suspended.resume();
    right = j.done() && j.result() == 42;
  }
  return right && alive == 0 && !destroyed_twice;
}

/// Destroys it where it has suspended first.
bool is_destroyed_right(job (*construct)(part)) {
  alive = 0;
  destroyed_twice = false;
  { job j = construct(part{41}); }
  return alive == 0 && !destroyed_twice;
}

/// Whether `act` is true in a child process of its own, which may crash, hang or overflow.
template <class Act>
bool right_in_a_child(Act act) {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    const rlimit no_core{0, 0};
    setrlimit(RLIMIT_CORE, &no_core);
    for (const int signal_number : {SIGSEGV, SIGABRT, SIGBUS, SIGILL, SIGFPE, SIGALRM, SIGTERM})
      std::signal(signal_number, SIG_DFL);
    alarm(10);
    // What is said of a known defect would only alarm the reader.
    if (!std::freopen("/dev/null", "w", stderr) || !std::freopen("/dev/null", "w", stdout))
      _exit(2);
    _exit(act() ? 0 : 1);
  }
  int status = 1;
  return child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status) &&
         WEXITSTATUS(status) == 0;
}

void print(const char* construct, bool right) {
  std::printf("  %-45s %s\n", construct, right ? "right" : "WRONG");
}

/// The part of a construct that a rule for g++ refuses.
enum class hazard { none, initialiser, conditional, range };

bool is_allowed_here([[maybe_unused]] hazard what) {
#ifdef __clang__
  return true;
#else
  return what == hazard::none;
#endif
}

struct construct {
  const char* text;
  job (*run)(part);
  hazard has = hazard::none;
};

constexpr construct allowed[] = {
    {"auto a = ask(event{...}); auto r = co_await a;", &named_awaitable},
    {"event e{...}; auto a = ask(std::move(e));", &named_event},
    {"if (auto r = co_await a; r)", &in_an_if},
    {"a loop", &in_a_loop},
    {"a try block", &in_a_try},
    {"auto r = co_await a; switch (r)", &switch_on_a_variable},
    {"several side by side", &side_by_side},
};

constexpr construct restricted[] = {
    {"co_await ask(event{...})", &temporary_aggregate},
    {"co_await ask(event{...}), by reference", &temporary_aggregate_by_reference},
    {"co_await ask({...})", &braces_as_an_argument},
    {"co_await ask({.content = ...})", &designated_braces},
    {"co_await f([copy] { ... }())", &lambda_with_a_copy},
    {"co_await ask(event{...}), other", &comma_behind},
    {"event e{copy, co_await a}", &await_in_braces, hazard::initialiser},
    {"switch (co_await a)", &switch_on_an_await},
    {"f(co_await a, co_await b)", &await_as_an_argument},
    {"while (co_await a)", &await_in_a_loop_condition},
    {"while (co_await a) {}", &await_in_a_loop_with_an_empty_body},
    {"r = b ? co_await a : co_await c", &await_in_a_choice, hazard::conditional},
    {"co_return co_await a", &await_in_a_return},
    {"co_return co_await a ? b : c", &choice_by_an_await_in_a_return, hazard::conditional},
    {"auto r = co_await immovable(event{...})", &immovable_temporary},
    {"co_await ask({copy, {{...}, {...}}, text})", &nested_aggregates},
    {"(co_await a).value()", &member_of_a_result},
    {"if (auto r = co_await ask(...); r)", &temporary_in_an_if},
    {"if (co_await ask(...))", &temporary_in_a_condition},
    {"const auto& r = co_await a", &reference_to_a_result},
    {"f(copy, co_await a)", &objects_as_arguments},
    {"f(co_await a, co_await b), with objects", &awaited_objects_as_arguments},
    {"co_await ask(event{copy, co_await a})", &await_in_an_awaited_event, hazard::initialiser},
    {"std::vector v{copy, co_await a}", &await_in_a_list, hazard::initialiser},
    {"co_await ask(std::vector{copy, copy})", &list_in_an_argument},
    {"[copy, r = co_await a] { ... }", &await_in_a_capture, hazard::initialiser},
    {"r = b ? co_await a : co_await c, with objects", &choice_of_objects, hazard::conditional},
    {"co_await ask(b ? event{...} : event{...})", &choice_in_an_argument, hazard::conditional},
    {"co_await ask(event{b ? copy : other})", &choice_in_a_field, hazard::conditional},
    {"co_await ask(b ? 1 : f(event{...}))", &unchosen_operand, hazard::conditional},
    {"co_await ask(event{b || c ? 1 : 2})", &choice_of_numbers, hazard::conditional},
    {"f(b ? co_await a : other)", &choice_as_an_argument, hazard::conditional},
    {"b && co_await a", &short_circuit, hazard::conditional},
    {"co_await ask(b && f(event{...}))", &short_circuit_in_an_argument, hazard::conditional},
    {"f(b && co_await a)", &short_circuit_as_an_argument, hazard::conditional},
    {"while (b && co_await a)", &short_circuit_in_a_loop, hazard::conditional},
    {"object = b ? co_await a : other", &choice_in_an_assignment, hazard::conditional},
    {"for (auto& x : f(co_await a))", &await_in_a_range, hazard::range},
};

}  // namespace

TEST_CASE("the constructs that coppice allows are right on this compiler") {
  for (const construct& each : allowed) {
    CAPTURE(each.text);
    CHECK(runs_right(each.run));
    CHECK(is_destroyed_right(each.run));
  }
}

TEST_CASE("a construct that is wrong on this compiler is refused for it") {
#if defined(__clang__)
  std::printf("coroutine constructs, clang %s\n", __clang_version__);
#else
  std::printf("coroutine constructs, g++ %s\n", __VERSION__);
#endif
  for (const construct& each : restricted) {
    const bool right =
        right_in_a_child([&] { return runs_right(each.run) && is_destroyed_right(each.run); });
    print(each.text, right);
    CAPTURE(std::string{each.text});
    if (is_allowed_here(each.has)) CHECK(right);
  }
  print("an await_transform that returns a reference", right_in_a_child([] {
          auto x = reference_from_await_transform();
          suspended.resume();
          const bool right = x.handle.promise().result == 42;
          x.handle.destroy();
          return right;
        }));
  print("1,000,000 symmetric transfers", right_in_a_child([] {
          auto x = many_transfers();
          x.handle.resume();
          const bool right = x.handle.done();
          x.handle.destroy();
          return right;
        }));
}

TEST_CASE("a construct that goes wrong is noticed") {
  CHECK_FALSE(right_in_a_child([] {
    std::abort();
    return true;
  }));
  CHECK_FALSE(right_in_a_child([] {
    alive = 0;
    const part p{1};
    return alive == 0;
  }));
  CHECK(right_in_a_child([] { return true; }));
}
