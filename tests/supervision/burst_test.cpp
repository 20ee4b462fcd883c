// SPDX-License-Identifier: BSD-3-Clause
// Bursts of one-way messages beyond the default capacity, which use the mailbox reserve.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <numeric>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

namespace {

struct row {
  std::string id = "a";
  int number = 0;
  std::string text{};
  static constexpr auto key = &row::id;
};
struct query {
  using reply = done;
};
struct hold_rows {
  bool is_on = true;
};
struct crash_now {};
struct heartbeat {};

struct totals {
  int handled = 0, out_of_order = 0, last = -1, heartbeats = 0;
};

class table : public actor<row, query, hold_rows, crash_now, heartbeat> {
 public:
  explicit table(totals* into, millis per_row = 0ms) : into_(*into), per_row_(per_row) {}
  task<> on(const row& r) {
    ++into_.handled;
    into_.out_of_order += r.number <= std::exchange(into_.last, r.number) ? 1 : 0;
    if (per_row_ == 0ms) co_return;
    auto writing = pause(per_row_);
    co_await writing;
  }
  done on(const query&) { return {}; }
  void on(const hold_rows& h) { postpone<row>(*this, h.is_on); }
  void on(const crash_now&) { throw std::runtime_error{"a bug"}; }
  task<> on(const heartbeat&) {
    auto waiting = pause(6s);
    co_await waiting;
    if (++into_.heartbeats < 2) send(self(), heartbeat{});
  }

 private:
  totals& into_;
  const millis per_row_;
};

struct advice_log final : observer {
  void on_dead_letter(const dead_letter& x) noexcept override { last = x.text; }
  std::string last;
};

struct bench {
  explicit bench(std::uint64_t reserve_bytes = system_options{}.mailbox_reserve_bytes)
      : run{1, {.watch = &told, .mailbox_reserve_bytes = reserve_bytes}} {}

  void burst(const ref<row>& to, int count, std::size_t bytes = 0) {
    for (int i = 0; i < count; ++i) run.send(to, row{"a", sent++, std::string(bytes, 'x')});
  }
  detail::mailbox_reserve& reserve() { return *detail::core_of(run.system()).reserve; }
  std::uint64_t lost() {
    const dead_letter_counts all = run.system().dead_letters();
    return std::accumulate(all.begin(), all.end(), std::uint64_t{0});
  }

  totals seen;
  int sent = 0;
  advice_log told;
  testing::executor run;
};

}  // namespace

TEST_CASE("a burst beyond the default capacity is handled in order, and frees the reserve") {
  bench b;
  const auto to = b.run.system().spawn<table>({.id = "table"}, &b.seen);
  b.burst(to, 80'000);  // more than a lane counts
  CHECK(b.reserve().used() >= 70'000 * sizeof(row));
  CHECK(detail_ref::get(to)->waiting_messages() == 80'000);
  CHECK(b.run.offer(to, row{}).error().code() == errc::overloaded);
  const error refused = b.run.ask(to, query{}).error();
  CHECK(refused.code() == errc::overloaded);
  CHECK(refused.message().find("burst") != std::string::npos);
  CHECK(b.seen.handled == 80'000);
  CHECK(b.seen.out_of_order == 0);
  CHECK(b.reserve().used() == 0);
  CHECK(detail_ref::get(to)->depth() == 0);
}

TEST_CASE("another capacity or overflow is exact, and so is the default without a reserve") {
  const auto handled = [](const spawn_options& options, std::uint64_t reserve_bytes = 1 << 30) {
    bench b{reserve_bytes};
    b.burst(b.run.system().spawn<table>(options, &b.seen), 12'000);
    b.run.run_until_idle();
    return b.seen.handled;
  };
  CHECK(handled({.id = "table", .capacity = 10'000}) == 12'000);
  CHECK(handled({.id = "table", .capacity = 10'001}) == 10'001);
  CHECK(handled({.id = "table", .on_full = overflow::drop_newest}) == 10'000);
  CHECK(handled({.id = "table"}, 0) == 10'000);
}

TEST_CASE("the reserve counts what a message owns, also below a KiB") {
  bench b{1 << 20};
  b.burst(b.run.system().spawn<table>({.id = "table"}, &b.seen), 15'000, 800);
  b.run.run_until_idle();
  CHECK(b.seen.handled > 11'000);
  CHECK(b.seen.handled < 11'200);
  CHECK(b.lost() == 15'000 - b.seen.handled);
  CHECK(b.told.last.find("mailbox_reserve_bytes") != std::string::npos);
}

TEST_CASE("mailbox_bytes and a shortage of memory limit a burst too") {
  bench b;
  b.burst(b.run.system().spawn<table>({.id = "small", .mailbox_bytes = 11'000 << 10}, &b.seen),
          12'000, 1'100);
  CHECK(b.lost() == 1'000);
  b.run.advance(2s);
  detail::core_of(b.run.system()).memory = detail::memory_pressure::high;
  b.burst(b.run.system().spawn<table>({.id = "other"}, &b.seen), 10'001);
  CHECK(b.lost() == 1'001);
  CHECK(b.told.last.find("too little memory") != std::string::npos);
}

TEST_CASE("a node's memory limit lowers only the default reserve") {
  bench by_default, chosen{std::uint64_t{200} << 20};
  for (bench* const b : {&by_default, &chosen}) b->reserve().on_memory_limit(400 << 20);
  CHECK(by_default.reserve().limit() == 100 << 20);
  CHECK(chosen.reserve().limit() == 200 << 20);
}

TEST_CASE("a lasting backlog loses nothing while the reserve has room, and is reported") {
  bench b;
  const auto to = b.run.system().spawn<table>({.id = "table"}, &b.seen, 4ms);  // 200 a second
  b.burst(to, 30'000);
  for (int i = 0; i < 610; ++i, b.run.advance(100ms)) {
    if (i == 590) CHECK_FALSE(b.reserve().finding());
    b.burst(to, 1);
  }
  CHECK(b.reserve().finding().value().subject == "/table");
  b.run.advance(2min);
  CHECK(b.seen.handled == 30'610);
  CHECK_FALSE(b.reserve().finding());
}

TEST_CASE("a full reserve refuses the largest mailbox first, and that loss is reported") {
  bench b{1 << 20};
  b.burst(b.run.system().spawn<table>({.id = "large"}, &b.seen), 40'000);
  const std::uint64_t lost = b.lost();
  b.burst(b.run.system().spawn<table>({.id = "small"}, &b.seen), 10'100);
  CHECK(lost > 0);
  CHECK(b.lost() == lost);
  CHECK(b.reserve().finding().value().text.contains("/large are being dropped"));
}

TEST_CASE("when the node's memory is nearly used up, a backlog of large messages stops growing") {
  bench b;
  const auto to = b.run.system().spawn<table>({.id = "table"}, &b.seen);
  b.burst(to, 100, 100'000);
  b.reserve().set_meter([] { return 1'024U; });
  b.burst(to, 100, 100'000);
  const std::uint64_t lost = b.lost();
  CHECK(lost >= 88);
  b.burst(to, 100);
  b.burst(b.run.system().spawn<table>({.id = "other"}, &b.seen), 5, 100'000);
  CHECK(b.lost() == lost);
}

TEST_CASE("an actor's message to itself is accepted although the reserve takes no more") {
  bench b{1 << 16};
  const auto to = b.run.system().spawn<table>({.id = "table"}, &b.seen);
  b.run.send(to, heartbeat{});
  b.run.advance(1ms);
  b.burst(to, 20'000);
  b.run.advance(20s);
  CHECK(b.seen.heartbeats == 2);
}

TEST_CASE("an address that ends frees its part of the reserve") {
  bench b;
  const auto to = b.run.system().spawn<table>({.id = "table"}, &b.seen, 1s);
  b.burst(to, 80'000);
  b.run.system().stop(to);
  b.run.advance(2s);
  CHECK(b.reserve().used() == 0);
  CHECK(b.lost() + b.seen.handled == 80'000);
}

TEST_CASE("postponed messages use the reserve, and keep it through a restart") {
  bench b;
  table::address to;
  const supervised_tree tree{b.run.system(), "app",
                             [&](children& top) { to = top.add<table>("table", &b.seen); }};
  b.run.advance(1ms);
  b.run.send(to, hold_rows{});
  b.burst(to, 25'000);
  b.run.advance(1s);
  CHECK(b.seen.handled == 0);
  CHECK(b.reserve().used() >= 15'000 * sizeof(row));
  SUBCASE("they are released") { b.run.send(to, hold_rows{false}); }
  SUBCASE("the actor crashes") { b.run.send(to, crash_now{}); }
  b.run.advance(1s);
  CHECK(b.seen.handled == 25'000);
  CHECK(b.seen.out_of_order == 0);
  CHECK(b.reserve().used() == 0);
}

TEST_CASE("a burst passes through a group, whose own mailbox is smaller") {
  bench b;
  ref<row> to;
  bool is_keyed = false;
  SUBCASE("keyed") { is_keyed = true; }
  SUBCASE("replicas") {}
  const supervised_tree tree{b.run.system(), "app", [&](children& top) {
                               if (is_keyed) to = top.keyed<table>("all", &b.seen);
                               else to = top.replicas<table>({.id = "all"}, &b.seen);
                             }};
  b.run.advance(1ms);
  b.burst(to, 70'000);
  b.run.advance(1s);
  CHECK(b.seen.handled == 70'000);
  CHECK(b.reserve().used() == 0);
}
