// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/tail.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>

#include <memory>

namespace coppice::command {

void add_tail_command(command_parser& parser) {
  const auto o = std::make_shared<tail_request>();
  CLI::App* const tail = parser.add(
      parser.root(), "tail", "Follows an actor: each event's type, outcome and duration.",
      [&parser, o] {
        const auto show = [&](const cluster_config& c) { return tail_actor(c, *o, parser.to()); };
        return o->what.starts_with('/') ? parser.with_present(show) : parser.with_cluster(show);
      });
  tail->add_option("path", o->what, "the actor, e.g. /shop/stock or alpha:/shop/stock")->required();
  parser.takes_cluster(tail);
  tail->add_flag("--json", o->json, "print one JSON object per line");
}

}  // namespace coppice::command
