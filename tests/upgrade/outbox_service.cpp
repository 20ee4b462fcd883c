// SPDX-License-Identifier: BSD-3-Clause
// The service that outbox.py drives. It must compile against commit 9174f75 and the current tree.
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/single.hpp>

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

using namespace std::chrono_literals;
namespace http = coppice::http;

/// How often each payment has arrived, by route and payment: `deliver 7`.
struct account_state {
  std::map<std::string, int> arrived{};
  int payments = 0, ticks = 0;
};
struct get_account {
  static constexpr std::string_view name = "upgrade.get_account";
  std::string id;
  static constexpr auto key = &get_account::id;
  using reply = account_state;
};
struct receipt {
  int number = 0, fee = 0;
};
/// Reaches `to` by `deliver` and through a topic, and the payer by a reminder.
struct pay {
  static constexpr std::string_view name = "upgrade.pay";
  std::string id, request, to;
  std::unordered_map<std::string, std::string> tags;
  static constexpr auto key = &pay::id;
  static constexpr auto idempotency_key = &pay::request;
  using reply = receipt;
};
struct arrival {
  static constexpr std::string_view name = "upgrade.arrival";
  std::string id, what;
  static constexpr auto key = &arrival::id;
  using reply = coppice::done;
};
struct period_ended {
  static constexpr std::string_view name = "upgrade.period_ended";
};

/// While the working directory contains a file named `outage`, arrivals await a retry.
class account : public coppice::durable<account_state, get_account, pay, arrival, period_ended> {
 public:
  explicit account(coppice::ref<arrival> topic) : topic_(std::move(topic)) {}

  void started() { remind_every(*this, "tick", 1s, period_ended{}); }
  account_state on(const get_account&) { return state(); }
  receipt on(const pay& p) {
    deliver(*this, coppice::own_group<arrival>(*this), arrival{p.to, "deliver " + p.request});
    deliver(*this, topic_, arrival{p.to, "topic " + p.request});
    remind_after(*this, "r" + p.request, 500ms, arrival{p.id, "reminder " + p.request});
    return {++change().payments, -1};
  }
  coppice::result<coppice::done> on(const arrival& a) {
    if (std::filesystem::exists("outage")) return coppice::not_now("deferred by the test");
    ++change().arrived[a.what];
    return coppice::done{};
  }
  void on(const period_ended&) { ++change().ticks; }

 private:
  coppice::ref<arrival> topic_;
};

struct token {
  std::uint64_t term = 0;
};
struct get_token {
  static constexpr std::string_view name = "upgrade.get_token";
  static constexpr bool idempotent = true;
  using reply = token;
};
class job : public coppice::single_actor<get_token> {
 public:
  token on(const get_token&) { return {term()}; }
};

int main(int argc, char** argv) {
  coppice::program service{"outbox", "The service of the outbox upgrade test."};
  http::door_options door{.deadline = 90s};
  service.option("--door", door.address, "the HTTP listener's address");
  return service.run(argc, argv, [&door](coppice::children& top) {
    const coppice::backoff retry{200ms, 2s, 5};
    const auto payments = top.topic<arrival>("payments");
    const auto accounts = top.keyed<account>({.id = "accounts", .inbox = {.retry = retry}},
                                             coppice::ref<arrival>{payments});
    top.subscribe({.id = "credits", .retry = retry}, payments, accounts);
    http::routes api;
    api.post<pay>("/accounts/{id}/payments", accounts);
    api.get<get_account>("/accounts/{id}", accounts);
    api.get<get_token>("/token", top.single<job>("job"));
    top.add<http::door>({.id = "door", .backoff = {}}, door, top.add<http::router>("api", api));
  });
}
