// SPDX-License-Identifier: BSD-3-Clause
// Builds with different versions take turns on one store, whose catalog follows them.
#include "folders.hpp"
#include "shop.hpp"

#include <coppice/runtime/catalog/deployment_check_private.hpp>
#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/catalog/rollout_gate_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/reminder.hpp>

#include <algorithm>
#include <fstream>

using namespace coppice;
using namespace shop;

namespace {

struct euros {
  int amount = 0;
};
struct cents {
  int amount = 0;
  static constexpr int schema_version = 2;
  using previous_version = euros;
  static cents upgrade(const euros& x) {
    if (x.amount < 0) throw std::range_error{"it is negative"};
    return {100 * x.amount};
  }
  static euros downgrade(const cents& x) { return {x.amount / 100}; }
};
struct only_cents {
  int amount = 0;
  static constexpr int schema_version = 2;
  using previous_version = void;
};

template <class Money>
struct credit {
  static constexpr std::string_view name = "shop.credit";
  std::string owner;
  Money sum{};
  static constexpr auto key = &credit::owner;
  using reply = done;
};
template <class Money>
struct deposit {
  static constexpr std::string_view name = "shop.deposit";
  std::string owner;
  Money sum{};
  std::string request{};
  bool is_hourly = false;
  static constexpr auto key = &deposit::owner;
  static constexpr auto idempotency_key = &deposit::request;
  using reply = Money;
};

template <class Money>
class purse : public durable<Money, credit<Money>, deposit<Money>> {
 public:
  explicit purse(int* starts) { ++*starts; }
  done on(const credit<Money>& c) {
    this->change().amount += c.sum.amount;
    return {};
  }
  Money on(const deposit<Money>& d) {
    if (d.is_hourly) remind_every(*this, "hourly", 1h, credit<Money>{d.owner, d.sum});
    else if (d.sum.amount != 0) this->change().amount += d.sum.amount;
    return this->state();
  }
};

bool mentions(const std::set<std::string>& all, std::string_view part) {
  return std::ranges::any_of(
      all, [&](const std::string& x) { return x.find(part) != std::string::npos; });
}

struct purses : site {
  template <class Money>
  detail::build_description start() {
    deploy([this](children& top) {
      const auto all = top.keyed<purse<Money>>("purses", &starts);
      group = all;
      credits = top.queue<credit<Money>>({.id = "credits", .time_to_live = 24h * 3'650}, all);
    });
    return detail::describe_build(detail::core_of(run.system()));
  }
  template <class E>
  result<typename E::reply> ask(const ref<>& to, E event) {
    return run.ask(detail_ref::make<ref<E>>(detail_ref::get(to)), std::move(event));
  }
  template <class Money>
  int pay(const std::string& owner, int amount, const std::string& request = {}) {
    return ask(group, deposit<Money>{owner, {amount}, request}).value().amount;
  }
  /// A state, a reply, a reminder and a queued message.
  template <class Money>
  void store_one_of_each(int amount) {
    pay<Money>("ann", amount, "first");
    REQUIRE(ask(group, deposit<Money>{"bob", {amount}, {}, true}));
    queue("credits", verb::pause);
    REQUIRE(ask(credits, credit<Money>{"cy", {amount}}));
  }
  template <class Money>
  void check_one_of_each(int amount) {
    CHECK(pay<Money>("ann", amount, "first") == amount);
    CHECK_FALSE(ask(group, deposit<Money>{"ann", {amount}, "first", true}));
    queue("credits", verb::resume);
    run.advance(61min);
    for (const char* owner : {"ann", "bob", "cy"}) CHECK(pay<Money>(owner, 0) == amount);
  }

  detail::catalog_scan finished(detail::catalog_scan scan) {
    while (const auto question = scan.question()) scan.take(store.records().read(*question));
    return scan;
  }
  detail::deployment_findings check(const detail::build_description& running,
                                    const detail::build_description& next) {
    return check_deployment(detail::planned_deployment{
        finished(detail::catalog_scan::sample()).census().summary(), {running}, {next}});
  }
  detail::converted_page migrate() {
    detail::converted_page sum;
    do {
      const auto page = run.ask(editor, detail::convert_records{"purses", sum.next}, 1min).value();
      sum.converted += page.converted;
      sum.failures.insert(sum.failures.end(), page.failures.begin(), page.failures.end());
      sum.next = page.next;
    } while (!sum.next.empty());
    while (!run.ask(editor, detail::refresh_catalog{"purses"}).value().is_done) continue;
    return sum;
  }

  int starts = 0;
  ref<> group, credits;
  detail::record_editor editor = detail::start_record_editor(run.system());
};

template <class Money>
detail::build_description build_of() {
  return purses{}.start<Money>();
}

struct touch {
  int id = 0;
  static constexpr auto key = &touch::id;
  using reply = done;
};
template <class State>
struct toucher : durable<State, touch> {
  done on(const touch&) {
    ++this->change().amount;
    return {};
  }
};
template <class State>
result<done> touch_with(site& s) {
  ref<touch> all;
  s.deploy([&all](children& top) { all = top.keyed<toucher<State>>("all"); });
  return s.run.ask(all, touch{});
}
struct with_errors {
  int amount = 0, errors = 7;
};
struct with_doors {
  int amount = 0, doors = 0;
};

}  // namespace

TEST_CASE("states, replies, reminders and messages are upgraded, and then need no old type") {
  purses s;
  const auto first = s.start<euros>(), last = build_of<only_cents>();
  s.store_one_of_each<euros>(3);
  CHECK(s.finished(detail::catalog_scan::everything()).missing_rows().empty());
  for (const char* what : {"state of", "replies to", "requests", "reminders", "messages"})
    CHECK(mentions(s.check(first, last).unreadable, what));
  CHECK(mentions(s.check(first, last).prevents_rollback, "state of 'purses'"));
  CHECK(mentions(s.check(first, {}).unserved, "'credits'"));
  CHECK(s.check(last, last).unreadable.empty());  // the outage exists already

  s.start<cents>();
  s.check_one_of_each<cents>(300);
  s.migrate();
  const auto second = build_of<cents>();
  CHECK(mentions(s.check(second, second).old_versions, "idempotency keys"));
  s.run.advance(25h);
  CHECK(mentions(s.check(second, second).old_versions, "can be deleted"));
  CHECK(s.check(second, last).unreadable.empty());
}

TEST_CASE("stored versions and the catalog keep their format, and the previous build reads them") {
  const std::string golden = source_path("tests/store/golden/versioned-rows.txt");
  if (const char* const again = ::secure_getenv("COPPICE_REGENERATE"); again && *again == '1') {
    purses s;
    REQUIRE(touch_with<with_errors>(s));
    REQUIRE(touch_with<euros>(s));
    s.store.records().write(
        {"k/%builds/alpha", 0, detail::row_value(detail::build_history{{{1, 2}}})});
    s.start<cents>();
    s.store_one_of_each<cents>(350);
    s.stop();
    std::ofstream out{golden};
    for (const auto& [key, row] : s.store.records().all()) {
      std::string hex;
      for (const unsigned char c : row.value) detail::append_hex(hex, c, 2);
      const bool is_empty_partition = key.starts_with("s/credits/") &&
                                      key.substr(10) != std::to_string(detail::partition_for("cy"));
      if (!is_empty_partition && key.find(".inbox/") == std::string::npos &&
          key.find("/r/") == std::string::npos)
        out << key << ' ' << hex << '\n';
    }
  }
  purses s;
  std::ifstream in{golden};
  for (std::string key, hex; in >> key >> hex;) {
    std::string value;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      value += static_cast<char>(detail::hex_in<unsigned>(hex.substr(i, 2)));
    s.store.records().write({key, 0, value});
  }
  const auto scan = s.finished(detail::catalog_scan::everything());
  CHECK(scan.missing_rows().empty());
  for (const auto& known : scan.census().registered())
    CHECK(s.store.records().all().contains(known.second.as_row().key));
  detail::build_history history;
  detail::read_value(s.store.records().read({"k/%builds/alpha"}).value, history);
  CHECK(history.has_fingerprint(2));
  CHECK_FALSE(touch_with<with_doors>(s));
  SUBCASE("the build that wrote them") {
    s.start<cents>();
    s.check_one_of_each<cents>(350);
  }
  SUBCASE("the previous one") {
    s.start<euros>();
    s.check_one_of_each<euros>(3);
  }
}

TEST_CASE("a schema is registered by its first write, and not again") {
  purses s;
  s.start<cents>();
  const auto rows = [&s] { return s.store.records().read({{}, 100, "k/a", "k0"}).rows; };
  s.pay<cents>("ann", 0);
  CHECK(rows().empty());
  s.pay<cents>("ann", 1);
  REQUIRE(rows().size() == 1);
  const std::uint64_t version = s.store.records().read({rows()[0].key}).version;
  s.pay<cents>("bob", 1);
  CHECK(s.store.records().read({rows()[0].key}).version == version);
}

TEST_CASE("a migration starts no actor, and keeps a record whose conversion throws") {
  purses s;
  s.start<euros>();
  for (int i = 0; i < 600; ++i) s.pay<euros>(std::to_string(i), 1);
  s.pay<euros>("zoe", -1);  // beyond the rows that a check reads
  const auto second = s.start<cents>(), last = build_of<only_cents>();
  const std::string before = s.store.records().read({"s/purses/zoe"}).value;
  s.starts = 0;
  const detail::converted_page outcome = s.migrate();
  CHECK(outcome.converted == 600);
  REQUIRE(outcome.failures.size() == 1);
  CHECK(outcome.failures[0].second.ends_with("it is negative"));
  CHECK(s.starts == 0);
  CHECK(s.store.records().read({"s/purses/zoe"}).value == before);
  CHECK_FALSE(s.check(second, last).unreadable.empty());
  CHECK_FALSE(s.ask(s.group, deposit<cents>{"zoe"}));
  REQUIRE(s.run.ask(s.editor, detail::erase_record{"purses", "zoe"}));
  detail::reload_actor(detail::core_of(s.run.system()), "purses", "zoe");
  s.run.advance(1s);
  CHECK(s.starts == 2);  // without a message, as a singleton needs it
  CHECK(s.migrate().converted == 0);
  CHECK(s.check(second, last).unreadable.empty());
}

TEST_CASE("commits that race with a migration are applied once") {
  purses s;
  s.start<euros>();
  for (int i = 0; i < 40; ++i) s.pay<euros>(std::to_string(i), 1);
  s.start<cents>();
  for (int i = 0; i < 40; i += 2) s.pay<cents>(std::to_string(i), 0);
  s.store.lose_one_reply_in(4);
  s.run.send(s.editor, detail::convert_records{"purses"});
  for (int i = 0; i < 40; ++i) CHECK(s.pay<cents>(std::to_string(i), 5) == 105);
}

TEST_CASE("erasing a record removes its reminders, and its active actor forgets the state") {
  purses s;
  s.start<euros>();
  s.store_one_of_each<euros>(3);
  s.pay<euros>("bob", 1);
  REQUIRE(s.run.ask(s.editor, detail::erase_record{"purses", "bob"}));
  detail::reload_actor(detail::core_of(s.run.system()), "purses", "bob");
  CHECK(s.pay<euros>("bob", 0) == 0);
  REQUIRE(s.run.ask(s.editor, detail::erase_record{"purses", "ann"}));
  const auto to = detail_ref::make<ref<credit<euros>>>(detail_ref::get(s.group));
  for (int i = 0; i < 3; ++i) s.run.send(to, credit<euros>{"ann", {10}});
  detail::reload_actor(detail::core_of(s.run.system()), "purses", "ann");
  CHECK(s.pay<euros>("ann", 0) == 30);  // its mailbox is kept
  CHECK(s.store.records().read({{}, 1, "w/", "w0"}).rows.empty());
  CHECK(s.run.ask(s.editor, detail::erase_record{"purses", "bob"}).error().code() ==
        errc::not_found);
}

TEST_CASE("a new field does not get the value of a removed one, but a renamed field does") {
  site s;
  REQUIRE(touch_with<with_errors>(s));
  REQUIRE(touch_with<euros>(s));
  CHECK(touch_with<with_doors>(s).error().message().find("`doors` would get") != std::string::npos);
  const auto editor = detail::start_record_editor(s.run.system());
  CHECK(s.run.ask(editor, detail::convert_records{"all"}).value().failures.size() == 1);
  REQUIRE(touch_with<with_errors>(s));
  CHECK(touch_with<with_doors>(s));
}
