// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/construction.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/supervision/children.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

/// One actor in the whole cluster, see `children::single`.
///
/// No two of them begin to handle an event at the same time. That nothing of the old one *happens*
/// after the new one has begun nobody can promise: a machine that stood still within a handler
/// finishes its system call when it wakes, before any thread looks at a clock. So what must not be
/// done by both carries the `term`, and its receiver refuses a smaller one than before.
///
///     class nightly : public coppice::single_actor<tick> {
///      public:
///       void on(const tick&) { send(bills_, charge_all{today(), term()}); }
///     };
///     top.single<nightly>("nightly", bills);
namespace coppice {

namespace detail {

/// Of the single that is being constructed on this thread.
std::uint64_t& term_under_construction() noexcept;

}  // namespace detail

/// A single that knows which one it is. Others are plain actors.
template <class... Es>
class single_actor : public actor<Es...> {
 protected:
  single_actor() : term_(detail::term_under_construction()) {}

  /// Rises with each one that has taken the place of another.
  std::uint64_t term() const noexcept { return term_; }

 private:
  const std::uint64_t term_;
};

namespace detail {

/// Of a cluster of several nodes, which holds the claims of this one. Null: there are no others.
/// Throws `bad_result` if they have no store to agree in.
cell_ptr lease_manager_of(const cell& here);
/// Where there are no other nodes: greater than that of the process before.
std::uint64_t lone_term();
/// Of an event that has come after the claim's end: its asker asks again elsewhere.
dispatch_result refuse_late(node* x, cell& here);

/// A plain actor that is made when its node holds the claim to it, and handles events only as long.
template <class T, class... As>
class claimed final : public actor<> {
 public:
  explicit claimed(const As&... as) : arguments_(as...) {}
  ~claimed() {
    if (made_) actor_type_of<T>.destroy(&place_);
    if (held_) held_->over = true;
    if (detail_ref::get(office_)) this->send(office_, release_lease{path()});
  }

  static constexpr actor_type describe() {
    actor_type t = actor_type_of<T>;
    t.size = sizeof(claimed);
    t.align = alignof(claimed);
    t.destroy = [](void* object) noexcept { static_cast<claimed*>(object)->~claimed(); };
    t.dispatch = [](void* object, node* x, cell& here) {
      auto& self = *static_cast<claimed*>(object);
      if (self.held_ && !self.held_->is_valid()) return refuse_late(x, here);
      return actor_type_of<T>.dispatch(&self.place_, x, here);
    };
    t.started = [](void* object, cell& here) {
      here.begin_phase(static_cast<claimed*>(object)->start().release(), turn_kind::started);
    };
    if (t.stopping)
      t.stopping = [](void* object, cell& here, const exit_reason& why) {
        auto& self = *static_cast<claimed*>(object);
        if (self.made_) actor_type_of<T>.stopping(&self.place_, here, why);
      };
    return t;
  }

 private:
  task<> start() {
    std::uint64_t term = 0;
    if (const cell_ptr office = lease_manager_of(*cell_)) {
      office_ = detail_ref::make<ref<acquire_lease, release_lease>>(office.get());
      auto asked = this->ask(office_, acquire_lease{path(), cell_ptr{cell_}}, longest_wait);
      auto held = co_await asked;
      held_ = held.value();
      if (!held_->is_valid()) throw std::runtime_error{"the claim was over before it began"};
      term = held_->term;
    } else {
      term = lone_term();
    }
    {
      const construction here{*cell_};
      term_under_construction() = term;
      std::apply([this](const As&... as) { ::new (static_cast<void*>(&place_)) T(as...); },
                 arguments_);
    }
    made_ = true;
    T& object = *std::launder(reinterpret_cast<T*>(&place_));
    if constexpr (requires { object.started(); }) {
      if constexpr (is_task<decltype(object.started())>) {
        auto own = object.started();
        co_await own;
      } else {
        object.started();
      }
    }
  }

  std::tuple<As...> arguments_;
  ref<acquire_lease, release_lease> office_;
  lease_ptr held_;  ///< null: there is no other node
  bool made_ = false;
  alignas(T) std::byte place_[sizeof(T)];
};

/// A keyed group with one key, whose actor always runs.
template <class T, class... As>
class single_group final : public keyed_group {
  static constexpr bool is_durable = requires { typename T::durable_turns; };

 public:
  static constexpr bool is_alone = true;
  struct actor_class {
    static constexpr std::uint32_t always = 1;
    template <class E>
      requires(keyed_event<E> || !wire_name<E>().empty())
    static std::string key_for(keyed_group&, const E&, const call_mark*) {
      return "0";
    }
  };

  single_group(const supervisor_place& where, builder build, const keyed_limits& limits,
               std::tuple<As...> arguments)
      : keyed_group(where, std::move(build), limits, is_durable, &make, [](cell&) {}),
        arguments_(std::move(arguments)) {}

  static group_spec fitted(const cell& parent, group_spec spec) {
    spec.most = 1;
    if constexpr (is_durable) T::durable_turns::template check<T>(parent, spec);
    else lease_manager_of(parent);
    spec.child.start_deadline = std::chrono::hours{24};  // it waits for the store, or the claim
    return spec;
  }

 private:
  static void make(keyed_group& group, const std::string& key) {
    auto& self = static_cast<single_group&>(group);
    if constexpr (is_durable) {
      using made_by = typename T::durable_turns::template factory<T, As...>;
      made_by with_place{T::durable_turns::place_of(*self.cell_, key, false), {self.arguments_}};
      self.start_keyed(key, actor_type_of<T>, {&made_by::record, &with_place});
    } else {
      static constexpr actor_type type = claimed<T, As...>::describe();
      factory<claimed<T, As...>, As...> plain{self.arguments_};
      self.start_keyed(key, type, {&factory_type_of<claimed<T, As...>, As...>, &plain});
    }
  }

  std::tuple<As...> arguments_;
};

}  // namespace detail
}  // namespace coppice
