// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/failure_account_private.hpp>

#include <coppice/actors/detail/actor_tail_private.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/payload_hash.hpp>

#include <cstddef>
#include <utility>

namespace coppice::detail {

std::string failure_group_of(const cell& failed) {
  const cell& x = topmost_owner(failed);
  const bool is_numbered = x.id().find_first_not_of("0123456789") == std::string_view::npos;
  const cell* const parent = x.parent();
  return parent && (parent->type().forwards || is_numbered) ? parent->path() : x.path();
}

std::string failed_work::cause_text() const {
  constexpr std::size_t max_cause_bytes = 600;
  std::string text{summary};
  if (why) text.append(text.empty() ? "" : ": ").append(to_string(why));
  return clipped(text, max_cause_bytes);
}

// ---- the account --------------------------------------------------------------------------------

/// Concurrent callers may exceed the limit by a few samples.
bool failure_account::tally::admits_sample(tick now) noexcept {
  constexpr auto relaxed = std::memory_order_relaxed;
  if (const tick current = now / window_ms; window.load(relaxed) != current) {
    window.store(current, relaxed);
    samples.store(0, relaxed);
  }
  if (samples.load(relaxed) >= samples_per_window) return false;
  samples.fetch_add(1, relaxed);
  return true;
}

void failure_account::record(const failed_work& failure) noexcept {
  tally& of_type = by_type_[static_cast<std::size_t>(failure.type)];
  of_type.count.fetch_add(1, std::memory_order_relaxed);
  const bool is_sampled =
      failure.type == failure_type::start || of_type.admits_sample(failure.where.now());
  const bool is_due_for_log = is_sampled && keep_sample(failure, of_type.recent);
  if (listener) listener(failure, is_due_for_log);
}

bool failure_account::keep_sample(const failed_work& failure, recent_failures& in) {
  const cell& where = failure.where;
  failure_sample sample{failure_group_of(where), where.path(), failure.cause_text(), where.now()};
  const std::lock_guard lock{mutex_};
  if (failure.type == failure_type::start) {
    starts_.on_failure(sample);
    has_failing_starts_ = true;
  }
  return in.add(std::move(sample));
}

void failure_account::end_streak(const cell& child) {
  const std::string group = failure_group_of(child), path = child.path();
  const std::lock_guard lock{mutex_};
  starts_.on_start(group, path, child.now());
  has_failing_starts_ = !starts_.empty();
}

std::shared_ptr<const void> failure_account::pin_failed_start(const cell& child) {
  if (!has_failing_starts_) return nullptr;
  const std::string group = failure_group_of(child), path = child.path();
  const std::lock_guard lock{mutex_};
  return starts_.pin(group, path);
}

std::uint64_t failure_account::count(failure_type type) const noexcept {
  return by_type_[static_cast<std::size_t>(type)].count.load(std::memory_order_relaxed);
}

std::vector<failure_sample> failure_account::latest(failure_type type) const {
  const std::lock_guard lock{mutex_};
  return by_type_[static_cast<std::size_t>(type)].recent.newest_first();
}

std::vector<failing_starts::streak> failure_account::failed_starts(tick now) {
  const std::lock_guard lock{mutex_};
  return starts_.longest(now);
}

// ---- recording ----------------------------------------------------------------------------------

void record_failure(const failed_work& failure) noexcept {
  failure.where.home().failures->record(failure);
}

void record_crash(const cell& where, const event_type* handling, const exit_reason& why,
                  bool is_in_delivery) noexcept {
  if (observer* const watch = where.home().watch)
    watch->on_crash(crash_report{where, handling, why});
  record_failure(
      {is_in_delivery ? failure_type::delivery_crash : failure_type::crash, where, {}, why.why()});
}

void record_crashed_request(const cell& asker, const waiting& wait, const turn* turns) noexcept {
  if (is_library_type(asker.type().name)) return;
  bool may_be_in_delivery = wait.discard != nullptr;  // a continuation outlives its turn
  for (const turn* t = turns; t && !may_be_in_delivery; t = t->next)
    may_be_in_delivery = has_attempt(t->envelope);
  if (may_be_in_delivery) asker.home().failures->count_crashed_request();
}

bool is_own_crash(const exit_reason& why, std::string_view path,
                  std::uint32_t incarnation) noexcept {
  return why.what() == exit_reason::kind::crashed && why.why() &&
         why.why()->incarnation == incarnation && why.why()->where == path;
}

void record_error_reply(const cell& where, const request& x, const error& reply) noexcept {
  // Queues, the quarantine and the host of an isolated replica record their own.
  if (attempt_of(x) || reply.code() == errc::quarantined || where.type().is_isolated) return;
  if (error_access::of(reply) == execution::refused)
    return record_failure({failure_type::refusal, where, {}, reply.why()});
  // The other errors of the runtime's actors, such as the store's, are part of their protocols.
  if (is_library_type(where.type().name)) return;
  if (reply.code() == errc::later)
    record_failure({failure_type::retry_later, where, {}, reply.why()});
  else record_failure({failure_type::error_reply, where, name(reply.code()), reply.why()});
}

void record_one_way_error(const cell& where, const error& why) noexcept {
  if (current_span && current_span->tailed) current_span->tailed->fail(name(why.code()));
  if (is_library_type(where.type().name)) return;  // a full queue counts a dead letter instead
  record_failure({failure_type::one_way_error, where, name(why.code()), why.why()});
}

}  // namespace coppice::detail
