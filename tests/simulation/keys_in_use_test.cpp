// SPDX-License-Identifier: BSD-3-Clause
// Passivation ends no actor that has something which would end with it.
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

enum class use : std::uint8_t {
  one_time_timer,
  watch,
  link,
  membership,
  registry_entry,
  socket,
  child,
  periodic_timer,
  nothing
};

struct acquire {
  std::string id = "k";
  use what = use::nothing;
  static constexpr auto key = &acquire::id;
};
/// Gives up what `acquire` has taken.
struct give_up {
  std::string id = "k";
  static constexpr auto key = &give_up::id;
};
struct bulletin {
  static constexpr std::string_view name = "in_use.bulletin";
  std::string topic = "news";
  static constexpr auto key = &bulletin::topic;
};
struct listing {
  static constexpr std::string_view name = "in_use.listing";
  std::string room = "hall";
  static constexpr auto key = &listing::room;
};
struct tick {};

class bystander : public actor<tick> {
 public:
  void on(const tick&) {}
};

struct surroundings {
  ref<tick> other{};
  channel_ref<bulletin> news{};
  registry_ref<listing> people{};
  ref<bulletin> direct{};  ///< the keyed actor's own address, which bypasses its group
  int stops = 0, bulletins = 0;
};

class tenant : public actor<acquire, give_up, bulletin, tick, ended, tcp::frame> {
 public:
  explicit tenant(surroundings* around) : around_(*around) { around_.direct = self(); }
  void stopping(const exit_reason&) { ++around_.stops; }
  void on(const acquire& a) {
    if (a.what == use::one_time_timer) send_after("timer", 1h, tick{});
    if (a.what == use::periodic_timer) send_every("timer", 500ms, tick{});
    if (a.what == use::watch) watch(around_.other);
    if (a.what == use::link) link(around_.other);
    if (a.what == use::membership) join(*this, around_.news, std::string{"news"});
    if (a.what == use::registry_entry) register_entry(*this, around_.people, listing{});
    if (a.what == use::child) spawn_child<bystander>(*this, {.id = "child"}).value();
    if (a.what == use::socket)
      tcp::connect(*this, {.address = testing::tcp_peer_options{}.address})
          .then([this](const result<tcp::socket>& opened) { socket_ = opened.value(); });
  }
  void on(const give_up&) {
    cancel("timer");
    unwatch(around_.other);
    unlink(around_.other);
    leave(*this, around_.news, std::string{"news"});
    unregister_entry(*this, around_.people, "hall");
    stop_child(*this, "child");
    if (socket_) socket_->close();
  }
  void on(const bulletin&) { ++around_.bulletins; }
  void on(const tick&) {}
  void on(const ended&) {}
  void on(const tcp::frame&) {}

 private:
  surroundings& around_;
  std::optional<tcp::socket> socket_;
};

/// One key, which is passivated after 2 s.
struct tenancy {
  explicit tenancy(use what) {
    run.run_until_idle();
    run.send(tenants, acquire{.what = what});
    run.run_until_idle();
  }

  testing::executor run;
  testing::tcp_server server{run.system(), {}};
  surroundings around;
  ref<acquire, give_up> tenants;
  supervised_tree tree{run.system(), "app", [this](children& top) {
                         around.other = top.add<bystander>("other");
                         around.news = top.channel<bulletin>("news");
                         around.people = top.add<registry<listing>>("people");
                         tenants =
                             top.keyed<tenant>({.id = "tenants", .passivate_after = 2s}, &around);
                       }};
};

void check_stays_while_it_has(use what) {
  tenancy t{what};
  t.run.advance(30s);
  CHECK(t.around.stops == 0);
  if (t.around.stops > 0) return;

  t.run.send(t.tenants, give_up{});
  t.run.advance(30s);
  CHECK(t.around.stops >= 1);
}

struct cart_state {
  bool has_expired = false;
};
struct fill_cart {
  std::string id = "k";
  std::chrono::milliseconds expires_after{0};
  static constexpr auto key = &fill_cart::id;
};
struct expiry {
  static constexpr std::string_view name = "in_use.expiry";
};
struct cart_counts {
  int expiries = 0, stops = 0;
};

class cart : public durable<cart_state, fill_cart, expiry, tick> {
 public:
  explicit cart(cart_counts* counts) : counts_(*counts) {}
  void started() { send_every(1min, tick{}); }
  void stopping(const exit_reason&) { ++counts_.stops; }
  void on(const fill_cart& f) { send_after(f.expires_after, expiry{}); }
  void on(const expiry&) {
    change().has_expired = true;
    ++counts_.expiries;
  }
  void on(const tick&) {}

 private:
  cart_counts& counts_;
};

/// The group passivates its actors after the default time of 10 minutes.
void check_cart_expires(std::chrono::milliseconds after) {
  cart_counts counts;
  testing::executor run;
  testing::memory_store store;
  store.connect(run);
  ref<fill_cart> carts;
  const supervised_tree tree{run.system(), "app",
                             [&](children& top) { carts = top.keyed<cart>("carts", &counts); }};
  run.run_until_idle();
  run.send(carts, fill_cart{.expires_after = after});
  run.advance(1h);
  CHECK(counts.expiries == 1);
  CHECK(counts.stops == 1);
}

}  // namespace

TEST_CASE("a key is not passivated until it gives up what would end with it") {
  SUBCASE("a one-time timer") { check_stays_while_it_has(use::one_time_timer); }
  SUBCASE("a watch") { check_stays_while_it_has(use::watch); }
  SUBCASE("a link") { check_stays_while_it_has(use::link); }
  SUBCASE("a membership") { check_stays_while_it_has(use::membership); }
  SUBCASE("a registry entry") { check_stays_while_it_has(use::registry_entry); }
  SUBCASE("a socket") { check_stays_while_it_has(use::socket); }
  SUBCASE("a child") { check_stays_while_it_has(use::child); }
}

TEST_CASE("a key with nothing, or with only a periodic timer, is passivated") {
  for (const use what : {use::nothing, use::periodic_timer}) {
    tenancy t{what};
    t.run.advance(5s);
    CHECK(t.around.stops == 1);
  }
}

TEST_CASE("a keyed member of a channel gets events that are rarer than its passivation") {
  tenancy t{use::membership};
  for (int i = 0; i < 10; ++i) {
    t.run.send(t.around.news, bulletin{});
    t.run.advance(10s);
  }
  CHECK(t.around.bulletins == 10);
}

TEST_CASE("a message to a key's own address counts as use, like one through its group") {
  tenancy t{use::nothing};
  for (int i = 0; i < 10; ++i) {
    t.run.send(t.around.direct, bulletin{});
    t.run.advance(1s);
  }
  CHECK(t.around.bulletins == 10);
  CHECK(t.around.stops == 0);
}

TEST_CASE("a durable actor's timer of 15 minutes fires, and the actor is passivated afterwards") {
  check_cart_expires(15min);
}

TEST_CASE("a durable actor's timer of 9 minutes fires, and the actor is passivated afterwards") {
  check_cart_expires(9min);
}
