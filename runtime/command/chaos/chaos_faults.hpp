// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/chaos/chaos_plan.hpp>
#include <coppice/runtime/command/process_pause.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::command::chaos {

/// One fault in the nodes that the local `coppice up` runs. Destroying it ends a pause or a cut,
/// which also end by themselves when their time is over.
class injected_fault {
 public:
  /// The arguments must outlive it.
  injected_fault(const cluster_config& config, const up_client& up, const fault& what)
      : config_(config), up_(up), what_(what) {}
  ~injected_fault();
  injected_fault(const injected_fault&) = delete;
  injected_fault& operator=(const injected_fault&) = delete;

  result<void> inject();
  /// Like `describe`, with the actor that was chosen.
  std::string text() const;
  /// Why the fault's own target is not back yet; empty if it is. `up` must be refreshed.
  std::string still_missing() const;

 private:
  result<void> post_to(const std::string& node, const char* path, const std::string& body) const;
  result<void> cut();
  result<void> kill_actor();
  std::optional<process_id> target_process() const;

  const cluster_config& config_;
  const up_client& up_;
  const fault& what_;
  std::optional<process_id> replaced_;  ///< the process that has to be succeeded by another
  std::string actor_;
  std::unique_ptr<process_pause> pause_;
  std::vector<std::pair<std::string, std::string>> cuts_;  ///< receiver and sender
};

}  // namespace coppice::command::chaos
