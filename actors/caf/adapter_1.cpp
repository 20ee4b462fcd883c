// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/adapter_private.hpp>

#if CAF_MAJOR_VERSION == 1

#include <atomic>
#include <map>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

#include <caf/action.hpp>
#include <caf/actor_clock.hpp>
#include <caf/detail/actor_system_access.hpp>
#include <caf/detail/cleanup_and_release.hpp>
#include <caf/init_global_meta_objects.hpp>
#include <caf/logger.hpp>
#include <caf/thread_owner.hpp>

#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/caf/printer_private.hpp>
#include <coppice/actors/caf/threads_private.hpp>
#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

namespace {

class virtual_caf_clock final : public caf::actor_clock {
 public:
  using actor_clock::schedule;

  time_point now() const noexcept override { return now_; }
  caf::disposable schedule(time_point due, caf::action what) override {
    return pending_.emplace(due, std::move(what))->second.as_disposable();
  }

  std::optional<duration_type> next_timeout() const {
    if (pending_.empty()) return std::nullopt;
    return pending_.begin()->first - now_;
  }
  void advance(duration_type by) {
    now_ += by;
    while (!pending_.empty() && pending_.begin()->first <= now_)
      pending_.extract(pending_.begin()).mapped().run();
  }

 private:
  time_point now_{duration_type{1}};  ///< differs from a time point that was never set
  std::multimap<time_point, caf::action> pending_;
};

/// The threads of Coppice's scheduler run only while the CAF system is complete. CAF's constructor
/// can throw after `start`, and then does not call `stop`. CAF's destructor clears its pointer to
/// the printer before `stop`, but every actor that has used `aout` needs that pointer to end.
class scheduler_adapter final : public caf::scheduler {
 public:
  explicit scheduler_adapter(std::unique_ptr<scheduler_base> made) : target_(std::move(made)) {}

  static scheduler_adapter& of(caf::actor_system& home) noexcept {
    return static_cast<scheduler_adapter&>(home.scheduler());
  }

  scheduler_base& target() noexcept { return *target_; }
  void stop_target() {
    target_->stop(printer_);
    is_target_stopped_.store(true);
  }

  void schedule(caf::resumable* job) override {
    if (!is_target_stopped_.load()) return target_->enqueue(job);
    const std::lock_guard lock{mutex_};
    late_jobs_.push_back(job);
  }
  void delay(caf::resumable* job) override { schedule(job); }
  void start() override {
    printer_ = target_->system().spawn<aout_printer, caf::hidden + caf::lazy_init>();
    install_printer();
  }
  void stop() override {
    install_printer();
    for (auto jobs = take_late_jobs(); !jobs.empty(); jobs = take_late_jobs())
      for (caf::resumable* job : jobs) discard_job(job);
  }

 private:
  void install_printer() {
    caf::detail::actor_system_access access{target_->system()};
    access.printer(caf::actor_cast<caf::strong_actor_ptr>(printer_));
  }
  std::vector<caf::resumable*> take_late_jobs() {
    const std::lock_guard lock{mutex_};
    return std::exchange(late_jobs_, {});
  }

  std::unique_ptr<scheduler_base> target_;
  std::atomic<bool> is_target_stopped_{false};
  std::mutex mutex_;
  std::vector<caf::resumable*> late_jobs_;  ///< such as the actors that CAF's destructor stops
  caf::actor printer_;
};

void install_scheduler(caf::actor_system& home, caf::actor_system_config& config, void*) {
  const auto& settings = static_cast<const adapter_config&>(config);
  caf::detail::actor_system_access access{home};
  if (settings.has_virtual_time) access.clock(std::make_unique<virtual_caf_clock>());
  access.scheduler(std::make_unique<scheduler_adapter>(settings.make_scheduler(home)));
}

}  // namespace

void execution_unit::schedule(caf::resumable* job) { system_->scheduler().schedule(job); }

// CAF's own workers accept this call from any thread.
void execution_unit::delay(caf::resumable* job) {
  if (this_worker.unit == this) exec_later(job);
  else schedule(job);
}

caf_system_ptr start_caf_system(adapter_config& config) {
  static std::once_flag types_registered;
  std::call_once(types_registered, caf::core::init_global_meta_objects);
  caf_system_ptr made;
  try {
    made.reset(new caf::actor_system{config, &install_scheduler, nullptr});
  } catch (const std::system_error& cause) {  // CAF starts threads of its own
    caf::logger::current_logger(nullptr);
    throw bad_result{thread_start_error(cause)};
  }
  // The calling thread may outlive the system, to which the logger refers.
  caf::logger::current_logger(nullptr);
  made->await_actors_before_shutdown(false);
  if (const auto started = scheduler_of(*made).start(); !started) throw bad_result{started.error()};
  return made;
}

void caf_system_deleter::operator()(caf::actor_system* system) const noexcept {
  scheduler_adapter::of(*system).stop_target();
  delete system;
}

scheduler_base& scheduler_of(caf::actor_system& system) noexcept {
  return scheduler_adapter::of(system).target();
}

void announce_thread(caf::actor_system& system) {
  system.thread_started(caf::thread_owner::scheduler);
}

void discard_job(caf::resumable* job) { caf::detail::cleanup_and_release(job); }

std::optional<std::chrono::nanoseconds> next_caf_timeout(caf::actor_system& system) {
  return static_cast<virtual_caf_clock&>(system.clock()).next_timeout();
}

void advance_caf_clock(caf::actor_system& system, std::chrono::nanoseconds by) {
  static_cast<virtual_caf_clock&>(system.clock()).advance(by);
}

void reply_to_caf(const caf::strong_actor_ptr& asker, caf::strong_actor_ptr from,
                  caf::message_id id, caf::message reply) {
  asker->enqueue(caf::make_mailbox_element(std::move(from), id, std::move(reply)), nullptr);
}

}  // namespace coppice::detail

#endif
