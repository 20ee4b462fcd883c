// SPDX-License-Identifier: BSD-3-Clause
// The kinds of causes between nodes and in rows.
#include "two_nodes.hpp"

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/runtime/durable/stored_cause_private.hpp>
#include <coppice/supervision/calls.hpp>

#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <string_view>

using namespace coppice;
using detail::cause_kind;

namespace {

struct fail_with {
  static constexpr std::string_view name = "test.fail_with";
  std::string text{};
  std::uint8_t kind = 0;
  using reply = done;
};
struct failing_peer : actor<fail_with> {
  result<done> on(const fail_with& x) {
    return error{errc::invalid, "outer", {}, detail::cause_of_kind(x.kind, x.text)};
  }
};

/// The kind with which the inner cause of the peer's error arrives.
cause_kind kind_from_peer(const std::string& text, cause_kind sent = cause_kind::none) {
  two_nodes::stage s;
  s.beta.run.system().spawn<failing_peer>({.id = "peer"});
  s.connect();
  const auto reply =
      s.ask(s.alpha.at<fail_with>("beta:/peer"), fail_with{text, static_cast<std::uint8_t>(sent)});
  return cause_kind{reply.error().why()->because->kind};
}

}  // namespace

TEST_CASE("a cause arrives with the kind that the peer has sent, whatever its text") {
  for (const cause_kind kind :
       {cause_kind::low_memory, cause_kind::reused_key, detail::kind_of_unhandled(errc::timeout)})
    CHECK(kind_from_peer("other words", kind) == kind);
  CHECK(kind_from_peer("the event cannot be read: it is malformed") == cause_kind::none);
}

TEST_CASE("a reused key that release 0.8 has stored as an invalid request is recognised") {
  const std::string text =
      "the idempotency key 'k' was used for a request with other content; use a new key for each "
      "request";
  constexpr std::uint8_t invalid = detail::invalid_request_kind;
  CHECK(cause_kind{detail::stored_cause(invalid, text)->kind} == cause_kind::reused_key);
  CHECK(detail::stored_cause(invalid, "no such card: " + text)->kind == invalid);
  CHECK(detail::stored_cause(0, text)->kind == 0);
}

TEST_CASE("the kinds of causes keep their numbers") {
  CHECK(detail::kind_of_unhandled(errc::timeout) == cause_kind{141});
  int number = 247;
  for (const cause_kind kind :
       {cause_kind::unreadable_event, cause_kind::reused_key, cause_kind::early_reminder,
        cause_kind::erased_caller, cause_kind::replaced_process, cause_kind::low_memory})
    CHECK(static_cast<int>(kind) == number++);
}
