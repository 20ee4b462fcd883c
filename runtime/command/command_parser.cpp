// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/command_parser_private.hpp>

#include <coppice/runtime/command/up_client.hpp>

#include <cstdlib>
#include <ostream>
#include <utility>

namespace coppice::command {

namespace {

/// Not left to CLI11, which would apply the variable once for each command, and so overwrite what
/// the chosen command was given.
std::string default_file() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the command never changes its environment
  const char* const given = std::getenv("COPPICE_CONFIG");
  return given && *given ? given : "cluster.toml";
}

}  // namespace

command_parser::command_parser(const terminal& to) : to_(to), file_(default_file()) {
  root_.require_subcommand(1);
}

CLI::App* command_parser::add(CLI::App& parent, const char* name, const char* help, action run) {
  CLI::App* const sub = parent.add_subcommand(name, help);
  sub->final_callback([this, sub, run = std::move(run)] {
    if (sub->get_subcommands().empty()) chosen_ = run;
  });
  return sub;
}

void command_parser::takes_file(CLI::App* on, bool positional) {
  on->add_option(positional ? "cluster,--config" : "--config", file_, "the cluster file")
      ->type_name("FILE")
      ->capture_default_str();
}

void command_parser::takes_certificate(CLI::App* on) {
  CLI::Option* const certificate =
      on->add_option("--certificate", certificate_,
                     "client certificate for nodes with http_tls; default: that of a local node")
          ->type_name("FILE");
  CLI::Option* const key =
      on->add_option("--key", key_, "private key for --certificate")->type_name("FILE");
  certificate->needs(key);
  key->needs(certificate);
}

void command_parser::takes_cluster(CLI::App* on) {
  takes_file(on, false);
  takes_certificate(on);
}

int command_parser::with_cluster(const cluster_action& go) const {
  auto config = read_config(file_);
  if (!config) return report(config.error());
  if (!certificate_.empty()) {
    config->tls.certificate = certificate_;
    config->tls.key = key_;
  }
  return go(*config);
}

int command_parser::with_present(const cluster_action& go,
                                 const std::vector<std::string>& named) const {
  return with_cluster([&](const cluster_config& config) {
    return go(named.empty() ? without_absent_nodes(config, file_) : config);
  });
}

int command_parser::report(const error& e, int code) const {
  to_.err << sentence(e) << '\n';
  return code;
}

}  // namespace coppice::command
