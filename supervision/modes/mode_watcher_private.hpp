// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/supervision/modes/mode_registry_private.hpp>
#include <coppice/supervision/modes/mode_rules_private.hpp>

#include <memory>
#include <string>
#include <vector>

namespace coppice::detail {

struct poll_health {
  using runtime_only = void;
};

/// The child that represents a mode in the tree. It polls the health of the mode's dependencies,
/// and logs each change of the mode.
class mode_watcher final : public actor<poll_health> {
 public:
  mode_watcher(const mode_spec& spec, std::shared_ptr<mode_state> state);
  ~mode_watcher();

  void started();
  void on(const poll_health&);

 private:
  const std::string name_;
  const milliseconds recover_after_;
  const std::shared_ptr<mode_state> state_;
  mode_registry& registry_;
  mode_rules rules_;
  std::vector<std::string> paths_;  ///< of the dependencies
};

}  // namespace coppice::detail
