// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/state.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>

#include <memory>
#include <string>

namespace coppice::command {

void add_state_commands(command_parser& parser) {
  struct options {
    std::string group, key;
    key_search search;
    bool json = false, drained = false, yes = false;
  };
  const auto o = std::make_shared<options>();
  const terminal& to = parser.to();
  CLI::App* const state = parser.root().add_subcommand(
      "state", "Reads, migrates or erases the state of durable actors (requires admin access).");
  state->require_subcommand(1);
  const auto below = [&](const char* name, const char* help,
                         const command_parser::cluster_action& go) {
    CLI::App* const sub =
        parser.add(*state, name, help, [&parser, go] { return parser.with_present(go); });
    sub->add_option("group", o->group, "the id of a durable group")->required();
    parser.takes_cluster(sub);
    return sub;
  };
  CLI::App* const list =
      below("list", "Prints the keys that have state, one per line.",
            [o, &to](const cluster_config& c) { return list_state(c, o->group, o->search, to); });
  list->add_option("--prefix", o->search.prefix, "only keys that begin with this");
  list->add_option(
          "--equal", o->search.equal,
          "for an index GROUP/NAME: the value of its first field; repeat for the next fields")
      ->allow_extra_args(false);
  CLI::App* const get = below(
      "get",
      "Prints a key's committed state as JSON, with its reminders and messages; or its rows "
      "in GROUP/NAME.",
      [o, &to](const cluster_config& c) { return get_state(c, o->group, o->key, o->json, to); });
  get->add_option("actor-key", o->key, "as `list` prints it; 0 for a singleton")->required();
  get->add_flag("--json", o->json, "print the state, reminders and messages as one JSON object");
  below("migrate",
        "Converts a group's records to the running build's version, and updates the catalog.",
        [o, &to](const cluster_config& c) { return migrate_state(c, o->group, o->drained, to); })
      ->add_flag("--drained", o->drained,
                 "for a queue: its broker holds no message of an earlier build");
  below("reindex", "Compares an index with the records, and repairs it.",
        [o, &to](const cluster_config& c) { return reindex_state(c, o->group, to); })
      ->get_option("group")
      ->description("the index, as GROUP/NAME");
  CLI::App* const erase = below(
      "erase", "Deletes the state, rows and reminders of a key.",
      [o, &to](const cluster_config& c) { return erase_state(c, o->group, o->key, o->yes, to); });
  erase->add_option("actor-key", o->key, "as `list` prints it; 0 for a singleton")->required();
  erase->add_flag("--yes", o->yes, "confirm the deletion");
}

}  // namespace coppice::command
