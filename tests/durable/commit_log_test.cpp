// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/commit_log.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using coppice::detail::commit_id;
using coppice::detail::commit_log;
using verdict = commit_log::verdict;

namespace {

commit_log after(commit_log log, commit_id next) {
  log.begin(next);
  log.confirm();
  return log;
}

commit_log after_other_writers(commit_log log, std::size_t count) {
  for (std::uint64_t i = 0; i < count; ++i) log = after(log, {100 + i, 1});
  return log;
}

}  // namespace

TEST_CASE("a commit is found until too many other processes have written the record") {
  const commit_log before = after(after({}, {1, 1}), {2, 1});
  commit_log sent = before;
  sent.begin({1, 2});
  for (std::size_t others = 0; others <= commit_log::max_writers; ++others) {
    CAPTURE(others);
    const bool is_displaced = others == commit_log::max_writers;
    const commit_log with = after_other_writers(after(before, {1, 2}), others);
    const commit_log without = after_other_writers(before, others);
    CHECK(sent.judge(&with, 1s) == (is_displaced ? verdict::unknown : verdict::written));
    CHECK(sent.judge(&without, 1s) == (is_displaced ? verdict::unknown : verdict::not_written));
    CHECK(with.size() <= commit_log::max_writers);
  }
}

TEST_CASE("a process has one commit in the log, however many it writes") {
  commit_log log = after({}, {2, 1});
  for (std::uint64_t number = 1; number < 100; ++number) log = after(log, {1, number});
  CHECK(log.size() == 2);
  CHECK_FALSE(log.has_only(1));
}

TEST_CASE("a missing record shows that a commit failed only while no tombstone can have expired") {
  commit_log sent;
  sent.begin({1, 1});
  const commit_log missing;
  CHECK(sent.judge(&missing, 1h) == verdict::not_written);
  CHECK(sent.judge(&missing, 24h) == verdict::unknown);
  CHECK(sent.judge(nullptr, 1s) == verdict::unknown);
}

TEST_CASE("a record that holds an earlier attempt shows neither success nor failure") {
  commit_log sent = after({}, {1, 1});
  const commit_log found = after(sent, {1, 2});
  sent.begin({1, 3});
  CHECK(sent.judge(&found, 1s) == verdict::unknown);
}
