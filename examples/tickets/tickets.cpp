// SPDX-License-Identifier: BSD-3-Clause
// Tickets are sold at counters on three nodes, and any of them may be lost: a group of actors.
#include <coppice/coppice.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

using namespace std::chrono_literals;

struct price {
  std::int64_t cents;
};
/// Safe to repeat: when a node is lost, the request is sent to another one.
struct ask_price {
  static constexpr std::string_view name = "tickets.ask_price";
  static constexpr bool idempotent = true;
  std::int64_t number;
  using reply = price;
};
struct sold {
  std::int64_t number;
};
/// Not safe to repeat, as that would buy two tickets: it is never resent automatically.
struct buy {
  static constexpr std::string_view name = "tickets.buy";
  std::int64_t number;
  using reply = sold;
};

class counter : public coppice::actor<ask_price, buy> {
 public:
  explicit counter(const std::string& sales) : sales_(sales, std::ios::app) {}

  price on(const ask_price&) { return {1'200}; }
  coppice::result<sold> on(const buy& b) {
    if (!(sales_ << b.number << std::endl)) return coppice::fail("the sale cannot be written down");
    return sold{b.number};
  }

 private:
  std::ofstream sales_;
};

/// What the visitors of one node have seen.
struct impressions {
  std::atomic<int> prices{0}, answered{0}, slowest_ms{0};
  std::atomic<int> wanted{0}, bought{0}, in_doubt{0};
  std::atomic<int> inside{0};  ///< visitors being served
  std::atomic<bool> closed{false};  ///< no more visitors are admitted

  void tell() const {
    std::printf("prices: %d asked, %d answered, the slowest after %d ms\n", prices.load(),
                answered.load(), slowest_ms.load());
    std::printf("tickets: %d wanted, %d bought, %d in doubt\n", wanted.load(), bought.load(),
                in_doubt.load());
  }
};

struct walk_up {};

/// Asks for the price of a ticket, buys it, and comes back for the next one.
class visitor : public coppice::actor<walk_up> {
 public:
  visitor(coppice::ref<ask_price, buy> counters, std::int64_t first, impressions* seen)
      : counters_(std::move(counters)), number_(first), seen_(seen) {}

  void started() { send(self(), walk_up{}); }

  coppice::task<> on(const walk_up&) {
    if (seen_->closed) co_return;
    ++seen_->inside;
    const auto begun = now(*this);
    ++seen_->prices;
    auto asked = ask(counters_, ask_price{number_}, 5s);
    const auto told = co_await asked;
    if (told) ++seen_->answered;
    else std::printf("no price: %s\n", told.error().message().c_str());
    const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(now(*this) - begun);
    seen_->slowest_ms = std::max(seen_->slowest_ms.load(), static_cast<int>(took.count()));

    ++seen_->wanted;
    auto wanted = ask(counters_, buy{number_}, 5s);
    const auto bought = co_await wanted;
    if (bought) ++seen_->bought;
    else if (!bought.error().not_executed()) ++seen_->in_doubt;  // the outcome is unknown
    ++number_;
    --seen_->inside;
    send_after(5ms, walk_up{});
  }

 private:
  coppice::ref<ask_price, buy> counters_;
  std::int64_t number_;
  impressions* seen_;
};

/// Prints the statistics periodically.
class usher : public coppice::actor<walk_up> {
 public:
  explicit usher(const impressions* seen) : seen_(seen) {}
  void started() { send_every(5s, walk_up{}); }
  void on(const walk_up&) { seen_->tell(); }

 private:
  const impressions* seen_;
};

int main(int argc, char** argv) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  coppice::program tickets{"tickets", "Sells tickets at the counters of several nodes."};
  std::string sales = "sales.txt";
  std::uint64_t visitors = 64;
  tickets.option("--sales", sales, "where the counters write down what they have sold");
  tickets.option("--visitors", visitors, "who buy at the same time");
  impressions seen;
  tickets.before_stop([&](coppice::node&) {
    seen.closed = true;
    while (seen.inside > 0) std::this_thread::sleep_for(1ms);
    if (seen.prices > 0) seen.tell();
    return 0;
  });

  return tickets.run(argc, argv, [&](coppice::children& hall) {
    const coppice::ref<ask_price, buy> counters =
        hall.replicas<counter>({.id = "counters", .role = "counter", .replicas = 2}, sales);
    if (tickets.node().config && !tickets.cluster().has_role("door")) return;
    hall.add<usher>("usher", &seen);
    constexpr std::int64_t apart = 1'000'000;
    for (std::uint64_t i = 1; i <= visitors; ++i)
      hall.add<visitor>("visitor-" + std::to_string(i), counters,
                        static_cast<std::int64_t>(i) * apart, &seen);
  });
}
