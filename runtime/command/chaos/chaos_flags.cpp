// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/chaos/chaos_flags.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/chaos/chaos.hpp>
#include <coppice/runtime/command/flag_values.hpp>
#include <coppice/runtime/command/replicas/store_member_private.hpp>

#include <algorithm>
#include <charconv>
#include <iomanip>
#include <ostream>
#include <random>

#include <CLI/CLI.hpp>

namespace coppice::command::chaos {

namespace {

/// Validation stops at the first mistake, like `result::value`.
[[noreturn]] void reject(const std::string& why) { throw bad_result{error{errc::invalid, why}}; }

std::uint64_t seed_in(const std::string& text) {
  if (text.empty()) return std::random_device{}() % 1'000'000;
  std::uint64_t seed = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), seed);
  if (read.ec != std::errc{} || read.ptr != text.data() + text.size())
    reject("--seed: '" + text + "' is invalid; give a whole number");
  return seed;
}

/// Without a running `up`, those that it would start.
std::vector<std::string> nodes_under(const up_client& up, const cluster_config& config) {
  std::vector<std::string> names;
  for (const node_config& node : config.nodes)
    if (up.is_running() ? up.process_of(node.name).kept : !node.is_optional() && is_here(node)) {
      if (node.http.empty())
        reject(node.name + " has no `http` address, so its recovery cannot be observed: add one");
      names.push_back(node.name);
    }
  if (names.empty()) reject("no node of this cluster runs on this machine");
  return names;
}

std::vector<fault_kind> kinds_in(const std::vector<std::string>& names,
                                 const cluster_config& config, std::size_t nodes) {
  std::vector<fault_kind> kinds;
  for (const std::string& name : names) {
    const std::optional<fault_kind> kind = fault_named(name);
    if (!kind)
      reject("--faults: there is no '" + name +
             "'; choose from kill, pause, cut, restart, actor, store and segv");
    if (kind == fault_kind::cut && !config.cluster.allow_faults)
      reject(
          "--faults: `cut` needs `allow_faults = true` in [cluster]; add it and restart the nodes");
    if (kind == fault_kind::cut && nodes < 2) reject("--faults: `cut` needs two running nodes");
    if (kind == fault_kind::store &&
        std::ranges::none_of(store_member::all_of(config), &store_member::is_local) &&
        (!config.store.url.empty() || config.nodes.size() < 2))
      reject(
          "--faults: `store` kills the process that serves a store file to several nodes, and "
          "this cluster has none; leave it out");
    kinds.push_back(*kind);
  }
  if (!kinds.empty()) return kinds;
  kinds = {fault_kind::kill, fault_kind::pause, fault_kind::restart, fault_kind::actor};
  if (config.cluster.allow_faults && nodes > 1) kinds.push_back(fault_kind::cut);
  return kinds;
}

/// The name of a range stands for those of its nodes that run.
std::vector<std::string> victims_in(const std::vector<std::string>& names,
                                    const cluster_config& config,
                                    const std::vector<std::string>& running) {
  std::vector<std::string> victims;
  for (const std::string& name : names) {
    std::vector<node_config> nodes = nodes_of_range(config, name);
    if (nodes.empty()) nodes.push_back(node_named(config, name).value());
    std::erase_if(nodes, [&running](const node_config& node) {
      return std::find(running.begin(), running.end(), node.name) == running.end();
    });
    if (nodes.empty()) reject("--node: `coppice up` does not run " + name + " on this machine");
    for (const node_config& node : nodes)
      if (std::find(victims.begin(), victims.end(), node.name) == victims.end())
        victims.push_back(node.name);
  }
  return names.empty() ? running : victims;
}

plan_options plan_in(const flags& given, const cluster_config& config, const up_client& up) {
  constexpr std::int64_t max_steps = 100'000;
  plan_options plan{.seed = seed_in(given.seed),
                    .nodes = nodes_under(up, config),
                    .duration = parse_duration("--for", given.duration).value(),
                    .every = parse_duration("--every", given.every).value(),
                    .at_once = parse_count("--at-once", given.at_once, 256).value()};
  if (plan.duration / plan.every > max_steps)
    reject("--for and --every make more than 100000 steps; choose a longer --every");
  plan.kinds = kinds_in(given.faults, config, plan.nodes.size());
  plan.victims = victims_in(given.nodes, config, plan.nodes);
  for (const store_member& member : store_member::all_of(config))
    if (member.is_local()) plan.members.push_back(member.number());
  return plan;
}

/// Finds out before the first fault whether all of them are possible.
void check_injectable(const plan_options& plan, const up_client& up) {
  if (!up.is_running()) reject("no `coppice up` runs this cluster here; start it first");
  if (const auto checked = up.check_protocol(); !checked) reject(sentence(checked.error()));
  const auto has = [&plan](fault_kind kind) {
    return std::find(plan.kinds.begin(), plan.kinds.end(), kind) != plan.kinds.end();
  };
  bool uses_store = false, all_ready = true;
  for (const node_row& row : up.survey().rows) {
    if (!up.process_of(row.name).kept) continue;
    all_ready = all_ready && row.ready;
    if (!row.ready) continue;
    if (has(fault_kind::cut) && !row.cut_from)
      reject("--faults: " + row.name +
             " was started without `allow_faults = true`, which `cut` needs; restart it");
    uses_store = uses_store || !row.store_state.empty();
  }
  if (has(fault_kind::store) && all_ready && !uses_store)
    reject("--faults: no node uses the store; leave `store` out");
}

std::string shell_word(const std::string& text) {
  constexpr std::string_view plain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789,._/-";
  if (!text.empty() && text.find_first_not_of(plain) == std::string::npos) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? std::string{"'\\''"} : std::string{c};
  return word + '\'';
}

/// Spells out the seed, the faults and the victims, whose defaults may differ in the next run.
std::string repeating_command(const flags& given, const plan_options& plan,
                              const std::string& config_path) {
  std::string kinds, victims;
  for (const fault_kind kind : plan.kinds) kinds.append(kinds.empty() ? "" : ",") += name_of(kind);
  for (const std::string& node : plan.victims) victims += (victims.empty() ? "" : ",") + node;
  std::string text = "coppice chaos --seed " + std::to_string(plan.seed) + " --for " +
                     given.duration + " --faults " + kinds + " --node " + victims;
  using flag = std::pair<const char*, std::string flags::*>;
  for (const auto& [name, member] :
       {flag{"--every", &flags::every}, flag{"--at-once", &flags::at_once},
        flag{"--gap", &flags::gap}, flag{"--recovery", &flags::recovery},
        flag{"--probe", &flags::probe}, flag{"--check", &flags::check},
        flag{"--check-timeout", &flags::check_timeout}})
    if (given.*member != flags{}.*member) text += ' ' + (name + (' ' + shell_word(given.*member)));
  return text + " --config " + shell_word(config_path);
}

}  // namespace

void declare(CLI::App& command, flags& into) {
  const auto option = [&command](const char* name, std::string& value, const char* type,
                                 const char* help) {
    return command.add_option(name, value, help)->type_name(type)->capture_default_str();
  };
  // An unset shell variable must not turn a check off.
  const auto not_blank = [](const std::string& text) {
    return text.find_first_not_of(" \t\n") == std::string::npos ? "the command is empty" : "";
  };
  option("--seed", into.seed, "NUMBER", "determines the schedule; default: random");
  option("--for", into.duration, "DURATION", "the length of the schedule");
  command
      .add_option("--faults", into.faults,
                  "any of kill,pause,cut,restart,actor,store,segv; default: all but store and "
                  "segv, and cut only with cluster.allow_faults")
      ->delimiter(',');
  command.add_option("--node", into.nodes, "the nodes or ranges that get faults; default: all")
      ->delimiter(',');
  option("--every", into.every, "DURATION", "the time from one fault to the next");
  option("--at-once", into.at_once, "NUMBER", "simultaneous faults, on different nodes");
  option("--probe", into.probe, "COMMAND", "a shell command that is run again and again")
      ->check(not_blank);
  option("--gap", into.gap, "DURATION", "how long the probe may fail");
  option("--recovery", into.recovery, "DURATION", "how long the nodes may need after a fault");
  option("--check", into.check, "COMMAND", "a shell command that must pass at the end")
      ->check(not_blank);
  option("--check-timeout", into.check_timeout, "DURATION", "how long the check may take");
  command.add_flag("--plan", into.plan, "print the schedule, and do nothing");
  command.footer(
      "Exit codes: 0 passed; 1 a node did not recover, or the probe or the check failed;\n"
      "2 invalid arguments; 130 or 143 ended by a signal.");
}

int run(const cluster_config& config, const std::string& config_path, const flags& given,
        const terminal& to) {
  up_client up{config, config_path};
  run_options options{.probe = given.probe, .check = given.check};
  try {
    options.plan = plan_in(given, config, up);
    options.gap = parse_duration("--gap", given.gap).value();
    options.recovery = parse_duration("--recovery", given.recovery).value();
    options.check_timeout = parse_duration("--check-timeout", given.check_timeout).value();
    if (!given.plan) check_injectable(options.plan, up);
  } catch (const bad_result& e) {
    to.err << "coppice chaos: " << sentence(e.error()) << '\n';
    return exit_usage;
  }
  options.repeat = repeating_command(given, options.plan, config_path);
  if (!given.plan) return execute(config, up, options, to);
  for (const plan_step& step : make_plan(options.plan))
    for (const fault& each : step.faults)
      to.out << std::setw(10) << duration_text(step.at) << "  " << describe(each) << '\n';
  to.out << "To run it: " << options.repeat << '\n';
  return 0;
}

}  // namespace coppice::command::chaos
