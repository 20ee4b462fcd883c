// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/help/command_page.hpp>

#include <algorithm>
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

std::string markdown_section(const command_description& command) {
  const bool is_top = std::ranges::count(command.path, ' ') == 1;
  std::string rows;
  for (const parameter& argument : command.arguments)
    rows += table_row(placeholder_of(argument), argument);
  for (const parameter& option : command.options)
    if (option.flags.back() != "--help") rows += table_row(flags_of(option), option);
  const std::string notes = command.notes.empty() ? "" : "\n```\n" + command.notes + "\n```\n";
  return (is_top ? "\n## " : "\n### ") + command.path + "\n\n" + markdown(command.summary) +
         "\n\n```\n" + usage_of(command) + "\n```\n" +
         (rows.empty() ? "" : "\n| Argument | Meaning |\n|---|---|\n" + rows) + notes;
}

}  // namespace

std::string command_page(const std::vector<command_description>& commands) {
  std::string overview = "| Command | Purpose |\n|---|---|\n", sections;
  for (const command_description& command : std::span{commands}.subspan(1)) {
    sections += markdown_section(command);
    if (std::ranges::count(command.path, ' ') > 1) continue;
    const std::string name = command.path.substr(command.path.find(' ') + 1);
    overview.append("| [`").append(name).append("`](#coppice-").append(name).append(") | ");
    overview.append(markdown(command.summary)).append(" |\n");
  }
  return std::string{markdown_opening} + overview + sections;
}

}  // namespace coppice::command::help
