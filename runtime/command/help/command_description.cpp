// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/help/command_description.hpp>

#include <cstddef>
#include <sstream>
#include <utility>

#include <CLI/CLI.hpp>

namespace coppice::command::help {

namespace {

/// CLI11 reveals a validator only in the type name: `TEXT:{on,off}` or `UINT:UINT in [1 - 9]`.
void read_type_name(const std::string& name, parameter& into) {
  into.type = name.substr(0, name.find(':'));
  if (into.type == "UINT" || into.type == "INT") into.type = "NUMBER";
  const auto between = [&name](char open, char close) {
    const std::size_t from = name.find(open);
    if (from == std::string::npos) return std::string{};
    return name.substr(from + 1, name.find(close, from) - from - 1);
  };
  std::istringstream choices{between('{', '}')};
  for (std::string choice; std::getline(choices, choice, ',');) into.choices.push_back(choice);
  into.range = between('[', ']');
  if (const std::size_t dash = into.range.find(" - "); dash != std::string::npos)
    into.range.replace(dash, 3, " to ");
}

parameter parameter_of(const CLI::Option& option) {
  parameter found{.text = option.get_description(),
                  .required = option.get_required(),
                  .repeated = option.get_expected_max() > 1};
  if (option.get_items_expected_max() > 0) {
    read_type_name(option.get_type_name(), found);
    found.default_value = option.get_default_str();
  }
  return found;
}

void add_parameters(const CLI::App& app, command_description& into) {
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group().empty()) continue;
    // The cluster file can be both an argument and an option.
    if (option->get_positional())
      into.arguments.emplace_back(parameter_of(*option)).name = option->get_name(true);
    if (!option->nonpositional()) continue;
    parameter& named = into.options.emplace_back(parameter_of(*option));
    for (const std::string& name : option->get_snames()) named.flags.push_back('-' + name);
    for (const std::string& name : option->get_lnames()) named.flags.push_back("--" + name);
  }
}

void add_commands(const CLI::App& app, const std::string& path,
                  std::vector<command_description>& into) {
  command_description command{.path = path,
                              .summary = app.get_description(),
                              .notes = app.get_footer(),
                              .needs_subcommand = app.get_require_subcommand_min() > 0};
  add_parameters(app, command);
  const std::vector<const CLI::App*> below = app.get_subcommands({});
  for (const CLI::App* sub : below) command.subcommands.push_back(sub->get_name());
  into.push_back(std::move(command));
  for (const CLI::App* sub : below) add_commands(*sub, path + ' ' + sub->get_name(), into);
}

}  // namespace

std::string full_text(const parameter& of) {
  std::string text = of.text;
  if (!of.range.empty()) text += "; range: " + of.range;
  if (!of.default_value.empty()) text += "; default: " + of.default_value;
  return text;
}

std::vector<command_description> describe_commands(const CLI::App& program) {
  std::vector<command_description> commands;
  add_commands(program, program.get_name(), commands);
  return commands;
}

}  // namespace coppice::command::help
