// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/adapter_private.hpp>

#if CAF_MAJOR_VERSION == 0

#include <thread>
#include <utility>

#include <caf/detail/set_thread_name.hpp>
#include <caf/detail/test_actor_clock.hpp>
#include <caf/detail/thread_safe_actor_clock.hpp>
#include <caf/logger.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>

#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/caf/printer_private.hpp>
#include <coppice/actors/caf/threads_private.hpp>

namespace coppice::detail {

namespace {

/// In CAF 0.17, the scheduler is a module that also owns the clock and the printer.
class scheduler_adapter final : public caf::scheduler::abstract_coordinator {
 public:
  scheduler_adapter(caf::actor_system& home, const adapter_config& settings)
      : abstract_coordinator(home),
        has_virtual_time_(settings.has_virtual_time),
        target_(settings.make_scheduler(home)) {}

  static caf::actor_system::module* make(caf::actor_system& home, caf::detail::type_list<>) {
    return new scheduler_adapter(home, static_cast<const adapter_config&>(home.config()));
  }
  static scheduler_adapter& of(caf::actor_system& home) noexcept {
    return static_cast<scheduler_adapter&>(home.scheduler());
  }

  scheduler_base& target() noexcept { return *target_; }
  caf::detail::test_actor_clock& virtual_clock() noexcept { return virtual_clock_; }

  /// Separate from `start`, which CAF calls where nothing may be thrown.
  result<void> start_threads() {
    if (auto started = target_->start(); !started || has_virtual_time_) return started;
    return start_thread(clock_thread_, [this] {
      caf::detail::set_thread_name("coppice.cafclk");
      system().thread_started();
      real_clock_.run_dispatch_loop();
      system().thread_terminates();
    });
  }

  void enqueue(caf::resumable* job) override { target_->enqueue(job); }
  caf::actor_clock& clock() noexcept override {
    if (has_virtual_time_) return virtual_clock_;
    return real_clock_;
  }
  bool detaches_utility_actors() const override { return !has_virtual_time_; }
  void start() override {
    utility_actors_[printer_id] = system().spawn<aout_printer, caf::hidden>();
  }
  void stop() override {
    target_->stop(printer());
    if (!clock_thread_.joinable()) return;
    real_clock_.cancel_dispatch_loop();
    clock_thread_.join();
  }

 private:
  bool has_virtual_time_;
  /// Declared before the clocks: destroying their pending messages can schedule actors.
  std::unique_ptr<scheduler_base> target_;
  caf::detail::test_actor_clock virtual_clock_;
  caf::detail::thread_safe_actor_clock real_clock_;
  std::thread clock_thread_;
};

}  // namespace

caf_system_ptr start_caf_system(adapter_config& config) {
  config.load<scheduler_adapter>();
  caf_system_ptr made{new caf::actor_system{config}};
  // The system's destructor waits until no other thread holds its logger.
  caf::logger::set_current_actor_system(nullptr);
  made->await_actors_before_shutdown(false);
  if (const auto started = scheduler_adapter::of(*made).start_threads(); !started)
    throw bad_result{started.error()};
  return made;
}

void caf_system_deleter::operator()(caf::actor_system* system) const noexcept { delete system; }

scheduler_base& scheduler_of(caf::actor_system& system) noexcept {
  return scheduler_adapter::of(system).target();
}

void announce_thread(caf::actor_system& system) { system.thread_started(); }

void discard_job(caf::resumable* job) { scheduler_adapter::cleanup_and_release(job); }

std::optional<std::chrono::nanoseconds> next_caf_timeout(caf::actor_system& system) {
  const auto& clock = scheduler_adapter::of(system).virtual_clock();
  if (clock.schedule().empty()) return std::nullopt;
  return clock.schedule().begin()->first - clock.current_time;
}

void advance_caf_clock(caf::actor_system& system, std::chrono::nanoseconds by) {
  scheduler_adapter::of(system).virtual_clock().advance_time(by);
}

void reply_to_caf(const caf::strong_actor_ptr& asker, caf::strong_actor_ptr from,
                  caf::message_id id, caf::message reply) {
  asker->enqueue(std::move(from), id, std::move(reply), nullptr);
}

}  // namespace coppice::detail

#endif
