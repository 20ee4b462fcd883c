// SPDX-License-Identifier: BSD-3-Clause
// A small service with an inbox, reminders and a topic, for docs/operating/topics.md and for
// commands.md. Its routes:
//
//     /pay?ID       the wallet `ann` delivers a credit to the wallet ID, which fails while frozen
//     /freeze?ID, /unfreeze?ID, /remind?ID
//     /publish?ID   publishes to the topic `payments`
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <string>
#include <utility>

using namespace std::chrono_literals;
namespace http = coppice::http;
using coppice::done;

namespace {

struct action {
  static constexpr std::string_view name = "wallets.action";
  std::string wallet, route, id;
  static constexpr auto key = &action::wallet;
  using reply = done;
};
struct credit {
  static constexpr std::string_view name = "wallets.credit";
  std::string wallet;
  int cents = 0;
  static constexpr auto key = &credit::wallet;
  using reply = done;
};
struct paid {
  static constexpr std::string_view name = "wallets.paid";
  std::string id;
  using reply = done;
};
struct balance {
  int cents = 0;
  bool frozen = false;
};

class wallet : public coppice::durable<balance, action, credit> {
 public:
  done on(const action& a) {
    if (a.route == "/pay") deliver(*this, coppice::own_group<credit>(*this), credit{a.id, 250});
    else if (a.route == "/remind") remind_after(*this, "interest", 24h, credit{a.wallet, 1});
    else change().frozen = a.route == "/freeze";
    return {};
  }
  coppice::result<done> on(const credit& c) {
    if (state().frozen) return coppice::fail("the wallet is frozen");
    change().cents += c.cents;
    return done{};
  }
};

class reader : public coppice::actor<paid> {
 public:
  done on(const paid&) { return {}; }
};

class gate : public coppice::actor<http::request> {
 public:
  gate(coppice::ref<action> wallets, coppice::ref<paid> payments)
      : wallets_(std::move(wallets)), payments_(std::move(payments)) {}

  coppice::task<http::response> on(const http::request& r) {
    const std::string id = r.query.empty() ? "1" : r.query.begin()->first;
    if (r.path == "/publish") {
      auto asked = ask(payments_, paid{id}, 20s);
      const auto outcome = co_await asked;
      co_return response_for(outcome);
    }
    auto asked = ask(wallets_, action{r.path == "/pay" ? "ann" : id, r.path, id}, 20s);
    const auto outcome = co_await asked;
    co_return response_for(outcome);
  }

 private:
  static http::response response_for(const coppice::result<done>& outcome) {
    if (!outcome) return http::refusal(503, outcome.error().message());
    return {.body = "accepted\n"};
  }

  coppice::ref<action> wallets_;
  coppice::ref<paid> payments_;
};

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"wallets", "A service for the tests of the coppice command."};
  http::listener_options door{.address = {}};
  std::string mail = "subscription", group = "wallets";
  service.option("--listen", door.address, "where it listens");
  service.option("--mail", mail, "what `mail` is: subscription, queue or none");
  service.option("--group", group, "the id of the wallets");
  return service.run(argc, argv, [&](coppice::children& top) {
    auto wallets = top.keyed<wallet>({.id = group, .inbox = {.retry = {10ms, 10ms, 2}}});
    auto readers = top.add<reader>("reader");
    auto payments = top.topic<paid>("payments");
    top.subscribe("statistics", payments, readers);
    const coppice::queue_options spec{.id = "mail", .capacity = 32};
    if (mail == "subscription") top.subscribe(spec, payments, readers);
    if (mail == "queue") top.queue(spec, readers);
    if (door.address.empty()) return;
    top.subscribe_volatile("live", payments, readers);
    top.add<http::listener>("door", door, top.add<gate>("gate", wallets, payments));
  });
}
