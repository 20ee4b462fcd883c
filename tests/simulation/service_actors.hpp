// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service_workload.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/supervision/actor_key.hpp>
#include <coppice/supervision/in_memory.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <set>
#include <string_view>

namespace generated {

using coppice::done;
using coppice::ref;
using coppice::reply_slot;
using coppice::result;
using coppice::task;

/// Longer than any backlog, so that no request may fail.
inline constexpr millis request_deadline = 120s;

struct note {
  static constexpr std::string_view name = "generated.note";
  std::string id;
  std::size_t number = 0;
  static constexpr auto key = &note::id;
};
struct work {
  static constexpr std::string_view name = "generated.work";
  std::string id;
  std::size_t number = 0;
  static constexpr auto key = &work::id;
  using reply = done;
};
struct poll {
  static constexpr std::string_view name = "generated.poll";
  std::string id;
  std::size_t number = 0;
  static constexpr auto key = &poll::id;
  using reply = done;
};
struct deferrable {
  static constexpr std::string_view name = "generated.deferrable";
  std::string id;
  std::size_t number = 0;
  static constexpr auto key = &deferrable::id;
  using reply = done;
};
/// Replaces `work` in a queue without a key.
struct chore {
  static constexpr std::string_view name = "generated.chore";
  std::size_t number = 0;
  using reply = done;
};
struct timer_due {
  static constexpr std::string_view name = "generated.timer_due";
  std::size_t number = 0;
};
/// Ends the postponing that a message has begun, or answers its slot.
struct release_due {
  static constexpr std::string_view name = "generated.release_due";
  std::size_t number = 0;
};
struct tick {
  static constexpr std::string_view name = "generated.tick";
};

/// The state of a durable or in-memory actor.
struct history {
  std::vector<std::size_t> handled, sent;
};
struct get_history {
  static constexpr std::string_view name = "generated.get_history";
  std::string id;
  static constexpr auto key = &get_history::id;
  using reply = history;
};

/// One node's refs of a group. Those of the events that the group does not take are empty.
struct group_refs {
  ref<note> notes{};
  ref<work> works{};
  ref<poll> polls{};
  ref<deferrable> deferrables{};
  ref<chore> chores{};
  ref<get_history> histories{};
};

/// Makes a caller send the message with that number.
struct order {
  std::size_t number = 0;
};

/// What the actors of a generated service share with the test.
struct environment {
  environment(std::uint64_t seed, std::function<millis()> clock)
      : now(std::move(clock)), random(seed), refs(plan.nodes), callers(plan.nodes) {}

  struct running_caller {
    ref<order> address{};
    std::size_t instance = 0;
  };

  const std::function<millis()> now;
  random_source random;
  const service_plan plan{random};
  ledger record{plan, now};
  workload load{plan, record, random};
  std::vector<std::vector<group_refs>> refs;  ///< by node and group
  std::vector<running_caller> callers;  ///< by node
  /// Lets some caller send, after its time, the message for which this one waits.
  std::function<void(const message&)> release_later;
};

/// Where an actor runs.
struct site {
  environment* in;
  std::size_t node, group;
};

inline std::string error_of(const result<done>& reply) {
  return reply ? "" : std::string{name(reply.error().code())} + ": " + reply.error().message();
}

/// Adds `post` and `request` to a plain or durable actor. They choose the ref and the event.
template <class Base>
class sender : public Base {
 protected:
  explicit sender(const site& at) : at_(at), record_(at.in->record) {}

  void post(const message& x) {
    const group_refs& to = at_.in->refs[at_.node][x.group];
    if (x.as == form::note) this->send(to.notes, note{x.key, x.number});
    else
      with_event(x, [this](const auto& whom, auto event) { this->send(whom, std::move(event)); });
  }
  /// Calls `next` once the reply is in the ledger.
  void request(const message& x, const std::function<void()>& next) {
    with_event(x, [this, &x, &next](const auto& whom, auto event) {
      this->ask(whom, std::move(event), request_deadline)
          .then([this, number = x.number, next](const result<done>& reply) {
            record_.reply(number, error_of(reply));
            next();
          });
    });
  }
  task<> await_request(const message* x) {
    const group_refs to = at_.in->refs[at_.node][x->group];
    auto waiting = x->as == form::poll ? await_event(to.polls, poll{x->key, x->number})
                   : x->as == form::deferrable
                       ? await_event(to.deferrables, deferrable{x->key, x->number})
                   : to.chores ? await_event(to.chores, chore{x->number})
                               : await_event(to.works, work{x->key, x->number});
    co_await waiting;
  }

  const site at_;
  ledger& record_;

 private:
  template <class F>
  void with_event(const message& x, const F& use) {
    const group_refs& to = at_.in->refs[at_.node][x.group];
    if (x.as == form::poll) use(to.polls, poll{x.key, x.number});
    else if (x.as == form::deferrable) use(to.deferrables, deferrable{x.key, x.number});
    else if (to.chores) use(to.chores, chore{x.number});
    else use(to.works, work{x.key, x.number});
  }
  template <class E>
  task<> await_event(ref<E> to, E event) {
    const std::size_t number = event.number;
    auto asked = this->ask(to, std::move(event), request_deadline);
    const result<done> reply = co_await asked;
    record_.reply(number, error_of(reply));
  }
};

/// Each node has one caller. Its stop waits for the turns that await replies.
class caller : public sender<coppice::actor<coppice::interleaved<order>>> {
 public:
  explicit caller(const site& at) : sender(at) {}
  void started() { at_.in->callers[at_.node] = {self(), record_.add_instance("caller", at_.node)}; }
  task<> on(const order& next) {
    const message& x = record_[next.number];
    if (!x.is_request) {
      post(x);
      co_return;
    }
    auto waiting = await_request(&x);
    co_await waiting;
  }
};

/// The actions that plain and durable actors have in common.
template <class Base>
class group_actor : public sender<Base> {
 public:
  group_actor(const group_actor&) = delete;
  group_actor& operator=(const group_actor&) = delete;

  void on(const tick&) {
    if (--ticks_left_ <= 0) this->cancel("tick");
    // A replica stops with the tree, so a request of its last tick would not fit the rules.
    const bool may_ask = this->at_.group > 0 && group_.of != kind::replicas;
    if (may_ask && in_.random.one_in(3)) this->request(next_message(2, true), [] {});
    else this->post(next_message(2, false));
  }

 protected:
  explicit group_actor(const site& at)
      : sender<Base>(at),
        in_(*at.in),
        group_(in_.plan.groups[at.group]),
        key_(group_.is_singleton() || group_.of == kind::replicas ? "k0"
                                                                  : coppice::actor_key(*this)),
        instance_(in_.record.add_instance(group_.id + '/' + key_, at.node)) {
    if (group_.has_one_instance()) in_.record.begin_exclusive(instance_);
  }
  virtual ~group_actor() {
    if (group_.has_one_instance()) in_.record.end_exclusive(instance_);
  }

  /// Requests go only to earlier groups, so they form no cycle. So do a replica's one-way messages,
  /// because a replica still runs when the later groups of its node have stopped.
  const message& next_message(int depth, bool is_request) {
    const bool goes_back = is_request || group_.of == kind::replicas;
    const std::size_t to = in_.random.below(goes_back ? this->at_.group : in_.plan.busy_groups);
    message x = in_.load.empty_message(instance_, to);
    x.depth = depth;
    x.is_request = is_request;
    if (is_request && x.as == form::note) x.as = form::work;
    x = in_.load.with_work(std::move(x), in_.now());
    x.is_due = !group_.is_durable();
    return add_output(std::move(x));
  }
  task<> perform(const message* x) {
    if (x->does == action::takes_time) {
      auto working = this->pause(x->takes);
      co_await working;
    } else if (x->does == action::awaits_reply) {
      auto waiting = this->await_request(&next_message(x->depth + 1, true));
      co_await waiting;
    } else if (x->does == action::continues_after_reply) {
      this->request(next_message(x->depth + 1, true), [] {});
    } else if (x->does == action::sends) {
      for (std::size_t i = in_.random.below(3); i < 3; ++i)
        this->post(next_message(x->depth + 1, false));
    } else if (x->does == action::sets_timer) {
      const message& due = add_output({.sender = instance_,
                                       .group = x->group,
                                       .key = key_,
                                       .as = form::timer,
                                       .takes = x->takes,
                                       .is_due = group_.is_in_memory});
      this->send_after(x->takes, timer_due{due.number});
    } else if (x->does == action::starts_ticking) {
      ticks_left_ = 4;
      this->send_every("tick", 50ms + x->takes, tick{});
    }
  }

  environment& in_;
  const group_plan& group_;
  const std::string key_;
  const std::size_t instance_;

 private:
  virtual const message& add_output(message x) = 0;

  int ticks_left_ = 0;
};

/// An owned child. It completes its parent's messages, and reports some of them to the parent.
class assistant : public coppice::actor<work> {
 public:
  assistant(const site& at, ref<note> parent, const std::string& key)
      : at_(at),
        parent_(std::move(parent)),
        key_(key),
        instance_(at.in->record.add_instance("the child of " + key, at.node)) {}
  task<done> on(const work& w) {
    ledger& record = at_.in->record;
    const message& x = record[w.number];
    auto working = pause(x.takes);
    co_await working;
    record.complete(x.number);
    if (at_.in->random.one_in(2)) {
      const message& report =
          record.add({.sender = instance_, .group = at_.group, .key = key_, .as = form::note});
      send(parent_, note{key_, report.number});
    }
    co_return done{};
  }

 private:
  const site at_;
  const ref<note> parent_;
  const std::string key_;
  const std::size_t instance_;
};

/// A plain or an in-memory actor.
template <class Base>
class volatile_actor final : public group_actor<Base> {
  using group_actor<Base>::at_, group_actor<Base>::record_, group_actor<Base>::in_,
      group_actor<Base>::group_, group_actor<Base>::key_, group_actor<Base>::instance_;

 public:
  explicit volatile_actor(const site& at) : group_actor<Base>(at) {}
  task<> stopping(const coppice::exit_reason&) {
    if (group_.stopping == 0ms) co_return;
    auto saving = this->pause(group_.stopping);
    co_await saving;
  }

  using group_actor<Base>::on;
  history on(const get_history&) { return this->state(); }
  task<> on(const note& x) {
    auto handling = handle(x.number);
    co_await handling;
  }
  task<done> on(const work& x) { return handle(x.number); }
  task<done> on(const deferrable& x) { return handle(x.number); }
  task<done> on(const chore& x) { return handle(x.number); }
  void on(const poll& p, reply_slot<done> slot) {
    const message& x = deliver(p.number);
    if (x.does == action::delegates_to_child)
      return coppice::delegate(*this, child(), work{x.key, x.number}, std::move(slot));
    slots_.emplace(x.number, std::move(slot));
    if (x.does == action::continues_after_reply)
      this->request(this->next_message(x.depth + 1, true),
                    [this, number = x.number] { release(number); });
    else arrange_release(x);
  }
  void on(const timer_due& x) { record_.complete(deliver(x.number).number); }
  void on(const release_due& x) { release(x.number); }

 private:
  const message& add_output(message x) override { return record_.add(std::move(x)); }

  const message& deliver(std::size_t number) {
    if constexpr (coppice::detail::in_memory_actor<Base>) this->change().handled.push_back(number);
    return record_.deliver(number, instance_, !postponers_.empty());
  }
  task<done> handle(std::size_t number) {
    const message& x = deliver(number);
    if (x.does == action::sends_to_child) {
      this->send(child(), work{x.key, number});
      co_return done{};
    }
    if (x.does == action::awaits_child) {
      auto asked = this->ask(child(), work{x.key, number}, request_deadline);
      const result<done> reply = co_await asked;
      if (!reply) record_.fault("a child's request failed", error_of(reply));
      co_return done{};
    }
    if (x.does == action::postpones_until_timer || x.does == action::postpones_until_message) {
      postponers_.insert(number);
      coppice::postpone<deferrable>(*this, true);
      arrange_release(x);
    } else if (x.does == action::releases) {
      release(x.releases);
    } else if (x.does != action::nothing) {
      auto performing = this->perform(&x);
      co_await performing;
    }
    record_.complete(number);
    co_return done{};
  }
  void arrange_release(const message& x) {
    if (x.does == action::postpones_until_timer || x.does == action::keeps_slot_until_timer)
      this->send_after(x.takes, release_due{x.number});
    else in_.release_later(x);
  }
  /// Finds nothing to release if the predecessor has moved before it had postponed any message.
  void release(std::size_t number) {
    if (postponers_.erase(number) > 0) coppice::postpone<deferrable>(*this, !postponers_.empty());
    if (auto kept = slots_.extract(number)) {
      record_.complete(number);
      kept.mapped().answer(done{});
    }
  }
  const ref<work>& child() {
    if (!child_)
      child_ =
          coppice::spawn_child<assistant>(*this, {}, at_, ref<note>{this->self()}, key_).value();
    return child_;
  }

  std::map<std::size_t, reply_slot<done>> slots_;
  std::set<std::size_t> postponers_;
  ref<work> child_;
};

using plain_actor = volatile_actor<
    coppice::actor<note, work, poll, deferrable, chore, timer_due, release_due, tick>>;
using memory_actor = volatile_actor<coppice::in_memory<history, note, work, poll, deferrable,
                                                       get_history, timer_due, release_due, tick>>;

class durable_actor final
    : public group_actor<coppice::durable<history, note, work, get_history, timer_due, tick>> {
 public:
  explicit durable_actor(const site& at) : group_actor(at) {}

  using group_actor::on;
  task<> on(const note& x) {
    auto handling = handle(x.number);
    co_await handling;
  }
  task<done> on(const work& x) { return handle(x.number); }
  history on(const get_history&) { return state(); }
  void on(const timer_due& x) {
    record_.complete(record_.deliver(x.number, instance_).number);
    change().handled.push_back(x.number);
  }

 private:
  const message& add_output(message x) override {
    const message& added = record_.add(std::move(x));
    change().sent.push_back(added.number);
    return added;
  }
  task<done> handle(std::size_t number) {
    auto performing = perform(&record_.deliver(number, instance_));
    co_await performing;
    change().handled.push_back(number);
    record_.complete(number);
    co_return done{};
  }
};

}  // namespace generated
