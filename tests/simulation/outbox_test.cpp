// SPDX-License-Identifier: BSD-3-Clause
// Outboxes, reminders and topics on nodes that differ in roles, permissions, clocks or builds.
#include "planted_fault.hpp"

#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <array>
#include <numeric>
#include <ostream>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct credit {
  static constexpr std::string_view name = "outbox.credit";
  std::string account;
  int cents = 0;
  static constexpr auto key = &credit::account;
  using reply = done;
};
/// The same event in a newer build.
struct credit_with_fee {
  static constexpr std::string_view name = "outbox.credit";
  std::string account;
  int cents = 0, fee = 0;
  static constexpr auto key = &credit_with_fee::account;
  using reply = done;
};
struct freeze {
  static constexpr std::string_view name = "outbox.freeze";
  std::string account;
  int cents = 0;
  static constexpr auto key = &freeze::account;
  using reply = done;
};
struct pay {
  static constexpr std::string_view name = "outbox.pay";
  std::string payer, payee;
  int cents = 0;
  static constexpr auto key = &pay::payer;
  using reply = done;
};

struct amounts : std::vector<int> {
  using vector::vector;
};
std::ostream& operator<<(std::ostream& out, const amounts& all) {
  for (const int amount : all) out << amount << ' ';
  return out;
}
amounts from_1_to(std::size_t last) {
  amounts all(last);
  std::iota(all.begin(), all.end(), 1);
  return all;
}
amounts sorted(amounts all) {
  std::sort(all.begin(), all.end());
  return all;
}
template <class E>
int amount_in(const E& event) {
  if constexpr (requires { event.fee; }) return event.cents + event.fee;
  else return event.cents;
}

struct tally {
  int events = 0;
};

template <class E>
class payer : public durable<tally, pay> {
 public:
  explicit payer(ref<E> to) : to_(std::move(to)) {}
  done on(const pay& p) {
    E event{p.payee, p.cents};
    if constexpr (requires { event.fee; }) event.fee = 7;
    deliver(*this, to_, event);
    return {};
  }

 private:
  const ref<E> to_;
};

struct payment_due {
  static constexpr std::string_view name = "outbox.payment_due";
  std::int64_t at_ms = 0;
};
/// Sets a reminder for each payment, and lists how many milliseconds late it fires.
class scheduler : public durable<tally, pay, payment_due> {
 public:
  explicit scheduler(amounts* fired) : fired_(fired) {}
  done on(const pay&) {
    remind_after(*this, "due", 1min, payment_due{now_ms() + 60'000});
    return {};
  }
  void on(const payment_due& due) { fired_->push_back(static_cast<int>(now_ms() - due.at_ms)); }

 private:
  std::int64_t now_ms() const { return wall_time(*this).time_since_epoch() / 1ms; }

  amounts* const fired_;
};

/// Lists the amount of each event that it handles.
template <class E>
class account : public durable<tally, E> {
 public:
  explicit account(amounts* handled) : handled_(handled) {}
  done on(const E& event) {
    ++this->change().events;
    handled_->push_back(amount_in(event));
    return {};
  }

 private:
  amounts* const handled_;
};

template <class E>
class listener : public actor<E> {
 public:
  explicit listener(amounts* handled) : handled_(handled) {}
  done on(const E& event) {
    handled_->push_back(amount_in(event));
    return {};
  }

 private:
  amounts* const handled_;
};

/// Counts each event and refuses it, as an actor does whose backlog is full. Null: it hangs
/// instead.
class full_account : public durable<tally, credit> {
 public:
  full_account(int* refusals, errc code) : refusals_(refusals), code_(code) {}
  task<result<done>> on(const credit&) {
    auto waited = pause(refusals_ ? 1ms : 1h);
    co_await waited;
    ++*refusals_;
    durable_turns::persister_of(*this).refuse_turn(
        detail::error_access::refusal(error{code_, "on purpose"}));
    co_return done{};
  }

 private:
  int* const refusals_;
  const errc code_;
};

/// Three nodes. Each has the role of its name, and "left" and "right" also have the role "back".
class bank {
 public:
  static constexpr std::size_t front = 0, left = 1, right = 2;
  /// Returns the node's payers.
  using builder = std::function<ref<pay>(children&, testing::simulated_node&)>;

  explicit bank(builder build, std::vector<permission> allow = {})
      : build_(std::move(build)), run(options(std::move(allow))) {
    run.start();
    run.advance(3s);
    REQUIRE(run.all_up());
  }

  template <class E>
  result<typename E::reply> ask(std::size_t node, const ref<E>& to, const E& request) {
    std::optional<testing::executor::question<E>> asked;
    run.run_on(node,
               [&](testing::simulated_node& n) { asked = n.run().begin_ask(to, request, 5s); });
    auto& pending = asked.value();
    REQUIRE(run.advance_until([&] { return pending.answered(); }, 6s));
    return pending.take();
  }
  /// Pays the amounts from `first` to `last`, each to the account with its number.
  void pay_each(std::size_t node, int first, int last) {
    for (int cents = first; cents <= last; ++cents)
      REQUIRE(ask(node, payers_[node], pay{"ann", std::to_string(cents), cents}));
  }
  result<done> pay_to(const std::string& payee, int cents, const std::string& from = "ann") {
    return ask(front, payers_[front], pay{from, payee, cents});
  }
  void set_clock_by(std::size_t node, std::chrono::minutes step) {
    run.run_on(node, [step](testing::simulated_node& n) {
      n.run().wall_time(n.run().wall_time() + step);
    });
  }
  detail::queue_report queue(std::size_t node, const std::string& id,
                             detail::queue_call::verb what = detail::queue_call::verb::look) {
    return ask<queue_question>(node, offices_[node], {id, what}).value();
  }
  /// Returns as soon as the node's new process is ready.
  void restart(std::size_t node) {
    run.shut_down(node);
    REQUIRE(run.advance_until([&] { return !run[node].running(); }, 1min));
    run.start(node);
    REQUIRE(run.advance_until([&] { return unready_[node] == 0; }, 1min));
  }

 private:
  testing::simulation_options options(std::vector<permission> allow) {
    testing::simulation_options o{.seed = 1, .nodes = {"front", "left", "right"}};
    o.liveness = loopback_liveness;
    o.roles = {{"front", {"front"}}, {"left", {"left", "back"}}, {"right", {"right", "back"}}};
    o.allow = std::move(allow);
    o.on_readiness = [this](testing::simulated_node& n, bool is_ready) {
      unready_[n.index()] += is_ready ? -1 : 1;
    };
    o.is_ready = [this](testing::simulated_node& n) { return announces_ready[n.index()]; };
    o.on_start = [this](testing::simulated_node& n) {
      planted_fault::apply_to(n.system());
      store_.connect(n);
      offices_[n.index()] = n.system().spawn<queue_office>({.id = "office"});
      auto& tree = trees_[n.index()].emplace(
          n.system(), "bank", [this, &n](children& top) { payers_[n.index()] = build_(top, n); });
      n.run().run_until_idle();
      n.plant(tree.root());
    };
    o.on_end = [this](testing::simulated_node& n) {
      payers_[n.index()] = {};
      offices_[n.index()] = {};
      trees_[n.index()].reset();
    };
    return o;
  }

  const builder build_;
  testing::memory_store store_{{.max_latency = 2ms}};
  std::array<ref<pay>, 3> payers_;
  std::array<queue_office::address, 3> offices_;
  std::array<std::optional<supervised_tree>, 3> trees_;
  std::array<int, 3> unready_{};

 public:
  std::array<bool, 3> announces_ready{true, true, true};
  testing::simulation run;  ///< last, because its nodes use the other members
};

template <class E>
ref<pay> add_payers(children& top, const ref<E>& to) {
  return top.keyed<payer<E>>({.id = "payers", .role = "front"}, to);
}
template <class E>
ref<E> add_accounts(children& top, amounts* handled) {
  const inbox_options inbox{.retry = {100ms, 1s, 100}};
  return top.keyed<account<E>>({.id = "accounts", .role = "back", .inbox = inbox}, handled);
}
/// The payers run on "front", and the accounts on the two other nodes.
bank::builder transfers_into(amounts* handled) {
  return [handled](children& top, testing::simulated_node&) {
    return add_payers(top, add_accounts<credit>(top, handled));
  };
}

}  // namespace

TEST_CASE("a delivery reaches a group whose role the sender's node lacks") {
  std::array<amounts, 3> handled;
  bank nodes{[&](children& top, testing::simulated_node& n) {
    return add_payers(top, add_accounts<credit>(top, &handled[n.index()]));
  }};
  nodes.pay_each(bank::front, 1, 20);
  nodes.run.advance(10s);

  CHECK(handled[bank::front].empty());
  amounts all = handled[bank::left];
  all.insert(all.end(), handled[bank::right].begin(), handled[bank::right].end());
  CHECK(sorted(all) == from_1_to(20));
}

TEST_CASE("a delivery arrives although the sender's node notifies nobody and never returns") {
  amounts handled;
  bank nodes{transfers_into(&handled)};
  nodes.run.cut(bank::front, bank::left);
  nodes.run.cut(bank::front, bank::right);
  nodes.pay_each(bank::front, 1, 5);
  nodes.run.end(bank::front, testing::crash::powered_off);
  nodes.run.advance(10s);

  CHECK(sorted(handled) == from_1_to(5));
}

TEST_CASE("a delivery that is refused after a failover waits in its queue, and uses no attempt") {
  int refusals = 0;
  errc code = errc::limit;
  SUBCASE("a full backlog") {}
  SUBCASE("parked") { code = errc::parked; }
  SUBCASE("restarting") { code = errc::restarting; }
  SUBCASE("overloaded") { code = errc::overloaded; }
  bank nodes{[&](children& top, testing::simulated_node& n) {
    const auto accounts = top.keyed<full_account>(
        {.id = "accounts", .role = "back"}, n.index() == bank::left ? nullptr : &refusals, code);
    return add_payers(
        top, top.queue<credit>({.id = "credits", .role = "front", .retry = {1s, 1s, 1}}, accounts));
  }};
  nodes.pay_each(bank::front, 1, 10);
  nodes.run.advance(1s);
  nodes.run.end(bank::left, testing::crash::killed);
  nodes.run.advance(10s);

  CHECK(refusals > 50);
  CHECK(refusals < 300);
  CHECK(nodes.queue(bank::front, "credits").dead == 0);
}

TEST_CASE("a sender's counter keeps its deliveries in order when its clock is set back") {
  const auto arrivals = [](planted_fault::rule off) {
    const planted_fault planted{off};
    amounts handled;
    bank nodes{transfers_into(&handled)};
    for (const std::size_t node : {bank::left, bank::right}) nodes.run.stall(node, 1s);
    for (int cents = 1; cents <= 5; ++cents) {
      REQUIRE(nodes.pay_to("bob", cents));
      nodes.set_clock_by(bank::front, -1min);
    }
    nodes.run.advance(10s);
    return handled;
  };

  CHECK(arrivals(nullptr) == from_1_to(5));
  CHECK(arrivals(&detail::fault_switches::keep_outbox_counter) == amounts{5, 4, 3, 2, 1});
}

TEST_CASE("a reminder waits for its actor's clock when the clock of its inbox is ahead") {
  const auto early_firings = [](planted_fault::rule off) {
    const planted_fault planted{off};
    amounts fired;
    bank nodes{[&](children& top, testing::simulated_node&) -> ref<pay> {
      return top.keyed<scheduler>("schedulers", &fired);
    }};
    for (int i = 0; i < 12; ++i) REQUIRE(nodes.pay_to("bob", 0, std::to_string(i)));
    // One of the nodes has the partition for reminders, and not all actors.
    for (const std::size_t node : {bank::front, bank::left, bank::right}) {
      nodes.set_clock_by(node, 1h);
      nodes.run.advance(6s);
      nodes.set_clock_by(node, -1h);
    }
    nodes.run.advance(2min);
    REQUIRE(fired.size() == 12);
    return std::count_if(fired.begin(), fired.end(), [](int late_ms) { return late_ms < 0; });
  };

  CHECK(early_firings(nullptr) == 0);
  CHECK(early_firings(&detail::fault_switches::check_reminder_time) > 0);
}

TEST_CASE("a node may notify an inbox without a rule, so its deliveries do not wait for a poll") {
  amounts handled;
  bank nodes{transfers_into(&handled), {{{"back"}, {"/bank/accounts"}, {"outbox.credit"}}}};
  nodes.pay_each(bank::front, 1, 20);
  nodes.run.advance(10s);
  REQUIRE(sorted(handled) == from_1_to(20));

  for (int cents = 21; cents <= 30; ++cents) {
    nodes.pay_each(bank::front, cents, cents);
    CHECK(nodes.run.advance_until([&] { return handled.back() == cents; }, 100ms));
  }
}

TEST_CASE("a delivery between nodes is denied unless a rule names the event inside it") {
  amounts handled;
  bank nodes{transfers_into(&handled),
             {{{"back"}, {"/bank/accounts"}, {"outbox.freeze"}},
              {{"back"}, {"/bank/accounts.inbox/**"}, {"coppice.queue"}}}};
  nodes.pay_each(bank::front, 1, 20);
  nodes.run.advance(3min);

  // An account on the node of its inbox's partition needs no permission.
  const auto letters =
      nodes.queue(bank::left, "accounts.inbox", detail::queue_call::verb::letters).letters;
  REQUIRE_FALSE(letters.empty());
  CHECK(handled.size() + letters.size() == 20);
  for (const detail::queue_letter& letter : letters)
    CHECK(static_cast<errc>(letter.causes.back().code) == errc::denied);
}

TEST_CASE("a delivery waits while the receiver's build lacks its event") {
  amounts handled;
  bank nodes{[&](children& top, testing::simulated_node& n) -> ref<pay> {
    if (n.index() == bank::front || n.life() > 1)
      return add_payers(top, add_accounts<credit>(top, &handled));
    add_accounts<freeze>(top, &handled);
    return {};
  }};
  nodes.pay_each(bank::front, 1, 20);
  nodes.run.advance(20s);
  REQUIRE(handled.empty());

  nodes.restart(bank::left);
  nodes.run.advance(5s);
  nodes.restart(bank::right);
  nodes.run.advance(10s);

  CHECK(nodes.queue(bank::left, "accounts.inbox").dead == 0);
  CHECK(sorted(handled) == from_1_to(20));
}

TEST_CASE(
    "a subscription that a rolling upgrade adds gets all that is published once it is ready") {
  amounts mailed, audited;
  bank nodes{[&](children& top, testing::simulated_node& n) {
    const auto credits = top.topic<credit>({.id = "credits", .role = "front"});
    top.subscribe("mail", credits, top.add<listener<credit>>("mailer", &mailed));
    if (n.life() > 1)
      top.subscribe("audit", credits, top.add<listener<credit>>("auditor", &audited));
    return add_payers(top, credits);
  }};
  // The topic's partitions stay on the old build, and keep their lists of subscriptions fresh.
  nodes.run.shut_down(bank::left);
  REQUIRE(nodes.run.advance_until([&] { return !nodes.run[bank::left].running(); }, 1min));
  nodes.pay_each(bank::front, 1, 20);
  nodes.run.advance(200ms);

  nodes.restart(bank::left);
  nodes.pay_each(bank::front, 1, 40);
  nodes.restart(bank::right);
  nodes.pay_each(bank::front, 41, 60);
  nodes.run.advance(10s);

  CHECK(sorted(audited) == from_1_to(60));
  CHECK(mailed.size() == 80);
}

TEST_CASE("a volatile subscription receives each message on every node, also after a restart") {
  std::array<amounts, 3> heard;
  bank nodes{[&](children& top, testing::simulated_node& n) {
    const auto credits = top.topic<credit>("credits");
    top.subscribe_volatile("live", credits, top.add<listener<credit>>("screen", &heard[n.index()]));
    return add_payers(top, credits);
  }};
  nodes.pay_each(bank::front, 1, 20);
  nodes.run.advance(5s);
  nodes.restart(bank::left);
  nodes.run.advance(5s);
  nodes.pay_each(bank::front, 21, 40);
  nodes.run.advance(5s);

  for (const amounts& on_node : heard) CHECK(sorted(on_node) == from_1_to(40));
}

TEST_CASE("an appended field passes through a topic whose build does not know it") {
  amounts handled;
  const auto add_topic = [&handled]<class E>(children& top, std::type_identity<E>) {
    const auto credits = top.topic<E>({.id = "credits", .role = "left"});
    top.subscribe({.id = "ledger", .role = "left"}, credits,
                  top.replicas<listener<E>>({.id = "clerks", .role = "right"}, &handled));
    return credits;
  };
  std::optional<ref<credit_with_fee>> topic;
  bank nodes{[&](children& top, testing::simulated_node& n) {
    if (n.index() == bank::left)
      return add_payers(top, add_topic(top, std::type_identity<credit>{}));
    const auto credits = add_topic(top, std::type_identity<credit_with_fee>{});
    if (n.index() == bank::front) topic = credits;
    return add_payers(top, credits);
  }};

  CHECK(nodes.ask(bank::front, topic.value(), {"bob", 100, 7}));
  nodes.run.run_on(bank::front, [&](testing::simulated_node& n) {
    n.run().send(topic.value(), credit_with_fee{"bob", 200, 7});
  });
  topic.reset();
  nodes.pay_each(bank::front, 300, 300);
  nodes.run.advance(10s);

  CHECK(sorted(handled) == amounts{107, 207, 307});
}

TEST_CASE("a node that adds a group just as it becomes ready takes its partitions back") {
  amounts handled;
  supervisor_ref root;
  ref<detail::get_group_state> partitions;
  bank nodes{[&](children& top, testing::simulated_node& n) {
    const ref<credit> queue = top.queue("credits", top.add<listener<credit>>("listener", &handled));
    if (n.index() == bank::left) {
      root = top.self();
      partitions = detail_ref::make<ref<detail::get_group_state>>(detail_ref::get(queue));
    }
    return add_payers(top, queue);
  }};
  const auto served = [&] { return nodes.ask(bank::left, partitions, {}).value().copies; };
  nodes.announces_ready[bank::left] = false;
  nodes.run.advance(3s);
  CHECK(served() == 0);

  nodes.announces_ready[bank::left] = true;
  nodes.run.run_on(bank::left, [&](testing::simulated_node& n) {
    n.run().send(root, start_supervisor({.id = "late"}, [&handled](children& late) {
                   late.replicas<listener<credit>>({.id = "pool"}, &handled);
                 }));
    n.run().run_until_idle();
  });
  nodes.run.advance(3s);
  CHECK(served() > 0);
  root = {};  // before the node's system ends
  partitions = {};
}
