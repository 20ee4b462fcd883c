// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/store_usage_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>

#include <chrono>
#include <cstddef>
#include <thread>
#include <vector>

namespace coppice::command {

namespace {

result<store::usage> ask_server_for_users(store::server_options to, const std::string& url) {
  const auto engine = store_engine(url);
  if (!engine) return engine.error();
  const auto find_users = (*engine)->shards->find_users;
  if (!find_users) return store::usage{};
  to.url = url;
  to.warn = {};  // it is not thread-safe
  return find_users(to);
}

/// Gives nodes that are stopping a short time, because each check delays those that are not.
result<store::usage> await_no_users(const store::server_options& target, bool is_confirmed) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{4};
  const auto urls = target.shards.empty() ? std::vector{target.url} : target.shards;
  for (std::set<std::string> seen;; std::this_thread::sleep_for(std::chrono::milliseconds{200})) {
    auto found = ask_servers_for_users(target, urls);
    if (!found) return found;
    // Only a check without any doubt refutes earlier evidence.
    if (found->certain.empty() && !found->possible.empty()) found->certain = seen;
    seen = found->certain;
    const bool passes = seen.empty() && (is_confirmed || found->possible.empty());
    if (passes || std::chrono::steady_clock::now() > deadline) return found;
  }
}

}  // namespace

result<store::usage> ask_servers_for_users(const store::server_options& common,
                                           std::span<const std::string> urls) {
  std::vector<result<store::usage>> answers(urls.size(), store::usage{});
  store::engine_servers{common}.run_together(
      0, urls.size(), [&](std::size_t i) { answers[i] = ask_server_for_users(common, urls[i]); });
  store::usage all;
  for (std::size_t i = 0; i < urls.size(); ++i) {
    const result<store::usage>& found = answers[i];
    if (!found) return urls.size() > 1 ? store::at_shard(i, urls[i], found.error()) : found.error();
    const std::string where = detail::redacted(urls[i]) + ": ";
    for (const std::string& finding : found->certain) all.certain.insert(where + finding);
    for (const std::string& finding : found->possible) all.possible.insert(where + finding);
  }
  return all;
}

std::string list_findings(const std::set<std::string>& findings) {
  constexpr std::size_t max_lines = 20;
  std::string text;
  for (std::size_t lines = 0; const std::string& finding : findings) {
    if (lines++ == max_lines)
      return text + "\n  and " + std::to_string(findings.size() - max_lines) + " more";
    text += "\n  " + finding;
  }
  return text;
}

result<void> require_unused_store(const store::server_options& target, bool is_confirmed) {
  if (!target.shards.empty()) {
    // The checks of two URLs that lead to one store would report each other.
    store::engine_servers servers{target};
    if (auto distinct = store::inspect_all(servers, target.shards); !distinct)
      return distinct.error();
  }
  const auto found = await_no_users(target, is_confirmed);
  if (!found) return found.error();
  const std::string subject = "the store of cluster '" + target.cluster + '\'';
  const std::string advice =
      "\nNothing was changed. Check the URLs in [store]. If they are right, stop the nodes that "
      "use them";
  if (!found->certain.empty())
    return error{errc::running, subject + " is in use:" + list_findings(found->certain) + advice};
  if (found->possible.empty()) return {};
  const std::string doubt = subject + " may be in use:" + list_findings(found->possible);
  if (!is_confirmed)
    return error{errc::running,
                 doubt + advice + ". If no node of this cluster runs, confirm with --yes"};
  if (target.warn) target.warn(doubt);
  return {};
}

}  // namespace coppice::command
