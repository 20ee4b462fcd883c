// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/etcd_release_private.hpp>

#include <coppice/runtime/command/shell_command.hpp>

#include <sstream>

namespace coppice::command {

etcd_release::etcd_release(std::string_view text) {
  constexpr std::string_view label = "etcd Version:";
  const std::size_t at = text.find(label);
  if (at == std::string_view::npos) return;
  std::istringstream rest{std::string{text.substr(at + label.size())}};
  if (char dot = 0; !(rest >> version_[0] >> dot >> version_[1] >> dot >> version_[2]))
    version_ = {};
}

etcd_release etcd_release::of_program(const std::string& path) {
  constexpr std::size_t max_output_bytes = 4'096;
  std::string command = "exec '", output;
  for (const char c : path) command += c == '\'' ? std::string{"'\\''"} : std::string{c};
  run_in_shell({.command = command + "' --version",
                .timeout = std::chrono::seconds{10},
                .on_output =
                    [&output](std::string_view more) {
                      if (output.size() < max_output_bytes) output += more;
                    },
                .is_cancelled = [] { return false; }});
  return etcd_release{output};
}

std::string etcd_release::name() const {
  if (version_ == numbers{}) return "etcd of an unknown version";
  return "etcd " + std::to_string(version_[0]) + '.' + std::to_string(version_[1]) + '.' +
         std::to_string(version_[2]);
}

std::string etcd_release::warning() const {
  if (version_ >= numbers{3, 4, 0} && version_ < numbers{3, 6, 0}) return {};
  return name() + " is untested; Coppice is tested with 3.4 and 3.5, see " +
         "docs/operating/replicas.md";
}

std::string etcd_release::skip_peer_address_flag() const {
  // 3.6 has both names, and 3.7 only the new one.
  return version_ >= numbers{3, 6, 0} ? "--peer-skip-client-san-verification"
                                      : "--experimental-peer-skip-client-san-verification";
}

bool etcd_release::keeps_applied_entries() const noexcept {
  return version_ >= numbers{3, 5, 22} && version_ != numbers{3, 6, 0};
}

}  // namespace coppice::command
