// SPDX-License-Identifier: BSD-3-Clause
// Extra slices for real actors, in the simulator.
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <random>
#include <stdexcept>
#include <utility>

#include "record_flow.hpp"
#include "seeds.hpp"

using namespace std::chrono_literals;
using namespace record_flow;
using coppice::testing::executor;

namespace {

struct ball {
  coppice::ref<ball> back;
};
struct juggler : coppice::actor<ball> {
  void on(const ball& b) { send(b.back, ball{self()}); }
};

struct query {
  using reply = record;
};
/// Follows each reply with a message of the same number.
struct numbering : coppice::actor<query> {
  explicit numbering(const coppice::ref<record>* to) : client(to) {}
  void on(query, coppice::reply_slot<record> slot) {
    slot.answer(record{.number = ++last});
    if (last % 100 == 0) send(*client, record{.number = last});
  }
  const coppice::ref<record>* client;
  std::uint32_t last = 0;
};
/// Keeps a window of requests open until it has handled 50 messages.
struct windowed : coppice::actor<record> {
  windowed(coppice::ref<query> to, int window, ledger* counts)
      : server(std::move(to)), book(counts) {
    for (int i = 0; i < window; ++i) ask_again();
  }
  void ask_again() {
    ask(server, query{}, 1h).then([this](const coppice::result<record>& reply) {
      last = reply.value().number;
      if (book->handled < 50) ask_again();
    });
  }
  void on(const record& r) {
    ++book->handled;
    if (r.number > last) ++book->out_of_order;
  }
  coppice::ref<query> server;
  ledger* book;
  std::uint32_t last = 0;
};

}  // namespace

TEST_CASE("endless replies do not starve the mailbox, and no message overtakes an earlier reply") {
  for (const int window : {26, 27, 32, 52, 90}) {
    CAPTURE(window);
    ledger book;
    executor run;
    coppice::ref<record> client;
    const auto server = run.system().spawn<numbering>({.id = "server", .capacity = 100}, &client);
    client = run.system().spawn<windowed>({.id = "client"}, server, window, &book);
    CHECK(run.run_until_idle(20'000));
    CHECK(book.handled >= 50);
    CHECK(book.out_of_order == 0);
  }
}

TEST_CASE("seeded senders and pipelines lose no record, and keep the order of each sender") {
  const seeds all{30, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random{seed};
    const auto up_to = [&](std::uint32_t most) {
      return 1 + static_cast<std::uint32_t>(random() % most);
    };
    ledger book;
    executor run{seed};
    source_plan plan{.by = static_cast<driver>(seed % 5), .burst = up_to(8)};
    for (std::uint32_t stages = up_to(5); stages > 0; --stages)
      plan.to = run.system().spawn<stage>({.id = "stage",
                                           .capacity = 4 * plan.burst * up_to(20),
                                           .on_full = static_cast<coppice::overflow>(up_to(3) - 1)},
                                          &book, plan.to);
    const std::uint32_t sources = up_to(1U << up_to(9));
    plan.steps = 1'000 / sources;
    const std::uint64_t sent = start_sources(run.system(), sources, plan);
    run.advance(10ms);
    CHECK(book.handled == sent);
    CHECK(book.out_of_order == 0);
  }
}

TEST_CASE("a mailbox also has a backlog when a quarter of its bytes are used") {
  ledger book;
  executor run;
  const auto sink = run.system().spawn<stage>({.id = "sink", .mailbox_bytes = 400'000}, &book);
  const std::uint64_t sent = start_sources(run.system(), 20, {.to = sink, .payload_bytes = 10'000});
  REQUIRE(run.run_until_idle());
  CHECK(book.handled == sent);
}

TEST_CASE("one handler that sends more than the capacity still fills the mailbox") {
  ledger book;
  executor run;
  const auto sink = run.system().spawn<stage>({.id = "sink", .capacity = 100}, &book);
  start_sources(run.system(), 1, {.to = sink, .steps = 1, .burst = 150});
  REQUIRE(run.run_until_idle());
  CHECK(book.handled == 100);
  CHECK(dead_letters(run.system()) == 50);
}

TEST_CASE("a receiver that ends in an extra slice is freed, and each record is accounted for") {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    ledger book;
    const auto last = std::make_shared<std::uint64_t>(200 + seed);
    {
      executor run{seed};
      const auto sink =
          run.system().spawn<stage>({.id = "sink", .capacity = 40}, &book, coppice::ref<record>{},
                                    stage::hook{[&book, last](stage& me) {
                                      if (book.handled < *last) return;
                                      if (*last % 2 == 0) throw std::runtime_error{"enough"};
                                      me.stop();
                                    }});
      const std::uint64_t sent = start_sources(run.system(), 10, {.to = sink});
      REQUIRE(run.run_until_idle());
      CHECK(book.handled == *last + *last % 2);
      CHECK(book.handled + dead_letters(run.system()) == sent);
    }
    CHECK(last.use_count() == 1);
  }
}

TEST_CASE("two actors that keep each other's backlog starve no third one") {
  executor run;
  const auto left = run.system().spawn<juggler>({.id = "left", .capacity = 100});
  const auto right = run.system().spawn<juggler>({.id = "right", .capacity = 100});
  for (int i = 0; i < 90; ++i) run.send(left, ball{right});
  REQUIRE_FALSE(run.run_until_idle(100));
  const auto asked = run.begin_ask(run.system().spawn<stage>({.id = "third"}, nullptr), produce{});
  run.run_until_idle(50'000);
  CHECK(asked.answered());
  CHECK(dead_letters(run.system()) == 0);
}
