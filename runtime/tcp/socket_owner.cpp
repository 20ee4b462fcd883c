// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket_owner_private.hpp>

#include <coppice/actors/detail/attachment_private.hpp>

#include <memory>
#include <utility>
#include <vector>

namespace coppice::tcp {

namespace {

/// An actor handles it like any other envelope of a `frame`, and destroys it at the end of the
/// turn.
struct frame_envelope final : detail::event_node<frame> {
  frame_envelope(socket_ptr from, std::string payload) noexcept
      : event_node({std::move(payload), from->number()}), origin(std::move(from)) {
    type = &record;
    origin->owner_data().frame_in_flight = this;
  }
  ~frame_envelope() {
    origin->owner_data().frame_in_flight = nullptr;
    origin->on_frame_handled();
  }

  static const detail::node_type record;
  const socket_ptr origin;
};

constinit const detail::node_type frame_envelope::record = [] {
  detail::node_type own = type_record;
  own.destroy = [](node* x) noexcept { delete static_cast<frame_envelope*>(x); };
  // A stream must have no gap, so it ends with a frame that is not handled.
  own.on_dead_letter = [](const node* x, dead_letter_reason why) noexcept {
    socket_core& from = *static_cast<const frame_envelope*>(x)->origin;
    if (why == dead_letter_reason::parked)
      from.end(close_reason::quarantined, "see `coppice status`");
    else from.end(close_reason::mailbox_full, "the actor's mailbox has dropped a frame");
  };
  own.on_postponed = [](const node* x, bool is_postponed) noexcept {
    static_cast<const frame_envelope*>(x)->origin->on_frame_postponed(is_postponed);
  };
  return own;
}();

/// Null: the socket has no frame that waits for its handler.
detail::node* take_waiting_frame(socket_core& from, detail::cell& actor) noexcept {
  // This record selects one envelope, which survives being discarded and gets its own record back.
  static constexpr detail::node_type selected = [] {
    detail::node_type own = frame_envelope::type_record;
    own.destroy = [](detail::node* x) noexcept { x->type = &frame_envelope::record; };
    return own;
  }();
  detail::node* const envelope = from.owner_data().frame_in_flight;
  if (!envelope) return nullptr;
  envelope->type = &selected;
  actor.discard_messages(selected);
  if (std::exchange(envelope->type, &frame_envelope::record) == &selected) return nullptr;
  envelope->next = nullptr;
  from.on_frame_postponed(false);
  return envelope;
}

struct half_closed_envelope final : detail::notice_node<half_closed> {
  half_closed_envelope(socket_ptr from, const detail::cell& to) noexcept
      : notice_node({from->number()}, to.incarnation()), origin(std::move(from)) {
    type = &record;
    origin->owner_data().half_closed_in_flight = this;
  }
  ~half_closed_envelope() { origin->owner_data().half_closed_in_flight = nullptr; }

  static const detail::node_type record;
  const socket_ptr origin;
};

constinit const detail::node_type half_closed_envelope::record = [] {
  detail::node_type own = type_record;
  own.destroy = [](node* x) noexcept { delete static_cast<half_closed_envelope*>(x); };
  return own;
}();

/// Detaches the socket when it is destroyed.
class socket_claim {
 public:
  explicit socket_claim(socket_ptr core) noexcept : core_(std::move(core)) {}
  socket_claim(socket_claim&&) noexcept = default;
  socket_claim& operator=(socket_claim&& other) noexcept {
    core_.swap(other.core_);
    return *this;
  }
  ~socket_claim() {
    if (!core_) return;
    core_->owner_data().finder = nullptr;
    core_->detach();
  }
  socket_core* operator->() const noexcept { return core_.get(); }

 private:
  socket_ptr core_;
};

class owned_sockets final : public detail::attachment {
 public:
  explicit owned_sockets(detail::cell& actor) noexcept : actor_(actor) {}
  ~owned_sockets() override {
    claims_.clear();
    actor_.discard_messages(frame_envelope::record);  // the next incarnation keeps the mailbox
  }

  bool is_in_use() const noexcept override {
    return !std::ranges::all_of(claims_, [](const socket_claim& x) { return x->has_retired(); });
  }
  void add(socket_claim claim) {
    std::erase_if(claims_, [](const socket_claim& old) { return old->has_retired(); });
    claims_.emplace_back(std::move(claim))->attach(actor_);
  }

 private:
  detail::cell& actor_;
  std::vector<socket_claim> claims_;
};

}  // namespace

void give_socket(const socket_ptr& core, const detail::incarnation_ref& to) {
  to.post([claim = socket_claim{core}]() mutable {
    detail::cell& actor = *detail::this_worker.running;
    detail::attachment::of<owned_sockets>(actor, actor).add(std::move(claim));
  });
}

void deliver_frame(socket_ptr from, detail::cell& to, std::string payload) {
  auto* const envelope = new frame_envelope{std::move(from), std::move(payload)};
  if (to.push(envelope) == detail::lane::outcome::put) return;
  // The messages that an actor sends to itself have a reserve beyond the mailbox's limits.
  detail::incarnation_ref{to}.post([&to, refused = std::unique_ptr<frame_envelope>{
                                             envelope}]() mutable { to.send(refused.release()); });
}

void deliver_frame_first(socket_ptr from, detail::cell& to, std::string payload) {
  detail::incarnation_ref{to}.post(
      [core = std::move(from), &to, bytes = std::move(payload)]() mutable {
        to.handle_again(new frame_envelope{std::move(core), std::move(bytes)});
      });
}

void deliver_half_closed(socket_ptr from, detail::cell& to) {
  detail::incarnation_ref{to}.post([core = std::move(from), &to] {
    to.handle_later(new half_closed_envelope{core, to});
  });
}

void advance_frame(socket_ptr from, detail::cell& actor) {
  detail::incarnation_ref{actor}.post(
      [core = std::move(from), &actor] { actor.handle_again(take_waiting_frame(*core, actor)); });
}

void withdraw_events(socket_ptr from, detail::cell& actor) {
  detail::incarnation_ref{actor}.post([core = std::move(from), &actor] {
    if (detail::node* const stale = take_waiting_frame(*core, actor)) detail::destroy(stale);
    // An actor ignores the notices for other incarnations, and none has this number.
    if (detail::notice* const stale = core->owner_data().half_closed_in_flight)
      stale->incarnation = 0;
  });
}

}  // namespace coppice::tcp
