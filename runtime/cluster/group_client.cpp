// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/group_client_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/leftover_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/runtime/cluster/stop_sequence_private.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/host_wait_private.hpp>

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

namespace coppice::detail {

/// The events of all refs to one client. Thread-safe.
class client_events {
 public:
  void add(const group_event& event) {
    const std::lock_guard lock{mutex_};
    all_.emplace(canonical_id(*event.type->id), event);
  }
  /// Empty if the event has no key.
  std::optional<std::string> key_in(const node& x) const {
    const std::lock_guard lock{mutex_};
    const auto found = all_.find(canonical_id(*x.type->event->id));
    if (found == all_.end() || !found->second.key) return std::nullopt;
    return found->second.key(x);
  }

 private:
  mutable std::mutex mutex_;
  std::map<const type_id*, group_event> all_;
};

namespace {

supervisor_place place_without_tree() {
  return {std::make_shared<supervision_scope>(nullptr), std::make_shared<address_book>()};
}
void add_no_children(children&) {}

bool is_durable_kind(group_kind kind) {
  return kind == group_kind::durable_keyed || kind == group_kind::durable_singleton;
}

/// Takes the current message from its cell, to be passed on.
void take_for_routing(node& x, cell& here) {
  here.detach_in_hand();
  if (x.type->kind == node_kind::request) static_cast<request&>(x).stage = request_stage::waiting;
}

void refuse_unrouted(node* x, const cell& here, const error& why) {
  if (x->type->kind == node_kind::request)
    return answer_failed(static_cast<request*>(x), why.code(), why.why());
  using enum dead_letter_reason;
  discard(x,
          why.code() == errc::unknown_event ? unknown_event
          : why.code() == errc::stopped     ? stopped
                                            : unreachable,
          here);
}

/// The type of a supervisor `T` that gives all messages but its own to `T::take`.
template <class T>
constexpr actor_type describe_routing() {
  actor_type t = describe<T>();
  t.forwards = true;
  t.dispatch = [](void* object, node* x, cell& here) {
    if (!x->type->counted() || here.accepts(*x->type->event))
      return dispatch_of<T>(object, x, here);
    return static_cast<T*>(object)->take(x);
  };
  return t;
}

}  // namespace

/// A keyed group or a singleton that never has an actor on this node.
class keyed_client_router final : public keyed_group {
 public:
  keyed_client_router(const supervisor_place& where, bool is_singleton, bool durable,
                      std::shared_ptr<const client_events> routed)
      : keyed_group({where, &add_no_children, {0, {}, false, is_singleton ? 1U : 0U, is_singleton}},
                    durable, nullptr, nullptr),
        is_singleton_(is_singleton),
        routed_(std::move(routed)) {}

  dispatch_result take(node* x) {
    if (is_singleton_) return keyed_group::take("0", x, forwarding::none);
    if (auto key = routed_->key_in(*x))
      return keyed_group::take(std::move(*key), x, forwarding::none);
    take_for_routing(*x, *cell_);
    refuse_unrouted(x, *cell_,
                    error{errc::unknown_event,
                          "the group is keyed, so the event needs a `static constexpr auto key = "
                          "&event::field;`",
                          path()});
    return dispatch_result::kept;
  }

 private:
  const bool is_singleton_;
  const std::shared_ptr<const client_events> routed_;
};

class group_client final : public supervisor {
 public:
  group_client(std::string target, std::shared_ptr<const client_events> routed)
      : supervisor(place_without_tree(), &add_no_children),
        target_(std::move(target)),
        routed_(std::move(routed)) {
    poll_.owner = this;
    poll_.resume = [](waiting& w) { static_cast<poll&>(w).owner->serve(); };
  }
  ~group_client() {
    for (const held& x : held_)
      refuse_unrouted(x.message, *cell_, error{errc::stopped, "this node stops", target_});
  }

  dispatch_result take(node* x) {
    take_for_routing(*x, *cell_);
    if (!std::exchange(is_registered_, true)) register_client();
    if (refusal_) {
      refuse_unrouted(x, *cell_, *refusal_);
    } else if (held_.empty() && found_.router) {
      found_.router->send(x);
    } else if (!has_caller(*x)) {
      if (auto weight = room_.add(x)) held_.push_back({x, std::move(*weight)});
    } else if (!room_.bytes.fits(weight_of(*x)) ||
               held_.size() - room_.size() >= host_wait::capacity) {
      refuse_unrouted(
          x, *cell_,
          error{errc::overloaded, "too many requests wait for the group: " + why_held(), target_});
    } else {
      held_.push_back({x, room_.bytes.take(weight_of(*x))});
      wake_by(due_of(*x));
    }
    return dispatch_result::kept;
  }

 private:
  struct held {
    node* message;
    wait_budget::share weight;
  };
  struct poll : waiting {
    group_client* owner = nullptr;
  };

  /// A request fails just before its deadline, so that the caller learns the reason.
  static tick due_of(const node& x) noexcept {
    constexpr tick reason_margin_ms = 50;
    return static_cast<const request&>(x).until - reason_margin_ms;
  }

  /// A singleton's id determines its node, so the router has the group's.
  std::string router_id() const { return target_.substr(target_.rfind('/') + 1); }

  void register_client() {
    const auto tell = [this, self = incarnation_ref{*cell_}](const group_finding& news) {
      self.post([this, news] { update(news); });
    };
    if (const cell_ptr registry = spawned(cell_->home(), "coppice.groups"))
      registry->send(new event_node<group_wanted>({target_, path() + '/' + router_id(), tell}));
  }

  void update(const group_finding& news) {
    if (cell_->state() != cell_state::running) return;
    found_ = news;
    refusal_.reset();
    const bool is_in_own_tree = news.router && news.router->parent() != cell_;
    if (!is_in_own_tree && news.kind != group_kind::unknown && news.kind != kind_)
      if (const auto made = start_router(news.kind); !made) refusal_ = made.error();
    serve();
  }

  result<void> start_router(group_kind kind) {
    if (kind_ != group_kind::unknown)
      return error{errc::unreachable,
                   "a new build has changed the group's kind: restart this program", target_};
    if (kind >= group_kind::other)
      return error{errc::unknown_event,
                   "`cluster::group` calls replicas, keyed groups and singletons: add a queue, a "
                   "topic or a channel to this node's tree instead",
                   target_};
    if (is_durable_kind(kind))
      if (auto opened = open_store(); !opened) return opened;
    kind_ = kind;
    if (kind == group_kind::replicas)
      add_router<group>(builder{&add_no_children},
                        pool_setup{{.id = router_id(), .replicas = 0}, {}});
    else
      add_router<keyed_client_router>(
          kind == group_kind::singleton || kind == group_kind::durable_singleton,
          is_durable_kind(kind), routed_);
    return {};
  }

  template <class T, class... As>
  void add_router(As... arguments) {
    static constexpr actor_type type = describe_routing<T>();
    factory<T, supervisor_place, As...> made_by{{place_without_tree(), std::move(arguments)...}};
    start_added({&type, {&factory_type_of<T, supervisor_place, As...>, &made_by}},
                as_supervisor({.id = router_id(), .capacity = lane::max_capacity}));
  }

  result<void> open_store() const {
    cause_ptr because;
    try {
      if (const auto& open = context_of(*cell_).open_request_ids; open && open()) return {};
    } catch (const bad_result& failure) {
      because = failure.error().why();
    }
    return error{errc::unreachable,
                 "the group is durable, so this node needs the cluster's store for its request ids",
                 target_, because};
  }

  std::string why_held() const {
    if (!found_.is_announced)
      return "no connected node runs a group at this path: see `coppice groups`";
    return "this node is still waiting to hear from its peers";
  }

  /// A router of replicas takes over the one-way messages. A keyed one holds them again.
  void serve() {
    auto backlog = std::make_unique<leftover>();
    backlog->from = cell_ptr{cell_};
    node** last = &backlog->messages;
    for (held& x : std::exchange(held_, {})) {
      const bool is_request = has_caller(*x.message);
      if (refusal_) {
        refuse_unrouted(x.message, *cell_, *refusal_);
      } else if (found_.router && !is_request && kind_ == group_kind::replicas) {
        *std::exchange(last, &x.message->next) = x.message;
        *last = nullptr;
      } else if (found_.router) {
        found_.router->admit(x.message);
      } else if (is_request && due_of(*x.message) <= cell_->now()) {
        refuse_unrouted(x.message, *cell_, error{errc::expired, why_held(), target_});
      } else {
        if (is_request) wake_by(due_of(*x.message));
        held_.push_back(std::move(x));
        continue;
      }
      if (!is_request) room_.remove();
    }
    if (backlog->messages && found_.router->push_system(backlog.get()))
      std::ignore = backlog.release();
  }

  void wake_by(tick due) {
    const tick at = std::max(due, cell_->now() + 1);
    if (poll_.previous && poll_.until <= at) return;
    poll_.forget();
    poll_.complete = false;
    cell_->expect(poll_, at);
  }

  const std::string target_;
  const std::shared_ptr<const client_events> routed_;
  bool is_registered_ = false;
  group_finding found_;
  group_kind kind_ = group_kind::unknown;  ///< of the router that it has started
  std::optional<error> refusal_;
  host_wait room_{*cell_};
  std::deque<held> held_;
  poll poll_;
};

template <>
constexpr actor_type actor_type_of<group_client> = describe_routing<group_client>();

result<cell_ptr> group_clients::get(system& home, const std::string& path,
                                    const std::vector<group_event>& events) {
  const std::lock_guard lock{mutex_};
  if (!all_.contains(path)) {
    if (all_.size() >= capacity)
      return error{errc::limit,
                   "`cluster::group` can name at most " + std::to_string(capacity) + " groups",
                   path};
    const auto routed = std::make_shared<client_events>();
    const auto actor = home.spawn<group_client>(
        {.id = "coppice.client." + std::to_string(all_.size() + 1), .capacity = lane::max_capacity},
        path, routed);
    all_[path] = {cell_ptr{detail_ref::get(actor)}, routed};
  }
  const entry& client = all_.at(path);
  for (const group_event& event : events) client.events->add(event);
  return client.actor;
}

void group_clients::stop(const stop_sequence& node_stop) {
  const std::lock_guard lock{mutex_};
  for (const auto& [path, client] : all_) request_stop(*client.actor, node_stop);
}

bool group_clients::have_stopped() {
  const std::lock_guard lock{mutex_};
  return std::ranges::all_of(
      all_, [](const auto& each) { return each.second.actor->state() == cell_state::ended; });
}

}  // namespace coppice::detail
