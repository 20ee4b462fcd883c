// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/help/bash_completion.hpp>

#include <string_view>

namespace coppice::command::help {

namespace {

constexpr std::string_view script_opening = R"bash(# shellcheck shell=bash
# Bash completion for coppice, written by `coppice help --bash-completion`.

# Sets the caller's variables for the command $1. `options` has each option that takes a value,
# followed by the kind of the value. `arguments` has the kind of each positional argument.
_coppice_describe() {
  subcommands=() flags=() options=() arguments=()
  case $1 in
)bash";

constexpr std::string_view script_closing = R"bash(  esac
}

# Sets the caller's `words` to the words up to the cursor. Bash also splits COMP_WORDS at `=` and
# `:`, so pieces without a space between them are joined again.
_coppice_split() {
  local rest=${COMP_LINE:0:COMP_POINT} trimmed piece
  words=()
  for piece in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
    trimmed=${rest#"${rest%%[![:space:]]*}"}
    [[ $trimmed == "$rest" && ${#words[@]} -gt 0 ]] || words+=('')
    words[-1]+=${trimmed:0:${#piece}}
    rest=${trimmed:${#piece}}
  done
}

# Sets the caller's `kind` to that of the value of the option $1, or to nothing.
_coppice_kind_of() {
  local i
  kind=''
  for ((i = 0; i < ${#options[@]}; i += 2)); do
    if [[ ${options[i]} == "$1" ]]; then kind=${options[i + 1]}; fi
  done
}

# Offers those of the other arguments that begin with $1.
_coppice_offer() {
  local candidate
  for candidate in "${@:2}"; do
    if [[ $candidate == "$1"* ]]; then COMPREPLY+=("$candidate"); fi
  done
}

_coppice() {
  local words subcommands flags options arguments choices word
  local command=coppice topic=coppice kind='' position=0
  COMPREPLY=()
  _coppice_split
  _coppice_describe "$command"
  for word in "${words[@]:1:${#words[@]}-2}"; do
    if [[ $kind ]]; then
      kind=''
    elif [[ $word == -* ]]; then
      _coppice_kind_of "$word"
    elif [[ $word && " ${subcommands[*]} " == *" $word "* ]]; then
      command+=" $word"
      _coppice_describe "$command"
    elif [[ ${arguments[position]-} == subcommand ]]; then
      topic+=" $word"
    else
      position=$((position + 1))
    fi
  done

  word=${words[-1]}
  if [[ $kind ]]; then
    :
  elif [[ $word == --*=* ]]; then
    _coppice_kind_of "${word%%=*}"
    word=${word#*=}
  elif [[ $word == -* ]]; then
    _coppice_offer "$word" "${flags[@]}"
  else
    _coppice_offer "$word" "${subcommands[@]}"
    kind=${arguments[position]-}
  fi

  # Readline completes file names itself, so that this script never expands or quotes one.
  case $kind in
    file) compopt -o default ;;
    directory) compopt -o dirnames ;;
    subcommand)
      _coppice_describe "$topic"
      _coppice_offer "$word" "${subcommands[@]}"
      ;;
    choice:*)
      IFS=, read -ra choices <<<"${kind#*:}"
      _coppice_offer "$word" "${choices[@]}"
      ;;
  esac
}

complete -F _coppice coppice
)bash";

std::string kind_of_value(const parameter& of) {
  if (of.type == "FILE") return "file";
  if (of.type == "DIRECTORY") return "directory";
  if (of.type == "SUBCOMMAND") return "subcommand";
  std::string choices;
  for (const std::string& choice : of.choices) choices += (choices.empty() ? "" : ",") + choice;
  return choices.empty() ? "text" : "'choice:" + choices + '\'';
}

/// The words are our own names of commands and flags, which need no quotes.
std::string array_assignment(const std::string& name, const std::vector<std::string>& words) {
  if (words.empty()) return {};
  std::string line = "      " + name + "=(";
  for (const std::string& word : words) line += word + ' ';
  line.back() = ')';
  return line + '\n';
}

std::string case_of(const command_description& command) {
  std::vector<std::string> flags, options, arguments;
  for (const parameter& option : command.options)
    for (const std::string& flag : option.flags) {
      flags.push_back(flag);
      if (!option.type.empty()) options.push_back(flag + ' ' + kind_of_value(option));
    }
  arguments.reserve(command.arguments.size());
  for (const parameter& argument : command.arguments) arguments.push_back(kind_of_value(argument));
  return "    '" + command.path + "')\n" + array_assignment("subcommands", command.subcommands) +
         array_assignment("flags", flags) + array_assignment("options", options) +
         array_assignment("arguments", arguments) + "      ;;\n";
}

}  // namespace

std::string bash_completion(const std::vector<command_description>& commands) {
  std::string out{script_opening};
  for (const command_description& command : commands) out += case_of(command);
  out += script_closing;
  return out;
}

}  // namespace coppice::command::help
