// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/process_owner_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/process/process_registry_private.hpp>

namespace coppice::detail {

/// Waits for `notify`, or until a deadline unless that is 0.
class process_owner::change : private waiting {
 public:
  change(process_owner& of, tick deadline) : owner_(of) {
    of.waiter_ = this;
    of.cell_->expect(*this, deadline);
  }
  ~change() { owner_.waiter_ = nullptr; }

  auto make_awaiter() noexcept { return awaiter{{}, this}; }

 private:
  struct awaiter : std::suspend_always {
    template <class Promise>
    void await_suspend(std::coroutine_handle<Promise> h) const noexcept {
      awaited->suspend(h.promise());
    }
    waiting* awaited;
  };

  process_owner& owner_;
};

process_owner::~process_owner() { process_registry::of(cell_->home()).remove(*cell_); }

task<> process_owner::started() {
  process_registry::of(cell_->home()).add(*cell_, launch());
  while (!is_ready_ && !end_) {  // the supervisor has the deadline
    change next{*this, 0};
    co_await next;
  }
  if (!is_ready_ && end_->clean()) ignore();
  else if (!is_ready_) throw start_failure{*end_};
}

task<> process_owner::stopping(const exit_reason& why) {
  constexpr tick descendant_poll_ms = 10;
  if (end_) co_return;
  const bool is_limited = shutdown_.what() != coppice::shutdown::kind::endless;
  stop_by_ = cell_->deadline_in((is_limited ? shutdown_.deadline() : longest_wait).count());
  if (why.clean()) request_exit(why);
  else force_exit(why);
  while (!end_ || (!is_killed_ && has_descendants())) {
    if (cell_->now() < stop_by_) {
      change next{*this, end_ ? cell_->deadline_in(descendant_poll_ms) : stop_by_};
      co_await next;
    } else if (!is_killed_) {
      killed();
    } else {
      coppice::log(*this, log_level::warning,
                   "the process has not ended after SIGKILL, and is left to the kernel");
      co_return;
    }
  }
}

void process_owner::killed() { force_exit(exit_reason::killed()); }

void process_owner::force_exit(const exit_reason& why) {
  constexpr tick longest_death_ms = 5'000;
  if (std::exchange(is_killed_, true)) return;
  stop_by_ = cell_->deadline_in(longest_death_ms);
  kill_process(why);
  notify();
}

void process_owner::on_ready() {
  is_ready_ = true;
  notify();
}

void process_owner::on_end(const exit_reason& why, const event_type* handling,
                           bool is_in_delivery) {
  process_registry::of(cell_->home()).remove(*cell_);
  if (is_ready_ && !is_killed_ && why.what() == exit_reason::kind::crashed)
    record_crash(*cell_, handling, why, is_in_delivery);
  end_ = why;
  stop(why);
  notify();
}

exit_reason process_owner::crash_reason(std::string what, cause_ptr because) const {
  return exit_reason{exit_reason::kind::crashed,
                     make_cause(std::move(what), path(), incarnation(), std::move(because))};
}

/// The waiter may end this actor, so it runs after the caller has returned.
void process_owner::notify() {
  incarnation_ref{*cell_}.post([this] {
    if (waiter_) cell_->complete(*waiter_);
  });
}

}  // namespace coppice::detail
