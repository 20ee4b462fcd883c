// SPDX-License-Identifier: BSD-3-Clause
// Messages and notices that concern all nodes, and builds that disagree about an event.
#include "three_trees.hpp"

#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/registry.hpp>

using namespace simulated_trees;

namespace {

struct invalidate {
  static constexpr std::string_view name = "every_node.invalidate";
  static constexpr bool to_all = true;
};
struct headline {
  static constexpr std::string_view name = "every_node.headline";
  std::string topic = "a";
  static constexpr auto key = &headline::topic;
};
using changed_headlines = registry_changed<headline>;

class cache : public actor<invalidate> {
 public:
  explicit cache(int* handled) : handled_(*handled) {}
  void on(const invalidate&) { ++handled_; }

 private:
  int& handled_;
};

class slow_reader : public actor<headline> {
 public:
  slow_reader(const channel_ref<headline>& news, int* handled) : handled_(*handled) {
    join(*this, news, std::string{"a"});
  }
  task<> on(const headline&) {
    if (++handled_ > 3) co_return;
    auto reading = pause(10s);
    co_await reading;
  }

 private:
  int& handled_;
};

class editor : public actor<changed_headlines> {
 public:
  editor(const registry_ref<headline>& all, std::vector<std::size_t>* added) : added_(*added) {
    register_entry(*this, all, headline{});
    follow_entries(*this, all, "a");
  }
  void on(const changed_headlines& change) { added_.push_back(change.added.size()); }

 private:
  std::vector<std::size_t>& added_;
};

template <bool ToAll>
struct parcel {
  static constexpr std::string_view name = ToAll ? "every_node.leaflet" : "every_node.parcel";
  static constexpr bool to_all = ToAll;
  std::string address, contents;
  static constexpr auto key = &parcel::address;
};
template <class Parcel>
class recipient : public actor<Parcel> {
 public:
  explicit recipient(int* handled) : handled_(*handled) {}
  void on(const Parcel&) { ++handled_; }

 private:
  int& handled_;
};

/// The backlog exceeds a mailbox's capacity by more than the whole reserve.
template <class Parcel, bool IsKeyed>
void check_backlog_for_late_host(bool is_client) {
  constexpr int small = 12'000, large = 600;
  int handled = 0;
  three_trees<ref<Parcel>> c{{.roles = {{"beta", {"host"}}}},
                             false,
                             [&](children& top, ref<Parcel>& to, std::size_t node) {
                               if (is_client && node == 0) return;
                               const group_options options{.id = "g", .role = "host"};
                               if constexpr (IsKeyed)
                                 to = top.keyed<recipient<Parcel>>(options, &handled);
                               else to = top.replicas<recipient<Parcel>>(options, &handled);
                             }};
  c.start();
  c.run.end(1, testing::crash::killed);
  c.run.advance(30s);
  const ref<Parcel> to =
      is_client ? ref<Parcel>{c.run[0].cluster().template group<Parcel>("/app/g")} : c.at[0];
  for (int i = 0; i < small + large; ++i) {
    c.send(0, to, Parcel{"a", std::string(i < small ? 5'000 : 500'000, 'x')});
    if (i % 100 == 0) c.run.advance(1ms);
  }
  c.run.start(1);
  c.run.advance(1min);
  CHECK(handled == small + large);
}

struct long_poll {
  static constexpr std::string_view name = "every_node.long_poll";
  using reply = done;
};
struct poll_holder : actor<long_poll> {
  void on(const long_poll&, reply_slot<done> slot) { held.push_back(std::move(slot)); }
  std::vector<reply_slot<done>> held;
};

struct from_to {
  std::string from, to;
};
struct to_from {
  std::string to, from;
};
template <class Parties, class Reply>
struct transfer {
  static constexpr std::string_view name = "every_node.transfer";
  Parties parties;
  using reply = Reply;
};
template <class Transfer>
struct bank : actor<Transfer> {
  typename Transfer::reply on(const Transfer&) { return {}; }
};

template <class Theirs>
std::string outcome_of_transfer() {
  using ours = transfer<from_to, from_to>;
  three_trees<int> c{{}, false, [](children& top, int&, std::size_t node) {
                       if (node == 1) top.add<bank<Theirs>>("bank");
                     }};
  c.start();
  const auto reply = c.ask(0, c.run[0].cluster().at<ours>("beta:/app/bank").value(), ours{});
  return reply ? "done" : reply.error().message();
}

}  // namespace

TEST_CASE("an event with `to_all` and a name reaches each replica of each node once") {
  int handled = 0;
  three_trees<ref<invalidate>> c{{}, false, [&](children& top, ref<invalidate>& all, std::size_t) {
                                   all =
                                       top.replicas<cache>({.id = "all", .replicas = 2}, &handled);
                                 }};
  c.start();
  c.send(0, c.at[0], invalidate{});
  c.run.advance(1s);
  CHECK(handled == 6);
  c.run.end(2, testing::crash::killed);
  c.run.start(2);
  c.send(2, c.at[2], invalidate{});  // before the node knows its peers
  c.run.advance(10s);
  CHECK(handled == 12);
}

TEST_CASE("a burst to a channel arrives whole at the slow members of all nodes") {
  constexpr int burst = 25'000;
  std::array<int, 3> handled{};
  three_trees<ref<headline>> c{{}, false, [&](children& top, ref<headline>& to, std::size_t node) {
                                 const auto news = top.channel<headline>("news");
                                 to = news;
                                 top.add<slow_reader>("reader", news, &handled.at(node));
                               }};
  c.start();
  c.run.run_on(0, [&c](testing::simulated_node& n) {
    for (int i = 0; i < burst; ++i) n.run().send(c.at[0], headline{});
  });
  c.run.advance(1min);
  for (const int each : handled) CHECK(each == burst);
}

TEST_CASE("all messages that have waited for a host reach it") {
  SUBCASE("keys") { check_backlog_for_late_host<parcel<false>, true>(false); }
  SUBCASE("one replica") { check_backlog_for_late_host<parcel<false>, false>(false); }
  SUBCASE("all replicas, from a client") { check_backlog_for_late_host<parcel<true>, false>(true); }
}

TEST_CASE("the only host of replicas takes the messages that are on their way when it stops") {
  using note = parcel<false>;
  for (auto uptime = 40ms; uptime <= 100ms; uptime += 5ms) {
    CAPTURE(uptime.count());
    int handled = 0;
    const auto build = [&handled](children& top, ref<note>& to, std::size_t) {
      to = top.replicas<recipient<note>>({.id = "g", .role = "host"}, &handled);
    };
    three_trees<ref<note>> c{
        {.network = {.delay = 10ms}, .roles = {{"beta", {"host"}}}}, false, build};
    c.start();
    c.run.shut_down(1);
    c.run.advance(5s);
    c.send(0, c.at[0], note{});
    c.run.start(1);
    c.run.advance(uptime);
    c.run.shut_down(1);
    c.run.advance(10s);
    c.run.start(1);
    c.run.advance(5s);
    CHECK(handled == 1);
  }
}

TEST_CASE("the first notice on a starting node has the entries of its peers") {
  std::array<std::vector<std::size_t>, 3> added;
  three_trees<int> c{{}, false, [&](children& top, int&, std::size_t node) {
                       top.add<editor>("editor", top.add<coppice::registry<headline>>("all"),
                                       &added.at(node));
                     }};
  c.start();
  c.run.end(2, testing::crash::killed);
  added[2].clear();
  c.run.start(2);
  c.run.advance(10s);
  CHECK(added[2] == std::vector<std::size_t>{3});
}

TEST_CASE("a program's requests at their limit do not lock out the updates of a registry") {
  std::array<std::vector<std::size_t>, 3> added;
  testing::simulation_options options;
  options.limits.pending_asks = 10;
  three_trees<registry_ref<headline>> c{
      options, false, [&](children& top, registry_ref<headline>& all, std::size_t node) {
        all = top.add<coppice::registry<headline>>("all");
        if (node != 1) return;
        top.add<poll_holder>("polls");
        top.add<editor>("editor", all, &added[1]);
      }};
  c.start();
  const auto polls = c.run[0].cluster().at<long_poll>("beta:/app/polls").value();
  std::vector<testing::executor::question<long_poll>> open;
  while (open.size() < 10) open.push_back(c.begin(0, polls, long_poll{}));
  REQUIRE(c.ask(0, polls, long_poll{}).error().code() == errc::limit);
  c.run[0].system().spawn<editor>({.id = "editor"}, c.at[0], &added[0]);
  c.run.advance(1s);
  CHECK(added[1] == std::vector<std::size_t>{1, 1});
}

TEST_CASE("nodes refuse an event if a field of it, or of its reply, has another position") {
  CHECK(outcome_of_transfer<transfer<from_to, from_to>>() == "done");
  CHECK(outcome_of_transfer<transfer<to_from, from_to>>().contains("`from` has moved"));
  CHECK(outcome_of_transfer<transfer<from_to, to_from>>().contains("the reply to"));
}
