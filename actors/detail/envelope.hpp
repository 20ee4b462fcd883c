// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <string_view>
#include <utility>

#include <coppice/actors/detail/lane.hpp>
#include <coppice/actors/detail/payload_hash.hpp>
#include <coppice/actors/detail/pool.hpp>
#include <coppice/actors/detail/request_key.hpp>
#include <coppice/actors/detail/trace_scope.hpp>
#include <coppice/actors/detail/unread_reply.hpp>
#include <coppice/actors/detail/weight.hpp>
#include <coppice/actors/detail/wheel.hpp>
#include <coppice/actors/event.hpp>
#include <coppice/actors/observer.hpp>
#include <coppice/actors/result.hpp>

/// What travels: envelopes of events, of requests that become their own answers, of credits.
namespace coppice::detail {

class attempt;
class cell;
struct original_message;
struct request;

void retain(cell* x) noexcept;
void release(cell* x) noexcept;

/// Keeps a cell's memory, never an incarnation. Counted in the cell itself.
class cell_ptr {
 public:
  cell_ptr() noexcept = default;
  explicit cell_ptr(cell* x) noexcept : x_(x) {
    if (x_) retain(x_);
  }
  cell_ptr(const cell_ptr& other) noexcept : cell_ptr(other.x_) {}
  cell_ptr(cell_ptr&& other) noexcept : x_(std::exchange(other.x_, nullptr)) {}
  cell_ptr& operator=(cell_ptr other) noexcept {
    std::swap(x_, other.x_);
    return *this;
  }
  ~cell_ptr() {
    if (x_) release(x_);
  }
  static cell_ptr adopt(cell* x) noexcept {
    cell_ptr p;
    p.x_ = x;
    return p;
  }
  cell* detach() noexcept { return std::exchange(x_, nullptr); }

  cell* get() const noexcept { return x_; }
  cell* operator->() const noexcept { return x_; }
  cell& operator*() const noexcept { return *x_; }
  explicit operator bool() const noexcept { return x_; }
  friend bool operator==(const cell_ptr& a, const cell_ptr& b) noexcept { return a.x_ == b.x_; }

 private:
  cell* x_ = nullptr;
};

enum class node_kind : std::uint8_t {
  event,    ///< one-way, counted
  request,  ///< wants an answer, counted
  credit,   ///< a sender waits for room; uncounted
  notice,   ///< an end notice or exit message; uncounted
  timer,    ///< a timer of the actor itself has fired; uncounted
  reply,    ///< a request or credit that goes back to its sender
  control,  ///< the runtime's own; travels in the system list only
  arrival,  ///< when the event right behind it was sent; uncounted
};

/// The record behind an envelope. `fail` turns a request or credit into its own failed answer.
struct node_type {
  void (*destroy)(node*) noexcept;
  const event_type* event;
  node_kind kind;
  void (*fail)(request*, errc, cause_ptr) noexcept = nullptr;
  std::uint32_t (*weight)(const node*) noexcept = nullptr;  ///< in KiB; null: it has none
  node* (*copy)(const node*) = nullptr;  ///< of an event that goes to all copies of a group
  /// Of an event with a key: its record once a group has sent it on to the same one on another
  /// node, where it stays. That record names itself.
  const node_type* sent_on = nullptr;
  std::uint64_t (*hash)(const node*) = nullptr;  ///< see `payload_hash`; null: it has none
  std::uint32_t fingerprint = 0;  ///< see `has_record`
  /// Tells the sender of a one-way message that it has become a dead letter. May be null.
  void (*on_dead_letter)(const node*, dead_letter_reason) noexcept = nullptr;
  /// Tells the sender that the message is postponed, and later that it is released. May be null.
  void (*on_postponed)(const node*, bool is_postponed) noexcept = nullptr;
  /// The size of the envelope and of what its event owns, for the mailbox reserve. May be null.
  std::size_t (*bytes)(const node*) noexcept = nullptr;
  /// In a `sent_on` record: the one for an event that has waited in the group, which names itself.
  const node_type* held = nullptr;

  bool counted() const noexcept { return kind <= node_kind::request; }
};

constexpr node_type with_fingerprint(node_type record) noexcept {
  record.fingerprint = record.event->id->hash << 4 | 8U | static_cast<std::uint32_t>(record.kind);
  return record;
}

/// Whether `x` has this record, or the same one of another binary. The record must have a
/// fingerprint, which rules out nearly all others with one comparison.
inline bool has_record(const node& x, const node_type& record) noexcept {
  if (x.type->fingerprint != record.fingerprint) return false;
  if (x.type == &record) [[likely]]
    return true;
  return is_same_type(*x.type->event->id, *record.event->id);
}

template <class Node>
std::uint64_t hash_value_in(const node* x) {
  return payload_hash(static_cast<const Node*>(x)->value);
}
template <class E, class Node>
constexpr auto hasher_for() -> std::uint64_t (*)(const node*) {
  if constexpr (has_payload_hash<E>) return &hash_value_in<Node>;
  else return nullptr;
}

inline void destroy(node* x) noexcept { x->type->destroy(x); }

inline std::uint32_t weight_of(const node& x) noexcept {
  return x.type->weight ? x.type->weight(&x) : 0;
}

/// The base of events and requests, which are the nodes that are `counted`.
struct traced_node : node {
  owned_span trace{};
};

/// Null: `x` has none.
inline trace_span* span_of(const node& x) noexcept {
  return x.type->counted() ? static_cast<const traced_node&>(x).trace.get() : nullptr;
}
void fail_span(trace_span& x, errc code, const cause_ptr& why) noexcept;

template <class E>
struct event_node : traced_node, pool_allocated {
  explicit event_node(E&& e) noexcept
      : traced_node{{nullptr, &type_record}, owned_span::below_current<E>()},
        value(std::move(e)),
        weight(value) {}

  static void discard(node* x) noexcept { delete static_cast<event_node*>(x); }
  static node* copy(const node* x) {
    return new event_node(E(static_cast<const event_node*>(x)->value));
  }
  static std::uint32_t kept(const node* x) noexcept {
    return static_cast<const event_node*>(x)->weight.kib;
  }

  static std::size_t bytes(const node* x) noexcept {
    if constexpr (!can_weigh<E>()) return sizeof(event_node);
    else return sizeof(event_node) + held_by(static_cast<const event_node*>(x)->value);
  }

  static constexpr auto copier() -> node* (*)(const node*) {
    if constexpr (goes_to_all<E>() && std::is_copy_constructible_v<E>) return &copy;
    else return nullptr;
  }

  static const node_type as_sent_on, as_held;
  static constexpr node_type forwarded(const node_type* itself, const node_type* held) {
    return {.destroy = &discard,
            .event = &event_type_of<E>,
            .kind = node_kind::event,
            .weight = can_weigh<E>() ? &kept : nullptr,
            .copy = copier(),
            .sent_on = itself,
            .bytes = &bytes,
            .held = held};
  }
  static constexpr const node_type* sent_on() {
    if constexpr (keyed_event<E> || !wire_name<E>().empty()) return &as_sent_on;
    else return nullptr;
  }

  static constexpr node_type type_record = with_fingerprint(
      {&discard, &event_type_of<E>, node_kind::event, nullptr, can_weigh<E>() ? &kept : nullptr,
       copier(), sent_on(), hasher_for<E, event_node>(), 0, nullptr, nullptr, &bytes});
  E value;
  [[no_unique_address]] kept_weight<E> weight;
};

template <class E>
constinit const node_type event_node<E>::as_sent_on = forwarded(&as_sent_on, &as_held);
template <class E>
constinit const node_type event_node<E>::as_held = forwarded(&as_held, &as_held);

/// An end notice or exit message: it does not count against capacity, and only the incarnation
/// it was meant for sees it.
struct notice : node {
  std::uint32_t incarnation = 0;
};

template <class E>
struct notice_node : notice, pool_allocated {
  notice_node(E&& e, std::uint32_t to_incarnation) noexcept : value(std::move(e)) {
    type = &type_record;
    incarnation = to_incarnation;
  }
  static void discard(node* x) noexcept { delete static_cast<notice_node*>(x); }

  static constexpr node_type type_record =
      with_fingerprint({&discard, &event_type_of<E>, node_kind::notice});
  E value;
};

/// Which ask this is of those that a node's groups have sent on to where their keys are served: it
/// may arrive twice.
struct call_mark {
  std::string_view from;  ///< the node
  std::uint64_t number = 0;  ///< rises with each of its calls, over its restarts too; 0: none
  std::uint64_t oldest = 0;  ///< for the same key: no answer to an older one is waited for
  std::uint64_t after = 0;  ///< for the same key: the one before it that has no answer; 0: none
  // Of a queue's delivery, which may come again after its node was lost:
  std::string_view lane{};  ///< whose it is; empty: it is none
  std::uint64_t event = 0;  ///< for the same key it rises with each event
  std::string_view key{};  ///< that the group has chosen; empty: the event has one itself
  std::shared_ptr<attempt> delivery{};  ///< null: no delivery
  std::shared_ptr<const original_message> original{};  ///< null: this build knows all its fields
  bool repeated = false;  ///< another node may still hold a copy of this call
  bool was_held = false;  ///< it has waited in its sender's group
  bool follows_one_way = false;  ///< an earlier one-way message for the key has no answer

  bool is_sent_on() const noexcept { return number != 0; }  ///< by a group
  /// What stays with the message when a group or a guard passes it on.
  call_mark passed_on() const noexcept {
    return {{}, 0, 0, 0, lane, event, {}, delivery, original};
  }
};

/// Gives a request a mark, which it keeps until it is answered.
void put_mark(request& x, const call_mark& which);

/// The attempt of a recalled request that has stayed with the bypassed node.
class recalled_attempt {
 public:
  virtual ~recalled_attempt() = default;
  /// True: takes `x`, which gets that attempt's outcome. False: it will have no reply.
  virtual bool await_reply(request* x) noexcept = 0;
};

/// Where an answer goes when the asker is no cell: a thread outside, a CAF actor.
class answer_sink {
 public:
  /// Called exactly once, on whatever thread answers; owns `answered` from then on.
  virtual void answered(request* answered) noexcept = 0;
  /// Called first when the request fails before its handler has answered. True: it owns `failed`,
  /// as it was sent, and `answered` is not called.
  virtual bool takes_back(request* failed, errc code, const cause_ptr& because) noexcept;
  /// Whether it would take it back if the node that has it were lost.
  virtual bool sends_again(const request& lost) const noexcept;
  /// Null: no group has sent it on.
  virtual const call_mark* mark() const noexcept;
  /// `group` bypasses the node that has the request. True: the caller must now fail the request as
  /// lost, and this sink will take it back.
  virtual bool begin_recall(const request& in_flight, const cell& group,
                            const std::shared_ptr<recalled_attempt>& left) noexcept;

 protected:
  ~answer_sink() = default;
};

/// Who waits for whom, behind a request's own asker. Immutable and shared.
struct chain_link {
  std::atomic<std::uint32_t> references{1};
  cell_ptr who;
  chain_link* next = nullptr;
  /// From then on neither `who` nor the callers behind it wait for this request.
  tick until = 0;
  std::uint32_t seq = 0;  ///< of the request that `who` has made; zero: it is unknown

  static void release(chain_link* x) noexcept {
    while (x && x->references.fetch_sub(1, std::memory_order_acq_rel) == 1)
      delete std::exchange(x, x->next);
  }
};

inline constexpr int max_call_chain = 64;

enum class request_stage : std::uint8_t {
  waiting,
  begun,  ///< a handler has been given it
  lost,  ///< the node was lost that had it: it may have been handled
  replayed,  ///< a durable actor has handled it without a confirmed commit, and it waits again
  declined  ///< answered for good, without any effect
};

/// A request, and later its answer: one envelope goes there and back. `type->kind` tells which.
struct request : traced_node {
  request() noexcept = default;
  explicit request(owned_span span) noexcept : traced_node{{}, std::move(span)} {}
  request(const request&) = delete;
  request& operator=(const request&) = delete;

  void from(cell* asker) noexcept {
    retain(asker);
    to_ = reinterpret_cast<std::uintptr_t>(asker);
  }
  void from(answer_sink* sink) noexcept { to_ = reinterpret_cast<std::uintptr_t>(sink) | 1; }
  cell* asker() const noexcept { return to_ & 1 ? nullptr : reinterpret_cast<cell*>(to_); }
  answer_sink* sink() const noexcept {
    return to_ & 1 ? reinterpret_cast<answer_sink*>(to_ & ~std::uintptr_t{1}) : nullptr;
  }
  bool failed() const noexcept { return status != errc{}; }
  const call_mark* mark() const noexcept { return sink() ? sink()->mark() : nullptr; }
  /// Puts a sink in the place of the asker, and returns who that was, for `restore`.
  std::uintptr_t redirect(answer_sink* sink) noexcept {
    return std::exchange(to_, reinterpret_cast<std::uintptr_t>(sink) | 1);
  }
  void restore(std::uintptr_t asker) noexcept { to_ = asker; }
  /// For a request that is sent in the place of `original`.
  void copy_key_of(const request& original) {
    if (original.key) key = std::make_unique<const request_key>(*original.key);
  }
  /// To be called before a handler's error becomes the answer. Records the failure.
  void note_error(const error& e) noexcept;
  bool may_have_run() const noexcept {
    return stage != request_stage::waiting && stage != request_stage::declined;
  }
  /// The stage of a failed request at its last receiver, if handlers have delegated it. Only a
  /// caller that may run those handlers again can act on this, as a queue does.
  request_stage final_stage() const noexcept {
    return stage == request_stage::begun ? delegated_stage : stage;
  }
  /// The error of a failed answer, as its caller sees it.
  error as_error(cause_ptr why) const noexcept {
    return error_access::with(error{status, std::move(why)},
                              may_have_run() ? execution::possible : execution::by_code);
  }

  chain_link* chain = nullptr;  ///< owned; beyond the asker itself
  std::unique_ptr<const request_key> key{};  ///< null: it has none beside its event
  tick until = 0;  ///< deadline; past it the request is not handled any more
  std::uint32_t seq = 0;  ///< the asker's number for it; or how often it has been `delegated`
  errc status{};  ///< an answer's outcome; zero: it holds a reply
  bool held = false;  ///< the asker handles nothing else while it waits
  request_stage stage = request_stage::waiting;
  bool remote : 1 = false;  ///< an actor of another node asks
  bool delegated : 1 = false;
  bool has_large_reply : 1 = false;
  bool one_way : 1 = false;  ///< it is a `one_way_request`
  /// It is a queue's delivery, or the handler of one has sent it from this node.
  bool for_delivery : 1 = false;
  request_stage delegated_stage : 3 = request_stage::begun;  ///< see `final_stage`

 protected:
  ~request() {
    chain_link::release(chain);
    if (cell* x = asker()) release(x);
  }

 private:
  std::uintptr_t to_ = 0;  ///< a counted cell*, or a sink with bit 0 set
};

inline bool is_one_way_request(const node& x) noexcept {
  return x.type->kind == node_kind::request && static_cast<const request&>(x).one_way;
}
/// Whether `x` is a message whose sender awaits no reply.
inline bool is_one_way(const node& x) noexcept {
  return x.type->kind == node_kind::event || is_one_way_request(x);
}
/// Whether `x` is a request whose sender awaits the reply.
inline bool has_caller(const node& x) noexcept {
  return x.type->kind == node_kind::request && !static_cast<const request&>(x).one_way;
}

/// Whether a message comes from the same group or channel on another node.
enum class forwarding : std::uint8_t {
  none,
  direct,
  /// It has waited in that group. Such messages arrive in a burst that their sender has not caused,
  /// so the limits of the mailbox do not apply to them.
  held,
};

inline forwarding forwarding_of(const node& x) noexcept {
  using enum forwarding;
  if (x.type->kind != node_kind::request)
    return x.type->sent_on != x.type ? none : x.type->held == x.type ? held : direct;
  const call_mark* const mark = static_cast<const request&>(x).mark();
  return !mark || !mark->is_sent_on() ? none : mark->was_held ? held : direct;
}

/// Marks a one-way message as forwarded. Its record must have a `sent_on`.
inline void mark_forwarded(node& x, bool was_held) noexcept {
  const node_type* const forwarded = x.type->sent_on;
  x.type = was_held && forwarded->held ? forwarded->held : forwarded;
}

inline constexpr std::size_t large_reply_bytes = std::size_t{256} * 1'024;

template <class E>
struct request_node : request, pool_allocated {
  using reply_type = typename E::reply;

  explicit request_node(E&& e) noexcept : request(owned_span::below_current<E>()), weight(e) {
    type = &as_request;
    ::new (&value) E(std::move(e));
  }
  ~request_node() {
    if (type->kind == node_kind::request) value.~E();
    else if (failed()) why.~cause_ptr();
    else unread_reply<reply_type>::discard(reply), reply.~reply_type();
  }

  /// Turns the request into its answer. The event is destroyed: nobody reads it any more.
  void succeed(reply_type&& r) noexcept {
    value.~E();
    type = &as_reply;
    ::new (&reply) reply_type(std::move(r));
    if constexpr (can_weigh<reply_type>() || owning_container<reply_type>)
      has_large_reply = held_by(reply) >= large_reply_bytes;
  }
  void fail(const error& e) noexcept {
    note_error(e);
    fail_with(this, e.code(), e.why());
  }

  result<reply_type> outcome() noexcept {
    if (failed()) return as_error(std::move(why));
    return std::move(reply);
  }

  static void discard(node* x) noexcept { delete static_cast<request_node*>(x); }
  static void fail_with(request* x, errc code, cause_ptr because) noexcept {
    auto* self = static_cast<request_node*>(x);
    if (self->trace) fail_span(*self->trace, code, because);
    self->value.~E();
    self->type = &as_reply;
    self->status = code;
    ::new (&self->why) cause_ptr(std::move(because));
  }
  static std::uint32_t kept(const node* x) noexcept {
    return static_cast<const request_node*>(x)->weight.kib;
  }

  static constexpr node_type as_request = with_fingerprint(
      {&discard, &event_type_of<E>, node_kind::request, &fail_with,
       can_weigh<E>() ? &kept : nullptr, nullptr, nullptr, hasher_for<E, request_node>()});
  static constexpr node_type as_reply{&discard, &event_type_of<E>, node_kind::reply, nullptr};

  union {
    E value;
    reply_type reply;
    cause_ptr why;
  };
  [[no_unique_address]] kept_weight<E> weight;
};

/// A sender waits for room: rides the mailbox's tail and comes back when all before it is done.
struct credit_node : request, pool_allocated {
  credit_node() noexcept { type = &as_credit; }

  static void discard(node* x) noexcept { delete static_cast<credit_node*>(x); }
  static void fail_with(request* x, errc code, cause_ptr because) noexcept {
    auto* self = static_cast<credit_node*>(x);
    self->type = &as_reply;
    self->status = code;
    self->why = std::move(because);
  }
  static const node_type as_credit, as_reply;

  cause_ptr why;
};

}  // namespace coppice::detail
