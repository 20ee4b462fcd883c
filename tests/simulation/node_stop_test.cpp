// SPDX-License-Identifier: BSD-3-Clause
// A simulated node drains and stops like a real one.
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include "three_trees.hpp"

using namespace simulated_trees;

namespace {

struct ask_host {
  static constexpr std::string_view name = "test.ask_host";
  struct answer {
    std::uint32_t node = 0;
  };
  std::string id;
  static constexpr auto key = &ask_host::id;
  using reply = answer;
};
class host_teller : public actor<ask_host> {
 public:
  explicit host_teller(std::uint32_t node) : node_(node) {}
  ask_host::answer on(const ask_host&) const { return {node_}; }

 private:
  const std::uint32_t node_;
};

struct stopping_cluster : three_trees<ref<ask_host>> {
  explicit stopping_cluster(testing::simulation_options options = {})
      : three_trees{std::move(options), false,
                    [](children& top, ref<ask_host>& group, std::size_t node) {
                      group = top.keyed<host_teller>("tellers", static_cast<std::uint32_t>(node));
                    }} {
    start();
  }
  int keys_on(std::uint32_t node) {
    int count = 0;
    for (int i = 0; i < 30; ++i)
      count += ask(0, at[0], ask_host{std::to_string(i)}).value().node == node;
    return count;
  }
};

}  // namespace

TEST_CASE("a drained simulated node keeps running without keys, until it is undrained") {
  stopping_cluster c;
  c.run.drain(1);
  c.run.advance(2s);
  CHECK(c.run[1].running());
  CHECK(c.keys_on(1) == 0);
  CHECK(detail::context_of(detail::core_of(c.run[1].system())).must_leave_at == 0);
  c.run.undrain(1);
  c.run.advance(2s);
  CHECK(c.keys_on(1) > 0);
}

TEST_CASE("a stopping node's drain ends at half of the deadline, and its groups know that time") {
  stopping_cluster c;
  detail::core& home = detail::core_of(c.run[1].system());
  auto hold = detail::drain_board::of(home).hold();
  c.run.shut_down(1, 60s);
  c.run.advance(29s);
  const bool is_draining = c.run.run_on(1, [&home](testing::simulated_node&) {
    const detail::tick left = detail::context_of(home).must_leave_at - home.clock.now();
    CHECK(left >= 1'000);
    CHECK(left < 1'100);
  });
  CHECK(is_draining);
  CHECK(c.run.advance_until([&c] { return !c.run[1].running(); }, 2s));
}

TEST_CASE("a stopping simulated node is not ready, whatever `is_ready` would say") {
  int questions = 0;
  stopping_cluster c{{.is_ready = [&questions](testing::simulated_node& n) {
    questions += n.index() == 1;
    return true;
  }}};
  REQUIRE(questions > 0);
  auto hold = detail::drain_board::of(detail::core_of(c.run[1].system())).hold();
  c.run.shut_down(1);
  c.run.advance(100ms);
  questions = 0;
  c.run.advance(5s);
  REQUIRE(c.run[1].running());
  CHECK(questions == 0);
}
