// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/channel_member_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/runtime/cluster/missed_events.hpp>

#include <algorithm>
#include <string_view>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::string_view channel_memory_advice =
    "the node's memory limit has no room for the channel's events that wait for this member: make "
    "its handlers faster, or raise limits.memory_bytes";
constexpr std::string_view channel_notices_advice =
    "too many missed_events wait for this member of a channel: make its handlers faster";

}  // namespace

/// A member's place in its mailbox for a shared event.
struct channel_member::waiting_event final : traced_node, pool_allocated {
  waiting_event(std::shared_ptr<channel_member> to, channel_backlog::shared_event* shared) noexcept
      : traced_node{{nullptr, &to->channel_->record}, to->channel_->type.new_span()},
        member(std::move(to)),
        event(shared),
        value(shared->value) {}

  static const waiting_event& of(const node* x) noexcept {
    return *static_cast<const waiting_event*>(x);
  }
  static node* open(node* x) {
    auto& self = *static_cast<waiting_event*>(x);
    channel_member& to = *self.member;
    const trace_scope has_its_span{nullptr};
    traced_node* const copy = to.channel_->type.copy(self.value, x, copy_use::handler);
    copy->trace = std::move(self.trace);
    self.value = to.channel_->type.value_in(copy);  // a crash report may still ask for the hash
    self.release_event();
    to.has_reported_eviction_ = false;
    to.opened_at_ = to.actor_->now();
    return copy;
  }
  static void discard(node* x) noexcept {
    const std::unique_ptr<waiting_event> self{static_cast<waiting_event*>(x)};
    channel_member& to = *self->member;
    if (self->event) {
      if (!self->is_lost) {  // `drop_waiting` leaves no event that a notice could overtake
        self->is_lost = true;
        to.actor_->home().dead(dead_letter_reason::overflow, *x, &to.actor(),
                               channel_memory_advice);
        to.channel_->missed.add(1);
        to.notify_later();
      }
      self->release_event();
    } else if (this_worker.running == &to.actor() && to.opened_at_) {
      to.on_time_used(*to.opened_at_);
      to.opened_at_.reset();
    }
  }
  static void note_loss(const node* x, dead_letter_reason why) noexcept {
    if (!std::exchange(of(x).is_lost, true)) of(x).member->on_loss(why);
  }
  void release_event() noexcept {
    member->on_load_changed(member->load_.fetch_sub(one_event + event->bytes));
    member->channel_->release(std::exchange(event, nullptr));
  }

  const std::shared_ptr<channel_member> member;
  channel_backlog::shared_event* event;  ///< null once it is opened
  const void* value;
  mutable bool is_lost = false;
};

/// It is lazy, because a loss after the start of its handler needs another notice.
struct channel_member::waiting_notice final : notice_node<missed_events> {
  explicit waiting_notice(channel_member& to)
      : notice_node{{}, to.incarnation_}, member(to.shared_from_this()) {
    type = &lazy_record;
  }
  static void drop(node* x) noexcept { delete static_cast<waiting_notice*>(x); }
  static node* open(node* x) {
    auto& self = *static_cast<waiting_notice*>(x);
    self.value.channel = self.member->channel_->path;
    self.type = &open_record;
    const std::lock_guard lock{self.member->mutex_};
    if (--self.member->notices_ == 0) self.member->is_notice_last_ = false;
    return x;
  }

  static constexpr node_type open_record =
      with_fingerprint({&drop, &event_type_of<missed_events>, node_kind::notice});
  static constexpr lazy_node_type lazy_record{{.destroy = &drop,
                                               .event = &event_type_of<missed_events>,
                                               .kind = node_kind::notice,
                                               .fingerprint = lazy_node_type::mark},
                                              &open};
  const std::shared_ptr<channel_member> member;
};

lazy_node_type channel_member::record_for(const event_type& event) noexcept {
  static_assert(sizeof(waiting_event) <= block_step);
  const auto weight = [](const node* x) noexcept {
    return in_kib(waiting_event::of(x).event->bytes);
  };
  // The reserve frees this much for each member, so a shared event counts in full.
  const auto bytes = [](const node* x) noexcept {
    return sizeof(waiting_event) + waiting_event::of(x).event->bytes;
  };
  const auto hash = [](const node* x) {
    return waiting_event::of(x).member->channel_->type.hash(waiting_event::of(x).value);
  };
  return {{.destroy = &waiting_event::discard,
           .event = &event,
           .kind = node_kind::event,
           .weight = weight,
           .hash = hash,
           .fingerprint = lazy_node_type::mark,
           .on_dead_letter = &waiting_event::note_loss,
           .bytes = bytes},
          &waiting_event::open};
}

std::shared_ptr<channel_member> channel_member::make(cell& actor,
                                                     std::shared_ptr<channel_backlog> channel) {
  auto made = std::make_shared<channel_member>(actor, std::move(channel));
  made->position_ = made->channel_->add(made);
  return made;
}

channel_member::channel_member(cell& actor, std::shared_ptr<channel_backlog> channel)
    : actor_(&actor),
      channel_(std::move(channel)),
      incarnation_(actor.incarnation()),
      wants_notices_(actor.accepts(event_type_of<missed_events>)),
      envelopes_(channel_->budget) {}

channel_member::~channel_member() {
  if (position_) channel_->remove(*position_);
  if (drop_group_) channel_->add_dropping(*drop_group_, -dropping_bytes_);
}

void channel_member::on_joined() noexcept {
  if (keys_ == 0) gaps_at_join_ = channel_->gaps.load();
  ++keys_;
}

// ---- sending ------------------------------------------------------------------------------------

bool channel_member::send(const std::shared_ptr<channel_member>& to,
                          channel_backlog::shared_event* event, bool is_memory_short) noexcept {
  const std::uint64_t load = to->load_ += one_event + event->bytes;
  to->on_load_changed(load);
  to->push(new waiting_event{to, event});
  return to->must_wait(load, is_memory_short);
}

void channel_member::push(waiting_event* x) noexcept {
  std::unique_lock lock{mutex_, std::defer_lock};
  if (wants_notices_) lock.lock();
  auto why = dead_letter_reason::overflow;
  std::string_view advice;
  if (is_dropping_) {
    advice = channel_memory_advice;
  } else if (notices_ >= max_notices) {
    advice = channel_notices_advice;
  } else {
    lane::outcome outcome = actor_->push(x);
    if (outcome != lane::outcome::put) outcome = actor_->push_beyond_capacity(x, outcome, advice);
    if (outcome == lane::outcome::put) {
      if (wants_notices_) is_notice_last_ = false;
      return;
    }
    why = as_dead_letter(outcome);
  }
  if (wants_notices_) lock.unlock();
  actor_->home().dead(why, *x, actor_.get(), advice);
  destroy(x);
}

// ---- pacing -------------------------------------------------------------------------------------

bool channel_member::must_wait(std::uint64_t load, bool is_memory_short) noexcept {
  // Postponed events have left the mailbox, and other senders may be the ones that fill it.
  const std::uint32_t depth = actor_->depth();
  const auto events = std::min(static_cast<std::uint32_t>(load / one_event), depth);
  const bool is_near_loss =
      events > 0 && ((actor_->has_backlog() && events >= depth / 2) ||
                     (is_memory_short && load % one_event >= buffer_budget::unit_bytes));
  if (!is_near_loss && events < member_pace::window) return false;
  if (is_probed_ || speed_.load().is_slow() || actor_->is_stalled()) return false;
  return pace_.must_wait({.events = events,
                          .handled = actor_->handled(),
                          .is_queued = actor_->claim().can_borrow(),
                          .is_near_loss = is_near_loss});
}

void channel_member::probe(std::shared_ptr<const void> token) {
  is_probed_ = true;
  // The handlers of other messages can make a member slow too.
  const bool may_be_running = !actor_->claim().can_borrow();
  incarnation_ref{*actor_}.post(
      [self = shared_from_this(), kept = std::move(token), may_be_running, since = actor_->now()] {
        if (may_be_running) self->on_time_used(since);
        self->is_probed_ = false;
      });
}

bool channel_member::awaits_worker() const noexcept {
  return is_probed_ && actor_->claim().can_borrow();
}

void channel_member::on_time_used(tick since) noexcept {
  const tick now = actor_->now();
  member_speed speed = speed_.load(std::memory_order_relaxed);
  speed.on_event(now - std::max(since, std::exchange(charged_until_, now)));
  speed_.store(speed, std::memory_order_relaxed);
}

// ---- memory -------------------------------------------------------------------------------------

/// `higher`: the load with the event that has come or gone.
void channel_member::on_load_changed(std::uint64_t higher) noexcept {
  if (higher / one_event * block_step % buffer_budget::unit_bytes != 0) return;
  const std::lock_guard lock{mutex_};
  envelopes_.set(is_dropping_ ? 0 : load_ / one_event * block_step, pace::unmeasured, *this);
}

std::size_t channel_member::droppable_bytes() const noexcept {
  const std::uint64_t load = is_dropping_ ? 0 : load_.load();
  return load % one_event + load / one_event * block_step;
}

void channel_member::begin_drop(std::shared_ptr<channel_backlog::drop_group> group) {
  {
    const std::lock_guard lock{mutex_};
    if (is_dropping_) return;
    dropping_bytes_ = static_cast<std::int64_t>(droppable_bytes());
    is_dropping_ = true;
    drop_group_ = std::move(group);
    channel_->add_dropping(*drop_group_, dropping_bytes_);
    envelopes_.set(0, pace::unmeasured, *this);
  }
  incarnation_ref::post_to_address(
      *actor_, [self = shared_from_this()]() noexcept { self->drop_waiting(); });
}

void channel_member::drop_waiting() noexcept {
  actor_->discard_messages(channel_->record);
  const std::lock_guard lock{mutex_};
  channel_->add_dropping(*std::exchange(drop_group_, nullptr), -dropping_bytes_);
  is_dropping_ = false;
}

// ---- notices ------------------------------------------------------------------------------------

void channel_member::on_channel_gap() noexcept {
  if (keys_ > 0 && gaps_at_join_ < channel_->gaps) notify_last();
}

void channel_member::on_loss(dead_letter_reason why) noexcept {
  using enum dead_letter_reason;
  if (why == overflow || why == evicted || why == parked) channel_->missed.add(1);
  if (this_worker.running != actor_.get()) return notify_last();
  if (actor_->is_closing() || actor_->incarnation() != incarnation_) return;
  // The member has lost its oldest event. With a notice for each eviction, an overloaded member
  // would handle nothing else.
  if (why == evicted && std::exchange(has_reported_eviction_, true)) notify_later();
  else notify_next();
}

/// Puts a notice ahead of the waiting events. Only on the member's thread.
void channel_member::notify_next() noexcept {
  const std::lock_guard lock{mutex_};
  if (!wants_notices_ || notices_ > max_notices) return;
  ++notices_;
  actor_->handle_again(new waiting_notice{*this});
}

/// Makes sure that a notice waits, anywhere.
void channel_member::notify_later() noexcept {
  const std::lock_guard lock{mutex_};
  if (notices_ == 0) push_notice();
}

/// Makes sure that a notice follows the waiting events.
void channel_member::notify_last() noexcept {
  const std::lock_guard lock{mutex_};
  if (!is_notice_last_) push_notice();
}

/// Requires the lock.
void channel_member::push_notice() noexcept {
  if (!wants_notices_) return;
  ++notices_;
  is_notice_last_ = true;
  auto* const x = new waiting_notice{*this};
  if (actor_->push(x) == lane::outcome::put) return;
  destroy(x);
  // A mailbox may refuse everything while its actor starts.
  incarnation_ref{*actor_}.post(
      [self = shared_from_this()] { self->actor_->handle_again(new waiting_notice{*self}); });
}

}  // namespace coppice::detail
