// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/admission_control.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>

#include <chrono>
#include <string>

namespace coppice::detail {

priority_level shedding_priority(const request& x) noexcept {
  const call_mark* const mark = x.mark();
  if (x.one_way || x.stage != request_stage::waiting || (mark && mark->repeated)) return never_shed;
  return x.type->event->priority;
}

bool admission_control::is_short_of_memory() const noexcept {
  return source_ == request_source::clients && receiver_.home().memory == memory_pressure::critical;
}

double admission_control::now() const noexcept {
  const auto since_epoch = receiver_.home().time().time_since_epoch();
  return std::chrono::duration<double, std::milli>{since_epoch}.count();
}

load_shedder::request admission_control::describe(priority_level priority, tick until,
                                                  std::size_t others) const {
  // A deadline is rounded up by one tick.
  return {priority, static_cast<double>(until - 1 - receiver_.now()),
          static_cast<std::uint32_t>(others)};
}

bool admission_control::admit(priority_level priority, tick until, std::size_t ahead) {
  if (is_short_of_memory()) return report_refusal(priority);
  return !is_active() || rules_.admit(now(), describe(priority, until, ahead)) ||
         report_refusal(priority);
}

bool admission_control::may_start(priority_level priority, tick until, std::size_t behind) {
  if (is_short_of_memory()) return report_refusal(priority);
  return !is_active() || rules_.may_start(now(), describe(priority, until, behind)) ||
         report_refusal(priority);
}

void admission_control::on_max_wait(priority_level priority) {
  on_miss();
  report_refusal(priority);
}

/// Always false.
bool admission_control::report_refusal(priority_level priority) {
  overload_log& overloads = receiver_.home().overloads;
  if (!entry_) entry_ = &overloads.entry_for(receiver_);
  overloads.count_refusal(*entry_, receiver_, priority);
  record_failure({failure_type::refusal, receiver_,
                  is_short_of_memory() ? memory_refusal : "it was shed because of overload"});
  return false;
}

const cause_ptr& admission_control::shed_cause() {
  if (!shed_cause_)
    shed_cause_ = make_cause(
        "the request was shed without being executed, because its receiver gets more requests than "
        "it can answer in time; retry later",
        receiver_.path());
  return shed_cause_;
}

cause_ptr admission_control::max_wait_cause() const {
  return make_cause("the request was shed without being executed, after waiting for " +
                        std::to_string(max_wait_) + " ms (`max_wait`); retry later",
                    receiver_.path());
}

}  // namespace coppice::detail
