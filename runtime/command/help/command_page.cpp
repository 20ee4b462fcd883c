// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/help/command_page.hpp>

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

namespace coppice::command::help {

namespace {

constexpr std::string_view markdown_opening = R"(# Commands

<!-- Made by `coppice help --markdown` from the definitions of the commands. -->

The command `coppice` runs and manages clusters. `coppice COMMAND --help` and `man coppice` describe the same options. A
node's own program has [other flags](concepts/settings.md#built-in-flags). An argument with `...` takes several values.

The cluster file defaults to `$COPPICE_CONFIG`, or else to `cluster.toml` in the current directory. Unless a command says
otherwise, it exits with 0 on success and with 1 if it has failed. It exits with 2 if the command line or the cluster file is
invalid, and some commands also do if they refuse to begin.

)";

constexpr std::string_view table_head = "\n| Argument | Meaning |\n|---|---|\n";

/// Most commands take these options, so the page describes them once.
constexpr std::array<std::string_view, 3> common_flags{"--config", "--certificate", "--key"};

/// Escapes what Markdown would interpret, except between backquotes.
std::string markdown(std::string_view text) {
  constexpr std::string_view special = "\\*_[]|";
  std::string out;
  bool is_code = false;
  for (const char c : text) {
    if (c == '`') is_code = !is_code;
    if (!is_code && special.find(c) != std::string_view::npos) out += '\\';
    if (!is_code && c == '<') out += "&lt;";
    else out += c;
  }
  return out;
}

std::string flags_of(const parameter& option) {
  std::string label;
  for (const std::string& flag : option.flags) label += (label.empty() ? "" : ", ") + flag;
  return option.type.empty() ? label : label + ' ' + option.type + (option.repeated ? "..." : "");
}

std::string placeholder_of(const parameter& argument) {
  return '<' + argument.name + '>' + (argument.repeated ? "..." : "");
}

std::string usage_of(const command_description& command) {
  std::string line = command.path;
  for (const parameter& argument : command.arguments) {
    const std::string word = placeholder_of(argument);
    line += argument.required ? ' ' + word : " [" + word + ']';
  }
  for (const parameter& option : command.options)
    if (option.required) line += ' ' + flags_of(option);
  if (command.needs_subcommand) return line + " SUBCOMMAND";
  return line + " [OPTIONS]" + (command.subcommands.empty() ? "" : " [SUBCOMMAND]");
}

std::string table_row(const std::string& label, const parameter& of) {
  return "| `" + label + "` | " + markdown(full_text(of)) + " |\n";
}

/// The first definition of each of `common_flags`.
std::vector<parameter> common_options(const std::vector<command_description>& commands) {
  std::vector<parameter> found;
  for (const std::string_view flag : common_flags) {
    const auto has_flag = [flag](const parameter& option) { return option.flags.back() == flag; };
    for (const command_description& command : commands) {
      const auto option = std::ranges::find_if(command.options, has_flag);
      if (option == command.options.end()) continue;
      found.push_back(*option);
      break;
    }
  }
  return found;
}

/// A command that gives a common flag another meaning or default keeps its own row for it.
bool is_among(const parameter& option, const std::vector<parameter>& common) {
  return std::ranges::any_of(common, [&option](const parameter& other) {
    return flags_of(other) == flags_of(option) && full_text(other) == full_text(option);
  });
}

std::string common_section(const std::vector<parameter>& common) {
  std::string section = "\n## Common options\n\nEach command below names those that it takes.\n";
  section += table_head;
  for (const parameter& option : common) section += table_row(flags_of(option), option);
  return section;
}

/// The sentence that names a command's common options; empty if it has none.
std::string common_sentence(const std::vector<std::string>& flags) {
  if (flags.empty()) return "";
  std::string list;
  for (const std::string& flag : flags) {
    if (!list.empty()) list += &flag == &flags.back() ? " and " : ", ";
    list.append("`").append(flag).append("`");
  }
  return "\nTakes [" + list + "](#common-options).\n";
}

std::string markdown_section(const command_description& command,
                             const std::vector<parameter>& common) {
  const bool is_top = std::ranges::count(command.path, ' ') == 1;
  std::string rows;
  for (const parameter& argument : command.arguments)
    rows += table_row(placeholder_of(argument), argument);
  std::vector<std::string> taken;
  for (const parameter& option : command.options) {
    if (is_among(option, common)) taken.push_back(option.flags.back());
    else if (option.flags.back() != "--help") rows += table_row(flags_of(option), option);
  }
  const std::string notes = command.notes.empty() ? "" : "\n```\n" + command.notes + "\n```\n";
  return (is_top ? "\n## " : "\n### ") + command.path + "\n\n" + markdown(command.summary) +
         "\n\n```\n" + usage_of(command) + "\n```\n" + common_sentence(taken) +
         (rows.empty() ? "" : std::string{table_head} + rows) + notes;
}

}  // namespace

std::string command_page(const std::vector<command_description>& commands) {
  const std::vector<parameter> common = common_options(commands);
  std::string overview = "| Command | Purpose |\n|---|---|\n", sections;
  for (const command_description& command : std::span{commands}.subspan(1)) {
    sections += markdown_section(command, common);
    if (std::ranges::count(command.path, ' ') > 1) continue;
    const std::string name = command.path.substr(command.path.find(' ') + 1);
    overview.append("| [`").append(name).append("`](#coppice-").append(name).append(") | ");
    overview.append(markdown(command.summary)).append(" |\n");
  }
  return std::string{markdown_opening} + overview + common_section(common) + sections;
}

}  // namespace coppice::command::help
