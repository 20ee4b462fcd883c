// SPDX-License-Identifier: BSD-3-Clause
// Messages that one build has stored, and that a build with other events or keys finds.
#include "folders.hpp"
#include "shop.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <cstdlib>
#include <fstream>
#include <map>
#include <set>
#include <tuple>
#include <vector>

using namespace coppice;
using namespace shop;

namespace {

struct by_order {
  static constexpr std::string_view name = "shop.refund";
  std::string order, owner;
  static constexpr auto key = &by_order::order;
  using reply = done;
};
struct by_owner {
  static constexpr std::string_view name = "shop.refund";
  std::string order, owner;
  static constexpr auto key = &by_owner::owner;
  using reply = done;
};
struct unkeyed {
  static constexpr std::string_view name = "shop.refund";
  std::string order, owner;
  using reply = done;
};
struct retyped {
  static constexpr std::string_view name = "shop.refund";
  std::string order;
  std::vector<int> owner{};
  static constexpr auto key = &retyped::order;
  using reply = done;
};
/// Differs from `by_owner` in its name only.
struct purchase {
  static constexpr std::string_view name = "shop.purchase";
  std::string order, owner;
  static constexpr auto key = &purchase::owner;
  using reply = done;
};

/// Orders by the key of the actor that has applied them.
using orders = std::map<std::string, std::multiset<std::string>>;

struct books {
  orders applied{};
  bool is_open = true;
  std::set<std::string> postponed{};  ///< orders whose next delivery is not handled
};
struct total {
  int count = 0;
};

template <class E>
class book : public durable<total, E> {
 public:
  explicit book(books* all) : all_(*all) {}
  result<done> on(const E& event) {
    if (!all_.is_open || all_.postponed.erase(event.order))
      return retry_later("the books are closed");
    ++this->change().count;
    all_.applied[this->key()].insert(event.order);
    return done{};
  }

 private:
  books& all_;
};

template <class E>
class closed_desk : public actor<E> {
 public:
  result<done> on(const E&) { return retry_later("the desk is closed"); }
};

std::string order(int number) { return "order" + std::to_string(number); }

struct send_refunds {
  static constexpr std::string_view name = "shop.send_refunds";
  std::string clerk;
  int count = 0;
  static constexpr auto key = &send_refunds::clerk;
  using reply = done;
};
template <class E>
class clerk : public durable<total, send_refunds> {
 public:
  explicit clerk(ref<E> to) : to_(std::move(to)) {}
  done on(const send_refunds& r) {
    for (int i = 0; i < r.count; ++i) deliver(*this, to_, E{order(i), "ann"});
    return {};
  }

 private:
  ref<E> to_;
};

/// Handles an event a minute after it has arrived.
class delayed_book : public durable<total, by_owner, purchase> {
 public:
  explicit delayed_book(books* all) : all_(*all) {}
  done on(const purchase& p) {
    remind_after(*this, "refund", 1min, by_owner{p.order, "someone else"});
    return {};
  }
  done on(const by_owner& event) {
    all_.applied[key()].insert(event.order);
    return {};
  }

 private:
  books& all_;
};

constexpr int backlog = 100;
const retry_options quick{1s, 5s, 3};

orders all_under(const std::string& key, int count = backlog) {
  orders all;
  for (int i = 0; i < count; ++i) all[key].insert(order(i));
  return all;
}

struct upgrade : books, site {
  /// Leaves a backlog of `E` in the queue "refunds".
  template <class E>
  void fill(int count = backlog) {
    deploy([this](children& top) {
      entry<E>() = top.queue<E>({.id = "refunds", .retry = quick}, top.add<closed_desk<E>>("desk"));
    });
    for (int i = 0; i < count; ++i) REQUIRE(run.ask(entry<E>(), E{order(i), "ann"}));
    run.advance(10s);
  }
  template <class E>
  void consume() {
    deploy([this](children& top) {
      top.queue<E>({.id = "refunds", .retry = quick}, top.keyed<book<E>>("books", all()));
    });
    run.advance(30s);
  }
  /// The clerks deliver `E` to the ref that `receiver` returns.
  template <class E>
  void deploy_clerks(const std::function<ref<E>(children&)>& receiver) {
    deploy(
        [this, receiver](children& top) { clerks = top.keyed<clerk<E>>("clerks", receiver(top)); });
  }
  /// The process is killed before the receiver has adopted the rows.
  void leave_outbox_rows(int count) {
    REQUIRE(run.ask(clerks, send_refunds{"carl", count}));
    store.crash(run, *tree);
    tree.reset();
    REQUIRE(store.records().read({{}, 1, "o/", "o0"}).rows.size() == 1);
  }
  void retry(const std::string& id) {
    queue(id, verb::retry);
    run.advance(1min);
    CHECK(queue(id).dead == 0);
    CHECK(queue(id).waiting == 0);
  }
  books* all() { return this; }
  template <class E>
  ref<E>& entry() {
    return std::get<ref<E>>(entries);
  }

  std::tuple<ref<by_order>, ref<by_owner>, ref<unkeyed>, ref<purchase>> entries;
  ref<send_refunds> clerks;
};

}  // namespace

TEST_CASE_TEMPLATE("a message stored under another key is a dead letter, and its retry applies it",
                   Old, by_order, unkeyed) {
  upgrade s;
  s.fill<Old>();
  s.consume<by_owner>();
  CHECK(s.applied.empty());
  CHECK(s.queue("refunds").dead == backlog);
  CHECK(s.letters_say("refunds", "`key`"));
  for (int i = 0; i < backlog; i += 3) s.postponed.insert(order(i));  // others could overtake these
  s.retry("refunds");
  CHECK(s.applied == all_under("ann"));
}

TEST_CASE("without the check of stored keys, a changed key loses acknowledged messages") {
  upgrade s;
  detail::context_of(detail::core_of(s.run.system())).rules.check_stored_key = false;
  s.fill<by_order>();
  for (int i = 0; i < backlog / 2; ++i) s.postponed.insert(order(i));
  s.consume<by_owner>();
  CHECK(s.queue("refunds").dead + s.queue("refunds").waiting == 0);
  CHECK(s.applied["ann"].size() < backlog);
}

TEST_CASE("after a rollback, the dead letters of a changed key are applied under their first key") {
  upgrade s;
  s.fill<by_owner>();
  s.consume<by_order>();
  REQUIRE(s.queue("refunds").dead == backlog);
  SUBCASE("if they were not retried") { s.consume<by_owner>(); }
  SUBCASE("if a retry has given them the new key") {
    s.is_open = false;
    s.queue("refunds", verb::retry);
    s.consume<by_owner>();
    s.is_open = true;
  }
  s.retry("refunds");
  CHECK(s.applied == all_under("ann"));
}

TEST_CASE("messages whose key has been removed are delivered") {
  upgrade s;
  s.fill<by_order>();
  s.deploy([&s](children& top) {
    top.queue<unkeyed>("refunds", top.singleton<book<unkeyed>>("books", s.all()));
  });
  s.run.advance(1min);
  CHECK(s.applied == all_under("0"));
}

TEST_CASE("a plain consumer can be replaced by a keyed one while messages await a retry") {
  upgrade s;
  s.fill<by_owner>();
  s.consume<by_owner>();
  CHECK(s.applied == all_under("ann"));
}

TEST_CASE("a queue in front of a queue passes on a retried message under its new key") {
  upgrade s;
  s.fill<by_order>();
  s.deploy([&s](children& top) {
    const auto last = top.queue<by_owner>("last", top.keyed<book<by_owner>>("books", s.all()));
    top.queue<by_owner>("refunds", last);
  });
  s.run.advance(30s);
  CHECK(s.queue("refunds").dead == backlog);
  s.retry("refunds");
  CHECK(s.applied == all_under("ann"));
}

TEST_CASE("a queue whose id is reused for another event keeps the messages for their own build") {
  upgrade s;
  s.fill<by_owner>(5);
  s.consume<purchase>();
  CHECK(s.applied.empty());
  CHECK(s.waits_because("refunds", "stored as the event 'shop.refund', not 'shop.purchase'"));
  s.consume<by_owner>();
  CHECK(s.applied == all_under("ann", 5));
}

TEST_CASE("a subscription that has moved to another topic does not handle the old topic's events") {
  upgrade s;
  s.deploy([&s](children& top) {
    top.subscribe("billing", top.topic<purchase>("purchases"),
                  top.keyed<book<purchase>>("books", s.all()));
  });
  s.deploy([&s](children& top) {
    s.entry<purchase>() = top.topic<purchase>("purchases");
    s.entry<by_owner>() = top.topic<by_owner>("refunds");
    top.subscribe("billing", s.entry<by_owner>(), top.keyed<book<by_owner>>("books", s.all()));
  });
  REQUIRE(s.run.ask(s.entry<purchase>(), purchase{"bought", "bob"}));
  REQUIRE(s.run.ask(s.entry<by_owner>(), by_owner{order(0), "ann"}));
  s.run.advance(10s);
  CHECK(s.applied == all_under("ann", 1));
  CHECK(s.waits_because("billing", "'shop.purchase'"));
}

TEST_CASE("outbox rows that a later build adopts keep their event's name and key") {
  upgrade s;
  s.deploy_clerks<by_order>([](children& top) { return top.queue("refunds", ref<by_order>{}); });
  s.leave_outbox_rows(5);
  s.consume<purchase>();
  CHECK(s.waits_because("refunds", "'shop.refund'"));
  s.consume<by_owner>();
  s.queue("refunds", verb::retry);
  s.run.advance(10s);
  CHECK(s.applied == all_under("ann", 5));
}

TEST_CASE("a queue that has taken a group's id gets the events that were delivered to the group") {
  upgrade s;
  s.deploy_clerks<by_owner>(
      [&s](children& top) { return top.keyed<book<by_owner>>("refunds", s.all()); });
  s.leave_outbox_rows(5);
  REQUIRE(s.applied.empty());
  s.consume<by_owner>();
  CHECK(s.applied == all_under("ann", 5));
}

TEST_CASE("a delivered message whose key has changed reaches its new actor when it is retried") {
  const group_options spec{.id = "books", .inbox = {.retry = quick}};
  upgrade s;
  s.deploy_clerks<by_order>(
      [&](children& top) { return top.keyed<book<by_order>>(spec, s.all()); });
  s.leave_outbox_rows(5);
  s.deploy_clerks<by_owner>(
      [&](children& top) { return top.keyed<book<by_owner>>(spec, s.all()); });
  s.run.advance(1min);
  CHECK(s.applied.empty());
  CHECK(s.letters_say("books.inbox", "its `key` is 'ann' in this build"));
  s.retry("books.inbox");
  CHECK(s.applied == all_under("ann", 5));
}

TEST_CASE("a message that an inbox's receiver cannot take waits for a build that can") {
  const group_options spec{.id = "books", .inbox = {.retry = quick}};
  upgrade s;
  const auto first = [&](children& top) { return top.keyed<book<by_owner>>(spec, s.all()); };
  s.deploy_clerks<by_owner>(first);
  s.leave_outbox_rows(5);
  SUBCASE("it has no handler") {
    s.deploy_clerks<purchase>(
        [&](children& top) { return top.keyed<book<purchase>>(spec, s.all()); });
  }
  SUBCASE("a field has another type") {
    s.deploy([&](children& top) { top.keyed<book<retyped>>(spec, s.all()); });
  }
  s.run.advance(1min);
  CHECK(s.queue("books.inbox").waiting == 5);

  s.deploy_clerks<by_owner>(first);
  s.run.advance(10s);
  CHECK(s.applied == all_under("ann", 5));
}

TEST_CASE("a message that no build reads becomes a dead letter after its time to live") {
  upgrade s;
  s.fill<by_owner>(1);
  s.deploy([](children& top) {
    top.queue<purchase>({.id = "refunds", .retry = quick, .time_to_live = 2min},
                        top.add<closed_desk<purchase>>("desk"));
  });
  s.run.advance(1min);
  CHECK(s.queue("refunds").waiting == 1);
  s.run.advance(1min);
  CHECK(s.letters_say("refunds", "time to live"));
}

TEST_CASE("a keyed actor's reminder is kept while a singleton has its group's id") {
  const group_options spec{.id = "books", .inbox = {.retry = quick}};
  upgrade s;
  const auto keyed = [&](children& top) {
    s.entry<purchase>() = top.keyed<delayed_book>(spec, s.all());
  };
  s.deploy(keyed);
  REQUIRE(s.run.ask(s.entry<purchase>(), purchase{order(0), "ann"}));
  s.deploy([&](children& top) {
    top.singleton<delayed_book>({.id = "books", .inbox = spec.inbox}, s.all());
  });
  s.run.advance(2min);
  CHECK(s.letters_say("books.inbox", "belongs to the key 'ann'"));
  s.deploy(keyed);
  s.retry("books.inbox");
  CHECK(s.applied == all_under("ann", 1));
}

TEST_CASE("messages wait while the queue's node and the consumer's node disagree about the key") {
  books all;
  testing::memory_store store;
  bool is_upgraded = false;
  ref<by_order> refunds;
  ref<queue_question> office;
  std::optional<supervised_tree> trees[2];
  const auto build = [&]<class E>(children& top, bool has_queue) {
    const auto keyed = top.keyed<book<E>>({.id = "books", .role = "books"}, &all);
    return top.queue<E>({.id = "refunds", .role = "queue", .retry = quick},
                        has_queue ? ref<E>{keyed} : ref<E>{});
  };
  const auto start = [&](testing::simulated_node& n) {
    const bool has_queue = n.index() == 0;
    store.connect(n);
    if (has_queue) office = n.system().spawn<queue_office>({.id = "office"});
    trees[n.index()].emplace(n.system(), "shop", [&, has_queue](children& top) {
      if (has_queue && !is_upgraded) refunds = build.operator()<by_order>(top, true);
      else build.operator()<by_owner>(top, has_queue);
    });
    n.run().run_until_idle();
    n.plant(trees[n.index()]->root());
  };
  testing::simulation run{{.nodes = {"alpha", "beta"},
                           .on_start = start,
                           .on_end =
                               [&](testing::simulated_node& n) {
                                 if (n.index() == 0) {
                                   refunds = {};
                                   office = {};
                                 }
                                 trees[n.index()].reset();
                               },
                           .roles = {{"alpha", {"queue"}}, {"beta", {"books"}}}}};
  const auto ask = [&](const auto& to, auto event) {
    std::optional<testing::executor::question<decltype(event)>> asked;
    run.run_on(0, [&](testing::simulated_node& n) { asked = n.run().begin_ask(to, event, 10s); });
    REQUIRE(run.advance_until([&] { return asked->answered(); }, 10s));
    return asked->take().value();
  };
  run.start();
  REQUIRE(run.advance_until([&] { return run.all_up(); }, 10s));
  run.advance(2s);
  for (int i = 0; i < 20; ++i) ask(refunds, by_order{order(i), "ann"});
  run.advance(10s);
  CHECK(all.applied.empty());
  const detail::queue_report before = ask(office, queue_question{"refunds"});
  CHECK(before.waiting + before.in_hand == 20);

  is_upgraded = true;
  run.end(0, testing::crash::killed);
  run.start(0);
  run.advance(20s);
  CHECK(ask(office, queue_question{"refunds", verb::retry}).changed == 20);
  run.advance(10s);
  CHECK(all.applied == all_under("ann", 20));
}

TEST_CASE("the stored names of events keep their format and their meaning") {
  const std::string golden = source_path("tests/store/golden/named-rows.txt");
  const queue_options lasting{.id = "refunds", .retry = quick, .time_to_live = 24h * 3'650};
  upgrade s;
  if (const char* const again = ::secure_getenv("COPPICE_REGENERATE"); again && *again == '1') {
    s.deploy([&](children& top) {
      s.entry<by_owner>() = top.queue<by_owner>(lasting, top.add<closed_desk<by_owner>>("desk"));
    });
    REQUIRE(s.run.ask(s.entry<by_owner>(), by_owner{order(1), "ann"}));
    s.deploy_clerks<by_owner>([&](children& top) { return top.queue(lasting, ref<by_owner>{}); });
    s.leave_outbox_rows(1);
    const std::string record = "s/refunds/" + std::to_string(detail::partition_for("ann"));
    std::ofstream out{golden};
    for (const auto& [key, row] : s.store.records().all()) {
      if (!key.starts_with("o/") && key.find("/t/") == std::string::npos && key != record) continue;
      std::string hex;
      for (const unsigned char c : row.value) detail::append_hex(hex, c, 2);
      out << key << ' ' << hex << '\n';
    }
    return;
  }
  std::ifstream in{golden};
  for (std::string key, hex; in >> key >> hex;) {
    std::string value;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      value += static_cast<char>(detail::hex_in<unsigned>(hex.substr(i, 2)));
    s.store.records().write({key, 0, value});
  }
  s.consume<purchase>();
  CHECK(s.queue("refunds").waiting == 2);
  CHECK(s.waits_because("refunds", "'shop.refund'"));
  s.consume<by_owner>();
  CHECK(s.applied == all_under("ann", 2));
}

TEST_CASE("the schema entry that an earlier release chooses for its messages has no event name") {
  upgrade s;
  s.fill<by_owner>(1);
  const std::string record = s.store.records().read({"s/refunds/0"}).value;
  const std::string names = '#' + detail::schema_of<by_owner>().names;
  const std::size_t first = record.find(names), second = record.find(names, first + 1);
  REQUIRE(second != std::string::npos);
  CHECK(record.find("@shop.refund") == second + names.size() + 1);
}
