// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/cluster.hpp>

#include <functional>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace coppice::command {

/// The parser of `coppice`, and the options that its commands share. A command keeps its other
/// options in its action, which lives as long as the parser.
class command_parser {
 public:
  using action = std::function<int()>;
  using cluster_action = std::function<int(const cluster_config&)>;

  /// `to` must outlive the parser.
  explicit command_parser(const terminal& to);

  /// `run` becomes `chosen` if the command line names this command, and none below it.
  CLI::App* add(CLI::App& parent, const char* name, const char* help, action run);
  void takes_file(CLI::App* on, bool positional);
  void takes_certificate(CLI::App* on);
  /// Both, for a command that calls the nodes.
  void takes_cluster(CLI::App* on);

  /// Reads the cluster file for `go`, or reports why it cannot.
  int with_cluster(const cluster_action& go) const;
  /// Leaves out the absent nodes of ranges, unless nodes were `named`.
  int with_present(const cluster_action& go, const std::vector<std::string>& named = {}) const;
  /// Prints the error, and returns `code`.
  int report(const error& e, int code = exit_usage) const;

  CLI::App& root() noexcept { return root_; }
  action& chosen() noexcept { return chosen_; }
  const terminal& to() const noexcept { return to_; }
  /// The cluster file.
  const std::string& file() const noexcept { return file_; }

 private:
  const terminal& to_;
  CLI::App root_{"Runs and manages Coppice clusters.", "coppice"};
  action chosen_;
  std::string file_, certificate_, key_;
};

}  // namespace coppice::command
