// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/crashes.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>

#include <memory>
#include <string>

namespace coppice::command {

void add_crash_commands(command_parser& parser) {
  struct options {
    std::string report;
    bool json = false, all = false;
  };
  const auto o = std::make_shared<options>();
  CLI::App* const crashes =
      parser.add(parser.root(), "crashes",
                 "Shows the reports of crashed processes, with their stack traces.", [&parser, o] {
                   return parser.with_present([&](const cluster_config& c) {
                     return show_crashes(c, o->json, parser.to());
                   });
                 });
  CLI::App* const quarantine =
      parser.add(parser.root(), "quarantine",
                 "Shows what is refused because it has crashed a process.", [&parser, o] {
                   return parser.with_present([&](const cluster_config& c) {
                     return show_quarantine(c, o->json, parser.to());
                   });
                 });
  CLI::App* const release = parser.add(
      *quarantine, "release", "Lets quarantined messages and actors run again.", [&parser, o] {
        return parser.with_present([&](const cluster_config& c) {
          return release_quarantine(c, o->report, o->all, parser.to());
        });
      });
  release->add_option("report", o->report, "as listed by `coppice quarantine`");
  release->add_flag("--all", o->all, "release all entries");
  for (CLI::App* const each : {crashes, quarantine, release}) {
    parser.takes_cluster(each);
    if (each != release) each->add_flag("--json", o->json, "print JSON");
  }
}

}  // namespace coppice::command
