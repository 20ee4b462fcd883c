// SPDX-License-Identifier: BSD-3-Clause
// A transfer made of a queue, an ask and an id, killed after each commit.
#include "queue_stage.hpp"

#include <set>

using namespace groups_tools;

namespace {

struct funds {
  int cents = 0;
  std::set<int> credited{};
};
struct transfer {
  static constexpr std::string_view name = "bank.transfer";
  std::string from, to;
  int id = 0, cents = 0;
  static constexpr auto key = &transfer::from;
  using reply = coppice::done;
};
struct credit {
  static constexpr std::string_view name = "bank.credit";
  std::string to;
  int id = 0, cents = 0;
  static constexpr auto key = &credit::to;
  using reply = funds;
};

class payer : public coppice::durable<funds, transfer> {
 public:
  explicit payer(coppice::ref<credit> payees) : payees_(std::move(payees)) {}
  coppice::task<coppice::result<coppice::done>> on(const transfer& t) {
    auto asked = ask(payees_, credit{t.to, t.id, t.cents}, 5s);  // may be asked twice
    auto credited = co_await asked;
    if (!credited) co_return coppice::retry_later(credited.error().message());
    change().cents -= t.cents;  // once: the queue's deliveries are deduplicated
    co_return coppice::done{};
  }

 private:
  coppice::ref<credit> payees_;
};

class payee : public coppice::durable<funds, credit> {
 public:
  funds on(const credit& c) {
    if (change().credited.insert(c.id).second) change().cents += c.cents;
    return {state().cents};
  }
};

coppice::ref<transfer> add_bank(coppice::children& top, coppice::ref<credit>& payees) {
  payees = top.keyed<payee>("payees");
  return top.queue("transfers", top.keyed<payer>("payers", payees));
}

struct running_bank : service {
  explicit running_bank(const coppice::store::table& left) {
    store.all = left;
    plant([this](coppice::children& top) { transfers = add_bank(top, payees); });
  }
  coppice::ref<transfer> transfers;
  coppice::ref<credit> payees;
};

}  // namespace

TEST_CASE(
    "an accepted transfer is credited and debited once, after whichever commit the kill comes") {
  running_bank first{{}};
  first.store.holds = true;
  first.run.send(first.transfers, transfer{"ann", "bob", 1, 5});
  int commits = 0;
  for (first.run.run_until_idle(); first.store.waiting() > 0; first.run.run_until_idle()) {
    first.store.write_next();
    ++commits;
    running_bank next{first.store.all};
    CHECK(next.run.ask(next.payees, credit{"bob"})->cents == 5);
    CHECK(next.store.all.all().at("s/payers/ann").value.ends_with("\x92\xfb\x90"));  // [-5, []]
  }
  CHECK(commits == 4);
}
