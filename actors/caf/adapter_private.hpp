// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/config.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/resumable.hpp>

// CAF 1.1.0 leaves its major version out of CAF_VERSION, so that macro cannot be compared.
#if CAF_MAJOR_VERSION == 0
#include <caf/execution_unit.hpp>
#include <caf/monitorable_actor.hpp>
#else
#include <caf/abstract_actor.hpp>
#include <caf/scheduler.hpp>
#endif

#include <coppice/actors/result.hpp>

/// One interface to CAF 0.17 and CAF 1.1. This header, adapter_0_17.cpp and adapter_1.cpp contain
/// all the code that depends on CAF's version.
namespace coppice::detail {

class cell;

/// Learns of each message to a mailbox with a backlog, on the sender's thread.
class backlog_listener {
 public:
  virtual void on_backlog(cell& receiver) = 0;
  /// See `report_earlier_work`.
  virtual void on_earlier_work(std::chrono::milliseconds /*took*/,
                               std::chrono::milliseconds /*ago*/) {}

 protected:
  ~backlog_listener() = default;
};

#if CAF_MAJOR_VERSION == 0

/// What CAF passes to a job, so that the job can schedule other jobs on its thread.
using job_context = caf::execution_unit;

/// A thread that runs jobs. Subclasses implement `exec_later`, which only that thread calls.
class execution_unit : public caf::execution_unit, public backlog_listener {
 public:
  explicit execution_unit(caf::actor_system* system) : caf::execution_unit(system) {}

  /// For the receiver of a one-way message, for which no caller waits.
  virtual void exec_in_turn(caf::resumable* actor) { exec_later(actor); }
};

/// A CAF actor that has no CAF mailbox, and to which a scheduler holds no reference.
class shell_base : public caf::monitorable_actor, public caf::resumable {
 public:
  explicit shell_base(caf::actor_config& config) : monitorable_actor(config) {}

  /// Takes a message from a CAF actor, on the sender's thread.
  virtual void receive_from_caf(caf::mailbox_element_ptr message) = 0;

  void enqueue(caf::mailbox_element_ptr message, job_context*) final {
    receive_from_caf(std::move(message));
  }
  void intrusive_ptr_add_ref_impl() final {}
  void intrusive_ptr_release_impl() final {}
  void on_destroy() final {}
};

#else

class scheduler;

using job_context = caf::scheduler;

class execution_unit : public caf::scheduler, public backlog_listener {
 public:
  using scheduler = detail::scheduler;  ///< in subclasses, the name would otherwise mean CAF's

  explicit execution_unit(caf::actor_system* system) : system_(system) {}

  virtual void exec_later(caf::resumable* job) = 0;
  virtual void exec_in_turn(caf::resumable* actor) { exec_later(actor); }

 private:
  void schedule(caf::resumable* job) final;
  void delay(caf::resumable* job) final;
  void start() final {}
  void stop() final {}

  caf::actor_system* system_;
};

class shell_base : public caf::abstract_actor, public caf::resumable {
 public:
  explicit shell_base(caf::actor_config& config) : abstract_actor(config) {}

  virtual void receive_from_caf(caf::mailbox_element_ptr message) = 0;

  bool enqueue(caf::mailbox_element_ptr message, job_context*) final {
    receive_from_caf(std::move(message));
    return true;
  }
  void ref_resumable() const noexcept final {}
  void deref_resumable() const noexcept final {}

 private:
  void force_close_mailbox() final {}
  /// CAF's default uses a thread-local logger, which a ref in a global variable outlives.
  void on_unreachable() final { setf(is_terminated_flag); }
};

#endif

/// A scheduler of Coppice, as the adapter drives it. The CAF system owns it.
class scheduler_base : public backlog_listener {
 public:
  explicit scheduler_base(caf::actor_system& home) noexcept : system_(home) {}
  virtual ~scheduler_base() = default;

  /// May be called before `start`.
  virtual void enqueue(caf::resumable* job) = 0;
  virtual result<void> start() = 0;
  /// Ends CAF's printer and then the scheduler. Also called after a failed `start`.
  virtual void stop(const caf::actor& printer) = 0;

  caf::actor_system& system() const noexcept { return system_; }
  /// The number of messages after which a busy CAF actor gives its worker back.
  static constexpr std::size_t max_throughput() noexcept { return 64; }

 private:
  caf::actor_system& system_;
};

/// The part of the configuration that the adapter reads.
struct adapter_config : caf::actor_system_config {
  std::unique_ptr<scheduler_base> (*make_scheduler)(caf::actor_system&) = nullptr;
  bool has_virtual_time = false;  ///< CAF's clock moves only in `advance_caf_clock`
};

struct caf_system_deleter {
  void operator()(caf::actor_system* system) const noexcept;
};
using caf_system_ptr = std::unique_ptr<caf::actor_system, caf_system_deleter>;

/// Starts a CAF system and its scheduler. Any thread may destroy the system, which does not wait
/// for CAF's actors. `config` must outlive it. Throws `bad_result` if a thread cannot be started.
caf_system_ptr start_caf_system(adapter_config& config);
scheduler_base& scheduler_of(caf::actor_system& system) noexcept;

/// Runs CAF's thread hooks for a thread that Coppice has started.
void announce_thread(caf::actor_system& system);
/// Ends a CAF actor that was scheduled and will not run, and releases the scheduler's reference.
void discard_job(caf::resumable* job);

/// For virtual time only: the time until CAF's next timeout or delayed message, if it has one.
std::optional<std::chrono::nanoseconds> next_caf_timeout(caf::actor_system& system);
/// For virtual time only: moves CAF's clock, and sends what has become due.
void advance_caf_clock(caf::actor_system& system, std::chrono::nanoseconds by);

}  // namespace coppice::detail
