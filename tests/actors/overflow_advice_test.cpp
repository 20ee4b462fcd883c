// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/postpone.hpp>

#include <doctest/doctest.h>

#include <string>

#include "tools.hpp"

using namespace coppice;

namespace {

struct entry {
  std::string text;
};
struct entries {};
struct count_entries {
  std::string text;
  using reply = entries;
};

class journal : public actor<entry, count_entries> {
 public:
  explicit journal(bool postpones) { postpone<entry, count_entries>(*this, postpones); }
  void on(const entry&) {}
  entries on(const count_entries&) { return {}; }
};

/// The text of the first dead letter of a flood. A refused request must get the same text.
std::string advice_for(const spawn_options& options, std::size_t bytes, bool postpones = false) {
  tools::observed seen;
  testing::executor run{1, {.watch = &seen}};
  const auto to = run.system().spawn<journal>(options, postpones);
  run.run_until_idle();
  while (seen.letters.empty()) {
    run.send(to, entry{std::string(bytes, 'x')});
    if (postpones) run.run_until_idle();
  }
  CHECK(seen.letters[0].why == dead_letter_reason::overflow);
  const error refused = run.ask(to, count_entries{std::string(bytes, 'x')}).error();
  CHECK(refused.code() == errc::overloaded);
  CHECK(refused.why()->what == seen.letters[0].text);
  return seen.letters[0].text;
}

bool mentions(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("a full mailbox recommends room and a larger capacity") {
  const std::string advice = advice_for({.id = "journal", .capacity = 3}, 0);
  CHECK(advice.starts_with("the mailbox is full: its `capacity` is reached"));
  CHECK(mentions(advice, "`room`"));
  CHECK(mentions(advice, "raise the receiver's `capacity`"));
}

TEST_CASE("a mailbox of the largest capacity does not recommend a larger one") {
  const std::string advice = advice_for({.id = "journal", .capacity = 60'000}, 0);
  CHECK(mentions(advice, "`room`"));
  CHECK(mentions(advice, "cannot be raised"));
}

TEST_CASE("a mailbox that is full of large messages names mailbox_bytes instead of capacity") {
  const std::string advice = advice_for({.id = "journal", .mailbox_bytes = 1 << 20}, 400'000);
  CHECK(mentions(advice, "`room`"));
  CHECK(mentions(advice, "`mailbox_bytes`"));
  CHECK_FALSE(mentions(advice, "`capacity`"));
}

TEST_CASE("too many postponed messages recommend room, which waits for them") {
  const std::string advice = advice_for({.id = "journal", .capacity = 3}, 0, true);
  CHECK(mentions(advice, "postponed"));
  CHECK(mentions(advice, "`room`"));
}
