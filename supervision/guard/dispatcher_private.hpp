// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/wait_budget.hpp>
#include <coppice/supervision/guard/detail/guard.hpp>
#include <coppice/supervision/guard/guard_rules_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::detail {

/// Sends requests to the target on behalf of the guard's callers, and relays the replies.
class guard::dispatcher {
 public:
  dispatcher(guard& of, cell_ptr to, const guard_options& spec, reply_check is_failure);

  void take(request* x, const guarded_type& type);
  void pass_on(node* x) noexcept { to_->send(x); }
  /// Starts no further attempts, and fails the queued requests.
  void close();
  bool tries() const noexcept { return rules_.in_flight() > 0; }

 private:
  struct guarded_ask;
  class late_delivery;

  /// Critical requests come first, and otherwise the earlier one.
  struct position {
    bool is_ordinary;
    std::uint64_t arrival;
    bool operator<(const position& other) const noexcept {
      return std::pair{is_ordinary, arrival} < std::pair{other.is_ordinary, other.arrival};
    }
  };

  /// This guard's part of a gauge. The guards in the owned subtrees of one group share their
/// series.
  class gauge_share {
   public:
    explicit gauge_share(metric_series& of) noexcept : series_(of) {}
    ~gauge_share() { set(0); }
    gauge_share(const gauge_share&) = delete;
    gauge_share& operator=(const gauge_share&) = delete;

    void set(std::size_t value) noexcept {
      if (value != own_) series_.add(static_cast<double>(value) - static_cast<double>(own_));
      own_ = value;
    }

   private:
    metric_series& series_;
    std::size_t own_ = 0;
  };

  cell& here() const noexcept { return *guard_.cell_; }
  void on_resume(guarded_ask& x);

  // The wait queue: guard_queue.cpp.
  void enter(guarded_ask& x);
  void dequeue(guarded_ask& x);
  bool admit(guarded_ask& x, tick now);
  void serve();
  void on_queue_timer(guarded_ask& x);
  void shed_waiting();
  void refuse(guarded_ask& x, errc code, std::string why, cause_kind kind = cause_kind::none);
  void shed(guarded_ask& x, const cause_ptr& why) { give_up(x, errc::overloaded, why->what); }
  /// The latest time at which an attempt for `x` can begin and be answered in time.
  tick start_by(const guarded_ask& x) const noexcept;
  void note_if_idle();

  // Attempts: guard.cpp.
  void ask(guarded_ask& x);
  request* prepare(guarded_ask& x, request* event);
  void answered(guarded_ask& x);
  void replied(guarded_ask& x);
  bool counts_as_failure(const request& answer) const noexcept;
  void retry_or_give_up(guarded_ask& x, bool may_retry, errc code);
  void record_outcome(const guarded_ask& x, bool healthy, std::string_view outcome);
  void publish_health() noexcept;
  void give_up(guarded_ask& x, errc code, std::string why, cause_kind kind = cause_kind::none);

  guard& guard_;
  const cell_ptr to_;
  const std::int64_t attempt_timeout_;
  const reply_check is_failure_;
  guard_rules rules_;
  admission_control admission_;
  health_signal health_;
  std::map<position, guarded_ask*> wait_queue_;
  wait_budget budget_{here()};
  std::size_t critical_waiting_ = 0;
  std::uint64_t order_ = 0;
  bool closed_ = false;
  std::minstd_rand random_;
  gauge_share open_, waiting_;
  metric_series& repeats_;
};

/// One request, from its acceptance until its reply. It is always waiting: in the queue, for a
/// reply, or for the end of a backoff.
struct guard::dispatcher::guarded_ask : waiting {
  enum class stage : std::uint8_t { queued, asked, pausing };

  guarded_ask(dispatcher& d, request* x, const guarded_type& t, std::uint64_t number,
              tick now) noexcept
      : home(d),
        type(t),
        what(x),
        order{x->type->event->priority != priority_level::critical, number},
        came(now) {
    resume = [](waiting& w) {
      auto& self = static_cast<guarded_ask&>(w);
      self.home.on_resume(self);
    };
    discard = [](waiting& w) noexcept { delete static_cast<guarded_ask*>(&w); };
  }
  ~guarded_ask() {
    drop_answer(*this);
    if (failed_reply) destroy(failed_reply);
    if (!what) return;
    const bool may_have_run = at == stage::asked || uncertain;
    what->stage = may_have_run ? request_stage::begun : request_stage::waiting;
    // A queue delivers its message again, without counting an attempt.
    const errc interrupted = attempt_of(*what) ? errc::later : errc::unanswered;
    answer_failed(what, may_have_run ? interrupted : errc::stopped,
                  make_cause("the guard has ended, or is being restarted"));
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  priority_level priority() const noexcept {
    return uncertain ? never_shed : shedding_priority(*what);
  }
  /// Waits for a timer only, not for a reply.
  void wait_until(tick then, stage now) {
    at = now;
    seq = 0;
    complete = false;
    home.here().expect(*this, then);
  }

  dispatcher& home;
  const guarded_type& type;
  request* what;  ///< the caller's original request
  wait_budget::share weight{};  ///< while it is in the wait queue
  const position order;
  const tick came;
  std::uint32_t tries = 0;
  errc last{};  ///< the last error; an attempt that may have been executed takes precedence
  cause_ptr why{};
  request* failed_reply = nullptr;  ///< owned; the last reply, if it counted as a failure
  tick entered = 0;  ///< when it last asked for admission
  tick due = 0;  ///< when it has to leave the wait queue
  tick asked = 0;  ///< when the last attempt began
  bool uncertain = false;
  /// See `request::final_stage`. It stays `begun` once any attempt may have run at its receiver.
  request_stage delegated_stage = request_stage::begun;
  bool declined = false;  ///< the last attempt was declined
  bool has_crashed = false;  ///< this request has crashed the target
  bool probe = false;
  attempt_timer timer;  ///< of a queue's delivery
  stage at = stage::queued;
};

}  // namespace coppice::detail
