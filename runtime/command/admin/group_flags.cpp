// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/command/admin/modes.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>
#include <coppice/runtime/command/steer.hpp>

#include <memory>
#include <string>
#include <vector>

namespace coppice::command {

void add_group_commands(command_parser& parser) {
  struct options {
    std::vector<std::string> nodes;
    std::string node;
    bool json = false, yes = false;
  };
  const auto o = std::make_shared<options>();
  CLI::App* const groups = parser.add(
      parser.root(), "groups",
      "Shows where actor groups run, with ranks and routes, and the size of each registry.",
      [&parser, o] {
        return parser.with_present(
            [&](const cluster_config& c) { return show_groups(c, o->nodes, o->json, parser.to()); },
            o->nodes);
      });
  parser.takes_file(groups, true);
  parser.takes_certificate(groups);
  groups->add_option("--node", o->nodes, "show only these nodes")->delimiter(',');
  groups->add_flag("--json", o->json, "print each node's response as a JSON object");

  for (const bool on : {true, false}) {
    CLI::App* const one =
        parser.add(parser.root(), on ? "drain" : "undrain",
                   on ? "Routes a node's requests to other nodes, and waits until it is idle."
                      : "Routes requests to a drained node again.",
                   [&parser, o, on] {
                     return parser.with_cluster([&](const cluster_config& c) {
                       return drain(c, o->node, on, o->yes, parser.to());
                     });
                   });
    one->add_option("node", o->node, "node name")->required();
    if (on) one->add_flag("--yes", o->yes, "drain even the last node that serves a group");
    parser.takes_cluster(one);
  }
}

void add_mode_command(command_parser& parser) {
  const auto o = std::make_shared<mode_request>();
  CLI::App* const mode = parser.add(
      parser.root(), "mode", "Lists the degraded modes, or overrides one.", [&parser, o] {
        return parser.with_present(
            [&](const cluster_config& c) { return run_mode_command(c, *o, parser.to()); });
      });
  add_mode_arguments(*mode, *o);
  parser.takes_cluster(mode);
}

}  // namespace coppice::command
