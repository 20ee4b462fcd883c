// SPDX-License-Identifier: BSD-3-Clause
// Many senders and one cheap collector, behind each kind of ref.
#include "record_flow.hpp"
#include "three_trees.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

using namespace simulated_trees;

namespace {

using record_flow::record;

struct collector : actor<record> {
  explicit collector(std::uint64_t* count) : handled(count) {}
  void on(const record&) { ++*handled; }
  std::uint64_t* handled;
};

}  // namespace

TEST_CASE("a collector behind a group or guard keeps up with 300 senders, on each node") {
  using refs = std::map<std::string, ref<record>>;
  std::uint64_t handled = 0;
  three_trees<refs> nodes{
      {}, false, [&](children& top, refs& own, std::size_t) {
        own["child"] = top.add<collector>("child", &handled);
        own["guard"] = top.guard({.id = "guard"}, top.add<collector>("guarded", &handled));
        own["keyed"] = top.keyed<collector>({.id = "keyed"}, &handled);
        own["replicas"] = top.replicas<collector>({.id = "replicas", .max_wait = 1s}, &handled);
      }};
  nodes.start();
  for (std::size_t node = 0; node < nodes.at.size(); ++node)
    for (const auto& target : nodes.at[node]) {
      CAPTURE(node);
      CAPTURE(target.first);
      nodes.send(node, target.second, record{});  // a new proxy first waits for a lookup
      nodes.run.advance(1s);
      handled = 0;
      std::uint64_t sent = 0;
      nodes.run.run_on(node, [&](testing::simulated_node& n) {
        sent = record_flow::start_sources(n.system(), 300, {.to = target.second});
      });
      nodes.run.advance(1s);
      CHECK(handled == sent);
    }
}
