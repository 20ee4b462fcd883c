// SPDX-License-Identifier: BSD-3-Clause
// The pure parts of crash handling: the quarantine's rules, payload hashes and the file format.
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/runtime/crash/crash_registry_private.hpp>
#include <coppice/runtime/crash/quarantine_private.hpp>
#include <coppice/runtime/crash/raw_report_private.hpp>

#include <doctest/doctest.h>

#include <fstream>
#include <iterator>
#include <memory>
#include <unordered_map>

#include "folders.hpp"

using namespace coppice::detail;

namespace {

constexpr std::uint64_t own_build = 7;
constexpr tick second = 1'000, hour = 3'600 * second;

suspect bid_with(std::uint64_t payload) { return {"/lots", "vase", "bid", payload}; }

struct node_rules {
  std::uint32_t crash(const suspect& blamed, std::uint64_t place = 1,
                      std::uint64_t build = own_build) {
    CHECK(rules.merge({.id = ++last_id,
                       .build = build,
                       .at_ms = now + clock_error,
                       .signal = "SIGSEGV",
                       .blamed = blamed,
                       .place = place},
                      now, last_address));
    return last_id;
  }
  bool refuses(const suspect& x, tick after = 0) {
    rules.finish_trials(now += after);
    return rules.refusal_of(x, now, true) != nullptr;
  }
  bool refuses_at(quarantine::dynamic_child child, const suspect& x, tick after = 0) {
    rules.finish_trials(now += after);
    rules.note_dynamic(x.group);
    return rules.refusal_of(x, now, true, child) != nullptr;
  }

  quarantine rules{own_build, 0};
  tick now = 0, clock_error = 0;
  std::uint32_t last_id = 0;
  std::uint64_t last_address = 0;
};

struct order {
  std::string request{};
  std::unordered_map<int, std::vector<double>> lines{};
  static constexpr auto idempotency_key = &order::request;
};
struct opaque {
  std::shared_ptr<int> data;
};

template <class To, class From>
To as_received(const From& sent) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  encode(to, sent);
  reader from = bounded_reader({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  To received;
  REQUIRE(decode(from, received));
  return received;
}

}  // namespace

TEST_CASE("a message is refused for ten seconds after one crash, and until its release after two") {
  node_rules n;
  const std::uint32_t first = n.crash(bid_with(1));
  CHECK(n.refuses(bid_with(1), 9 * second));
  CHECK_FALSE(n.refuses(bid_with(3)));
  CHECK_FALSE(n.refuses({"/lots", "bowl", "bid", 1}));
  CHECK_FALSE(n.refuses(bid_with(1), second));
  n.crash(bid_with(1), 2);
  CHECK(n.refuses(bid_with(1), 1'000 * hour));
  const std::vector<death_report> stale = n.rules.reports();
  n.crash(bid_with(3));
  CHECK(n.rules.release(first) == 1);
  for (const death_report& r : stale) CHECK_FALSE(n.rules.merge(r, n.now));
  CHECK_FALSE(n.refuses(bid_with(1)));
  CHECK(n.refuses(bid_with(3)));
}

TEST_CASE(
    "crashes of another build, and of messages that cannot be told apart, refuse no message") {
  node_rules n;
  for (int i = 0; i < 2; ++i) {
    n.crash(bid_with(1), 1, own_build + 1);
    n.crash(bid_with(0));
  }
  CHECK_FALSE(n.refuses(bid_with(1)));
  CHECK_FALSE(n.refuses(bid_with(0)));
}

TEST_CASE("a type is refused only after five messages have crashed at one place within a minute") {
  node_rules spread, slow, n;
  for (std::uint64_t payload = 1; payload <= 5; ++payload) {
    CHECK_FALSE(n.refuses(bid_with(99), second));
    n.crash(bid_with(payload));
    spread.crash(bid_with(payload), payload);
    slow.now += 16 * second;
    slow.crash(bid_with(payload));
  }
  CHECK_FALSE(spread.refuses(bid_with(99)));
  CHECK_FALSE(slow.refuses(bid_with(99)));
  CHECK(n.refuses({"/lots", "bowl", "bid", 99}, 29 * second));
  CHECK_FALSE(n.refuses({"/lots", "vase", "look", 99}));

  CHECK_FALSE(n.refuses(bid_with(99), second));  // the trial
  CHECK(n.refuses(bid_with(99)));
  CHECK_FALSE(n.refuses(bid_with(99), second));
  CHECK_FALSE(n.refuses(bid_with(99)));
  n.crash(bid_with(6));
  CHECK(n.refuses(bid_with(99), 59 * second));
  CHECK_FALSE(n.refuses(bid_with(99), second));
}

TEST_CASE("reports from a clock that was ahead do not keep a type from being refused again") {
  node_rules n;
  for (const tick error : {2 * hour, tick{0}}) {
    n.clock_error = error;
    for (int i = 0; i < 5; ++i) n.crash(bid_with(n.last_id + 1));
    CHECK(n.refuses(bid_with(99)));
    CHECK_FALSE(n.refuses(bid_with(99), 30 * second));
    CHECK_FALSE(n.refuses(bid_with(99), second));
  }
}

TEST_CASE("an established child is refused only a request that has crashed a process") {
  node_rules n;
  n.last_address = 10;
  for (std::uint64_t payload = 1; payload <= 5; ++payload) n.crash(bid_with(payload));
  CHECK(n.refuses_at({10, true}, bid_with(5)));
  CHECK_FALSE(n.refuses_at({10, false}, bid_with(5)));
  CHECK_FALSE(n.refuses_at({10, true}, bid_with(99)));
  CHECK(n.refuses_at({11, false}, bid_with(99)));
}

TEST_CASE("no child becomes established through a crash during a refusal") {
  node_rules equal, different;
  for (std::uint64_t i = 1; i <= 8; ++i) {
    equal.last_address = different.last_address = i;
    equal.crash(bid_with(1));
    different.crash(bid_with(i));
    different.now += 6 * second;
  }
  CHECK_FALSE(equal.refuses_at({2}, bid_with(1)));
  CHECK(equal.refuses_at({3}, bid_with(1)));
  CHECK_FALSE(different.refuses_at({5}, bid_with(99)));
  CHECK(different.refuses_at({6}, bid_with(99)));
}

TEST_CASE("poison after a valid message crashes eleven processes in an hour, and then one hourly") {
  const auto crashes_within = [](tick time, tick wait) {
    node_rules n;
    n.last_address = 1;
    bool is_established_refused = false;
    while (n.now + wait + second < time) {
      const quarantine::dynamic_child faulty{++n.last_address};
      const suspect poison = bid_with(100 + n.last_id);
      if (!n.refuses_at(faulty, bid_with(1), second) && !n.refuses_at(faulty, poison, wait))
        n.crash(poison);
      is_established_refused = is_established_refused || n.refuses_at({1}, bid_with(1));
    }
    CHECK_FALSE(is_established_refused);
    return n.last_id;
  };
  for (const tick wait : {tick{0}, 20 * second, 140 * second})
    CHECK(crashes_within(hour, wait) == 11);
  CHECK(crashes_within(4 * hour, 0) == 14);
  CHECK(crashes_within(hour, 170 * second) == 21);  // too slow to be refused
}

TEST_CASE("a start is tried again after ten seconds, and then after an hour") {
  node_rules n;
  const suspect start{"/lots", "vase"};
  for (const tick delay : {10 * second, hour, 2 * hour}) {
    n.crash(start);
    CHECK(n.refuses(start, delay - 1));
    CHECK_FALSE(n.refuses(start, 1));
  }
  CHECK_FALSE(n.refuses(start, second));
  CHECK(n.rules.entries().empty());
}

TEST_CASE("reports are bounded, and those without a suspect end no quarantine") {
  node_rules n;
  for (int i = 0; i < 2; ++i) n.crash(bid_with(1));
  for (int i = 0; i < 150; ++i) n.crash({});
  CHECK(n.refuses(bid_with(1), hour));
  for (int i = 0; i < 150; ++i) n.crash(bid_with(3), 1, own_build + 1);
  CHECK(n.rules.reports().size() == 120);
  CHECK_FALSE(n.rules.merge({.id = 999, .actor = std::string(257, 'a')}, 0));
}

TEST_CASE("a peer's report has the age that the peer says") {
  crash_gossip news{.report = death_report{.id = 1, .at_ms = hour}, .report_age_ms = 3 * second};
  CHECK(age_of_report(as_received<crash_gossip>(news)) == 3 * second);
  news.report_age_ms = -hour;
  CHECK(age_of_report(news) == 0);
}

TEST_CASE("a payload's hash ignores its idempotency key and the order of its maps") {
  order a{"first"}, b{"second"};
  for (int i = 0; i < 50; ++i) a.lines[i] = b.lines[49 - i] = {1, 2};
  CHECK(payload_hash(a) == payload_hash(b));
  b.lines[7] = {2, 1};
  CHECK(payload_hash(a) != payload_hash(b));
  CHECK(payload_hash(opaque{}) == 0);
}

TEST_CASE("the crash file's format is fixed, and a truncated file is refused") {
  std::ifstream file{source_path("tests/store/golden/shop.alpha.crashes"), std::ios::binary};
  const std::string golden{std::istreambuf_iterator<char>{file}, {}};
  const std::vector<death_report> all = parse_crash_file(golden).value();
  REQUIRE(all.size() == 1);
  CHECK(headline_of(all[0]) ==
        "node alpha crashed with SIGABRT (std::terminate) in /lots/vase, key vase, handling bid");
  CHECK(all[0].blamed == bid_with(11));
  CHECK(std::tuple{all[0].id, all[0].build, all[0].at_ms, all[0].place, all[0].progress,
                   all[0].number} == std::tuple{0xabu, 7u, 1'000, 32u, 3, 2u});
  CHECK(address_text(all[0].frames.at(0)) == "libc.so.6+0x10");
  std::string with_empty_label = golden + '\xa0';
  ++with_empty_label[crash_file_header.size() + 1];  // the number of fields
  CHECK(format_crash_file(all) == with_empty_label);
  for (std::size_t size = 0; size < golden.size(); ++size)
    CHECK_FALSE(parse_crash_file(golden.substr(0, size)));
}

TEST_CASE("the largest report of a signal handler can be read") {
  const std::string endless(1'000, 'x');
  raw_report r;
  r.signal = r.detail = endless;
  for (culprit::text* const each : {&r.who.actor, &r.who.event, &r.who.group, &r.who.key})
    *each << endless;
  r.who.label << endless;
  for (raw_stack::frame& each : r.stack.all) each.module << endless;
  r.stack.size = r.stack.all.size();
  CHECK(parse_crash_file(r.encoded({endless}).view()).value().at(0).frames.size() == r.stack.size);
}
