// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/bring_up.hpp>
#include <coppice/runtime/command/certificates.hpp>
#include <coppice/runtime/command/chaos/chaos_flags.hpp>
#include <coppice/runtime/command/command_line.hpp>
#include <coppice/runtime/command/crashes.hpp>
#include <coppice/runtime/command/escaping_stream.hpp>
#include <coppice/runtime/command/flag_values.hpp>
#include <coppice/runtime/command/groups.hpp>
#include <coppice/runtime/command/health.hpp>
#include <coppice/runtime/command/help/bash_completion.hpp>
#include <coppice/runtime/command/help/man_page.hpp>
#include <coppice/runtime/command/help/manual_location.hpp>
#include <coppice/runtime/command/load/load_flags.hpp>
#include <coppice/runtime/command/modes.hpp>
#include <coppice/runtime/command/named_files.hpp>
#include <coppice/runtime/command/queues.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/command/state.hpp>
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/store_flags.hpp>
#include <coppice/runtime/command/tail.hpp>
#include <coppice/runtime/command/topics.hpp>
#include <coppice/runtime/command/trees.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

namespace coppice::command {

namespace {

/// Not left to CLI11, which would apply the variable once for each command, and so overwrite what
/// the chosen command was given.
std::string default_file() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the command never changes its environment
  const char* const given = std::getenv("COPPICE_CONFIG");
  return given && *given ? given : "cluster.toml";
}

/// What the options write to. One set for all commands: only one of them runs.
struct options {
  std::string file = default_file();
  std::string what{};
  std::vector<std::string> nodes{};
  bool strict = false;
  std::string certificate{};
  std::string key{};
  up_request up{};
  std::uint64_t stop_deadline_ms = 0;
  std::vector<std::string> commands{};
  bool json = false;
  bool follow = false;
  bool markdown = false;
  std::string folder{};
  std::string cluster{};
  bool replace = false;
  bool yes = false;
  std::uint64_t days = 0;
  std::vector<std::string> addresses{};
  mode_request mode{};
  queue_order order{};
  key_search search{};
  unsubscribe_request removal{};
  std::string group{};
  std::uint32_t count = 0;
  bool live = false;
  restart_request restart{};
  std::string watch = "3s";
  bool drained = false;
  bool man_page = false;
  bool bash_completion = false;
};

class command_line {
 public:
  explicit command_line(const terminal& to);
  int run(int argc, const char* const* argv);

 private:
  void cluster_commands();
  void tail_command();
  void range_commands();
  void group_commands();
  void queue_commands();
  void topic_commands();
  void restart_command();
  void state_commands();
  void crash_commands();
  void config_commands();
  void certificate_commands();
  void help_command();
  CLI::App* command(CLI::App& parent, const char* name, const char* help, std::function<int()> run);
  void takes_file(CLI::App* on, bool positional);
  void takes_certificate(CLI::App* on);

  int tell_about();
  int with_cluster(const std::function<int(const cluster_config&)>& go);
  /// Leaves out the absent nodes of ranges, unless nodes were named.
  int with_present(const std::function<int(const cluster_config&)>& go);
  int check();
  int explain();
  int reference();
  int init_certificates();
  int issue(bool file_was_named);
  int wrong(const error& e, int code = exit_usage);
  wire::certificate_options certificate_options() const;

  const terminal& to_;
  CLI::App app_{"Runs and manages Coppice clusters.", "coppice"};
  options o_;
  std::function<int()> chosen_;
};

command_line::command_line(const terminal& to) : to_(to) {
  app_.require_subcommand(1);
  o_.stop_deadline_ms = static_cast<std::uint64_t>(o_.up.stop_deadline.count());
  cluster_commands();
  queue_commands();
  topic_commands();
  state_commands();
  crash_commands();
  add_store_commands(app_, o_.file, to_, chosen_);
  config_commands();
  certificate_commands();
  load::add_command(app_, to_, chosen_);
  const auto faults = std::make_shared<chaos::flags>();
  CLI::App* const inject = command(
      app_, "chaos", "Injects faults into the nodes that `up` runs, and checks that they recover.",
      [this, faults] {
        return with_cluster([&](const auto& c) { return chaos::run(c, o_.file, *faults, to_); });
      });
  chaos::declare(*inject, *faults);
  takes_file(inject, false);
  takes_certificate(inject);
  help_command();
  app_.set_version_flag("--version", "coppice " COPPICE_VERSION);
  app_.footer(
      "The cluster file defaults to $COPPICE_CONFIG, or else ./cluster.toml.\n"
      "Run `coppice COMMAND --help` for the options of a command.\n" +
      manual_location());
}

CLI::App* command_line::command(CLI::App& parent, const char* name, const char* help,
                                std::function<int()> run) {
  CLI::App* sub = parent.add_subcommand(name, help);
  sub->final_callback([this, run = std::move(run)] { chosen_ = run; });
  return sub;
}

void command_line::takes_file(CLI::App* on, bool positional) {
  on->add_option(positional ? "cluster,--config" : "--config", o_.file, "the cluster file")
      ->type_name("FILE")
      ->capture_default_str();
}

void command_line::takes_certificate(CLI::App* on) {
  CLI::Option* const certificate =
      on->add_option("--certificate", o_.certificate,
                     "client certificate for nodes with http_tls; default: that of a local node")
          ->type_name("FILE");
  CLI::Option* const key =
      on->add_option("--key", o_.key, "private key for --certificate")->type_name("FILE");
  certificate->needs(key);
  key->needs(certificate);
}

void command_line::cluster_commands() {
  CLI::App* up =
      command(app_, "up", "Runs the cluster's nodes on this machine until Ctrl-C.", [this] {
        return with_cluster([this](const cluster_config& c) {
          o_.up.config_path = o_.file;
          o_.up.nodes = o_.nodes;
          o_.up.stop_deadline =
              std::chrono::milliseconds{static_cast<std::int64_t>(o_.stop_deadline_ms)};
          return bring_up(c, o_.up, to_);
        });
      });
  takes_file(up, true);
  up->add_option("--node", o_.nodes, "run only these nodes, even if their addresses are not local")
      ->delimiter(',');
  up->add_option("--stop-deadline-ms", o_.stop_deadline_ms,
                 "milliseconds to wait for the nodes to stop before killing them")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{86'400'000}))
      ->capture_default_str();

  CLI::App* run = command(app_, "run",
                          "Runs one node in place of this process, for a service manager.", [this] {
                            return with_cluster([this](const cluster_config& c) {
                              return become(c, {.config_path = o_.file, .nodes = {o_.what}}, to_);
                            });
                          });
  run->add_option("node", o_.what, "node name")->required();
  takes_file(run, false);

  CLI::App* status =
      command(app_, "status", "Shows the state of each node and its view of its peers.", [this] {
        return with_present([this](const cluster_config& c) {
          return show_status(c, o_.nodes, {o_.json, o_.strict}, to_);
        });
      });
  takes_file(status, true);
  takes_certificate(status);
  status->add_flag("--strict", o_.strict, "exit with 1 also if a ready node reports a problem");
  status->add_option("--node", o_.nodes, "show only these nodes")->delimiter(',');
  status->add_flag("--json", o_.json, "print each node's response as a JSON object");

  CLI::App* tree = command(app_, "tree", "Shows the supervision trees.", [this] {
    const auto show = [this](const cluster_config& c) {
      return show_trees(c, {o_.what, o_.nodes, o_.json, o_.follow}, to_);
    };
    return o_.what.empty() || o_.what.starts_with('/') ? with_present(show) : with_cluster(show);
  });
  tree->add_option("path", o_.what,
                   "subtree to show, e.g. /shop/stock or alpha:/shop/stock; default: all");
  takes_file(tree, false);
  takes_certificate(tree);
  tree->add_option("--node", o_.nodes, "show only these nodes")->delimiter(',');
  tree->add_flag("--json", o_.json, "print one JSON object per node");
  tree->add_flag("--follow", o_.follow, "keep running and print changes");
  tail_command();

  CLI::App* kill = command(
      app_, "kill", "Kills a node or an actor; an actor restarts unless it is temporary.", [this] {
        return with_cluster(
            [this](const cluster_config& c) { return command::kill(c, o_.file, o_.what, to_); });
      });
  kill->add_option("what", o_.what, "an actor (alpha:/shop/stock) or a node (alpha)")->required();
  takes_file(kill, false);
  takes_certificate(kill);

  CLI::App* stop =
      command(app_, "stop", "Stops a node gracefully; `up` does not restart it.", [this] {
        return with_cluster(
            [this](const cluster_config& c) { return command::stop(c, o_.file, o_.what, to_); });
      });
  stop->add_option("node", o_.what, "node name")->required();
  takes_file(stop, false);
  takes_certificate(stop);

  CLI::App* start = command(
      app_, "start",
      "Starts a node under `up` with the current cluster file, and waits until it is ready.",
      [this] {
        return with_cluster(
            [this](const cluster_config& c) { return command::start(c, o_.file, o_.what, to_); });
      });
  start->add_option("node", o_.what, "node name")->required();
  takes_file(start, false);
  range_commands();
  group_commands();
}

void command_line::tail_command() {
  CLI::App* tail =
      command(app_, "tail", "Follows an actor: each event's type, outcome and duration.", [this] {
        const auto show = [this](const cluster_config& c) {
          return tail_actor(c, {o_.what, o_.json}, to_);
        };
        return o_.what.starts_with('/') ? with_present(show) : with_cluster(show);
      });
  tail->add_option("path", o_.what, "the actor, e.g. /shop/stock or alpha:/shop/stock")->required();
  takes_file(tail, false);
  takes_certificate(tail);
  tail->add_flag("--json", o_.json, "print one JSON object per line");
}

void command_line::range_commands() {
  CLI::App* resize =
      command(app_, "scale",
              "Starts or stops optional nodes of a range under `up`, and waits for them.", [this] {
                return with_cluster([this](const auto& c) {
                  return scale(c, o_.file, o_.what, o_.count, o_.yes, to_);
                });
              });
  resize->add_option("range", o_.what, "`worker` for the nodes worker-{n}")->required();
  resize->add_option("count", o_.count, "how many of its nodes are to run")->required();
  resize->add_flag("--yes", o_.yes, "stop even the last node that serves a group");
  takes_file(resize, false);
  takes_certificate(resize);

  CLI::App* health =
      command(app_, "health", "Exits with 0 if a node on this machine is ready.", [this] {
        return with_cluster(
            [this](const auto& c) { return probe_health(c, o_.what, o_.live, to_); });
      });
  health->add_option("node", o_.what, "node name")->required();
  health->add_flag("--live", o_.live, "check only that it does not need a restart");
  takes_file(health, false);
  takes_certificate(health);
}

void command_line::group_commands() {
  CLI::App* groups = command(
      app_, "groups", "Shows where actor groups run and how their requests are routed.", [this] {
        return with_present(
            [this](const cluster_config& c) { return show_groups(c, o_.nodes, o_.json, to_); });
      });
  takes_file(groups, true);
  takes_certificate(groups);
  groups->add_option("--node", o_.nodes, "show only these nodes")->delimiter(',');
  groups->add_flag("--json", o_.json, "print each node's response as a JSON object");

  for (const bool on : {true, false}) {
    CLI::App* drain =
        command(app_, on ? "drain" : "undrain",
                on ? "Routes a node's requests to other nodes, and waits until it is idle."
                   : "Routes requests to a drained node again.",
                [this, on] {
                  return with_cluster([this, on](const cluster_config& c) {
                    return command::drain(c, o_.what, on, o_.yes, to_);
                  });
                });
    drain->add_option("node", o_.what, "node name")->required();
    if (on) drain->add_flag("--yes", o_.yes, "drain even the last node that serves a group");
    takes_file(drain, false);
    takes_certificate(drain);
  }

  restart_command();

  CLI::App* mode = command(app_, "mode", "Lists the degraded modes, or overrides one.", [this] {
    return with_present([this](const auto& c) { return run_mode_command(c, o_.mode, to_); });
  });
  add_mode_arguments(*mode, o_.mode);
  takes_file(mode, false);
  takes_certificate(mode);
}

void command_line::restart_command() {
  const auto go = [this] {
    const bool is_off = o_.watch == "0" || o_.watch == "0s";
    const auto watch = is_off ? std::chrono::milliseconds{0} : parse_duration("--watch", o_.watch);
    if (!watch) {
      to_.err << sentence(watch.error()) << '\n';
      return exit_usage;
    }
    o_.restart.watch = *watch;
    return with_cluster(
        [this](const cluster_config& c) { return command::restart(c, o_.file, o_.restart, to_); });
  };
  CLI::App* restart = command(app_, "restart",
                              "Applies the cluster file: stops removed nodes, restarts the others "
                              "one at a time (a rolling restart), starts added ones.",
                              go);
  restart->add_option("node", o_.restart.names, "nodes to restart; default: all");
  takes_file(restart, false);
  takes_certificate(restart);
  restart->add_flag("--yes", o_.restart.accepts_outage,
                    "continue even if the service or a group becomes unavailable");
  CLI::Option* const check =
      restart->add_flag("--check", o_.restart.only_checks,
                        "only compare the new program with the store and the running nodes");
  CLI::Option* const program =
      restart
          ->add_option("--program", o_.restart.program,
                       "with --check: check this local program, wherever the nodes run")
          ->needs(check)
          ->check([](const std::string& path) { return path.empty() ? "the path is empty" : ""; });
  restart
      ->add_flag("--allow-down", o_.restart.allows_down,
                 "with --program: exit with 0 if neither a node nor the store answers")
      ->needs(program);
  restart->add_flag("--scan", o_.restart.scans_store,
                    "check against all stored data, instead of the store's catalog");
  restart->add_flag("--accept-unreadable", o_.restart.accepts_unreadable,
                    "continue even if the new program cannot read stored data");
  restart->add_option("--watch", o_.watch,
                      "how long to watch each restarted node; default: 3s; 0: not at all");
}

void command_line::state_commands() {
  CLI::App* state = app_.add_subcommand(
      "state", "Reads, migrates or erases the state of durable actors (requires admin access).");
  state->require_subcommand(1);
  const auto below = [this, state](const char* name, const char* help, auto go) {
    CLI::App* const sub = command(*state, name, help, [this, go] {
      return with_present([&](const cluster_config& c) { return go(c, o_.group, o_.what, to_); });
    });
    sub->add_option("group", o_.group, "the id of a durable group")->required();
    takes_file(sub, false);
    takes_certificate(sub);
    return sub;
  };
  CLI::App* const list =
      below("list", "Prints the keys that have state, one per line.",
            [this](const auto& c, const auto& group, const auto&, const auto& to) {
              return list_state(c, group, o_.search, to);
            });
  list->add_option("--prefix", o_.search.prefix, "only keys that begin with this");
  list->add_option(
          "--equal", o_.search.equal,
          "for an index GROUP/NAME: the value of its first field; repeat for the next fields")
      ->allow_extra_args(false);
  CLI::App* const get =
      below("get",
            "Prints a key's committed state as JSON, with its reminders and messages; or its rows "
            "in GROUP/NAME.",
            [this](const auto& c, const auto& group, const auto& key, const auto& to) {
              return get_state(c, group, key, o_.json, to);
            });
  get->add_option("actor-key", o_.what, "as `list` prints it; 0 for a singleton")->required();
  get->add_flag("--json", o_.json, "print the state, reminders and messages as one JSON object");
  below("migrate",
        "Converts a group's records to the running build's version, and updates the catalog.",
        [this](const auto& c, const auto& group, const auto&, const auto& to) {
          return migrate_state(c, group, o_.drained, to);
        })
      ->add_flag("--drained", o_.drained,
                 "for a queue: its broker holds no message of an earlier build");
  below("reindex", "Compares an index with the records, and repairs it.",
        [](const auto& c, const auto& index, const auto&, const auto& to) {
          return reindex_state(c, index, to);
        })
      ->get_option("group")
      ->description("the index, as GROUP/NAME");
  CLI::App* const erase =
      below("erase", "Deletes the state, rows and reminders of a key.",
            [this](const auto& c, const auto& group, const auto& key, const auto& to) {
              return erase_state(c, group, key, o_.yes, to);
            });
  erase->add_option("actor-key", o_.what, "as `list` prints it; 0 for a singleton")->required();
  erase->add_flag("--yes", o_.yes, "confirm the deletion");
}

void command_line::crash_commands() {
  CLI::App* const crashes = command(
      app_, "crashes", "Shows the reports of crashed processes, with their stack traces.", [this] {
        return with_present([this](const auto& c) { return show_crashes(c, o_.json, to_); });
      });
  CLI::App* const quarantine =
      app_.add_subcommand("quarantine", "Shows what is refused because it has crashed a process.");
  quarantine->final_callback([this, quarantine] {
    if (!quarantine->get_subcommands().empty()) return;
    chosen_ = [this] {
      return with_present([this](const auto& c) { return show_quarantine(c, o_.json, to_); });
    };
  });
  CLI::App* const release =
      command(*quarantine, "release", "Lets quarantined messages and actors run again.", [this] {
        return with_present(
            [this](const auto& c) { return release_quarantine(c, o_.what, o_.order.all, to_); });
      });
  release->add_option("report", o_.what, "as listed by `coppice quarantine`");
  release->add_flag("--all", o_.order.all, "release all entries");
  for (CLI::App* const each : {crashes, quarantine, release}) {
    takes_file(each, false);
    takes_certificate(each);
    if (each != release) each->add_flag("--json", o_.json, "print JSON");
  }
}

void command_line::queue_commands() {
  CLI::App* queue = app_.add_subcommand(
      "queue",
      "Shows queue backlogs, manages waiting messages and dead letters, and pauses queues.");
  queue->final_callback([this, queue] {
    if (!queue->get_subcommands().empty()) return;
    chosen_ = [this] {
      return with_present([this](const cluster_config& c) { return show_queues(c, o_.json, to_); });
    };
  });
  takes_file(queue, false);
  takes_certificate(queue);
  queue->add_flag("--json", o_.json, "print JSON");
  const auto below = [this, queue](const char* name, const char* help,
                                   const std::function<int(const cluster_config&)>& go) {
    CLI::App* const sub = command(*queue, name, help, [this, go] { return with_present(go); });
    sub->add_option("queue", o_.order.queue, "queue name")->required();
    takes_file(sub, false);
    takes_certificate(sub);
    return sub;
  };
  const auto letters = [this](const cluster_config& c) {
    return show_letters(c, o_.order.queue, o_.order.number, o_.json, to_);
  };
  // An empty number, as from an unset variable, must not select all messages.
  const auto check_number = [](const std::string& text) -> std::string {
    if (!text.empty() && text.find_first_not_of("0123456789") == std::string::npos) return {};
    return "'" + text +
           "' is not a message's number; `waiting` and `retry --waiting` select a key with "
           "--event-key";
  };
  const auto takes_event_key = [this](CLI::App* on) {
    return on->add_option_function<std::string>(
        "--event-key", [this](const std::string& key) { o_.order.key = key; },
        "only waiting messages with this key; in an inbox, the receiver's");
  };
  CLI::App* const waiting =
      below("waiting", "Lists the waiting messages of a queue, those that have failed first.",
            [this](const cluster_config& c) { return show_waiting(c, o_.order, o_.json, to_); });
  takes_event_key(waiting);
  waiting->add_option("--limit", o_.order.limit, "messages on a page; default 100")
      ->check(CLI::Range(1, 1'000));
  waiting->add_option("--after", o_.order.after, "where the previous page has ended");
  waiting->add_flag("--json", o_.json, "print JSON");
  below("dead", "Lists the dead letters of a queue.", letters)
      ->add_flag("--json", o_.json, "print JSON");
  CLI::App* const show =
      below("show", "Shows a dead letter or a waiting message with its event and failure causes.",
            letters);
  show->add_option("number", o_.order.number,
                   "as listed by `coppice queue dead` or `coppice queue waiting`")
      ->check(check_number)
      ->required();
  show->add_flag("--json", o_.json, "print JSON");

  const auto order = [&](const char* action, const char* help) {
    return below(action, help, [this, action](const cluster_config& c) {
      o_.order.action = action;
      return change_queue(c, o_.order, to_);
    });
  };
  CLI::App* const retry =
      order("retry", "Enqueues dead letters again as new events, or retries waiting messages now.");
  CLI::App* const drop = order("drop", "Deletes dead letters.");
  for (CLI::App* const one : {retry, drop}) {
    one->add_option("number", o_.order.number,
                    "dead letter number, as listed by `coppice queue dead`")
        ->check(check_number);
    one->add_flag("--all", o_.order.all, "apply to all dead letters of the queue");
  }
  CLI::Option* const of_waiting = retry->add_flag(
      "--waiting", o_.order.waiting,
      "retry waiting messages now, or the one with that number; a failure uses no attempt");
  retry->get_option("number")->description(
      "of a dead letter, or with --waiting of a waiting message");
  of_waiting->excludes("--all");
  takes_event_key(retry)->needs(of_waiting);
  drop->add_flag("--yes", o_.order.yes, "confirm the deletion; required with --all");
  order("pause", "Pauses delivery; events stay in the queue.");
  order("resume", "Resumes delivery.");
}

void command_line::topic_commands() {
  CLI::App* topic =
      app_.add_subcommand("topic", "Shows topics and their subscriptions, and removes one.");
  topic->final_callback([this, topic] {
    if (!topic->get_subcommands().empty()) return;
    chosen_ = [this] {
      return with_present([this](const cluster_config& c) { return show_topics(c, o_.json, to_); });
    };
  });
  takes_file(topic, false);
  takes_certificate(topic);
  topic->add_flag("--json", o_.json, "print JSON");
  CLI::App* const remove = command(
      *topic, "unsubscribe",
      "Removes a subscription that no node declares, and discards its waiting messages.", [this] {
        return with_present([this](const auto& c) { return unsubscribe(c, o_.removal, to_); });
      });
  remove->add_option("topic", o_.removal.topic, "topic name")->required();
  remove->add_option("subscription", o_.removal.subscription, "subscription name")->required();
  remove->add_flag("--yes", o_.removal.yes, "confirm the removal; required");
  takes_file(remove, false);
  takes_certificate(remove);
}

void command_line::config_commands() {
  CLI::App* config =
      app_.add_subcommand("config", "Validates cluster files and documents their keys.");
  config->require_subcommand(1);
  CLI::App* check_it = command(*config, "check", "Validates a cluster file and reports all errors.",
                               [this] { return check(); });
  takes_file(check_it, true);
  CLI::App* about = command(*config, "explain", "Describes a key, e.g. limits.message_bytes.",
                            [this] { return explain(); });
  about->add_option("key", o_.what, "a key or a section")->required();
  CLI::App* all =
      command(*config, "reference", "Prints a cluster file with all keys and their defaults.",
              [this] { return reference(); });
  all->add_flag("--markdown", o_.markdown, "print the Markdown reference page instead");
}

void command_line::certificate_commands() {
  CLI::App* cert = app_.add_subcommand("cert", "Creates and revokes a cluster's TLS certificates.");
  cert->require_subcommand(1);
  const auto validity = [this](CLI::App* on) {
    on->add_option("--days", o_.days,
                   "validity in days; default: 3650 for the certificate authority, 365 for a node")
        ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{36'500}));
    on->add_flag("--replace", o_.replace, "overwrite existing files");
  };
  const auto common = [&](CLI::App* on) {
    on->add_option("folder", o_.folder, "directory of the certificates and keys")
        ->type_name("DIRECTORY")
        ->required();
    validity(on);
  };
  CLI::App* init = command(
      *cert, "init", "Creates the certificate authority in a directory that only you can read.",
      [this] { return init_certificates(); });
  common(init);
  init->add_option("--cluster", o_.cluster, "cluster name, as in the cluster file")->required();
  CLI::App* sign =
      command(*cert, "issue", "Issues node certificates, signed by the certificate authority.",
              [this, cert] { return issue(cert->get_subcommand("issue")->count("--config") > 0); });
  common(sign);
  sign->add_option("node", o_.nodes, "names of nodes, or of ranges in the cluster file")
      ->required();
  takes_file(sign, false);
  sign->add_option("--address", o_.addresses,
                   "addresses of the machine, for servers that use the certificate, such as etcd "
                   "or a listener")
      ->delimiter(',');
  CLI::App* for_store =
      command(*cert, "store",
              "Creates the separate authority and certificates of a replicated store.", [this] {
                return with_cluster([this](const cluster_config& c) {
                  return issue_store_certificates(c, certificate_options(), to_);
                });
              });
  validity(for_store);
  takes_file(for_store, false);
  CLI::App* revoke = command(*cert, "revoke", "Adds certificates to the revocation list ca.crl.",
                             [this] { return revoke_certificates(o_.folder, o_.nodes, to_); });
  revoke->add_option("folder", o_.folder, "directory of the certificate authority")
      ->type_name("DIRECTORY")
      ->required();
  revoke->add_option(
      "certificate", o_.nodes,
      "names of certificates in that directory, or files; none: only create the list");
}

void command_line::help_command() {
  CLI::App* const about =
      command(app_, "help", "Lists the commands, or shows the help for one.", [this] {
        if (!o_.man_page && !o_.bash_completion) return tell_about();
        const auto all = help::describe_commands(app_);
        to_.out << (o_.man_page ? help::man_page(all, COPPICE_VERSION)
                                : help::bash_completion(all));
        return to_.out.flush()
                   ? 0
                   : wrong(error{errc::failed, "cannot write to standard output"}, exit_failed);
      });
  CLI::Option* const topic =
      about->add_option("command", o_.commands, "the command, e.g. config check")
          ->type_name("SUBCOMMAND");
  CLI::Option* const page =
      about->add_flag("--man-page", o_.man_page, "print the source of the man page")
          ->excludes(topic);
  about->add_flag("--bash-completion", o_.bash_completion, "print the completion script for bash")
      ->excludes(topic)
      ->excludes(page);
}

std::string no_command(const CLI::App& below, const std::string& name) {
  std::string text = "there is no command '" + name + "'; there are";
  for (const CLI::App* known : below.get_subcommands({})) text += ' ' + known->get_name();
  return text;
}

int command_line::tell_about() {
  const CLI::App* of = &app_;
  std::string path = of->get_name();
  for (const std::string& name : o_.commands) {
    const auto next =
        of->get_subcommands([&name](const CLI::App* x) { return x->get_name() == name; });
    if (next.empty()) {
      to_.err << "coppice help: " << no_command(*of, name) << '\n';
      return exit_usage;
    }
    path += ' ' + name;
    of = next.front();
  }
  // Its `help` would tell about `coppice help`, the command that has been given.
  to_.out << of->get_formatter()->make_help(of, path, CLI::AppFormatMode::Normal);
  return 0;
}

int command_line::run(int argc, const char* const* argv) {
  std::string name;  // as far as the commands go
  const auto deepest = [&] {
    const CLI::App* sub = &app_;
    int depth = 0;
    for (name = "coppice"; !sub->get_subcommands().empty(); ++depth) {
      sub = sub->get_subcommands().front();
      name += ' ' + sub->get_name();
    }
    return std::pair{sub, depth};
  };
  try {
    // CLI11 takes `--name=` for `--name`, so `--yes=$UNSET` would confirm.
    for (int i = 1; i < argc && std::string_view{argv[i]} != "--"; ++i)
      if (const std::string word = argv[i];
          word.starts_with("--") && word.find('=') == word.size() - 1) {
        to_.err << "coppice: " << word << ": the value after '=' is missing\n";
        return exit_usage;
      } else if ((word == "--data" || word == "--config") && i + 1 < argc && !*argv[i + 1]) {
        to_.err << "coppice: " << word << ": the path is empty; name a file, or omit the option\n";
        return exit_usage;
      }
    app_.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    to_.out << app_.help();
    return 0;
  } catch (const CLI::CallForVersion& e) {
    to_.out << e.what() << '\n';
    return 0;
  } catch (const CLI::ParseError& e) {
    const auto [sub, depth] = deepest();
    std::string what = e.what();
    // Current CLI11 names the command too.
    if (what.starts_with(sub->get_name() + ": ")) what.erase(0, sub->get_name().size() + 2);
    if (sub->get_require_subcommand_min() > 0 && argc > depth + 1 && argv[depth + 1][0] != '-')
      what = no_command(*sub, argv[depth + 1]);
    to_.err << name << ": " << what << "\nTry '" << name << " --help'.\n";
    return exit_usage;
  }
  return chosen_();
}

int command_line::wrong(const error& e, int code) {
  to_.err << sentence(e) << '\n';
  return code;
}

int command_line::with_cluster(const std::function<int(const cluster_config&)>& go) {
  auto config = read_config(o_.file);
  if (!config) return wrong(config.error());
  if (!o_.certificate.empty()) {
    config->tls.certificate = o_.certificate;
    config->tls.key = o_.key;
  }
  return go(*config);
}

int command_line::with_present(const std::function<int(const cluster_config&)>& go) {
  return with_cluster([&](const cluster_config& config) {
    return go(o_.nodes.empty() ? without_absent_nodes(config, o_.file) : config);
  });
}

// ---- about files --------------------------------------------------------------------------------

int command_line::check() {
  return with_cluster([this](const cluster_config& config) {
    const auto store_warning = check_replicated_store(config);
    if (!store_warning) return wrong(store_warning.error());
    if (!store_warning->empty()) to_.err << "warning: " << *store_warning << '\n';
    std::string names;
    for (const node_config& node : config.nodes)
      if (node.index == 0) names += (names.empty() ? "" : ", ") + node.name;
      else if (node.index + 1 == node.count.max) names += " to " + node.name;
    to_.out << o_.file << ": nothing is wrong; cluster '" << config.cluster.name << "' of "
            << config.nodes.size() << (config.nodes.size() == 1 ? " node: " : " nodes: ") << names
            << '\n';
    if (!config.app.empty() ||
        std::ranges::any_of(config.nodes, [](const node_config& x) { return !x.app.empty(); }))
      to_.out << "not checked: whether the program accepts the keys and values of [app]; "
                 "`coppice restart --check --program PROGRAM` asks it\n";
    for (const auto& warnings : {config_warnings(config), named_file_warnings(config)})
      for (const std::string& warning : warnings) to_.err << "warning: " << warning << '\n';
    return 0;
  });
}

int command_line::explain() {
  const auto text = coppice::explain(o_.what);
  if (!text) return wrong(text.error());
  to_.out << *text << (text->ends_with('\n') ? "" : "\n");
  return 0;
}

int command_line::reference() {
  to_.out << (o_.markdown ? reference_markdown() : reference_toml());
  return 0;
}

wire::certificate_options command_line::certificate_options() const {
  wire::certificate_options given;
  if (o_.days > 0) given.valid_for = std::chrono::hours{24} * static_cast<int>(o_.days);
  given.overwrite = o_.replace;
  given.addresses = o_.addresses;
  return given;
}

int command_line::init_certificates() {
  const auto made = wire::create_authority(o_.folder, o_.cluster, certificate_options());
  if (!made) return wrong(made.error(), exit_failed);
  to_.out << made->certificate.string() << '\n'
          << made->key.string()
          << ": can issue a certificate for any node: keep it off the nodes\n";
  return 0;
}

/// Certificates are often issued before there is a cluster file.
int command_line::issue(bool file_was_named) {
  const auto config = read_config(o_.file);
  if (!config && file_was_named) return wrong(config.error());
  if (std::error_code unknown; !config && std::filesystem::exists(o_.file, unknown))
    to_.err << "warning: " << o_.file << " has mistakes, so its ranges are unknown\n";
  return issue_certificates(o_.folder, o_.nodes, config.value_or(cluster_config{}),
                            certificate_options(), to_);
}

}  // namespace

int run(int argc, const char* const* argv, const terminal& to) {
  escaping_stream out{to.out}, err{to.err};
  const terminal escaped{out, err};
  command_line line{escaped};
  return line.run(argc, argv);
}

}  // namespace coppice::command
