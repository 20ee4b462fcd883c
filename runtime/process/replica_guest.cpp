// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/replica_guest_private.hpp>

#include <coppice/runtime/process/ref_stub_private.hpp>

#include <unistd.h>

namespace coppice::detail {

namespace {

replica_guest& guest_of(const cell& isolated) { return *target_of_stub(*isolated.parent())->guest; }

/// Tells the node which thread to ask for a stack trace.
class handler_scope {
 public:
  explicit handler_scope(replica_status& status) noexcept : status_(status) {
    static thread_local const int thread = ::gettid();
    status_.handler_thread = thread;
  }
  ~handler_scope() { status_.handler_thread = 0; }

 private:
  replica_status& status_;
};

}  // namespace

replica_guest::replica_guest(core& home, const isolated_class& of, replica_status& status,
                             std::function<void(const frame_bytes&)> to_node,
                             std::function<void()> before_end)
    : home_(home),
      class_(of),
      status_(status),
      to_node_(std::move(to_node)),
      before_end_(std::move(before_end)),
      input_(*this,
             [this](const frames::head& head, reader& body) { return on_frame(head, body); }) {}

actor_type replica_guest::type_for(const actor_type& own) {
  actor_type t = own;
  t.dispatch = [](void* object, node* x, cell& here) {
    if (!ticket::is(*x)) return dispatch_result::unknown;
    guest_of(here).dispatch(object, *static_cast<ticket*>(x), here);
    return dispatch_result::kept;
  };
  t.redirect = [](const cell& here, node* x) { guest_of(here).forward(here, own_handle, x); };
  t.redirect_timer = [](const cell& here, timer_key key, const event_type* event) {
    const replica_guest& guest = guest_of(here);
    guest.send(frames::message{
        .kind = node_kind::timer, .event = guest.class_.events.index_of(event), .timer = key});
  };
  t.redirect_label = [](const cell& here, std::string_view text) {
    guest_of(here).send(frames::label{std::string{text}});
  };
  // A report to the parent's stub would wait for a worker, which `started()` may block.
  if (own.started)
    t.started = [](void* object, cell& here) {
      guest_of(here).send(frames::constructed{});
      guest_of(here).class_.own->started(object, here);
    };
  if (own.stopping)
    t.stopping = [](void* object, cell& here, const exit_reason& why) {
      guest_of(here).status_.is_stopping = 1;
      guest_of(here).class_.own->stopping(object, here, why);
    };
  t.is_isolated = true;
  return t;
}

/// The node has the deadline of the start.
bool replica_guest::exceeds(tick running, tick handler_limit) const noexcept {
  return has_started_ && handler_limit > 0 && running > handler_limit &&
         (actor_->state() != cell_state::stopping || running > shutdown_ms_);
}

void replica_guest::close() {
  const cell_ptr last = std::move(actor_);
  if (last) last->tell(control::end, exit_reason::killed());
  if (last) last->parent()->tell(control::end);
  for (const auto& [handle, each] : std::exchange(refs_, {})) each.stub->tell(control::end);
  asks_.clear();
}

// ---- refs ---------------------------------------------------------------------------------------

void replica_guest::write(writer& to, cell* target) {
  if (const stub_target* const imported = target_of_stub(*target))
    to.unsigned_integer(imported->handle);
  else if (target == actor_.get()) to.unsigned_integer(own_handle);
  else to.nil();
}

cell_ptr replica_guest::read(reader& from) {
  constexpr std::size_t spare_refs = 64;
  std::pair<std::uint64_t, std::string> named;
  if (!decode(from, named)) return {};
  if (named.first == own_handle) return actor_;
  std::unique_lock lock{mutex_};
  imported_ref& known = refs_[named.first];
  if (known.times++ == 0)
    known.stub = make_stub(home_, {shared_from_this(), named.first, std::move(named.second)});
  cell_ptr stub = known.stub;
  const bool has_many = refs_.size() > 2 * refs_in_use_ + spare_refs;
  lock.unlock();
  if (has_many) release_unused_refs();
  return stub;
}

void replica_guest::release_unused_refs() {
  const std::lock_guard lock{mutex_};
  std::erase_if(refs_, [this](const auto& each) {
    const auto& [stub, times] = each.second;
    if (!stub->held_only_by(1) || !stub->is_idle()) return false;
    stub->tell(control::end);
    send(frames::release{each.first, times});
    return true;
  });
  refs_in_use_ = refs_.size();
}

// ---- from the node ------------------------------------------------------------------------------

bool replica_guest::on_frame(const frames::head& head, reader& body) {
  if (const auto* const message = std::get_if<frames::message>(&head))
    return deliver(*message, body);
  if (const auto* const outcome = std::get_if<frames::outcome>(&head))
    return take_outcome(*outcome, body);
  if (const auto* const first = std::get_if<frames::start>(&head)) return start(*first, body);
  const auto& end = std::get<frames::end>(head);
  actor_->stop(exit_reason{end.kind, chain_of(end.causes)}, 0);
  return true;
}

bool replica_guest::start(const frames::start& head, reader& body) {
  shutdown_ms_ = head.shutdown_ms;
  class_.read_factory(body, [&](factory_ref made_by) {
    const cell_ptr parent = make_stub(home_, {shared_from_this(), own_handle, head.group});
    actor_ =
        make_cell(home_, class_.in_process, made_by, head.id,
                  {.capacity = 0, .own_thread = head.own_thread, .shutdown_ms = head.shutdown_ms},
                  parent.get(), 0);
    actor_->count_from(head.incarnation);
    actor_->start(false);
  });
  return body.ok();
}

bool replica_guest::deliver(const frames::message& head, reader& body) {
  const event_table::entry& type = class_.events.entries[head.event];
  auto next = std::make_unique<ticket>(*actor_, type.event, head.timer);
  next->id = head.id;
  const trace_scope scope{span_from(home_, head.trace)};
  if (head.kind == node_kind::event) next->message.reset(type.codec->decode_event(body));
  if (request* const asked =
          head.kind == node_kind::request ? type.codec->decode_request(body) : nullptr) {
    asked->until = head.until;
    next->message.reset(asked);
  }
  if (body.ok()) actor_->send(next.release());
  return body.ok();
}

bool replica_guest::take_outcome(const frames::outcome& head, reader& body) {
  std::unique_lock lock{mutex_};
  request* const x = asks_.extract(head.id).mapped().release();
  lock.unlock();
  x->trace = {};
  if (apply_outcome(head, body, x, codec_of(*x))) return true;
  destroy(x);
  return false;
}

// ---- the actor's turns --------------------------------------------------------------------------

void replica_guest::dispatch(void* object, ticket& given, cell& here) {
  last_ticket_.reset(&given);
  here.detach_in_hand();
  const std::uint64_t id = given.id;
  node* const x = given.message ? given.message.release() : here.take_timer(given.timer);
  if (!x) return send(frames::turn_end{id});
  if (x->type->kind == node_kind::request) {
    auto* const asked = static_cast<request*>(x);
    on_answer(*asked, [own = shared_from_this(), id](const owned_request& answered) {
      const auto bytes = outcome_frame(id, *answered, own->codec_of(*answered), *own);
      if (bytes) own->to_node_(*bytes);
      else own->to_node_(unsent_outcome_frame(id, bytes.error()));
      own->last_answered_ = id;
    });
    if (asked->until != 0 && asked->until <= here.now())
      return refuse_message(here, x,
                            {errc::expired, "its deadline had passed in the mailbox", here.path()});
    asked->stage = request_stage::begun;
  }
  status_.begun_at = here.now();
  status_.begun_check = replica_status::check_sum - id;
  status_.begun = id;
  const handler_scope running{status_};
  const trace_scope scope{span_of(*x)};  // the node records the span
  here.replace_in_hand(x);
  const dispatch_result outcome = class_.own->dispatch(object, x, here);
  turn* const unfinished = here.turn_of(x);
  if (outcome != dispatch_result::kept) destroy(here.detach_in_hand());
  if (here.state() == cell_state::running) after_first_slice(id, unfinished);
}

void replica_guest::after_first_slice(std::uint64_t id, turn* unfinished) {
  if (unfinished ? class_.own->is_interleaved != nullptr : last_answered_ != id)
    send(frames::turn_end{id, unfinished != nullptr});
  if (!unfinished || unfinished->envelope->type->kind == node_kind::request) return;
  one_way_turns_[unfinished] = id;
  unfinished->finish = [](turn& t) {
    replica_guest& own = guest_of(*t.here);
    own.send(frames::turn_end{own.one_way_turns_.extract(&t).mapped()});
  };
}

// ---- to the node --------------------------------------------------------------------------------

/// Null for a credit.
const wire_type* replica_guest::codec_of(const node& x) const {
  return x.type->event ? class_.events.entries.at(class_.events.index_of(x.type->event)).codec
                       : nullptr;
}

void replica_guest::forward(const cell& stub, std::uint64_t target, node* x) {
  frames::message head{
      .kind = x->type->kind, .event = class_.events.index_of(x->type->event), .target = target};
  if (x->type->event && head.event == class_.events.entries.size())
    return refuse_message(
        stub, x,
        {errc::invalid, "an isolated actor can use a ref only with the events that it came with"});
  if (const trace_span* const span = span_of(*x)) head.trace = pack_context(span->context());
  auto* const asked = head.kind == node_kind::event ? nullptr : static_cast<request*>(x);
  if (asked) {
    head.id = ++last_ask_;
    head.until = asked->until;
    head.held = asked->held;
  }
  const auto bytes = make_frame(head, this, [this, x](writer& to) {
    if (const wire_type* const codec = codec_of(*x)) codec->encode(x, to);
  });
  if (!bytes) return refuse_message(stub, x, bytes.error());
  if (asked) {
    const std::lock_guard lock{mutex_};
    asks_.emplace(head.id, asked);
  }
  to_node_(*bytes);
  if (!asked) destroy(x);  // only now, because its refs must not be released before the frame
}

void replica_guest::on_report(const control_node& report) {
  has_started_ = true;
  if (report.report == report_kind::started) return send(frames::ready{});
  before_end_();
  send(frames::end{report.reason.what(), links_of(report.reason.why())});
}

}  // namespace coppice::detail
