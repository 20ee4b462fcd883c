// SPDX-License-Identifier: BSD-3-Clause
// Accounts that transfer money to each other. No cent is lost or doubled, whatever is killed.
//
//     curl -X POST 'http://127.0.0.1:8080/transfer?id=7&from=ann&to=bo&cents=250'
//     curl 'http://127.0.0.1:8080/balance?account=bo'
//     curl 'http://127.0.0.1:8080/spending?account=ann'
#include <coppice/coppice.hpp>

#include <algorithm>
#include <charconv>

using namespace std::chrono_literals;
namespace http = coppice::http;

struct amount {
  std::int64_t cents = 0;
};

struct transfer {
  static constexpr std::string_view name = "bank.transfer";
  std::string id, from, to;
  std::int64_t cents = 0;
  static constexpr auto key = &transfer::from;
  static constexpr auto idempotency_key = &transfer::id;  // a repeat gets the first reply
  using reply = amount;  // the remaining balance
};

struct credit {
  static constexpr std::string_view name = "bank.credit";
  std::string to;
  std::int64_t cents = 0;
  static constexpr auto key = &credit::to;
  using reply = coppice::done;
};

struct transferred {
  static constexpr std::string_view name = "bank.transferred";
  std::string from, to;
  std::int64_t cents = 0;
  static constexpr auto key = &transferred::from;
  using reply = coppice::done;
};

struct fee_due {
  static constexpr std::string_view name = "bank.fee_due";
};

struct get_amount {
  static constexpr std::string_view name = "bank.get_amount";
  std::string account;
  static constexpr auto key = &get_amount::account;
  using reply = amount;
};

struct funds {
  std::int64_t cents = 10'000;  // the opening balance
};

class account : public coppice::durable<funds, transfer, credit, fee_due, get_amount> {
 public:
  account(coppice::ref<transferred> transfers, std::chrono::milliseconds fee_period)
      : transfers_(std::move(transfers)), fee_period_(fee_period) {}

  coppice::result<amount> on(const transfer& t) {
    if (t.cents > state().cents) return coppice::fail("not enough money");
    change().cents -= t.cents;  // the debit and both messages are one commit
    deliver(*this, accounts_, credit{t.to, t.cents});
    deliver(*this, transfers_, transferred{t.from, t.to, t.cents});
    return amount{state().cents};
  }
  coppice::done on(const credit& c) {  // applied exactly once
    change().cents += c.cents;
    return {};
  }

  void started() { remind_every(*this, "fee", fee_period_, fee_due{}); }
  void on(const fee_due&) { change().cents -= std::min<std::int64_t>(state().cents, 100); }

  amount on(const get_amount&) { return {state().cents}; }

 private:
  coppice::ref<credit> accounts_ = coppice::own_group<credit>(*this);
  coppice::ref<transferred> transfers_;
  std::chrono::milliseconds fee_period_;
};

// A stored subscriber: adds up what one account has sent, and counts each transfer once.
class spending : public coppice::durable<amount, transferred, get_amount> {
 public:
  coppice::done on(const transferred& t) {
    change().cents += t.cents;
    return {};
  }
  amount on(const get_amount&) { return state(); }
};

// A volatile subscriber: logs transfers on every node, and misses some during failures.
class ticker : public coppice::actor<transferred> {
 public:
  coppice::done on(const transferred& t) {
    log(*this, coppice::log_level::info, "transferred",
        {{"from", t.from}, {"to", t.to}, {"cents", t.cents}});
    return {};
  }
};

class gate : public coppice::reentrant_actor<http::request> {
 public:
  gate(coppice::ref<transfer, get_amount> accounts, coppice::ref<get_amount> totals)
      : accounts_(std::move(accounts)), totals_(std::move(totals)) {}

  coppice::task<coppice::result<http::response>> on(const http::request& r) {
    if (r.path == "/transfer" && r.method == "POST") {
      const transfer t{key(r, "id"), key(r, "from"), key(r, "to"), number(r, "cents")};
      if (t.id.empty() || t.from.empty() || t.to.empty() || t.cents < 1)
        co_return coppice::fail("a transfer needs id, from, to and a positive number of cents");
      auto asked = ask(accounts_, t, 10s);
      auto left = co_await asked;
      co_return respond(left);
    }
    if (r.path != "/balance" && r.path != "/spending")
      co_return http::refusal(404, "use POST /transfer, GET /balance or GET /spending");
    const get_amount question{key(r, "account")};
    if (question.account.empty()) co_return coppice::fail("account is missing");
    auto asked = r.path == "/balance" ? ask(accounts_, question, 10s) : ask(totals_, question, 10s);
    auto found = co_await asked;
    co_return respond(found);
  }

 private:
  /// Empty if the parameter is missing, or too long for a key.
  static std::string key(const http::request& r, const char* name) {
    const auto found = r.query.find(name);
    return found == r.query.end() || found->second.size() > 256 ? std::string{} : found->second;
  }
  /// 0 if the parameter is not a number.
  static std::int64_t number(const http::request& r, const char* name) {
    const std::string text = key(r, name);
    const char* const end = text.data() + text.size();
    std::int64_t n = 0;
    return std::from_chars(text.data(), end, n).ptr == end ? n : 0;
  }
  static coppice::result<http::response> respond(const coppice::result<amount>& a) {
    if (!a) return a.error();
    return http::response{.content_type = "text/plain", .body = std::to_string(a->cents) + '\n'};
  }

  coppice::ref<transfer, get_amount> accounts_;
  coppice::ref<get_amount> totals_;
};

int main(int argc, char** argv) {
  coppice::program bank{"bank", "Transfers money between accounts."};
  http::listener_options listener;
  std::uint64_t fee_ms = std::chrono::milliseconds{30 * 24h}.count();
  bank.option("--listen", listener.address, "where the API listens");
  bank.option("--fee-ms", fee_ms, "the time between two account fees", 10, fee_ms);
  return bank.run(argc, argv, [&](coppice::children& top) {
    const std::chrono::milliseconds fee_period(fee_ms);
    auto transfers = top.topic<transferred>("transfers");
    auto totals = top.keyed<spending>("totals");
    top.subscribe("statistics", transfers, totals);
    top.subscribe_volatile("live", transfers, top.add<ticker>("ticker"));

    auto accounts = top.keyed<account>("accounts", transfers, fee_period);
    auto gates = top.add<gate>("gate", accounts, totals);
    top.add<http::listener>({.id = "door", .backoff = {}}, listener, gates);
  });
}
