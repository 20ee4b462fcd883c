// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/topics.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>

#include <memory>

namespace coppice::command {

void add_topic_commands(command_parser& parser) {
  struct options {
    unsubscribe_request removal;
    bool json = false;
  };
  const auto o = std::make_shared<options>();
  CLI::App* const topic =
      parser.add(parser.root(), "topic", "Shows topics and their subscriptions, and removes one.",
                 [&parser, o] {
                   return parser.with_present([&](const cluster_config& c) {
                     return show_topics(c, o->json, parser.to());
                   });
                 });
  parser.takes_cluster(topic);
  topic->add_flag("--json", o->json, "print JSON");
  CLI::App* const remove =
      parser.add(*topic, "unsubscribe",
                 "Removes a subscription that no node declares, and discards its waiting messages.",
                 [&parser, o] {
                   return parser.with_present([&](const cluster_config& c) {
                     return unsubscribe(c, o->removal, parser.to());
                   });
                 });
  remove->add_option("topic", o->removal.topic, "topic name")->required();
  remove->add_option("subscription", o->removal.subscription, "subscription name")->required();
  remove->add_flag("--yes", o->removal.yes, "confirm the removal; required");
  parser.takes_cluster(remove);
}

}  // namespace coppice::command
