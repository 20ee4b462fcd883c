// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

/// The commands of `coppice` as plain data, from which their references and the completion are
/// written.
namespace coppice::command::help {

/// A flag, an option with a value, or a positional argument.
struct parameter {
  std::vector<std::string> flags{};  ///< `-h`, `--help`; empty for a positional argument
  std::string name{};  ///< of a positional argument
  /// The placeholder of the value; empty for a flag without one. The completion knows `FILE`,
  /// `DIRECTORY` and `SUBCOMMAND`.
  std::string type{};
  std::string text{};
  std::string default_value{};
  std::string range{};  ///< `1 to 100`
  std::vector<std::string> choices{};
  bool required = false;
  bool repeated = false;
};

/// Its text, with its range and its default.
std::string full_text(const parameter& of);

struct command_description {
  std::string path{};  ///< `coppice queue dead`
  std::string summary{};
  std::string notes{};  ///< the footer of `--help`
  std::vector<parameter> arguments{};  ///< positional, in order
  std::vector<parameter> options{};
  std::vector<std::string> subcommands{};
  bool needs_subcommand = false;
};

/// `program` and then all commands below it, depth first. Leaves out hidden options.
std::vector<command_description> describe_commands(const CLI::App& program);

}  // namespace coppice::command::help
