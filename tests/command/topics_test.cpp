// SPDX-License-Identifier: BSD-3-Clause
// `coppice topic` and the queue audit on a store in memory. wallets/commands.md uses real nodes.
#include <coppice/runtime/command/admin/topics.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/node/storage/queue_survey_private.hpp>
#include <coppice/runtime/queue/topic/topic_admin_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <string>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using detail::topic_admin;
using tools::contains;

namespace {

using ids = std::set<std::string>;
const detail::subscription_name mail{"bids", "mail"};

struct stored_topics {
  stored_topics() { put("u/bids/mail"); }

  void put(const std::string& key) { table.write({"none", 0, {}, false, {{key, "value"}}}); }
  /// Each row has two messages.
  void put_rows(const std::string& receiver, std::uint32_t count) {
    for (std::uint32_t i = 0; i < count; ++i)
      put(detail::outbox_key(detail::outbox_prefix(receiver, i % 32), ++counter, 2, "bids/0"));
  }
  long rows_below(const std::string& prefix) const {
    return std::count_if(table.all().begin(), table.all().end(),
                         [&](const auto& row) { return row.first.starts_with(prefix); });
  }

  topic_admin new_admin() {
    return topic_admin{{[this](const store::look& l) { return table.read(l); },
                        [this](const store::change& c) -> result<store::written> {
                          if (!before_write()) return error{errc::timeout, "no answer"};
                          largest_change = std::max(largest_change, c.pieces.size());
                          now += 100ms;
                          return table.write(c);
                        },
                        [this] { return now; }}};
  }
  /// Returns the last step, with the sum of all in `discarded`.
  result<topic_admin::progress> remove_mail(bool queue_is_used = false) {
    topic_admin admin = new_admin();
    for (std::uint64_t discarded = 0;;) {
      auto step = admin.remove(mail, queue_is_used);
      if (!step) return step;
      step->discarded = discarded += step->discarded;
      if (step->is_done) return step;
      now += step->wait;
    }
  }
  detail::queue_findings survey(const detail::served_ids& served) {
    detail::queue_survey scan{served};
    for (reads = 0; const auto question = scan.question(); ++reads)
      scan.take(table.read(*question));
    return scan.found();
  }

  store::table table;
  std::chrono::milliseconds now{0};
  std::function<bool()> before_write = [] { return true; };
  std::size_t largest_change = 0, reads = 0;
  std::uint64_t counter = 0;
};

std::string topics_response(const std::string& flags, const std::string& running = "") {
  return R"({"running":[)" + running + R"(],"topics":[{"topic":"bids","subscriptions":[{)" + flags +
         R"(,"subscription":"mail","removing":false,"waiting":12,"more":true}]}]})";
}

}  // namespace

TEST_CASE_FIXTURE(stored_topics, "the listing counts waiting messages up to a limit") {
  put("u/bids/statistics");
  put_rows("mail", topic_admin::max_counted_rows + 1);
  put_rows("statistics", 3);
  const auto all = new_admin().list().value();
  REQUIRE(all.size() == 2);
  CHECK(all[0].waiting == 2 * topic_admin::max_counted_rows);
  CHECK(all[0].has_more);
  CHECK(all[1].name.queue == "statistics");
  CHECK(all[1].waiting == 6);
  CHECK_FALSE(all[1].has_more);
}

TEST_CASE_FIXTURE(stored_topics,
                  "a removal deletes the messages, but not the partitions' records") {
  put_rows("mail", 420);
  put_rows("mail2", 1);
  put("s/mail/3");
  put("q/mail/3/e/1");
  put("q/mail2/3/e/1");
  const auto last = remove_mail().value();
  CHECK(last.discarded == 840);
  CHECK(rows_below("q/mail/") == 0);
  CHECK(largest_change == 50);
  CHECK(table.all().size() == 3);
  CHECK(rows_below("o/mail2/") == 1);
  CHECK(remove_mail().error().code() == errc::not_found);
}

TEST_CASE_FIXTURE(stored_topics, "a removal waits for rows from partitions with an old cache") {
  topic_admin admin = new_admin();
  CHECK(admin.remove(mail, false).value().wait == topic_admin::settle_time);
  CHECK(rows_below("u/") == 0);
  now += topic_admin::settle_time - 1ms;
  CHECK(admin.remove(mail, false).value().wait == 1ms);
  put_rows("mail", 1);
  now += 1ms;
  CHECK(admin.remove(mail, false).value().discarded == 2);
  CHECK(admin.remove(mail, false).value().is_done);
}

TEST_CASE("a removal can be repeated after a failure of any of its writes") {
  for (int writes = 0; writes < 5; ++writes) {
    CAPTURE(writes);
    stored_topics s;
    s.put_rows("mail", 120);
    s.before_write = [left = writes]() mutable { return left-- != 0; };
    REQUIRE_FALSE(s.remove_mail());
    CHECK(s.new_admin().list().value().at(0).is_being_removed == (writes > 0));
    CHECK(s.remove_mail());
    CHECK(s.table.all().empty());
  }
}

TEST_CASE_FIXTURE(stored_topics, "a removal stops when a node stores the subscription again") {
  put_rows("mail", 120);
  before_write = [this] {
    if (rows_below("o/") == 70) put("u/bids/mail");
    return true;
  };
  CHECK(remove_mail().error().code() == errc::running);
  CHECK(rows_below("o/") == 70);
  CHECK_FALSE(new_admin().list().value().at(0).is_being_removed);
  CHECK(survey({.queues = ids{"mail"}}).sentences().empty());
}

TEST_CASE_FIXTURE(stored_topics, "a removal keeps rows that may come from other senders") {
  put_rows("mail", 3);
  SUBCASE("the queue is still declared") { CHECK(remove_mail(true).value().keeps_rows); }
  SUBCASE("another topic has the queue") {
    put("u/sales/mail");
    CHECK(remove_mail().value().keeps_rows);
  }
  SUBCASE("the name is not a subscription of this topic") {
    CHECK(new_admin().remove({"sales", "mail"}, false).error().code() == errc::not_found);
  }
  CHECK(rows_below("o/") == 3);
}

TEST_CASE_FIXTURE(stored_topics, "the audit reports each stored name that no node serves once") {
  put_rows("mail", 500);
  put_rows("accounts", 500);
  put_rows("jobs", 1);
  put("q/jobs/00/e/1");
  put("q/empty/00/s/1");
  put("q/carts.inbox/01/d/1");
  put(detail::reminder_key("auctions", 999, 1, "auctions/a"));
  put("ur/bids/old");
  put_rows("old", 1);

  auto found = survey({});
  CHECK(reads < 20);
  CHECK(found.unserved == ids{"jobs"});
  CHECK(found.receivers == ids{"accounts", "auctions", "carts"});
  const auto texts = found.sentences();
  REQUIRE(texts.size() == 6);
  CHECK(texts[1].ends_with("remove it with `coppice topic unsubscribe bids mail --yes`"));
  CHECK(texts[2].ends_with("repeat `coppice topic unsubscribe bids old --yes`"));
  CHECK(survey({.groups = ids{"jobs", "mail"}}).sentences() == texts);

  // The group `carts` is served, although no node has added its inbox yet.
  const detail::served_ids all{ids{"mail", "jobs", "empty"}, ids{"accounts", "carts", "auctions"}};
  CHECK(survey(all).sentences().size() == 1);
  found.erase_served(all);
  CHECK(found.sentences().size() == 1);
}

TEST_CASE_FIXTURE(stored_topics, "the audit knows an inbox whose id is shortened") {
  const std::string id(64, 'x');
  put("q/" + detail::derived_id(id, ".inbox") + "/01/d/1");
  CHECK(survey({.groups = ids{id}}).receivers.empty());
  CHECK(survey({}).receivers.size() == 1);
}

TEST_CASE("topics are merged over nodes, and one node's declaration prevents a removal") {
  command::topic_listing all;
  CHECK(all.table() == "no topics\n");
  CHECK_FALSE(all.add("alpha", "{}"));
  REQUIRE(all.add("alpha", topics_response(R"("declared":false,"served":false)")));
  CHECK(all.check_removal("bids", "mail"));
  CHECK(all.table().ends_with("to remove it, run `coppice topic unsubscribe bids mail --yes`\n"));
  REQUIRE(all.add("beta", topics_response(R"("declared":true,"served":true)")));
  CHECK(all.table() ==
        "TOPIC  SUBSCRIPTION  SERVED  OUTBOX  DECLARED BY\n"
        "bids   mail          yes     12+     beta\n");
  CHECK(contains(all.check_removal("bids", "mail").error().message(), "declared by beta"));
}

TEST_CASE("a node that does not answer prevents a removal only while it is running") {
  command::topic_listing all;
  REQUIRE(all.add("alpha", topics_response(R"("declared":false,"served":false)", R"("gamma")")));
  all.add_failure("beta", "connection refused");
  CHECK(all.check_removal("bids", "mail"));
  all.add_failure("gamma", "timed out");
  CHECK(contains(all.check_removal("bids", "mail").error().message(), "gamma is running"));
}
