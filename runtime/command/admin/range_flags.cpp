// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/health.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>
#include <coppice/runtime/command/steer.hpp>

#include <cstdint>
#include <memory>
#include <string>

namespace coppice::command {

void add_range_commands(command_parser& parser) {
  struct options {
    std::string range, node;
    std::uint32_t count = 0;
    bool yes = false, live = false;
  };
  const auto o = std::make_shared<options>();
  CLI::App* const resize = parser.add(
      parser.root(), "scale",
      "Starts or stops optional nodes of a range under `up`, and waits for them.", [&parser, o] {
        return parser.with_cluster([&](const cluster_config& c) {
          return scale(c, parser.file(), o->range, o->count, o->yes, parser.to());
        });
      });
  resize->add_option("range", o->range, "`worker` for the nodes worker-{n}")->required();
  resize->add_option("count", o->count, "how many of its nodes are to run")->required();
  resize->add_flag("--yes", o->yes, "stop even the last node that serves a group");
  parser.takes_cluster(resize);

  CLI::App* const health = parser.add(
      parser.root(), "health", "Exits with 0 if a node on this machine is ready.", [&parser, o] {
        return parser.with_cluster([&](const cluster_config& c) {
          return probe_health(c, o->node, o->live, parser.to());
        });
      });
  health->add_option("node", o->node, "node name")->required();
  health->add_flag("--live", o->live, "check only that it does not need a restart");
  parser.takes_cluster(health);
}

}  // namespace coppice::command
