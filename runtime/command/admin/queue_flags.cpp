// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/admin_flags.hpp>

#include <coppice/runtime/command/admin/queues.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>

#include <memory>
#include <string>

namespace coppice::command {

namespace {

struct queue_flags {
  queue_order order;
  bool json = false;
};

/// An empty number, as from an unset variable, must not select all messages.
std::string check_message_number(const std::string& text) {
  if (!text.empty() && text.find_first_not_of("0123456789") == std::string::npos) return {};
  return "'" + text +
         "' is not a message's number; `waiting` and `retry --waiting` select a key with "
         "--event-key";
}

/// Adds the subcommands of `coppice queue`.
struct queue_subcommands {
  CLI::App* add(const char* name, const char* help,
                const command_parser::cluster_action& go) const {
    CLI::App* const sub =
        parser.add(queue, name, help, [&owner = parser, go] { return owner.with_present(go); });
    sub->add_option("queue", o->order.queue, "queue name")->required();
    parser.takes_cluster(sub);
    return sub;
  }
  CLI::Option* add_event_key(CLI::App* on) const {
    return on->add_option_function<std::string>(
        "--event-key", [given = o](const std::string& key) { given->order.key = key; },
        "only waiting messages with this key; in an inbox, the receiver's");
  }
  void add_listings() const;
  void add_changes() const;

  command_parser& parser;
  CLI::App& queue;
  std::shared_ptr<queue_flags> o;
};

void queue_subcommands::add_listings() const {
  const auto letters = [given = o, &to = parser.to()](const cluster_config& c) {
    return show_letters(c, given->order.queue, given->order.number, given->json, to);
  };
  CLI::App* const waiting =
      add("waiting", "Lists the waiting messages of a queue, those that have failed first.",
          [given = o, &to = parser.to()](const cluster_config& c) {
            return show_waiting(c, given->order, given->json, to);
          });
  add_event_key(waiting);
  waiting->add_option("--limit", o->order.limit, "messages on a page; default 100")
      ->check(CLI::Range(1, 1'000));
  waiting->add_option("--after", o->order.after, "where the previous page has ended");
  waiting->add_flag("--json", o->json, "print JSON");
  add("dead", "Lists the dead letters of a queue.", letters)
      ->add_flag("--json", o->json, "print JSON");
  CLI::App* const show =
      add("show", "Shows a dead letter or a waiting message with its event and failure causes.",
          letters);
  show->add_option("number", o->order.number,
                   "as listed by `coppice queue dead` or `coppice queue waiting`")
      ->check(check_message_number)
      ->required();
  show->add_flag("--json", o->json, "print JSON");
}

void queue_subcommands::add_changes() const {
  const auto order = [this](const char* action, const char* help) {
    return add(action, help, [given = o, &to = parser.to(), action](const cluster_config& c) {
      given->order.action = action;
      return change_queue(c, given->order, to);
    });
  };
  CLI::App* const retry =
      order("retry", "Enqueues dead letters again as new events, or retries waiting messages now.");
  CLI::App* const drop =
      order("drop", "Deletes dead letters, or makes a waiting message a dead letter.");
  for (CLI::App* const one : {retry, drop}) {
    one->add_option("number", o->order.number,
                    "of a dead letter, or with --waiting of a waiting message")
        ->check(check_message_number);
    one->add_flag("--all", o->order.all, "apply to all dead letters of the queue");
  }
  CLI::Option* const of_waiting = retry->add_flag(
      "--waiting", o->order.waiting,
      "retry waiting messages now, or the one with that number; a failure uses no attempt");
  of_waiting->excludes("--all");
  add_event_key(retry)->needs(of_waiting);
  drop->add_flag("--waiting", o->order.waiting,
                 "make the waiting message with that number a dead letter, so that its key goes on")
      ->excludes("--all");
  drop->add_flag("--yes", o->order.yes, "confirm the deletion; required with --all");
  order("pause", "Pauses delivery; events stay in the queue.");
  order("resume", "Resumes delivery.");
}

}  // namespace

void add_queue_commands(command_parser& parser) {
  const auto o = std::make_shared<queue_flags>();
  CLI::App* const queue = parser.add(
      parser.root(), "queue",
      "Shows queue backlogs, manages waiting messages and dead letters, and pauses queues.",
      [&parser, o] {
        return parser.with_present(
            [&](const cluster_config& c) { return show_queues(c, o->json, parser.to()); });
      });
  parser.takes_cluster(queue);
  queue->add_flag("--json", o->json, "print JSON");
  const queue_subcommands below{parser, *queue, o};
  below.add_listings();
  below.add_changes();
}

}  // namespace coppice::command
