// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/write_marks.hpp>

#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>

#include <doctest/doctest.h>

#include <optional>
#include <string>

using namespace coppice;
using detail::tick;
using detail::write_marks;

namespace {

constexpr tick period = detail::write_mark::period_ms;
constexpr store::written committed{.version = 7}, conflict{.version = 0};

/// The value of the only row in `x`. Empty: there is no change, or it has no row.
std::string mark_in(const std::optional<store::change>& x) {
  if (!x || x->pieces.empty()) return {};
  REQUIRE(x->pieces.size() == 1);
  return x->pieces.front().value;
}

/// One actor of `group`. Each call returns the mark that it writes, if any.
struct marking_actor {
  std::string write(tick now) {
    store::change commit;
    marks.on_write(group, {now, has_other_writers}, commit);
    return mark_in(commit);
  }
  std::string receive(tick now, result<store::written> from_store) {
    reply = std::move(from_store);
    return mark_in(marks.on_reply(group, {now, has_other_writers}, reply));
  }
  std::string inherit(tick now, tick sent_at) {
    return mark_in(marks.on_inherited_commit(group, {now, has_other_writers}, sent_at));
  }

  const detail::group_rows& group;
  bool has_other_writers = true;
  write_marks marks{};
  result<store::written> reply = conflict;  ///< as `on_reply` has left it
};

}  // namespace

TEST_CASE("a group's commits carry the mark of a period until one of them is committed") {
  const detail::group_rows group{"lockers"};
  marking_actor one{group}, other{group};
  CHECK(!one.marks.awaits_reply());
  const std::string first = one.write(0);
  CHECK(!first.empty());
  CHECK(one.marks.awaits_reply());
  CHECK(other.write(1) == first);

  CHECK(one.receive(2, committed).empty());
  CHECK(!one.marks.awaits_reply());
  CHECK(one.write(period - 1).empty());
  CHECK(one.receive(period - 1, committed).empty());

  const std::string second = one.write(period);
  CHECK(!second.empty());
  CHECK(second != first);
}

TEST_CASE("a commit that has failed does not count as the mark of its period") {
  const detail::group_rows group{"lockers"};
  marking_actor one{group};
  const std::string mark = one.write(0);
  SUBCASE("a conflict") { one.receive(1, conflict); }
  SUBCASE("an error") { one.receive(1, error{errc::limit, "the disk is full"}); }
  CHECK(one.write(2) == mark);
}

TEST_CASE("a reply from an earlier period does not make the current mark due again") {
  const detail::group_rows group{"lockers"};
  marking_actor slow{group}, fast{group};
  slow.write(period - 1);
  fast.write(period);
  fast.receive(period, committed);
  slow.receive(period + 1, committed);
  CHECK(fast.write(period + 2).empty());
}

TEST_CASE("a commit is late once a whole period has passed without its reply") {
  const detail::group_rows group{"lockers"};
  marking_actor in_time{group}, late{group};
  in_time.write(0);
  const std::string own = late.write(period - 1);
  CHECK(in_time.receive(2 * period - 1, committed).empty());
  const std::string further = late.receive(2 * period, committed);
  CHECK(!further.empty());
  CHECK(further != own);
}

TEST_CASE("a late commit gets its own reply back after one further mark") {
  const detail::group_rows group{"lockers"};
  marking_actor one{group};
  one.write(0);
  SUBCASE("it has succeeded, and the mark fails") {
    CHECK(!one.receive(2 * period, committed).empty());
    CHECK(one.marks.awaits_reply());
    CHECK(one.receive(9 * period, error{errc::limit, "the disk is full"}).empty());
    CHECK(one.reply.value().version == committed.version);
  }
  SUBCASE("it has failed, and the mark succeeds") {
    CHECK(!one.receive(2 * period, error{errc::expired, "its deadline has passed"}).empty());
    CHECK(one.receive(2 * period, committed).empty());
    REQUIRE(!one.reply);
    CHECK(one.reply.error().code() == errc::expired);
  }
  CHECK(!one.marks.awaits_reply());
}

TEST_CASE("the late commit of the previous incarnation is marked once") {
  const detail::group_rows group{"lockers"};
  marking_actor one{group};
  CHECK(one.inherit(100 + period, 100).empty());
  CHECK(!one.inherit(101 + period, 100).empty());
  CHECK(one.inherit(9 * period, 100).empty());
  CHECK(!one.marks.awaits_reply());
}

TEST_CASE("without other writers, a group writes one mark and no commit is late") {
  const detail::group_rows group{"lockers"};
  marking_actor one{group, false};
  CHECK(one.inherit(9 * period, 0).empty());
  CHECK(!one.write(0).empty());
  CHECK(one.receive(9 * period, committed).empty());
  CHECK(one.write(20 * period).empty());
}
