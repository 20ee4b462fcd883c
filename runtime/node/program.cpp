// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/replica_entry.hpp>
#include <coppice/actors/detail/signal_stack_private.hpp>
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/inherited_settings_private.hpp>
#include <coppice/runtime/base/last_words_private.hpp>
#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/config/app_table_private.hpp>
#include <coppice/runtime/config/settings_private.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/node/node_settings_private.hpp>
#include <coppice/runtime/node/program_arguments_private.hpp>
#include <coppice/runtime/node/service_manager_private.hpp>
#include <coppice/runtime/node/signals_private.hpp>

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <set>
#include <system_error>
#include <thread>
#include <utility>

#include <CLI/CLI.hpp>

namespace coppice {

namespace {

/// See `system_options::workers`.
constexpr unsigned most_threads = 64;

constexpr std::array levels{"trace", "debug", "info", "warning", "error", "off"};

/// Where nothing is open a file that is opened next would get what is printed.
void fill_standard_streams() {
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream)
    if (::fcntl(stream, F_GETFD) < 0) ::open("/dev/null", O_RDWR);  // the lowest that is free
}

/// Flushes what was printed; but a handler that does not return may hold a stream.
void flush_for(std::chrono::milliseconds most) try {
  auto done = std::make_shared<std::promise<void>>();
  const auto flushed = done->get_future();
  std::thread{[done] {
    std::fflush(nullptr);
    done->set_value();
  }}.detach();
  flushed.wait_for(most);
} catch (const std::system_error&) {
  // There is no thread left for it, and the process ends.
}

/// From its first long name, if it has one.
std::string key_of_flag(const CLI::Option& flag) { return detail::app_key(flag.get_single_name()); }

std::string name_of(const char* file) {
  std::string name = file;
  const auto slash = name.rfind('/');
  if (slash != std::string::npos) name.erase(0, slash + 1);
  return name.empty() ? std::string{"node"} : name.substr(0, 64);
}

}  // namespace

// ---- ending it --------------------------------------------------------------------------------

struct stopper::state {
  const descriptor wake{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::mutex guard;
  std::optional<int> code;  ///< nothing: the program goes on

  std::optional<int> wanted() {
    std::lock_guard lock{guard};
    return code;
  }

  void ring() const noexcept {
    const std::uint64_t one = 1;
    [[maybe_unused]] const auto written = ::write(wake.number, &one, sizeof one);
  }
  /// Until somebody has rung.
  void wait() const noexcept {
    pollfd rung{wake.number, POLLIN, 0};
    ::poll(&rung, 1, -1);
    std::uint64_t times = 0;
    [[maybe_unused]] const auto got = ::read(wake.number, &times, sizeof times);
  }
};

stopper::stopper() : state_(std::make_shared<state>()) {}

void stopper::stop(int code) const noexcept {
  {
    std::lock_guard lock{state_->guard};
    if (!state_->code) state_->code = code;
  }
  state_->ring();
}

// ---- options ----------------------------------------------------------------------------------

struct program::implementation {
  implementation(std::string named, std::string described)
      : name(std::move(named)), app(std::move(described), name) {
    options.name = name;
  }

  /// The node's own flags, behind the program's: one whose name is taken is left out.
  void add_flags() {
    const auto free = [this](const char* flag) { return !app.get_option_no_throw(flag); };
    workers = options.workers;
    stop_deadline_ms = static_cast<std::uint64_t>(options.stop_deadline.count());
    level = levels[static_cast<std::size_t>(options.log.level)];
    if (free("--config")) app.add_option("--config", config, "the cluster file; requires --node");
    if (free("--node"))
      app.add_option("--node", options.node, "name of this node in logs and in the cluster");
    if (free("--workers"))
      workers_option = add_bound("--workers", detail::bind_option(workers),
                                 "number of worker threads; 0: one per hardware thread");
    if (free("--stop-deadline-ms"))
      deadline_option = add_bound("--stop-deadline-ms", detail::bind_option(stop_deadline_ms),
                                  "time limit for a graceful stop, in milliseconds");
    if (free("--log-level"))
      level_option =
          app.add_option("--log-level", level, "trace, debug, info, warning, error or off")
              ->check(CLI::IsMember(levels));
    if (free("--log-file"))
      app.add_option("--log-file", options.log.file, "log to this file instead of standard error");
    if (free("--data"))
      app.add_option("--data", options.data,
                     "store file for durable state; default: in the program's directory");
    if (free("--tree"))
      app.add_flag("--tree", print_tree, "print the supervision tree at shutdown and on SIGUSR1");
    if (free("--json")) app.add_flag("--json", print_json, "like --tree, but print JSON");
    if (free("--accept-unreadable"))
      app.add_flag("--accept-unreadable", options.accept_unreadable,
                   "become ready even if peers serve data that this build cannot read");
  }

  /// CLI11 takes -1, 010 and too large numbers for an unsigned option without a word.
  CLI::Option* add_bound(std::string flag, const detail::option_binding& to, std::string help) {
    const auto assign = [this, to, index = bound_flags.size()](CLI::results_t texts) {
      const CLI::Option& option = *bound_flags[index];
      if (to.is_list)
        texts = detail::list_entries(texts, std::holds_alternative<std::string>(to.least));
      if (const auto bad = detail::assign_option({key_of_flag(option), to}, texts))
        throw CLI::ValidationError{option.get_name(),
                                   "'" + texts[*bad] + "' is not " + detail::expected_value(to)};
      return true;
    };
    CLI::Option* const option =
        app.add_option(std::move(flag), CLI::callback_t{assign}, std::move(help))
            ->type_name(std::string{detail::option_type_name(to)})
            ->default_str(detail::option_default(to));
    if (to.is_list) option->expected(1, -1)->allow_extra_args();
    return bound_flags.emplace_back(option);
  }

  /// Whether `--name=` means `--name`. It does for a flag that confirms nothing, and for an option
  /// if the next argument can only be its value.
  bool ignores_equals_sign(const std::string& argument, const char* next) const {
    const std::string flag = argument.substr(0, argument.find('='));
    const CLI::Option* const option =
        flag.starts_with("--") ? app.get_option_no_throw(flag) : nullptr;
    if (!option) return false;
    if (option->get_items_expected_max() == 0) return flag != "--accept-unreadable";
    return argument == flag + '=' && next && *next != '-' && !option->get_allow_extra_args() &&
           app.get_options(&CLI::Option::get_positional).empty();
  }

  /// Undoes `escaped_arguments`. An empty `--data=` is refused, as it would select another store.
  void unescape_values() {
    for (CLI::Option* const option : app.get_options()) {
      if (option->get_allow_extra_args()) continue;  // see `list_entries`
      option->transform([this, option](const std::string& escaped) {
        std::string value = detail::unescaped_value(escaped);
        if (value == escaped) return value;
        if (option->get_items_expected_max() == 0)
          throw CLI::ValidationError{"'" + value + "' is not true or false"};
        if (value.empty() && !own_flags.contains(option))
          throw CLI::ValidationError{"the value after '=' is missing"};
        return value;
      });
    }
  }

  /// Lets `[app]` supply the value of one of the program's own options.
  void declare(const CLI::Option* option, detail::option_binding binding) {
    own_flags.emplace(option, std::move(binding));
  }

  /// False: a value is invalid, which has been reported.
  bool use_settings(const detail::app_table& settings) {
    detail::program_options all;
    for (const CLI::Option* const option : app.get_options()) {
      if (const auto own = own_flags.find(option); own != own_flags.end()) {
        all.declared.push_back({key_of_flag(*option), own->second});
        if (option->count() > 0) all.given.insert(own->second.variable);
      } else {
        all.built_in.insert(key_of_flag(*option));
      }
    }
    const detail::settings_report report = detail::apply_settings(settings, all);
    if (const char* const folder = ::secure_getenv(detail::describe_variable); folder && *folder)
      detail::write_settings_report(report, folder);
    for (const std::string& text : report.errors) say(text);
    settings_warnings = report.warnings;
    detail::set_inherited_settings(detail::app_text(settings));
    return report.errors.empty();
  }

  /// The node itself reports a name that the config lacks.
  bool use_settings_of(const cluster_config& cluster) {
    const auto me = node_named(cluster, options.node);
    return !me || use_settings(detail::app_of(cluster, *me));
  }

  /// In the process of an isolated replica.
  bool use_inherited_settings() {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no node runs yet
    const char* const text = std::getenv(detail::inherited_settings_variable);
    if (text ? *text == '\0' : config.empty() && !options.config) return true;
    if (const auto settings = detail::parse_app_text(text ? text : ""))
      return use_settings(*settings);
    say(std::string{"an isolated replica lacks its node's settings: `main` must not change the "
                    "environment variable "} +
        detail::inherited_settings_variable);
    return false;
  }

  /// Nothing: go on. Else the exit code.
  std::optional<int> parse(int argc, char** argv) {
    add_flags();
    unescape_values();
    try {
      app.parse(detail::escaped_arguments(
          argc, argv, std::bind_front(&implementation::ignores_equals_sign, this)));
    } catch (const CLI::CallForHelp&) {
      std::fputs(app.help().c_str(), stdout);
      return 0;
    } catch (const CLI::ParseError& e) {
      say(e.what() + ("\nTry '" + name) + " --help'.");
      return exit_usage;
    }
    if (detail::replica_entry && !use_inherited_settings()) return exit_usage;
    detail::enter_replica();  // with the flags, and whatever the cluster file says by now
    if (config.empty() && options.config && !use_settings_of(*options.config)) return exit_usage;
    if (const auto code = read_cluster()) return code;
    // An option of the program may be bound to these members of `options`.
    if (!workers_option || workers_option->count() == 0) workers = options.workers;
    if (!deadline_option || deadline_option->count() == 0)
      stop_deadline_ms =
          static_cast<std::uint64_t>(with_file_settings(options).stop_deadline.count());
    const std::uint64_t spare = std::min(options.spare_workers, most_threads);
    if (workers > most_threads - spare) {
      say("--workers: " + std::to_string(workers) + " is too many; at most " +
          std::to_string(most_threads - spare) + ", " + std::to_string(spare) +
          " more are kept spare");
      return exit_usage;
    }
    options.workers = static_cast<unsigned>(workers);
    constexpr std::uint64_t longest_ms = detail::longest_wait.count();
    options.stop_deadline = std::chrono::milliseconds{
        static_cast<std::int64_t>(std::min(stop_deadline_ms, longest_ms))};
    for (std::size_t i = 0; i < levels.size(); ++i)
      if (level == levels[i]) options.log.level = static_cast<log_level>(i);
    return std::nullopt;
  }

  /// What the file says of logs holds unless the command line says otherwise.
  std::optional<int> read_cluster() {
    if (config.empty()) return std::nullopt;
    const auto wrong = [this](const std::string& text) {
      say(text);
      return exit_usage;
    };
    if (options.node.empty())
      return wrong("--config needs --node: which of the nodes in " + config + " this is");
    auto read = read_config(config);
    if (!read) return wrong("wrong config:\n" + read.error().why()->what);
    if (const auto me = node_named(*read, options.node); !me) return wrong(me.error().why()->what);
    if (!use_settings_of(*read)) return exit_usage;
    const log_config& log = read->log;
    if (!level_option || level_option->count() == 0)
      level = levels[static_cast<std::size_t>(log.level)];
    options.log.keeps_level = true;
    if (options.log.file.empty()) options.log.file = for_node(log.file, options.node);
    options.log.json = log.format == log_format::json;
    options.log.records_per_second = log.records_per_second;
    const std::string data = store_file(*read, config);
    if (!options.data.empty() && read->nodes.size() > 1)
      return wrong("--data: the nodes of a cluster share one store, " + data +
                   "; `file` in [store] of " + config + " names another one");
    if (options.data.empty()) options.data = data;
    options.config = std::make_shared<const cluster_config>(std::move(*read));
    return std::nullopt;
  }

  void say(const std::string& text) const { last_words(name + ": " + text + '\n'); }

  void print(coppice::node& home) {
    wants_tree = false;
    const char* const next = waits_for.exchange("its tree output to be read");
    const tree_node snapshot = home.tree();
    const std::string text = print_json ? to_json(snapshot) + '\n' : to_text(snapshot);
    std::fputs(text.c_str(), stdout);
    std::fflush(stdout);
    waits_for = next;
  }

  signal_rules::facts about_signals() const {
    return {!options.log.file.empty(), signals::ignored(SIGHUP), options.stop_deadline};
  }

  /// On the thread of the signals.
  void heed(signals::action what) {
    switch (what) {
      case signals::action::none: return;
      case signals::action::leave: std::_Exit(exit_killed);
      case signals::action::stop: asked = true; break;
      case signals::action::show_tree: wants_tree = true; break;
      case signals::action::reopen_log: {
        std::lock_guard lock{log_guard};
        if (node_log_now) node_log_now->reopen();
        return;
      }
    }
    end.state_->ring();
  }
  [[noreturn]] void leave_overdue() const {
    say("not stopped within " + std::to_string(options.stop_deadline.count()) +
        " ms of the signal: it waits for " + waits_for.load());
    std::_Exit(exit_stuck);
  }

  /// Returns when the tree is up, could not start, or is no longer wanted.
  result<void> start(coppice::node& home) {
    constexpr std::chrono::milliseconds moment{50};  // until a signal is heeded
    if (auto planted = home.impl_->plant(); !planted) return planted;
    const auto until = detail::time_after(options.start_deadline);
    for (;;) {
      auto up = home.impl_->tree->wait_until_up(moment);
      if (wants_tree) print(home);
      if (up || asked || up.error().code() != errc::timeout ||
          std::chrono::steady_clock::now() >= until)
        return up;
    }
  }

  /// Returns when the program is to end.
  void live(coppice::node& home) {
    waits_for = "when_up to return";
    if (when_up) when_up(home);
    while (!asked && !end.state_->wanted() && !home.ended()) {
      end.state_->wait();
      if (wants_tree) print(home);
    }
  }

  /// What comes before the tree is stopped. Returns the exit code.
  int close(coppice::node& home) {
    int code = end.state_->wanted().value_or(0);
    if (const auto why = home.ended(); why && !why->clean()) {
      say("the tree has ended: " + why->text());
      code = exit_failed;
    }
    if (!home.ended() && (print_tree || print_json)) print(home);
    waits_for = "before_stop to return";
    if (before_stop) {
      const int verdict = before_stop(home);
      if (code == 0) code = verdict;
    }
    return code;
  }

  /// What a signal has left of the time for stopping.
  std::chrono::milliseconds time_to_stop(const signals& arriving) const {
    constexpr std::chrono::milliseconds least{500};
    const auto by = arriving.stop_by();
    if (!by) return options.stop_deadline;
    return std::max(least, std::chrono::ceil<std::chrono::milliseconds>(
                               *by - std::chrono::steady_clock::now()));
  }

  /// Tells systemd once the store, the catalog and the memory allow it.
  void announce_when_ready(coppice::node::implementation& of,
                           const service_manager& manager) const {
    const auto announce = [this, &manager] {
      manager.ready(name + (options.node.empty() ? "" : " as node " + options.node) + " is up");
    };
    of.store->when_ready([&of, announce] {
      of.catalog.when_ready([&of, announce] {
        if (of.memory) of.memory->when_ready(announce);
        else announce();
      });
    });
  }

  /// The node from its start to its end. Returns the exit code.
  int run(const signals& arriving, const service_manager& manager, children::builder build) {
    const detail::signal_stack for_overflows;
    coppice::node home{options, std::move(build)};
    home.impl_->crashes->use_signals();
    const service_manager::watchdog beats{manager,
                                          [&home] { return home.impl_->why_stuck().empty(); }};
    running = &home;
    for (const std::string& text : settings_warnings)
      home.impl_->log.remark(cluster_options::weight::warning, text);
    home.impl_->store->keep_alive = [&manager] { manager.extend_start(); };
    home.impl_->memory_hooks.extend_start = home.impl_->store->keep_alive;
    home.impl_->memory_hooks.on_exhausted = [this, &log = home.impl_->log] {
      log.critical(std::string{detail::memory_monitor::exhaustion} +
                   ", and exits so that it is restarted; look for a leak, or raise the limit");
      end.stop(exit_failed);
    };
    home.impl_->log.when_ended = [wake = end.state_] { wake->ring(); };
    home.impl_->when_asked_to_stop = [this](bool to_begin_anew) {
      anew = to_begin_anew;
      asked = true;
      end.state_->ring();
    };
    const log_in_reach reach{*this, home.impl_->log};
    int code = 0;
    bool has_told_manager = false;
    if (const auto up = start(home)) {
      announce_when_ready(*home.impl_, manager);
      live(home);
      // After SIGTERM, systemd's timeout runs already, and `before_stop` may take long.
      has_told_manager = arriving.stop_by().has_value();
      if (has_told_manager) manager.stopping(time_to_stop(arriving));
      code = close(home);
    } else if (!asked) {
      say("could not start: " + to_string(up.error().why()));
      code = exit_failed;
    }
    waits_for = "the node to stop";
    if (!has_told_manager) manager.stopping(time_to_stop(arriving));
    if (const auto stopped = home.stop(time_to_stop(arriving)); !stopped) {
      say(stopped.error().message());
      flush_for(std::chrono::milliseconds{500});
      std::_Exit(exit_stuck);
    }
    return code == 0 && anew ? exit_restart : code;
  }

  /// The node's log while there is one, for the thread of the signals.
  struct log_in_reach {
    log_in_reach(implementation& program, node_log& there) : of(program) { set(&there); }
    log_in_reach(const log_in_reach&) = delete;
    log_in_reach& operator=(const log_in_reach&) = delete;
    ~log_in_reach() { set(nullptr); }
    void set(node_log* there) const {
      std::lock_guard lock{of.log_guard};
      of.node_log_now = there;
    }
    implementation& of;
  };

  std::string name;
  CLI::App app;
  node_options options;
  std::vector<CLI::Option*> bound_flags;
  std::map<const CLI::Option*, detail::option_binding> own_flags;
  std::set<std::string> settings_warnings;
  std::uint64_t workers = 0;
  std::uint64_t stop_deadline_ms = 0;
  std::string level;
  CLI::Option* level_option = nullptr;
  CLI::Option* workers_option = nullptr;
  CLI::Option* deadline_option = nullptr;
  std::string config;
  coppice::node* running = nullptr;
  bool print_tree = false;
  bool print_json = false;
  stopper end;
  std::atomic<bool> asked{false};  ///< to end, from outside: by a signal or over HTTP
  std::atomic<bool> anew{false};  ///< and to be started again
  std::atomic<bool> wants_tree{false};  ///< somebody has sent SIGUSR1
  std::atomic<const char*> waits_for = "the node to start";
  std::mutex log_guard;
  node_log* node_log_now = nullptr;
  std::function<void(coppice::node&)> when_up;
  std::function<int(coppice::node&)> before_stop;
};

program::program(std::string name, std::string description)
    : impl_(std::make_unique<implementation>(std::move(name), std::move(description))) {}
program::~program() = default;

void program::option(std::string flag, std::string& value, std::string help) {
  CLI::Option* const added = impl_->app.add_option(std::move(flag), value, std::move(help));
  impl_->declare(added->capture_default_str(), detail::bind_option(value));
}
void program::option(std::string flag, std::uint64_t& value, std::string help, std::uint64_t least,
                     std::uint64_t most) {
  bound_option(std::move(flag), detail::bind_option(value, least, most), std::move(help));
}
void program::option(std::string flag, std::vector<std::string>& values, std::string help) {
  bound_option(std::move(flag), detail::bind_option(values), std::move(help));
}
void program::bound_option(std::string flag, detail::option_binding binding, std::string help) {
  const CLI::Option* const added = impl_->add_bound(std::move(flag), binding, std::move(help));
  impl_->declare(added, std::move(binding));
}
void program::flag(std::string flag, bool& value, std::string help) {
  const CLI::Option* const added = impl_->app.add_flag(std::move(flag), value, std::move(help));
  detail::option_binding binding = detail::bind_option(value);
  if (added->get_flag_value(added->get_single_name(), "") == "false")  // as for "!--no-cache"
    binding.assign = [](void* to, const std::vector<detail::option_value>& values) {
      *static_cast<bool*>(to) = !std::get<bool>(values.front());
    };
  impl_->declare(added, std::move(binding));
}
node_options& program::node() noexcept { return impl_->options; }
coppice::cluster& program::cluster() const {
  detail::require(impl_->running, "program::cluster() may be called only while the program runs");
  return impl_->running->cluster();
}
stopper program::end() const noexcept { return impl_->end; }
void program::when_up(std::function<void(coppice::node&)> f) { impl_->when_up = std::move(f); }
void program::before_stop(std::function<int(coppice::node&)> f) {
  impl_->before_stop = std::move(f);
}

// ---- running it -------------------------------------------------------------------------------

int program::run(int argc, char** argv, children::builder build) {
  implementation& me = *impl_;
  fill_standard_streams();
  if (const auto code = me.parse(argc, argv)) return *code;
  int code = exit_failed;
  service_manager manager;
  try {
    const signals arriving{me.about_signals(), [&me](signals::action what) { me.heed(what); },
                           [&me] { me.leave_overdue(); }};
    try {
      code = me.run(arriving, manager, std::move(build));
    } catch (const std::exception& e) {
      me.say(e.what());
    }
  } catch (const std::system_error& e) {
    me.say(std::string{"cannot set up signal handling: "} + e.what());
  }
  me.running = nullptr;
  return code;
}

int run(int argc, char** argv, children::builder build) {
  program p{name_of(argc > 0 ? argv[0] : "node"), "A Coppice node."};
  return p.run(argc, argv, std::move(build));
}

}  // namespace coppice
