// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <vector>

#include <caf/actor_system.hpp>

#include <coppice/actors/caf/deterministic_scheduler_private.hpp>
#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/caf/root_set_private.hpp>
#include <coppice/actors/caf/scheduler_private.hpp>
#include <coppice/actors/caf/shell_private.hpp>
#include <coppice/actors/system.hpp>

namespace coppice {

namespace detail {
class outside_gate;
}

struct system::implementation final : detail::core {
  implementation(system_options given, bool deterministic);
  ~implementation() override;

  void start_root(const detail::cell_ptr& root) override;
  void root_ended(detail::cell* root) noexcept override;
  void run_on_own_thread(detail::cell& x) noexcept override;
  std::chrono::steady_clock::time_point time() const noexcept override;
  std::chrono::system_clock::time_point wall_time() const noexcept override;
  bool has_virtual_time() const noexcept override { return deterministic; }

  detail::scheduler* threads() noexcept;
  detail::deterministic_scheduler* steps() const noexcept;
  std::vector<std::string> stop_all(std::chrono::milliseconds deadline);

  system_options options;
  bool deterministic;
  detail::caf_config config;
  detail::caf_bridge bridge;
  std::mutex roots_guard;
  std::condition_variable roots_changed;
  detail::root_set roots;
  bool stopped = false;
  std::vector<std::string> stuck;
  std::shared_ptr<detail::outside_gate> gate;
  detail::caf_system_ptr caf_system;
};

namespace detail {

/// The way into a system for the layers above and for tests.
struct system_access {
  static std::unique_ptr<system> make_deterministic(system_options options, std::uint64_t seed);
  static system::implementation& of(system& s) noexcept { return *s.impl_; }
  static system::implementation& of(core& home) noexcept {
    return static_cast<system::implementation&>(home);
  }
};

}  // namespace detail
}  // namespace coppice
