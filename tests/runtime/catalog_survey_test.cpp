// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/survey_private.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>
#include <coppice/runtime/store/epoch_private.hpp>

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

using phase = detail::catalog_announcement::phase;
using ids = std::vector<std::string>;

detail::catalog_peer peer(const std::string& name, phase now) { return {name, {}, {.now = now}}; }

/// The node "beta" and a store of two shards. Each has a message whose schema the catalog lacks.
struct surveyed_store {
  static constexpr std::size_t shards = 2;

  surveyed_store() {
    add_message(0, "orders");
    add_message(1, "refunds");
  }

  void add_message(std::size_t shard, const std::string& id) {
    detail::outbox_row message;
    message.event = "shop.pay";
    message.shape = "{i}";
    rows.at(shard)["o/" + id + "/1"] = detail::row_value(message);
  }
  store::record answer(std::size_t shard, const store::look& question) const {
    store::record found;
    if (question.key == store::epoch_key) found.value = identities.at(shard);
    for (const auto& [key, value] : rows.at(shard))
      if (key >= question.from && key < question.to && found.rows.size() < question.most)
        found.rows.push_back({key, value});
    return found;
  }
  store::record stamps_of(std::size_t shard) const {
    return answer(shard, detail::epoch_stamps::question());
  }

  /// Answers the next question, which takes 2 ms.
  detail::catalog_survey::after_read read() {
    REQUIRE(survey.continue_if_needed(false));
    now += 2;
    return survey.on_read(answer(survey.shard(), survey.question().value_or(store::look{})),
                          now - 2, now);
  }
  void read_until_messages_of(std::size_t shard) {
    while (survey.shard() != shard || survey.question().value_or(store::look{}).from != "o/")
      read();
  }
  void read_all() {
    while (survey.question()) read();
  }
  void write() {
    for (const store::piece& row : survey.rows_to_write())
      rows.at(survey.shard())[row.key] = row.value;
    survey.on_written(true);
  }
  void finish() {
    read_all();
    for (std::size_t i = 0; i < shards; ++i) write();
    REQUIRE_FALSE(survey.is_scanning());
  }

  /// Those that the home's catalog lists.
  ids registered() const {
    ids all;
    for (const auto& [key, value] : rows.front())
      if (detail::catalog_entry entry; key.starts_with("k/") && detail::read_value(value, entry))
        all.push_back(entry.id);
    return all;
  }
  bool has_stamp(std::size_t shard) const { return rows.at(shard).contains("k/%epoch/catalog"); }
  bool needs_scan_after_full_stop() const {
    detail::catalog_survey next{"beta", shards};
    for (std::size_t i = 0; i < shards; ++i) next.check_stamp(i, stamps_of(i));
    return next.begin_if_needed(0);
  }

  std::array<std::map<std::string, std::string>, shards> rows;
  std::array<std::string, shards> identities{"first", "second"};
  detail::catalog_survey survey{"beta", shards};
  detail::tick now = 0;
};

}  // namespace

TEST_CASE("a scan repeats a failed page, and completes the catalog with the last shard's stamp") {
  surveyed_store s;
  REQUIRE(s.needs_scan_after_full_stop());
  REQUIRE(s.survey.begin_if_needed(0));
  s.read_until_messages_of(1);
  CHECK(s.survey.on_read(fail("no connection"), s.now, s.now).pause == 1s);
  CHECK(s.survey.shard() == 1);
  CHECK(s.read().pause == 12ms);
  s.read_all();
  s.write();
  CHECK(s.registered() == ids{"orders", "refunds"});

  s.survey.on_written(false);
  CHECK(s.survey.phase() == phase::scanning);
  CHECK(s.needs_scan_after_full_stop());
  s.finish();
  CHECK(s.survey.phase() == phase::complete);
  CHECK_FALSE(s.survey.begin_if_needed(0));
  CHECK_FALSE(s.needs_scan_after_full_stop());
}

TEST_CASE("the catalog is not complete while a shard is silent") {
  surveyed_store s;
  SUBCASE("no scan begins without the shard") {
    CHECK_FALSE(s.survey.begin_if_needed(0b10));
    CHECK(s.survey.phase() == phase::unknown);
    CHECK(s.survey.begin_if_needed(0));
  }
  SUBCASE("a running scan waits for the shard") {
    REQUIRE(s.survey.begin_if_needed(0));
    s.read();
    for (int i = 0; i < 100; ++i) s.survey.on_read(fail("no reply"), s.now, s.now);
    CHECK(s.survey.shard() == 1);
    s.finish();
    CHECK(s.registered() == ids{"orders", "refunds"});
    CHECK_FALSE(s.needs_scan_after_full_stop());
  }
  SUBCASE("the stamp of the home does not cover the shard") {
    REQUIRE(s.survey.begin_if_needed(0));
    s.finish();
    detail::catalog_survey next{"beta", 2};
    CHECK_FALSE(next.check_stamp(0, s.stamps_of(0)));
    CHECK_FALSE(next.has_checked_stamp(1));
    CHECK_FALSE(next.is_complete());
    CHECK(next.check_stamp(1, s.stamps_of(1)));
    CHECK(next.is_complete());
  }
}

TEST_CASE("a node leaves the scan to a scanning peer with a lower name") {
  surveyed_store s;
  s.survey.follow({peer("gamma", phase::scanning)});
  REQUIRE(s.survey.begin_if_needed(0));
  s.read_until_messages_of(1);
  s.survey.follow({peer("alpha", phase::scanning)});
  CHECK_FALSE(s.survey.continue_if_needed(false));
  CHECK_FALSE(s.survey.begin_if_needed(0));
  CHECK(s.survey.phase() == phase::unknown);

  SUBCASE("and learns from it that the catalog is complete") {
    CHECK(s.survey.follow({peer("alpha", phase::complete)}));
    CHECK_FALSE(s.survey.follow({peer("alpha", phase::complete)}));
    s.survey.follow({});
    CHECK(s.survey.phase() == phase::complete);
    CHECK_FALSE(s.survey.begin_if_needed(0));
  }
  SUBCASE("and begins again from the start if that peer is lost") {
    s.add_message(0, "gifts");
    s.survey.follow({});
    REQUIRE(s.survey.begin_if_needed(0));
    s.finish();
    CHECK(s.registered() == ids{"gifts", "orders", "refunds"});
    CHECK(s.survey.is_complete());
  }
}

TEST_CASE("a scan stores the stamp from before its first page") {
  surveyed_store s;
  REQUIRE(s.survey.begin_if_needed(0));
  s.read_until_messages_of(1);
  s.identities[1] = "after a restore";
  s.finish();
  CHECK(s.has_stamp(1));
  CHECK(s.needs_scan_after_full_stop());
}

TEST_CASE("a scan logs its progress after a second, and its reason only once") {
  surveyed_store s;
  s.add_message(0, "gifts");
  s.rows[0]["u/sales/reports"] = "x";
  REQUIRE(s.survey.begin_if_needed(0));
  s.read_until_messages_of(0);
  CHECK(s.read().progress.empty());
  s.now += 1'000;
  s.read_until_messages_of(1);
  CHECK(s.read().progress ==
        "scanning the store to complete its catalog: 3 rows read; no earlier scan has recorded a "
        "result that outlasts a full stop");
  s.now += 10'000;
  std::string later;
  while (s.survey.question()) later += s.read().progress;
  CHECK(later == "scanning the store to complete its catalog: 4 rows read");
}
