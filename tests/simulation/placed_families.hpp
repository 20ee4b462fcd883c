// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "placed_groups.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

/// Plain actors for `cluster_of_groups` whose work is not only in their own mailbox.
namespace placed_groups {

enum class worker_style : std::uint8_t {
  parent,  ///< a grandchild does the job, and asks the actor for a setting meanwhile
  forwarder,  ///< an actor outside the group gives the reply
  postponer,  ///< it postpones its jobs for a moment after each of them
  subtree,  ///< like `parent`, through the supervisors and the guard of an owned subtree
};
inline constexpr std::size_t worker_styles = 4;

struct read_setting {
  using reply = done;
};
struct answer_later {
  receipt what;
  int after_ms = 0;
  using reply = receipt;
};

class answering_service : public reentrant_actor<answer_later> {
 public:
  task<receipt> on(const answer_later& x) {
    auto waiting = pause(millis{x.after_ms});
    co_await waiting;
    co_return x.what;
  }
};

class job_doer : public actor<job> {
 public:
  job_doer(presence* of, ref<read_setting> top) : of_(*of), top_(std::move(top)) {}
  task<result<receipt>> on(const job& x) {
    auto working = pause(millis{x.takes_ms});
    co_await working;
    auto asked = ask(top_, read_setting{}, 30s);
    const result<done> setting = co_await asked;
    if (!setting) co_return setting.error();
    co_return of_.note(x);
  }

 private:
  presence& of_;
  const ref<read_setting> top_;
};

class job_relay : public actor<job> {
 public:
  job_relay(presence* of, const ref<read_setting>& top)
      : doer_(spawn_child<job_doer>(*this, {}, of, top).value()) {}
  void on(const job& x, reply_slot<receipt> slot) { delegate(*this, doer_, x, std::move(slot)); }

 private:
  const ref<job> doer_;
};

struct hire_relay {
  using reply = ref<job>;
};
struct hired_relay : job_relay {
  hired_relay(presence* of, const ref<read_setting>& top, hire_relay) : job_relay(of, top) {}
};

/// Starts a dynamic child at its first job, and passes all jobs to it.
class job_foreman : public actor<job> {
 public:
  explicit job_foreman(ref<hire_relay> pool) : pool_(std::move(pool)) {}
  task<result<receipt>> on(const job& x) {
    if (!relay_) {
      auto hiring = ask(pool_, hire_relay{}, 30s);
      const result<ref<job>> hired = co_await hiring;
      relay_ = hired.value();
    }
    auto asked = ask(relay_, x, 30s);
    auto reply = co_await asked;
    co_return reply;
  }

 private:
  const ref<hire_relay> pool_;
  ref<job> relay_;
};

inline ref<job> add_job_tree(children& tree, presence* of, const ref<read_setting>& top) {
  const ref<job> foreman = tree.subtree("crew", [&](children& crew) -> ref<job> {
    return crew.add<job_foreman>("foreman", crew.dynamic<hired_relay, hire_relay>("pool", of, top));
  });
  return tree.guard("guard", foreman);
}

class styled_worker : public actor<job, next_poll, read_setting> {
 public:
  styled_worker(const place& at, worker_style style, ref<answer_later> service)
      : me_(at, path()), style_(style), service_(std::move(service)) {
    if (style == worker_style::parent)
      child_ = spawn_child<job_relay>(*this, {}, &me_, self()).value();
    const auto build = [this](children& tree) { return add_job_tree(tree, &me_, self()); };
    if (style == worker_style::subtree) child_ = spawn_subtree(*this, "tree", build).value();
  }
  void on(const job& x, reply_slot<receipt> slot) {
    if (child_) return delegate(*this, child_, x, std::move(slot));
    if (style_ == worker_style::forwarder)
      return delegate(*this, service_, answer_later{me_.note(x), x.takes_ms}, std::move(slot));
    slot.answer(me_.note(x));
    if (x.takes_ms == 0) return;
    postpone<job>(*this, true);
    send_after(millis{x.takes_ms}, next_poll{});
  }
  void on(const next_poll&) { postpone<job>(*this, false); }
  done on(const read_setting&) { return {}; }

 private:
  presence me_;
  const worker_style style_;
  const ref<answer_later> service_;
  ref<job> child_;
};

/// For `options::add_plain_group`.
inline auto groups_of_style(worker_style style) {
  return [style](children& top, const group_options& spec, const place& at) -> ref<job> {
    const ref<answer_later> service = top.add<answering_service>(spec.id + "-service");
    if (at.of == replicas) return top.replicas<styled_worker>(spec, at, style, service);
    if (at.of == plain_keys) return top.keyed<styled_worker>(spec, at, style, service);
    return top.singleton<styled_worker>(spec, at, style, service);
  };
}

}  // namespace placed_groups
