// SPDX-License-Identifier: BSD-3-Clause
// Changes that cannot be committed or read again, and stored replies that cannot be read.
#include "queue_stage.hpp"

#include <coppice/runtime/queue/reminder.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <unordered_set>

using namespace groups_tools;
using namespace coppice;

namespace {

struct same_bucket {
  std::size_t operator()(int) const noexcept { return 0; }
};
struct diary_state {
  std::string notes;
  std::vector<std::optional<std::array<std::string, 5>>> slots;
  std::unordered_set<int, same_bucket> tags;
};
struct note {
  static constexpr std::string_view name = "diary.note";
  std::string owner = "ann";
  std::size_t bytes = 0, slots = 0;
  int tags = 0;
  bool saves = false, is_refused = false;
  static constexpr auto key = &note::owner;
  using reply = done;
};
struct diary_size {
  std::size_t value = 0;
};
struct get_size {
  std::string owner = "ann";
  static constexpr auto key = &get_size::owner;
  using reply = diary_size;
};

class diary : public durable<diary_state, note, get_size> {
 public:
  explicit diary(int* runs) : runs_(*runs) {}
  task<done> on(const note& event) {
    ++runs_;
    if (event.bytes > 0) change().notes.append(event.bytes, 'x');
    if (event.slots > 0) change().slots.resize(event.slots);
    for (int tag = 0; tag < event.tags; ++tag) change().tags.insert(tag);
    if (event.is_refused) remind_after(*this, "", 1h, note{});  // a reminder needs a name
    if (event.saves) {
      auto saved = commit(*this);
      co_await saved;
    }
    co_return done{};
  }
  diary_size on(const get_size&) { return {state().notes.size() + state().slots.size()}; }

 private:
  int& runs_;
};

constexpr std::size_t over_a_mebibyte = 1'100'000, minutes_of_a_year = 525'600;

struct diaries : service {
  diaries() { start(); }
  void start() {
    plant([this](children& top) { all = top.keyed<diary>("diaries", &runs); });
  }
  std::size_t size() { return run.ask(all, get_size{}, 10ms).value().value; }
  /// Sends the events at once, and returns the number of failures. The store refuses records above
  /// `max_bytes`, and commits only when the actor has nothing else to do.
  std::size_t burst(const std::vector<note>& events, std::size_t max_bytes = SIZE_MAX) {
    std::vector<testing::executor::question<note>> asked;
    asked.reserve(events.size());
    store.holds = true;
    for (const note& event : events) asked.push_back(run.begin_ask(all, event, 1min));
    for (run.run_until_idle(); store.waiting() > 0; run.run_until_idle()) {
      if (store.commits.front().what.bytes() > max_bytes) store.fail_next(errc::invalid);
      else store.write_next();
    }
    store.holds = false;
    std::size_t failures = 0;
    for (auto& one : asked) {
      REQUIRE(one.answered());
      failures += !one.take();
    }
    return failures;
  }

  int runs = 0;
  ref<note, get_size> all;
};

template <class Reply>
struct build_with : service {
  struct withdraw {
    static constexpr std::string_view name = "till.withdraw";
    int till = 1;
    static constexpr auto key = &withdraw::till;
    using reply = Reply;
  };
  struct nothing {};
  class till : public durable<nothing, withdraw> {
   public:
    Reply on(const withdraw&) {
      this->change();
      return {};
    }
  };

  /// The request always has the same id, so each but the first is a retry.
  result<Reply> ask(store::table& shared) {
    join_cluster();
    store.all = shared;
    ref<withdraw> tills;
    plant([&](children& top) { tills = top.keyed<till>("tills"); });
    auto reply = run.ask(tills, withdraw{});
    shared = store.all;
    return reply;
  }
};
struct receipt {
  int paid = 1, left = 2;
};
struct longer_receipt {
  int paid = 0, left = 0, fee = 3;
};
struct swapped_receipt {
  int left = 0, paid = 0;
};
struct timed_receipt {
  std::chrono::seconds paid{0};
};

}  // namespace

TEST_CASE("a change that exceeds a limit fails with limit at once, and the key stays readable") {
  note event;
  SUBCASE("of the encoded size") { event.bytes = over_a_mebibyte; }
  SUBCASE("of the decoded size") { event.slots = minutes_of_a_year; }
  SUBCASE("of hash collisions") { event.tags = 200; }
  for (const bool saves : {false, true}) {
    CAPTURE(saves);
    diaries s;
    event.saves = saves;
    REQUIRE(s.run.ask(s.all, note{.bytes = 1}));
    const auto reply = s.run.ask(s.all, event, 10ms);
    REQUIRE_FALSE(reply);
    CHECK(reply.error().code() == errc::limit);
    CHECK(reply.error().not_executed());
    CHECK(s.runs == 2);
    s.stop();
    s.start();
    CHECK(s.size() == 1);
  }
}

TEST_CASE("changes that are too large never park their key") {
  diaries s;
  for (int i = 0; i < 20; ++i) {
    CHECK(s.run.ask(s.all, note{.bytes = over_a_mebibyte}, 10ms).error().code() == errc::limit);
    s.run.send(s.all, note{.bytes = over_a_mebibyte});
  }
  CHECK(s.size() == 0);
}

TEST_CASE("a sparse state that an earlier release has committed can be read and shrunk") {
  diaries s;
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  to.unsigned_integer(1);
  to.text(detail::shape_of<diary_state>());
  diary_state sparse;
  sparse.slots.resize(minutes_of_a_year);
  detail::encode(to, sparse);
  s.store.all.write({"s/diaries/ann", 0, {reinterpret_cast<char*>(bytes.data()), bytes.size()}});
  CHECK(s.size() == minutes_of_a_year);
  CHECK(s.run.ask(s.all, note{.slots = 10}));
}

TEST_CASE("a commit that the store can never write fails only the event that caused it") {
  for (const bool saves : {false, true}) {
    CAPTURE(saves);
    diaries s;
    std::vector<note> events(30, note{.bytes = 1});
    for (const std::size_t i : {5, 6, 29}) events[i] = {.bytes = 5'000, .saves = saves};
    CHECK(s.burst(events, 4'096) == 3);
    CHECK(s.size() == 27);
    CHECK(s.runs <= 3 * 30);
  }
}

TEST_CASE("the handler runs of a burst with refused turns are linear in its length") {
  constexpr std::size_t length = 500;
  diaries s;
  std::size_t bytes = 0;
  SUBCASE("of changes") { bytes = 1; }
  SUBCASE("of reads that need version checks") {
    detail::durable_registry::of(detail::core_of(s.run.system())).is_store_shared = true;
  }
  std::vector<note> events(length, note{.bytes = bytes});
  for (std::size_t i = 9; i < length; i += 10) events[i].is_refused = true;
  CHECK(s.burst(events) == length / 10);
  CHECK(s.size() == bytes * (length - length / 10));
  CHECK(s.runs <= 2 * length);
}

TEST_CASE("a stored reply is never read with moved fields or as another type") {
  store::table all;
  REQUIRE(build_with<receipt>{}.ask(all));
  const longer_receipt longer = build_with<longer_receipt>{}.ask(all).value();
  CHECK(longer.left == 2);
  CHECK(longer.fee == 3);
  const auto swapped = build_with<swapped_receipt>{}.ask(all);
  REQUIRE_FALSE(swapped);
  CHECK(swapped.error().code() == errc::unanswered);
  CHECK(swapped.error().message().find("has moved") != std::string::npos);
  const auto retyped = build_with<timed_receipt>{}.ask(all);
  REQUIRE_FALSE(retyped);
  CHECK(retyped.error().code() == errc::unanswered);
}
