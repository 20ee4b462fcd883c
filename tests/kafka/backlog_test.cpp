// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/publish_backlog_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>

namespace {

using coppice::detail::kafka::publish_backlog;
using numbers = publish_backlog::numbers;
using namespace std::chrono_literals;

/// One partition, which gets all records in flight as one batch.
struct limited_topic {
  static constexpr std::size_t max_bytes = 10'000;
  publish_backlog backlog;
  publish_backlog::time_point now{};
  std::vector<std::string> bodies;
  numbers stored, refused;
  int batches = 0, refused_batches = 0;

  void add(int count, const std::string& body, const std::string& key = "k") {
    for (int i = 0; i < count; ++i) {
      backlog.add({bodies.size(), body, {}, {.key = key}, now + 30s});
      bodies.push_back(body);
    }
  }
  numbers send() {
    numbers batch;
    for (const auto* r = backlog.next(now); r; r = backlog.next(now)) {
      batch.push_back(r->number);
      backlog.mark_sent();
    }
    return batch;
  }
  void run() {
    for (numbers batch = send(); !batch.empty(); batch = send()) {
      REQUIRE(++batches < 1'000);
      std::size_t bytes = 0;
      for (const std::uint64_t n : batch) bytes += bodies[n].size();
      const bool is_invalid =
          std::any_of(batch.begin(), batch.end(), [&](auto n) { return bodies[n] == "invalid"; });
      if (is_invalid || bytes > max_bytes) refuse(batch, !is_invalid);
      else accept(batch);
    }
  }
  void accept(const numbers& batch) {
    for (const std::uint64_t n : batch) backlog.confirm(n);
    stored.insert(stored.end(), batch.begin(), batch.end());
  }
  void refuse(const numbers& batch, bool is_too_large) {
    backlog.interrupt();
    backlog.limit_after(batch, is_too_large, now);
    if (batch.size() == 1) {
      backlog.fail(batch[0], false);
      refused.push_back(batch[0]);
    } else {
      ++refused_batches;
      for (const std::uint64_t n : batch) backlog.take_back(n);
    }
    CHECK(backlog.resume().empty());
  }
};

}  // namespace

TEST_CASE("small records whose batch is too large are all stored, in order and still in batches") {
  limited_topic topic;
  topic.add(200, std::string(500, 'x'));
  topic.run();
  numbers all(200);
  std::iota(all.begin(), all.end(), 0);
  CHECK(topic.stored == all);
  CHECK(topic.refused_batches == 2);
  CHECK(topic.batches < 30);

  topic.add(200, std::string(500, 'x'));
  topic.run();
  CHECK(topic.refused_batches == 2);
  topic.now += publish_backlog::limit_lifetime;
  topic.add(200, std::string(500, 'x'));
  CHECK(topic.send().size() == 200);
}

TEST_CASE("only the bad record of a batch fails, wherever it is") {
  for (const std::string& bad : {std::string(20'000, 'x'), std::string{"invalid"}})
    for (int before = 0; before <= 40; ++before) {
      limited_topic topic;
      topic.add(before, "ok");
      topic.add(1, bad);
      topic.add(40 - before, "ok");
      topic.run();
      CHECK(topic.refused == numbers{static_cast<std::uint64_t>(before)});
      CHECK(topic.stored.size() == 40);
      CHECK(std::is_sorted(topic.stored.begin(), topic.stored.end()));
    }
}

TEST_CASE("a record is not sent again behind a later one with its key") {
  limited_topic topic;
  topic.add(1, "overtaken", "a");
  topic.add(1, "other key", "b");
  topic.add(1, "later", "a");
  REQUIRE(topic.send().size() == 3);
  topic.backlog.interrupt();
  SUBCASE("that is stored") { topic.backlog.confirm(2); }
  SUBCASE("that may be stored") { topic.backlog.fail(2, true); }
  topic.backlog.take_back(1);
  topic.backlog.take_back(0);
  CHECK(topic.send().empty());
  CHECK(topic.backlog.resume() == numbers{0});
  CHECK(topic.send() == numbers{1});
}

TEST_CASE("waiting records expire, and dropped ones are not sent again") {
  limited_topic topic;
  topic.add(1, "in flight");
  REQUIRE(topic.send().size() == 1);
  topic.add(1, "waiting");
  CHECK(topic.backlog.take_expired(topic.now + 29s).empty());
  CHECK(topic.backlog.take_expired(topic.now + 30s) == numbers{1});
  topic.backlog.expire_all();
  topic.backlog.take_back(0);
  CHECK(topic.backlog.take_expired(topic.now) == numbers{0});
}
