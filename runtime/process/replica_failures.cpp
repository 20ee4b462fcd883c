// SPDX-License-Identifier: BSD-3-Clause
// The limits of a replica's process, its end, and what becomes of its messages.
#include <coppice/runtime/process/replica_host_private.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/runtime/crash/stack_trace_private.hpp>

#include <csignal>

namespace coppice::detail {

namespace {

/// The stack trace that the process has left, if any, in front of `because`.
cause_ptr with_stack(const replica_status& status, cause_ptr because) {
  constexpr std::size_t frames_shown = 8;
  const std::string file{status.report.data(),
                         std::min<std::size_t>(status.report_size, status.report.size())};
  const auto reports = parse_crash_file(file);
  if (!reports || reports->empty()) return because;
  std::vector<std::string> stack = resolve_frames(reports->front().frames);
  // The frames that call a handler say nothing.
  const auto is_dispatch = [](const std::string& line) {
    return line.find("coppice::detail::dispatch_result") == 0;
  };
  if (!stack.empty())
    stack.erase(std::find_if(stack.begin() + 1, stack.end(), is_dispatch), stack.end());
  return make_cause("it was in " + stack_in_one_line(stack, frames_shown), {}, 0,
                    std::move(because));
}

}  // namespace

tick replica_host::longest_turn() {
  const replica_status& seen = link_->status();
  const tick now = cell_->now();
  return turns_.longest({seen.begun, seen.begun_at, link_->pid() == 0 ? now : seen.alive_at.load()},
                        now);
}

/// True: the process has exceeded it.
bool replica_host::enforce_memory_limit() {
  const std::uint64_t limit = shared_->limits.memory_bytes;
  const std::uint64_t peak = limit == 0 ? 0 : memory_of(link_->pid(), "VmHWM:");
  if (peak > limit)
    abort_process("it has used " + std::to_string(peak >> 20) + " MiB, and `memory_bytes` allows " +
                  std::to_string(limit >> 20) + " MiB");
  return peak > limit;
}

/// Checked at the end of a turn, so that the next message does not get the blame. The check would
/// double the cost of a short turn, which cannot touch much memory.
bool replica_host::has_turn_exceeded_memory() {
  return longest_turn() > 0 && enforce_memory_limit();
}

void replica_host::abort_for_time() {
  abort_process("a handler has exceeded the `handler_limit` of " +
                std::to_string(shared_->limits.handler_limit.count()) + " ms");
}

void replica_host::on_alarm() {
  constexpr tick stall_ms = 100, pause_ms = 250;
  if (reason_ || !violation_.empty()) return link_->kill();
  if (const tick late = cell_->now() - alarm_.until; late > pause_ms) turns_.skip(late);
  link_->poll();
  const tick longest = longest_turn(), limit = shared_->limits.handler_limit.count();
  const tick for_stopping = link_->status().is_stopping != 0 ? cell_->shutdown_ms() : 0;
  if (limit > 0 && longest > limit + for_stopping) abort_for_time();
  if (longest > stall_ms && link_->status().stalled_thread != 0) cell_->note_stall(false);
  enforce_memory_limit();
  update_input();
}

/// SIGABRT makes the handler's thread leave its stack trace. The alarm then sends SIGKILL.
void replica_host::abort_process(std::string why) {
  constexpr tick grace_ms = 250;
  if (reason_ || !violation_.empty()) return;
  violation_ = std::move(why);
  int thread = link_->status().handler_thread;
  if (thread == 0) thread = link_->status().stalled_thread;
  if (link_->pid() == 0 || thread == 0 || ::tgkill(link_->pid(), thread, SIGABRT) != 0)
    link_->kill();
  alarm_.forget();
  cell_->expect(alarm_, cell_->deadline_in(grace_ms));
}

void replica_host::kill_process(const exit_reason& why) {
  if (!reason_ && violation_.empty()) reason_ = why;
  link_->kill();
}

void replica_host::on_exit(const process_exit& end) {
  if (!reason_)
    reason_ =
        crash_reason("its process " + (violation_.empty() ? end.how : "was killed: " + violation_),
                     with_stack(link_->status(), end.error_output));
  const auto last = in_flight_.find(link_->status().begun);
  if (last == in_flight_.end()) return on_end(*reason_, thrown_in_, was_thrown_in_delivery_);
  on_end(*reason_, last->second.envelope->type->event, has_attempt(last->second.envelope));
}

/// A message can also kill a process before its handler, by its size for example. So the first one
/// counts as begun, or it would be sent to new processes forever.
bool replica_host::may_have_begun(std::uint64_t id) const {
  const std::uint64_t begun = link_->status().begun;
  const bool is_unknown =
      link_->pid() != 0 || begun + link_->status().begun_check != replica_status::check_sum;
  return id <= begun || is_unknown || (id == 1 && !has_actor_ended_ && !is_stop_requested_);
}

/// As a cell does with its own turns. Messages that have not begun return to the mailbox.
void replica_host::settle_messages() {
  using kind = exit_reason::kind;
  const exit_reason why = reason_.value_or(exit_reason::killed());
  for (auto at = in_flight_.rbegin(); at != in_flight_.rend(); ++at) {
    node* const x = at->second.envelope;
    auto* const asked = x->type->kind == node_kind::request ? static_cast<request*>(x) : nullptr;
    if (!x->type->counted() && !may_have_begun(at->first)) {
      destroy(x); // a timer
    } else if (!may_have_begun(at->first)) {
      x->next = nullptr;
      cell_->handle_again(x);
      work_->on_returned(x, at->second.from);
      if (asked) asked->stage = request_stage::waiting;
    } else if (asked) {
      const bool is_interrupted =
          is_stop_requested_ && why.what() == kind::killed && attempt_of(*asked);
      answer_failed(
          asked, is_interrupted ? errc::later : errc::crashed,
          make_cause("the actor ended while handling the event: " + std::string{name(why.what())},
                     path(), incarnation(), why.why()));
    } else {
      if (!has_actor_ended_ || why.what() == kind::crashed || why.what() == kind::killed)
        cell_->home().dead(dead_letter_reason::crashed, *x, cell_);
      destroy(x);
    }
  }
}

}  // namespace coppice::detail
