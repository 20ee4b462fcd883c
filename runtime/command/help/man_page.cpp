// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/help/man_page.hpp>

#include <span>
#include <string_view>

namespace coppice::command::help {

namespace {

constexpr std::string_view page_opening = R"(.nh
.ad l
.SH NAME
coppice \- run and manage a cluster of actors
.SH SYNOPSIS
.B coppice
.I COMMAND
.RI [ OPTIONS ]
.SH DESCRIPTION
)";

constexpr std::string_view page_closing = R"(.SH ENVIRONMENT
.TP
.B COPPICE_CONFIG
The default cluster file. Without it, the default is
.I cluster.toml
in the current directory.
.TP
.B COPPICE_RUNTIME_DIR
The directory in which
.B coppice up
records its processes for the other commands. The default is
.IR /tmp/coppice\-UID .
.TP
.B NO_COLOR
If it is not empty, the output has no colours.
.SH EXIT STATUS
Unless a command says otherwise:
.TP
.B 0
Success.
.TP
.B 1
The command failed.
.TP
.B 2
The command line or the cluster file is invalid.
)";

/// Escapes `text` for roff, and sets what is between backquotes in bold.
std::string roff(std::string_view text) {
  std::string out;
  bool bold = false;
  for (const char c : text) {
    if (c == '`') {
      bold = !bold;
      out += bold ? "\\fB" : "\\fR";
    } else if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else if (c == '\'') {
      out += "\\(aq";
    } else {
      // A line that begins with a full stop would be a request.
      if (c == '.' && (out.empty() || out.back() == '\n')) out += "\\&";
      out += c;
    }
  }
  return out;
}

std::string in_bold(std::string_view text) { return "\\fB" + roff(text) + "\\fR"; }
std::string in_italics(std::string_view text) { return "\\fI" + roff(text) + "\\fR"; }

std::string option_label(const parameter& option) {
  std::string label;
  for (const std::string& flag : option.flags) label += (label.empty() ? "" : ", ") + in_bold(flag);
  return option.type.empty() ? label : label + ' ' + in_italics(option.type);
}

std::string synopsis_of(const command_description& command) {
  std::string line = in_bold(command.path);
  for (const parameter& argument : command.arguments) {
    const std::string word = in_italics(argument.name) + (argument.repeated ? "..." : "");
    line += argument.required ? ' ' + word : " [" + word + ']';
  }
  for (const parameter& option : command.options)
    if (option.required) line += ' ' + option_label(option);
  line += " [" + in_italics("OPTIONS") + ']';
  if (command.subcommands.empty()) return line;
  std::string names;
  for (const std::string& name : command.subcommands)
    names += (names.empty() ? "" : " | ") + in_bold(name);
  return line + (command.needs_subcommand ? " {" + names + '}' : " [" + names + ']');
}

std::string list_item(const std::string& label, const parameter& of) {
  return ".TP\n" + label + '\n' + roff(full_text(of)) + '\n';
}

std::string section_of(const command_description& command) {
  std::string out = ".SS \"" + roff(command.path) + "\"\n" + synopsis_of(command) + "\n.PP\n" +
                    roff(command.summary) + '\n';
  for (const parameter& argument : command.arguments)
    out += list_item(in_italics(argument.name), argument);
  // Every command has `--help`, which the page lists once.
  for (const parameter& option : command.options)
    if (option.flags.back() != "--help") out += list_item(option_label(option), option);
  if (!command.notes.empty()) out += ".PP\n" + roff(command.notes) + '\n';
  return out;
}

}  // namespace

std::string man_page(const std::vector<command_description>& commands, const std::string& version) {
  const command_description& program = commands.front();
  std::string out = R"(.TH COPPICE 1 "" "coppice )" + roff(version) + "\" \"User Commands\"\n";
  out += page_opening;
  out += roff(program.summary + " A cluster file describes the cluster.\n" + program.notes);
  out += "\n.SH OPTIONS\n";
  for (const parameter& option : program.options) out += list_item(option_label(option), option);
  out += ".SH COMMANDS\n";
  for (const command_description& command : std::span{commands}.subspan(1))
    out += section_of(command);
  out += page_closing;
  return out;
}

}  // namespace coppice::command::help
