// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/replica_host_private.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/process/process_registry_private.hpp>
#include <coppice/runtime/process/ticket_private.hpp>

#include <algorithm>

namespace coppice::detail {

replica_host::replica_host(setup shared, history work)
    : process_owner(shared->spec.child.shutdown),
      shared_(std::move(shared)),
      work_(std::move(work)),
      input_(refs_,
             [this](const frames::head& head, reader& body) { return on_frame(head, body); }) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
}

replica_host::~replica_host() { settle_messages(); }

actor_type replica_host::type_for(const actor_type& own) {
  actor_type t = describe<replica_host>();
  t.name = own.name;
  t.events = own.events;
  t.is_interleaved = own.is_interleaved;
  t.dispatch = [](void* object, node* x, cell&) {
    return static_cast<replica_host*>(object)->forward(x);
  };
  t.process = &process_registry::usage_of;
  t.served = [](const cell& here) {
    return argument_at<1>(
               static_cast<const factory<replica_host, setup, history>*>(here.arguments())
                   ->arguments)
        ->served();
  };
  return t;
}

int replica_host::launch() {
  work_->on_own_turn(cell_->depth());
  const frames::start start{cell_->parent()->path(), std::string{cell_->id()}, incarnation(),
                            shared_->spec.child.own_thread, cell_->shutdown_ms()};
  frame_bytes first = refs_.commit(make_frame(start, &refs_, shared_->write_arguments)).value();
  replica_settings settings{shared_->of.build, shared_->of.index, cell_->home().pending_asks, 0,
                            shared_->limits};
  while (log_level{settings.log_level} < log_level::off &&
         !listens(*cell_, log_level{settings.log_level}))
    ++settings.log_level;
  const auto on_bytes = [this](std::span<const std::byte> bytes) {
    if (!input_.add(bytes)) abort_process("it has sent damaged data to the node");
    update_input();
  };
  const replica_link::callbacks to{on_bytes, [this](const process_exit& end) { on_exit(end); }};
  link_ = cell_->home().has_virtual_time() ? simulate_replica(*cell_, shared_->of, to)
                                           : spawn_replica(*cell_, settings, to);
  link_->send(std::move(first));
  return link_->pid();
}

void replica_host::request_exit(const exit_reason& why) {
  is_stop_requested_ = true;
  const bool runs_delivery =
      std::any_of(in_flight_.begin(), in_flight_.end(), [this](const auto& each) {
        const node& x = *each.second.envelope;
        return turns_.contains(each.first) && x.type->kind == node_kind::request &&
               attempt_of(static_cast<const request&>(x));
      });
  // The node has already waited for its deliveries.
  if (runs_delivery && cell_->home().attempts.has_expired()) return killed();
  link_->send(*make_frame(frames::end{why.what(), links_of(why.why())}));
}

// ---- to the process -----------------------------------------------------------------------------

dispatch_result replica_host::forward(node* x) {
  if (!cell_->accepts(*x->type->event)) return dispatch_result::unknown;
  frames::message head{last_id_ + 1, x->type->kind, shared_->of.events.index_of(x->type->event),
                       current_packed_context()};
  auto from = work_origins::origin::own;
  if (ticket::is(*x)) {
    head.timer = static_cast<ticket*>(x)->timer;
    work_->on_own_turn(cell_->depth());
  } else {
    from = work_->on_forwarded(x, cell_->depth());
  }
  if (head.kind == node_kind::request) head.until = handler_deadline(*static_cast<request*>(x));
  const wire_type* const codec = shared_->of.events.entries[head.event].codec;
  auto bytes = refs_.commit(make_frame(head, &refs_, [x, codec](writer& to) {
    if (x->type->counted()) codec->encode(x, to);
  }));
  cell_->detach_in_hand();
  if (!bytes) {
    refuse_message(*cell_, x, bytes.error());
    return dispatch_result::kept;
  }
  in_flight_.emplace(++last_id_, sent_message{x, codec, from});
  turns_.open(last_id_, cell_->now());
  is_in_first_slice_ = true;
  link_->send(std::move(*bytes));
  update_input();
  return dispatch_result::kept;
}

/// The alarm also tells a shrinking pool that this replica is busy.
void replica_host::update_input() {
  constexpr std::size_t max_open_turns = 1'000;
  constexpr tick check_interval_ms = 20;
  const bool is_ending = reason_ || !violation_.empty();
  cell_->listen(is_ending || is_in_first_slice_ || turns_.size() >= max_open_turns
                    ? listening::to_none
                : turns_.size() > 0 ? listening::to_interleaved
                                    : listening::to_all);
  if (is_ending) return;
  if (in_flight_.empty() && cell_->now() >= asking_until_) alarm_.forget();
  else if (!alarm_.previous) cell_->expect(alarm_, cell_->deadline_in(check_interval_ms));
}

// ---- from the process ---------------------------------------------------------------------------

bool replica_host::on_frame(const frames::head& head, reader& body) {
  return std::visit(
      [&]<class Frame>(const Frame& each) {
        if constexpr (std::is_same_v<Frame, frames::start>) return false;
        else if constexpr (requires(telemetry_receiver& to) { to.take(each); })
          return telemetry_.take(each);
        else return take(each, body);
      },
      head);
}

bool replica_host::take(const frames::constructed&, reader&) {
  cell_->report_construction();
  return true;
}

bool replica_host::take(const frames::ready&, reader&) {
  if (!enforce_memory_limit()) on_ready();
  return true;
}

bool replica_host::take(const frames::end& end, reader&) {
  if (end.kind > exit_reason::last_kind) return false;
  has_actor_ended_ = true;
  enforce_memory_limit();
  kill_process(exit_reason{end.kind, chain_of(end.causes)});
  return true;
}

bool replica_host::take(const frames::outcome& head, reader& body) {
  const auto found = in_flight_.find(head.id);
  if (found == in_flight_.end()) return false;
  if (has_turn_exceeded_memory()) return true;
  const auto [x, codec, from] = found->second;
  thrown_in_ = head.code == errc::crashed ? x->type->event : nullptr;
  was_thrown_in_delivery_ = thrown_in_ && has_attempt(x);
  if (x->type->kind != node_kind::request) return false;
  auto* const asked = static_cast<request*>(x);
  // The node does not read the account of the replica's process.
  if (head.code != errc{} && !thrown_in_ && head.stage == request_stage::begun)
    record_error_reply(*cell_, *asked, error{head.code, chain_of(head.causes)});
  if (!apply_outcome(head, body, asked, codec)) return false;
  if (head.id == last_id_) is_in_first_slice_ = false;
  in_flight_.erase(found);
  turns_.close(head.id);
  return true;
}

bool replica_host::take(const frames::turn_end& end, reader&) {
  const auto found = in_flight_.find(end.id);
  if (found == in_flight_.end() || has_turn_exceeded_memory()) return true;
  if (end.id == last_id_) is_in_first_slice_ = false;
  if (end.is_suspended) return true;
  turns_.close(end.id);
  if (found->second.envelope->type->kind == node_kind::request) return true;  // it has a reply slot
  destroy(found->second.envelope);
  in_flight_.erase(found);
  return true;
}

bool replica_host::take(const frames::release& dropped, reader&) {
  return refs_.release(dropped.handle, dropped.times);
}

bool replica_host::take(const frames::over_limit& noticed, reader&) {
  if (noticed.is_stalled) abort_for_time();
  else enforce_memory_limit();
  return true;
}

bool replica_host::take(const frames::message& head, reader& body) {
  const std::vector<event_table::entry>& known = shared_->of.events.entries;
  cell* const target = refs_.find(head.target);
  if (!target) return false;
  if (head.kind == node_kind::credit) {
    ask_for_process(head, *target, new credit_node, nullptr);
    return true;
  }
  if (head.event >= known.size()) return false;
  if (head.kind == node_kind::timer) {
    cell_->handle_later(new ticket{*cell_, known[head.event].event, head.timer});
    return true;
  }
  const wire_type* const codec = known[head.event].codec;
  const trace_scope scope{span_from(cell_->home(), head.trace)};
  const bool is_asked = head.kind == node_kind::request && codec->decode_request;
  node* const x = is_asked ? codec->decode_request(body) : codec->decode_event(body);
  if (!x) return false;
  if (is_asked) ask_for_process(head, *target, static_cast<request*>(x), codec);
  else send_for_process(*target, x);
  return true;
}

void replica_host::send_for_process(cell& target, node* x) {
  if (&target == cell_ && cell_->push(x) == lane::outcome::put) work_->on_sent_to_self(x);
  else if (x->type->kind == node_kind::event) target.send(x);
  else target.ask(static_cast<request*>(x));
}

void replica_host::reply_to_process(std::uint64_t id, const request& answered,
                                    const wire_type* codec) {
  constexpr tick continuation_ms = 100;  // in which the actor may ask again
  auto bytes = refs_.commit(outcome_frame(id, answered, codec, refs_));
  link_->send(bytes ? std::move(*bytes) : unsent_outcome_frame(id, bytes.error()));
  if (--open_asks_ == 0) asking_until_ = cell_->deadline_in(continuation_ms);
}

void replica_host::ask_for_process(const frames::message& head, cell& target, request* x,
                                   const wire_type* codec) {
  on_answer(*x, [this, own = incarnation_ref{*cell_}, id = head.id, codec](owned_request answered) {
    own.post(
        [this, id, codec, reply = std::move(answered)] { reply_to_process(id, *reply, codec); });
  });
  x->until = std::clamp<tick>(head.until, 1, cell_->deadline_in(longest_wait.count()));
  ++open_asks_;
  asking_until_ = std::max(asking_until_, x->until);
  x->held = head.held && codec;
  if (x->held) x->chain = new chain_link{1, cell_ptr{cell_}, waiting_callers(), x->until};
  if (!waits_for(target, *x)) return send_for_process(target, x);
  answer_failed(x, errc::cycle,
                make_cause("a cycle of asks: " + target.path() + " waits for this answer", path()));
}

/// The callers that wait for the handler in the process, if that handler is known.
chain_link* replica_host::waiting_callers() const {
  if (turns_.only() == 0 || link_->status().begun < turns_.only()) return nullptr;
  const node& x = *in_flight_.at(turns_.only()).envelope;
  if (x.type->kind != node_kind::request) return nullptr;
  const auto& asked = static_cast<const request&>(x);
  if (!asked.held) return nullptr;
  if (asked.asker()) return chain_behind(asked);
  if (asked.chain) ++asked.chain->references;
  return asked.chain;
}

}  // namespace coppice::detail
