// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/admin/admin_flags.hpp>
#include <coppice/runtime/command/bring_up.hpp>
#include <coppice/runtime/command/certificates.hpp>
#include <coppice/runtime/command/chaos/chaos_flags.hpp>
#include <coppice/runtime/command/command_line.hpp>
#include <coppice/runtime/command/command_parser_private.hpp>
#include <coppice/runtime/command/deploy/restart_flags.hpp>
#include <coppice/runtime/command/escaping_stream.hpp>
#include <coppice/runtime/command/help/bash_completion.hpp>
#include <coppice/runtime/command/help/command_page.hpp>
#include <coppice/runtime/command/help/man_page.hpp>
#include <coppice/runtime/command/help/manual_location.hpp>
#include <coppice/runtime/command/load/load_flags.hpp>
#include <coppice/runtime/command/named_files.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/store/store_flags.hpp>
#include <coppice/runtime/command/trees.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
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

/// What the options of the commands in this file write to. Only one of them runs.
struct options {
  std::string what{};
  std::vector<std::string> nodes{};
  bool strict = false;
  up_request up{};
  std::uint64_t stop_deadline_ms = 0;
  std::vector<std::string> commands{};
  bool json = false;
  bool follow = false;
  bool markdown = false;
  std::string folder{};
  std::string cluster{};
  bool replace = false;
  std::uint64_t days = 0;
  std::vector<std::string> addresses{};
  bool man_page = false;
  bool bash_completion = false;
};

class command_line : command_parser {
 public:
  explicit command_line(const terminal& to);
  int run(int argc, const char* const* argv);

 private:
  void cluster_commands();
  void config_commands();
  void certificate_commands();
  void help_command();

  int tell_about();
  int check();
  int explain();
  int reference();
  int init_certificates();
  int issue(bool file_was_named);
  wire::certificate_options certificate_options() const;

  const terminal& to_ = to();
  CLI::App& app_ = root();
  options o_;
};

command_line::command_line(const terminal& to) : command_parser(to) {
  cluster_commands();
  add_range_commands(*this);
  add_group_commands(*this);
  add_restart_command(*this);
  add_mode_command(*this);
  add_queue_commands(*this);
  add_topic_commands(*this);
  add_state_commands(*this);
  add_crash_commands(*this);
  add_store_commands(app_, file(), to_, chosen());
  config_commands();
  certificate_commands();
  load::add_command(app_, to_, chosen());
  const auto faults = std::make_shared<chaos::flags>();
  CLI::App* const inject = add(
      app_, "chaos", "Injects faults into the nodes that `up` runs, and checks that they recover.",
      [this, faults] {
        return with_cluster([&](const auto& c) { return chaos::run(c, file(), *faults, to_); });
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

void command_line::cluster_commands() {
  CLI::App* up = add(app_, "up", "Runs the cluster's nodes on this machine until Ctrl-C.", [this] {
    return with_cluster([this](const cluster_config& c) {
      o_.up.config_path = file();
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
                 "milliseconds to wait for the nodes to stop before killing them; default: "
                 "cluster.stop_deadline_ms plus 40 %, and at least 10 s more")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{86'400'000}));

  CLI::App* run =
      add(app_, "run", "Runs one node in place of this process, for a service manager.", [this] {
        return with_cluster([this](const cluster_config& c) {
          return become(c, {.config_path = file(), .nodes = {o_.what}}, to_);
        });
      });
  run->add_option("node", o_.what, "node name")->required();
  takes_file(run, false);

  CLI::App* status =
      add(app_, "status", "Shows the state of each node and its view of its peers.", [this] {
        return with_present(
            [this](const cluster_config& c) {
              return show_status(c, o_.nodes, {o_.json, o_.strict}, to_);
            },
            o_.nodes);
      });
  takes_file(status, true);
  takes_certificate(status);
  status->add_flag("--strict", o_.strict, "exit with 1 also if a ready node reports a problem");
  status->add_option("--node", o_.nodes, "show only these nodes")->delimiter(',');
  status->add_flag("--json", o_.json, "print each node's response as a JSON object");

  CLI::App* tree = add(app_, "tree", "Shows the supervision trees.", [this] {
    const auto show = [this](const cluster_config& c) {
      return show_trees(c, {o_.what, o_.nodes, o_.json, o_.follow}, to_);
    };
    return o_.what.empty() || o_.what.starts_with('/') ? with_present(show, o_.nodes)
                                                       : with_cluster(show);
  });
  tree->add_option("path", o_.what,
                   "subtree to show, e.g. /shop/stock or alpha:/shop/stock; default: all");
  takes_file(tree, false);
  takes_certificate(tree);
  tree->add_option("--node", o_.nodes, "show only these nodes")->delimiter(',');
  tree->add_flag("--json", o_.json, "print one JSON object per node");
  tree->add_flag("--follow", o_.follow, "keep running and print changes");
  add_tail_command(*this);

  CLI::App* kill = add(
      app_, "kill", "Kills a node or an actor; an actor restarts unless it is temporary.", [this] {
        return with_cluster(
            [this](const cluster_config& c) { return command::kill(c, file(), o_.what, to_); });
      });
  kill->add_option("what", o_.what, "an actor (alpha:/shop/stock) or a node (alpha)")->required();
  takes_file(kill, false);
  takes_certificate(kill);

  CLI::App* stop = add(app_, "stop", "Stops a node gracefully; `up` does not restart it.", [this] {
    return with_cluster(
        [this](const cluster_config& c) { return command::stop(c, file(), o_.what, to_); });
  });
  stop->add_option("node", o_.what, "node name")->required();
  takes_file(stop, false);
  takes_certificate(stop);

  CLI::App* start =
      add(app_, "start",
          "Starts a node under `up` with the current cluster file, and waits until it is ready.",
          [this] {
            return with_cluster([this](const cluster_config& c) {
              return command::start(c, file(), o_.what, to_);
            });
          });
  start->add_option("node", o_.what, "node name")->required();
  takes_file(start, false);
}

void command_line::config_commands() {
  CLI::App* config =
      app_.add_subcommand("config", "Validates cluster files and documents their keys.");
  config->require_subcommand(1);
  CLI::App* check_it = add(*config, "check", "Validates a cluster file and reports all errors.",
                           [this] { return check(); });
  takes_file(check_it, true);
  CLI::App* about = add(*config, "explain", "Describes a key, e.g. limits.message_bytes.",
                        [this] { return explain(); });
  about->add_option("key", o_.what, "a key or a section")->required();
  CLI::App* all =
      add(*config, "reference", "Prints a cluster file with all keys and their defaults.",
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
  CLI::App* init =
      add(*cert, "init", "Creates the certificate authority in a directory that only you can read.",
          [this] { return init_certificates(); });
  common(init);
  init->add_option("--cluster", o_.cluster, "cluster name, as in the cluster file")->required();
  CLI::App* sign =
      add(*cert, "issue", "Issues node certificates, signed by the certificate authority.",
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
      add(*cert, "store", "Creates the separate authority and certificates of a replicated store.",
          [this] {
            return with_cluster([this](const cluster_config& c) {
              return issue_store_certificates(c, certificate_options(), to_);
            });
          });
  validity(for_store);
  takes_file(for_store, false);
  CLI::App* revoke = add(*cert, "revoke", "Adds certificates to the revocation list ca.crl.",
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
      add(app_, "help", "Lists the commands, or shows the help for one.", [this] {
        if (!o_.man_page && !o_.bash_completion && !o_.markdown) return tell_about();
        const auto all = help::describe_commands(app_);
        if (o_.man_page) to_.out << help::man_page(all, COPPICE_VERSION);
        else to_.out << (o_.markdown ? help::command_page(all) : help::bash_completion(all));
        return to_.out.flush()
                   ? 0
                   : report(error{errc::failed, "cannot write to standard output"}, exit_failed);
      });
  CLI::Option* const topic =
      about->add_option("command", o_.commands, "the command, e.g. config check")
          ->type_name("SUBCOMMAND");
  CLI::Option* const page =
      about->add_flag("--man-page", o_.man_page, "print the source of the man page")
          ->excludes(topic);
  CLI::Option* const completion = about
                                      ->add_flag("--bash-completion", o_.bash_completion,
                                                 "print the completion script for bash")
                                      ->excludes(topic)
                                      ->excludes(page);
  about->add_flag("--markdown", o_.markdown, "print the manual's page of the commands")
      ->excludes(topic, page, completion);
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

/// Whether `name` is a flag of this command or of one above it.
bool is_flag(const CLI::App* command, const std::string& name) {
  for (; command; command = command->get_parent())
    if (const CLI::Option* const option = command->get_option_no_throw(name))
      return option->get_items_expected_max() == 0;
  return false;
}

/// Describes an argument that an unset shell variable has probably left empty. CLI11 takes
/// `--name=` for `--name`, so `--yes=` would confirm, and an option would consume an operand.
std::string check_empty_values(const CLI::App* command, std::vector<std::string> words) {
  constexpr std::array confirmations{"--yes",     "--all",     "--replace",          "--allow-down",
                                     "--drained", "--no-copy", "--accept-unreadable"};
  words.erase(std::ranges::find(words, "--"), words.end());
  const bool needs_config =
      std::ranges::none_of(words, [](const auto& word) { return word.starts_with("--data"); });
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    for (const CLI::App* const sub : command->get_subcommands({}))
      if (sub->check_name(word)) command = sub;
    if (word == "--config" && needs_config && i + 1 < words.size() && words[i + 1].empty())
      return word + ": the path is empty; name a file, or omit the option";
    if (!word.starts_with("--") || word.find('=') != word.size() - 1) continue;
    const std::string name = word.substr(0, word.size() - 1);
    if (!is_flag(command, name) || std::ranges::count(confirmations, name) > 0)
      return word + ": the value after '=' is missing";
  }
  return {};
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
    if (const std::string why = check_empty_values(&app_, {argv + 1, argv + argc}); !why.empty()) {
      to_.err << "coppice: " << why << '\n';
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
  return chosen()();
}

// ---- about files --------------------------------------------------------------------------------

int command_line::check() {
  return with_cluster([this](const cluster_config& config) {
    const auto store_warning = check_replicated_store(config);
    if (!store_warning) return report(store_warning.error());
    if (!store_warning->empty()) to_.err << "warning: " << *store_warning << '\n';
    std::string names;
    for (const node_config& node : config.nodes)
      if (node.index == 0) names += (names.empty() ? "" : ", ") + node.name;
      else if (node.index + 1 == node.count.max) names += " to " + node.name;
    to_.out << file() << ": nothing is wrong; cluster '" << config.cluster.name << "' of "
            << config.nodes.size() << (config.nodes.size() == 1 ? " node: " : " nodes: ") << names
            << '\n';
    if (!config.app.empty() ||
        std::ranges::any_of(config.nodes, [](const node_config& x) { return !x.app.empty(); }))
      to_.out << "not checked: whether the program accepts the keys and values of [app]; "
                 "`coppice restart --check --program PROGRAM` asks it\n";
    for (const auto& warnings :
         {config_warnings(store::with_member_addresses(config)), named_file_warnings(config)})
      for (const std::string& warning : warnings) to_.err << "warning: " << warning << '\n';
    return 0;
  });
}

int command_line::explain() {
  const auto text = coppice::explain(o_.what);
  if (!text) return report(text.error());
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
  if (!made) return report(made.error(), exit_failed);
  to_.out << made->certificate.string() << '\n'
          << made->key.string()
          << ": can issue a certificate for any node: keep it off the nodes\n";
  return 0;
}

/// Certificates are often issued before there is a cluster file.
int command_line::issue(bool file_was_named) {
  const auto config = read_config(file());
  if (!config && file_was_named) return report(config.error());
  if (std::error_code unknown; !config && std::filesystem::exists(file(), unknown))
    to_.err << "warning: " << file() << " has mistakes, so its ranges are unknown\n";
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
