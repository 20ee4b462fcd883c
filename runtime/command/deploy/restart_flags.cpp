// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/restart_flags.hpp>

#include <coppice/runtime/command/command_parser_private.hpp>
#include <coppice/runtime/command/flag_values.hpp>
#include <coppice/runtime/command/steer.hpp>

#include <chrono>
#include <memory>
#include <string>

namespace coppice::command {

void add_restart_command(command_parser& parser) {
  struct options {
    restart_request restart;
    std::string watch = "3s";
  };
  const auto o = std::make_shared<options>();
  const auto go = [&parser, o] {
    const bool is_off = o->watch == "0" || o->watch == "0s";
    const auto watch = is_off ? std::chrono::milliseconds{0} : parse_duration("--watch", o->watch);
    if (!watch) return parser.report(watch.error());
    o->restart.watch = *watch;
    return parser.with_cluster([&](const cluster_config& c) {
      return restart(c, parser.file(), o->restart, parser.to());
    });
  };
  CLI::App* const sub =
      parser.add(parser.root(), "restart",
                 "Applies the cluster file: stops removed nodes, restarts the others "
                 "one at a time (a rolling restart), starts added ones.",
                 go);
  sub->add_option("node", o->restart.names, "nodes to restart; default: all");
  parser.takes_cluster(sub);
  sub->add_flag("--yes", o->restart.accepts_outage,
                "continue even if the service or a group becomes unavailable, or a renamed "
                "singleton runs twice");
  CLI::Option* const check =
      sub->add_flag("--check", o->restart.only_checks,
                    "only compare the new program with the store and the running nodes");
  CLI::Option* const program =
      sub->add_option("--program", o->restart.program,
                      "with --check: check this local program, wherever the nodes run")
          ->needs(check)
          ->check([](const std::string& path) { return path.empty() ? "the path is empty" : ""; });
  sub->add_flag("--allow-down", o->restart.allows_down,
                "with --program: exit with 0 if neither a node nor the store answers")
      ->needs(program);
  sub->add_flag("--scan", o->restart.scans_store,
                "check against all stored data, instead of the store's catalog");
  sub->add_flag("--accept-unreadable", o->restart.accepts_unreadable,
                "continue even if the new program cannot read stored data");
  sub->add_option("--watch", o->watch,
                  "how long to watch each restarted node; default: 3s; 0: not at all");
}

}  // namespace coppice::command
