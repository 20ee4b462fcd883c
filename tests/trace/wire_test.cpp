// SPDX-License-Identifier: BSD-3-Clause
// Traces between nodes.
#include "spans.hpp"
#include "wire/golden.hpp"
#include "wire/two_nodes.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using traced::joined;

namespace {

struct counted {
  int value = 0;
};
struct count_up {
  static constexpr std::string_view name = "test.count_up";
  using reply = counted;
};
struct remark {
  static constexpr std::string_view name = "test.remark";
  std::string text{};
};
struct counter : actor<count_up, remark> {
  counted on(const count_up&) { return {++value_}; }
  void on(const remark&) { ++value_; }

 private:
  int value_ = 0;
};

/// Only alpha samples.
struct traced_nodes : two_nodes::stage {
  traced_nodes() {
    traced::tracer_of(beta.run.system()).configure(0, 2, seen);
    beta.run.system().spawn<counter>({.id = "counter"});
    for (two_nodes::node* n : {&alpha, &beta}) {
      n->out = std::make_shared<two_nodes::pipe>();
      n->actors->began(*n->other, n->out);
    }
    REQUIRE(ask(there, count_up{}));
    seen->all.clear();
  }
  /// The bytes of a remark.
  std::string sent(const char* traceparent) {
    {
      const auto scope = traced::caller(alpha.run.system(), traceparent);
      alpha.run.send(there, remark{"hi"});
    }
    alpha.run.run_until_idle();
    return golden::hex(alpha.out->messages.back().text);
  }

  std::shared_ptr<traced::spans> seen = traced::record(alpha.run.system());
  ref<count_up, remark> there = alpha.at<count_up, remark>("beta:/counter");
};

const std::string plain_remark = "01010191a26869";
const std::string context_prefix = "11ba0123456789abcdef00000000000000aa00000000000000bb0100";

}  // namespace

TEST_CASE("a remote request has a span on each node, and a remote send has one") {
  traced_nodes s;
  REQUIRE(s.ask(s.there, count_up{}));
  s.alpha.run.send(s.there, remark{});
  s.settle();
  CHECK(joined(s.seen->outline()) ==
        joined({"count_up beta:/counter", "count_up>count_up /counter", "remark /counter"}));
  CHECK(s.seen->all.at(0).kind == detail::span_kind::server);
  CHECK(s.seen->all.at(1).kind == detail::span_kind::client);
}

TEST_CASE("the context precedes the message") {
  CHECK(traced_nodes{}.sent(traced::sampled_header) == context_prefix + plain_remark);
}

TEST_CASE("a message that fits only without its context is sent without it") {
  traced_nodes s;
  s.alpha.out->longest = plain_remark.size() / 2;
  CHECK(s.sent(traced::sampled_header) == plain_remark);
}

TEST_CASE("a lost session fails a traced request, and counts a traced send") {
  traced_nodes s;
  s.sent(traced::sampled_header);
  auto question = s.alpha.run.begin_ask(s.there, count_up{});
  s.alpha.run.run_until_idle();
  s.cut();
  CHECK(joined(s.seen->outline()) == "count_up beta:/counter disconnected\n");
  CHECK(s.alpha.dead(dead_letter_reason::unconfirmed) == 1);
}

TEST_CASE("a malformed or nested context is a violation, and reaches no actor") {
  traced_nodes s;
  const std::string twice = context_prefix + context_prefix + plain_remark;
  for (const std::string& digits : {"11a178" + plain_remark, context_prefix, twice})
    s.beta.actors->message(*s.beta.other, wire::lane::user, golden::bytes(digits));
  CHECK(s.beta.offences.size() == 3);
  CHECK(s.ask(s.there, count_up{}).value().value == 2);
}
