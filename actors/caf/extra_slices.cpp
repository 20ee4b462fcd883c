// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/extra_slices_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

bool extra_slices::on_backlog(cell& receiver) {
  has_fed_backlog_ = true;
  const bool is_ready = receiver.claim().can_borrow();
  if (!is_ready && !is_in_extra_slice()) return false;
  // A handler that sends a burst reads the clock only once.
  const auto now = due_since_ ? *due_since_ : thread_.run_time();
  const bool yields = rule_.on_backlog(receiver.number(), &receiver, is_ready, now);
  if (yields) due_since_ = now;
  return yields;
}

void extra_slices::on_earlier_work(std::chrono::nanoseconds took, std::chrono::nanoseconds ago) {
  if (!is_active() || !has_fed_backlog_) return;
  if (!due_since_) due_since_ = thread_.run_time();
  rule_.on_earlier_work(took, *due_since_ - ago);
}

void extra_slices::before_regular_slice(caf::resumable& job) {
  has_fed_backlog_ = false;
  if (const shell* const actor = shell::from(job); actor && actor->has_backlog())
    timed_ = {actor->number(), thread_.run_time()};
}

bool extra_slices::after_regular_slice(caf::resumable* unfinished, tick now) {
  if (const auto timed = std::exchange(timed_, std::nullopt); timed && !has_fed_backlog_)
    rule_.on_backlog_slice(timed->actor, thread_.run_time() - timed->begin);
  if (this_worker.paced_receiver != 0) rule_.on_paced(std::exchange(this_worker.paced_receiver, 0));
  const bool has_yielded = std::exchange(this_worker.yields_to, nullptr) != nullptr;
  if (!std::exchange(due_since_, std::nullopt) && now == last_round_) return false;
  last_round_ = now;
  fairness<cell_ptr>::slice rest;
  shell* const sender = has_yielded && unfinished ? shell::from(*unfinished) : nullptr;
  if (sender && this_worker.handled < shell::events_per_slice)
    rest = {cell_ptr{sender}, shell::events_per_slice - this_worker.handled};
  rule_.begin_round(thread_.run_time(), std::move(rest));
  return true;
}

bool extra_slices::run_next() {
  const auto slice = rule_.next();
  if (!slice) return false;
  shell& actor = shell::of(*slice->actor);
  const std::uint32_t depth = actor.depth();
  bool has_work = true, is_regular_work = false;
  std::optional<std::uint32_t> handled;
  has_fed_backlog_ = false;
  this_worker.handled = 0;
  this_worker.slice_began = actor.now();
  if (actor.claim().borrow()) {
    is_regular_work = is_in_extra_slice() && actor.must_finish_pass();
    has_work = actor.run_borrowed(is_regular_work ? 1 : slice->messages);
    const bool is_over = !is_in_extra_slice() && !this_worker.yields_to;
    handled = is_over ? slice->messages : std::min(this_worker.handled, slice->messages);
    if (is_regular_work) handled = 0;  // it says nothing about the cost of a message
    if (!actor.claim().give_back()) thread_.requeue(&actor);
  }
  this_worker.yields_to = nullptr;
  this_worker.paced_receiver = 0;
  due_since_.reset();
  const remaining_work left = actor.has_backlog()     ? remaining_work::backlog
                              : actor.depth() < depth ? remaining_work::shrinking
                                                      : remaining_work::steady;
  const auto now = thread_.run_time();
  if (is_regular_work) rule_.on_regular_work(now);
  rule_.on_slice_end(handled, has_work ? left : remaining_work::none, now);
  return true;
}

}  // namespace coppice::detail
