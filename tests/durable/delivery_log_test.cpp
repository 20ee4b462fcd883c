// SPDX-License-Identifier: BSD-3-Clause
// A partition's ledger against its consumers' logs, with deliveries that are lost, late or
// repeated.
#include <coppice/runtime/durable/detail/delivery_log.hpp>
#include <coppice/runtime/queue/detail/delivery_ledger.hpp>

#include <doctest/doctest.h>

#include <map>
#include <random>

using namespace coppice::detail;

namespace {

class delivery_model {
 public:
  delivery_model(unsigned seed, consumer_scope scope) : random_(seed), scope_(scope) {}

  void step() {
    ++now_;
    if (one_in(2)) enqueue(random_() % 40 + 1, applied.size()), applied.push_back(0);
    if (one_in(50)) retry_letter();
    if (one_in(3) && !sent_.empty()) consume(sent_[random_() % sent_.size()]);  // a late copy
    deliver(true);
  }
  void drain() {
    while (!letters_.empty()) retry_letter();
    for (now_ += 10'000; book_.size() > 0 && now_ < 1'000'000; ++now_) deliver(false);
  }

  std::vector<int> applied;  ///< by message

 private:
  struct delivery {
    std::uint64_t number;
    std::uint32_t key;
    delivery_progress told;
  };
  struct record {
    delivery_log log;
    std::uint64_t last = 0;
  };

  bool one_in(unsigned n) { return random_() % n == 0; }
  void enqueue(std::uint32_t key, std::size_t message) {
    book_.add(++last_, key);
    message_of_[last_] = message;
  }
  void retry_letter() {
    if (letters_.empty()) return;
    const std::uint64_t number = letters_.back();
    letters_.pop_back();
    const letter_origin origin = *ledger_.origin_of(number);
    ledger_.settle(number);
    enqueue(origin.key, message_of_[number]);
    ledger_.track(last_, origin);
  }
  /// Whether the consumer acknowledges it.
  bool consume(const delivery& d) {
    const bool keyed = scope_ == consumer_scope::one_key;
    record& r = records_[keyed ? d.key : 0];
    const auto verdict =
        keyed ? r.log.judge_in_order(d.number, r.last, d.told) : r.log.judge(d.number, d.told);
    if (verdict != delivery_verdict::fresh) return verdict == delivery_verdict::duplicate;
    ++applied[message_of_[d.number]];
    r.log.record(d.number, d.told);
    r.last = d.number;
    return true;
  }
  void deliver(bool faults) {
    const std::uint64_t number = book_.take(now_).value_or(0);
    if (number == 0) return;
    const delivery& d =
        sent_.emplace_back(delivery{number, book_.find(number)->key, ledger_.progress_for(number)});
    if (!(faults && one_in(8)) && consume(d) && !(faults && one_in(8))) {
      book_.end(number);
      ledger_.settle(number);
    } else if (faults && one_in(4)) {
      if (!ledger_.origin_of(number)) ledger_.track(number, {number, d.key});
      book_.end(number);
      letters_.push_back(number);
    } else {
      book_.retry_at(number, now_ + 1 + static_cast<tick>(random_() % 300));
    }
  }

  std::mt19937 random_;
  const consumer_scope scope_;
  tick now_ = 0;
  std::uint64_t last_ = 0;
  partition_schedule book_;
  delivery_ledger ledger_{book_, last_};
  std::map<std::uint64_t, std::size_t> message_of_;
  std::vector<std::uint64_t> letters_;
  std::vector<delivery> sent_;
  std::map<std::uint32_t, record> records_;
};

}  // namespace

TEST_CASE("each message is applied exactly once, whatever happens to its deliveries") {
  for (const auto scope : {consumer_scope::one_key, consumer_scope::many_keys})
    for (unsigned seed = 1; seed <= 30; ++seed) {
      CAPTURE(seed);
      delivery_model model{seed, scope};
      for (int i = 0; i < 2'000; ++i) model.step();
      model.drain();
      REQUIRE(model.applied.size() > 500);
      CHECK(model.applied == std::vector<int>(model.applied.size(), 1));
    }
}

TEST_CASE("a keyed actor that continues a singleton's log applies lower numbers of its own key") {
  delivery_log log;
  const delivery_progress told{.floor = 3};
  REQUIRE(log.judge(7, told) == delivery_verdict::fresh);
  log.record(7, told);
  CHECK(log.judge_in_order(7, 7, told) == delivery_verdict::duplicate);
  CHECK(log.judge_in_order(5, 7, told) == delivery_verdict::fresh);
  log.record(5, told);
  CHECK(log.judge_in_order(5, 7, told) == delivery_verdict::duplicate);
  CHECK(log.judge_in_order(9, 7, told) == delivery_verdict::fresh);
  log.record(9, told);
  CHECK(log.judge_in_order(5, 9, told) == delivery_verdict::duplicate);
  CHECK(log.is_only(9));
}
