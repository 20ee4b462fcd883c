// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/supervision/modes/detail/mode_flag.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// An operator's choice for a mode. Stored and sent between nodes as its number.
enum class mode_setting : std::uint8_t { automatic = 0, on = 1, off = 2 };

bool is_valid_mode_name(std::string_view name) noexcept;

struct mode_status {
  std::string name;
  bool on = false;
  mode_setting setting = mode_setting::automatic;
  std::string cause{};  ///< of the last change; empty: there was none
  std::chrono::milliseconds since{0};  ///< the time since then, or since it was declared
};

/// One mode of a node. Apart from the flag, only the registry uses its members.
struct mode_state : mode_value {
  std::string parent;  ///< the path of the supervisor that declares it
  metric_series* gauge = nullptr;
  bool is_watched = false;  ///< its watcher runs
  bool automatic = false;  ///< its value without an override
  std::string automatic_cause, cause;
  tick changed_at = 0;
  std::vector<mode_status> unlogged;
};

/// The modes of one actor system. They outlive restarts of their supervisors. Thread-safe.
class mode_registry {
 public:
  static mode_registry& of(core& home);

  /// Throws `bad_result` if a mode of this name is running under another supervisor.
  std::shared_ptr<mode_state> declare(const std::string& name, const std::string& parent);
  /// Sets or ends an override, at once. The mode may also be declared later, or never.
  void set(const std::string& name, mode_setting setting);
  /// The declared modes, by name.
  std::vector<mode_status> all() const;

  // For the mode's watcher.
  /// Returns the mode's value without an override.
  bool set_watched(mode_state& state, bool watched);
  void report(const std::string& name, bool on, std::string cause);
  /// The changes since the last call.
  std::vector<mode_status> take_changes(mode_state& state);

 private:
  mode_setting setting_of(const std::string& name) const;
  void apply(const std::string& name, mode_state& state, const std::string& cause_if_automatic);

  mutable std::mutex mutex_;
  core* home_ = nullptr;
  std::map<std::string, std::shared_ptr<mode_state>> modes_;
  std::map<std::string, mode_setting> overrides_;
};

}  // namespace coppice::detail
