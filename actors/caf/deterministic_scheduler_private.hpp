// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <random>
#include <vector>

#include <caf/actor_system.hpp>

#include <coppice/actors/caf/extra_slices_private.hpp>
#include <coppice/actors/caf/scheduler_private.hpp>

namespace coppice::detail {

/// One thread, the caller's; virtual time; the next job drawn from a seed. Cells and CAF actors
/// run on it unchanged.
class deterministic_scheduler final : public scheduler_base, private extra_slices::runner {
 public:
  explicit deterministic_scheduler(caf::actor_system& system)
      : scheduler_base(system),
        home_(*static_cast<const caf_config&>(system.config()).home),
        unit_(*this) {}

  void enqueue(caf::resumable* job) override {
    shell::mark_queued(*job);
    ready_.push_back(job);
  }
  void on_backlog(cell& receiver) override;

  void seed(std::uint64_t value) { order_.seed(value); }
  /// Runs one ready job. False: there was none.
  bool step();
  /// Moves virtual time on, firing what falls due on the way; jobs run between.
  void advance(tick ms, std::uint64_t max_steps);

  /// Not the clock's zero: a time point that nobody has set must not look like a moment ago.
  std::chrono::steady_clock::time_point now() const noexcept {
    return std::chrono::steady_clock::time_point{std::chrono::hours{1}} + since_start();
  }
  std::chrono::system_clock::time_point wall_time() const noexcept {
    return started_at_ + since_start();
  }
  void wall_time(std::chrono::system_clock::time_point date) noexcept {
    started_at_ = date - since_start();
  }

 protected:
  result<void> start() override {
    home_.clock.set(first_tick);
    home_.clock.sleeping(false);
    return {};
  }
  void stop(const caf::actor& printer) override;

 private:
  std::chrono::nanoseconds run_time() noexcept override;
  void requeue(caf::resumable* job) override { enqueue(job); }
  void run_regular_slice();

  std::chrono::milliseconds since_start() const noexcept {
    return std::chrono::milliseconds{home_.clock.now() - first_tick};
  }

  static constexpr tick first_tick = 1;
  struct unit final : execution_unit {
    explicit unit(deterministic_scheduler& s) : execution_unit(&s.system()), owner(s) {}
    void exec_later(caf::resumable* job) override { owner.enqueue(job); }
    void on_backlog(cell& receiver) override { owner.on_backlog(receiver); }
    deterministic_scheduler& owner;
  };

  core& home_;
  unit unit_;
  std::vector<caf::resumable*> ready_;
  extra_slices extra_{*this};
  bool is_in_round_ = false;
  std::chrono::nanoseconds run_time_{};
  std::mt19937_64 order_{0};
  tick timed_at_ = 0;  ///< when an actor was last told to time an event, see `handler_times`
  /// The same in each run: the first of January 2020.
  std::chrono::system_clock::time_point started_at_{std::chrono::seconds{1'577'836'800}};
};

}  // namespace coppice::detail
