// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/stop_sequence_private.hpp>
#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/node/crash_monitor_private.hpp>
#include <coppice/runtime/node/host_audit_private.hpp>
#include <coppice/runtime/node/log/node_log_private.hpp>
#include <coppice/runtime/node/memory_keeper_private.hpp>
#include <coppice/runtime/node/memory_monitor_private.hpp>
#include <coppice/runtime/node/mode_file_private.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/storage/node_brokers_private.hpp>
#include <coppice/runtime/node/storage/node_catalog_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/node/storage/queue_audit_private.hpp>
#include <coppice/runtime/node/stuck_handlers_private.hpp>
#include <coppice/runtime/trace/node_traces_private.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace coppice {

namespace dashboard {
class service;
}

struct node::implementation {
  implementation(node_options given, children::builder to_build);
  ~implementation();

  /// Loads the mode overrides into `part`, and has their changes saved.
  void keep_mode_overrides(cluster_options& part);
  /// Before the first actor starts.
  void start_tracing();
  result<void> serve();
  void use_generated_token(http::server_options& of, http::api_options& about);
  result<void> serve_health();
  void start_dashboard();
  /// Begins what `node::start` waits for.
  result<void> plant();
  /// Runs the current step of a stop, unless it is the last. False: it did not complete in time.
  bool execute(const detail::stop_sequence& stop);
  node_metrics metrics();
  detail::failure_account& failures();
  /// Why the node does not live any more; empty: it does. Any thread, until `stop`.
  std::vector<std::string> why_stuck();

  // See `describe_variable`.
  node_options without_files_if_describing(node_options given);
  [[noreturn]] void describe_and_exit();

  std::string described_in{}, described_store{};  ///< empty: the node is to run
  node_options options;
  children::builder build;
  node_log log;
  std::optional<coppice::system> home;
  std::shared_ptr<detail::node_traces> traces;  ///< null without a cluster file
  std::optional<node_store> store;
  node_brokers brokers;
  detail::queue_audit audit{*this};
  detail::node_catalog catalog{*this};
  detail::host_audit hosts;
  std::optional<detail::mode_file> saved_modes;  ///< only with a cluster file
  std::unique_ptr<coppice::cluster> nodes;
  std::unique_ptr<detail::crash_monitor> crashes;
  detail::memory_monitor::hooks memory_hooks{};  ///< a `program` adds its own before the start
  std::optional<detail::memory_monitor> memory;  ///< only with a memory limit
  std::jthread orphan_thread;
  std::optional<supervised_tree> tree;
  const std::chrono::steady_clock::time_point since = std::chrono::steady_clock::now();
  /// `true`: to be started again by the supervisor of the process.
  std::function<void(bool)> when_asked_to_stop{};
  std::function<result<std::string>()> read_generated_token{};  ///< null if it generates none
  std::unique_ptr<http::node_view> view{};
  std::unique_ptr<http::api> api{};
  std::mutex queue_office_mutex{};  ///< so that only one thread spawns `/coppice.queues`
  std::unique_ptr<dashboard::service> dashboard_service;  ///< null without a cluster file
  std::unique_ptr<http::server> server{};
  std::unique_ptr<http::server> health_server{};
  std::shared_ptr<const memory_keeper> keeper{};
  std::atomic<bool> stopping{false};
  std::atomic<bool> handing_over{false};  ///< it stops, and its running jobs have ended
  std::atomic<bool> planted{false};  ///< there is a tree
  std::atomic<bool> stopped{false};
  std::atomic<bool> is_finishing_callbacks{false};
  std::atomic<bool> left_behind{false};  ///< a handler that did not return by the stop's deadline
  std::mutex stuck_guard{};
  stuck_handlers stuck{options.stuck_limit};

  supervised_tree* tree_now() noexcept {
    return planted.load(std::memory_order_acquire) ? &*tree : nullptr;
  }
};

}  // namespace coppice
