// SPDX-License-Identifier: BSD-3-Clause
// A failure's kind reaches the caller by every way that a reply can take.
#include "ledger.hpp"

#include <coppice/actors/failure_kind.hpp>

#include <array>

using namespace simulated_ledger;

namespace {

struct claim {
  static constexpr std::string_view name = "test.claim";
  std::string seat, request;
  static constexpr auto key = &claim::seat;
  static constexpr auto idempotency_key = &claim::request;
  using reply = done;
};
class seat : public durable<noted, claim> {
 public:
  result<done> on(const claim&) {
    return fail(failure_kind::conflict, "attempt " + std::to_string(++change().count));
  }
};

}  // namespace

TEST_CASE("a failure keeps its kind across nodes, guards, idempotency keys and failovers") {
  for (const bool has_key : {false, true})
    for (std::uint64_t micros = 0; micros < 12'000; micros += 1'000) {
      CAPTURE(has_key);
      CAPTURE(micros);
      std::array<ref<claim>, 3> seats;
      ledger l{micros, {"alpha", "beta", "gamma"}, [&](testing::simulated_node& n, children& top) {
                 seats[n.index()] = top.guard("guard", top.keyed<seat>("seats"));
               }};
      // Some replies are lost with beta after their commit, and then come from the record.
      for (int round = 0; round < (has_key ? 2 : 1); ++round) {
        std::vector<testing::executor::question<claim>> asked;
        l.run.run_on(0, [&](testing::simulated_node& n) {
          for (int key = 0; key < 20; ++key)
            asked.push_back(
                n.run().begin_ask(seats[0], claim{std::to_string(key), has_key ? "r" : ""}, 10s));
        });
        l.run.advance(std::chrono::microseconds{micros});
        seats[1] = {};
        if (l.run[1].running()) l.run.end(1, testing::crash::killed);
        l.run.advance(2s);
        for (auto& question : asked) {
          REQUIRE(question.answered());
          const error why = question.take().error();
          CHECK_MESSAGE(failure_kind_of(why) == failure_kind::conflict, why.message());
          CHECK(why.why()->what == "attempt 1");
        }
      }
      seats = {};
    }
}

TEST_CASE("only a handler's own failure has a kind") {
  const error missing = fail(failure_kind::not_found, "no such seat");
  CHECK(missing.code() == errc::failed);
  CHECK(missing.message() == "failed: no such seat");
  CHECK(failure_kind_of(fail("plain")) == failure_kind::unspecified);
  CHECK(failure_kind_of(error{errc::failed, "outer", {}, missing.why()}) ==
        failure_kind::unspecified);
  CHECK(failure_kind_of(error{errc::crashed, missing.why()}) == failure_kind::unspecified);
  CHECK(failure_kind_of(error{errc::failed, detail::cause_of_kind(200, "of a later release")}) ==
        failure_kind::unspecified);
}
