// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/named_files.hpp>

#include <coppice/runtime/node/cluster_setup_private.hpp>

#include <unistd.h>

#include <map>
#include <set>
#include <utility>

namespace coppice::command {

namespace {

/// The files that the node needs and that cannot be read here, by key.
std::multimap<std::string, std::string> unreadable_files(const cluster_config& config,
                                                         const node_config& node) {
  std::multimap<std::string, std::string> files;
  const auto check = [&files](const std::string& key, const std::string& path) {
    if (!path.empty() && ::access(path.c_str(), R_OK) != 0) files.emplace(key, path);
  };
  const auto check_secret = [&](const char* key, const secret& value) {
    if (value.from == secret::source::file) check(key, value.of);
  };
  const auto check_tls = [&](const std::string& section, const auto& paths) {
    check(section + ".ca", for_node(paths.ca, node.name));
    check(section + ".certificate", for_node(paths.certificate, node.name));
    check(section + ".key", for_node(paths.key, node.name));
  };
  if (!config.tls.insecure) {
    check_tls("tls", config.tls);
    check("tls.crl", for_node(config.tls.crl, node.name));
  }
  check_secret("node.http_token", node.http_token);
  // A bare name is looked up in the PATH of the node's launcher.
  if (node.program.find('/') != std::string::npos) check("node.program", node.program);
  check_tls("store", config.store);
  check_secret("store.password", config.store.password);
  for (const queue_config& queue : config.queues) {
    check_tls("queue", queue);
    check_secret("queue.password", queue.password);
  }
  return files;
}

}  // namespace

std::vector<std::string> named_file_warnings(const cluster_config& config) {
  std::map<std::string, std::set<std::string>> paths_by_key;
  std::string unusable;
  for (const node_config& node : config.nodes) {
    bool has_credentials = true;
    for (const auto& [key, path] : unreadable_files(config, node)) {
      paths_by_key[key].insert(path);
      if (key.starts_with("tls.") || key == "node.http_token") has_credentials = false;
    }
    if (has_credentials && unusable.empty()) unusable = credentials_problem(config, node.name);
  }
  std::vector<std::string> warnings;
  warnings.reserve(paths_by_key.size() + 1);
  for (const auto& [key, paths] : paths_by_key)
    warnings.push_back(
        key + ": " + *paths.begin() +
        (paths.size() > 1 ? " and " + std::to_string(paths.size() - 1) + " more" : "") +
        " cannot be read here; each node needs its file on its own machine");
  if (!unusable.empty()) warnings.push_back(std::move(unusable));
  return warnings;
}

}  // namespace coppice::command
