// SPDX-License-Identifier: BSD-3-Clause
// Two owners of a partition adopt the rows of another shard, with all requests in any order.
#include "golden_rows.hpp"
#include "planted_fault.hpp"

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/shards/adoption_notes_private.hpp>

#include <doctest/doctest.h>

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

using namespace coppice::detail;

namespace {

class two_owners {
 public:
  explicit two_owners(std::uint64_t seed) : random_(seed) {}

  /// Whether each row was enqueued once and in order, and nothing remains.
  bool play() {
    for (auto& each : owners_) restart(each);
    for (int step = 0; step < 200; ++step) {
      auto& one = owners_[random_() % 4 == 0 ? 1 : 0];
      if (random_() % 10 == 0) rows_.insert(sent_.emplace_back(std::to_string(1'000 + step)));
      if (random_() % 20 == 0) restart(one);
      act(one);
    }
    restart(owners_[0]);
    for (int step = 0; step < 2'000; ++step) act(owners_[0]);
    return stored_.queue == sent_ && rows_.empty() && stored_.notes.empty();
  }

 private:
  struct partition_record {
    int version = 0;
    std::vector<std::string> queue{};
    std::map<std::uint64_t, adoption_notes::note> notes{};
  };
  struct owner {
    adoption_notes notes;
    partition_record state;
    bool is_scanning = false;
  };
  using owner_ptr = std::shared_ptr<owner>;

  /// The requests of the previous incarnation stay in flight.
  void restart(owner_ptr& one) {
    one = std::make_shared<owner>(owner{adoption_notes{rules_}, stored_});
    for (const auto& [number, note] : stored_.notes) one->notes.load(note);
  }

  void act(owner_ptr& one) {
    now_ += 100;
    const std::uint64_t choice = random_() % 4;
    if (choice == 0) return scan(one);
    if (choice == 1) return commit(one);
    if (in_flight_.empty()) return;
    std::swap(in_flight_[random_() % in_flight_.size()], in_flight_.back());
    const std::function<void()> arrive = std::move(in_flight_.back());
    in_flight_.pop_back();
    arrive();
  }

  void scan(const owner_ptr& one) {
    if (!one->notes.may_scan(1) || std::exchange(one->is_scanning, true)) return;
    in_flight_.emplace_back([one, number = one->notes.begin_scan(1), page = rows_] {
      one->is_scanning = false;
      for (const std::string& row : page)
        if (one->notes.claim(row, 1)) one->state.queue.push_back(row);
      for (const auto& note : one->notes.end_scan(number)) one->state.notes[note.number] = note;
    });
  }

  void commit(owner_ptr& one) {
    if (one->state.version++ != stored_.version) return restart(one);
    stored_ = one->state;
    for (const adoption_notes::note& due : one->notes.take_deletions(now_))
      in_flight_.emplace_back([this, one, due] {
        if (random_() % 8 == 0) return one->notes.on_deletion_failed(due.number, now_);
        for (const std::string& row : due.rows.row_keys()) rows_.erase(row);
        one->notes.on_deleted(due.number);
        one->state.notes.erase(due.number);
      });
  }

  const fault_switches rules_ = planted_fault::rules();
  std::mt19937_64 random_;
  tick now_ = 0;
  std::vector<std::string> sent_;
  std::set<std::string> rows_;
  partition_record stored_;
  std::array<owner_ptr, 2> owners_;
  std::vector<std::function<void()>> in_flight_;
};

bool adoption_fails(std::uint64_t seed) { return !two_owners{seed}.play(); }

}  // namespace

TEST_CASE("each row of another shard is adopted once and in order") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) CHECK_MESSAGE(!adoption_fails(seed), seed);
}

TEST_CASE("a row is adopted twice unless its note applies to every scan that can return it") {
  CHECK(some_seed_fails_without(&fault_switches::skip_noted_rows, adoption_fails));
  CHECK(some_seed_fails_without(&fault_switches::scan_after_forgetting, adoption_fails));
}

TEST_CASE("an adoption note has the bytes of the golden file") {
  const fault_switches rules;
  adoption_notes notes{rules};
  const std::uint64_t scan = notes.begin_scan(1);
  REQUIRE(notes.claim("o/jobs/05/1/a", 1));
  REQUIRE(notes.claim("o/jobs/05/2/b", 1));
  coppice::store::table golden;
  golden_rows::load(golden, "adoption-note-row.txt");
  CHECK(row_value(notes.end_scan(scan).at(0).rows) ==
        golden.read({"q/jobs/5/n/0000000000000001"}).value);
}
