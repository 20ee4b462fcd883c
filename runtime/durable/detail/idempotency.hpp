// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

/// Idempotency keys: the reply to a request is stored in a row beside the actor's record, and
/// returned to repeats. See docs/internals/outbox.md.
namespace coppice::detail {

template <class E>
using type_of_idempotency_key =
    typename member<std::remove_cv_t<decltype(E::idempotency_key)>>::type;

/// An event that declares `static constexpr auto idempotency_key = &event::field;`.
template <class E>
concept has_idempotency_key = requires { typename type_of_idempotency_key<E>; };

/// Empty: the request has no key.
template <class Key>
std::string idempotency_key_text(const Key& key) {
  if constexpr (kind_of<Key>() == wire_kind::optional) {
    return key ? idempotency_key_text(*key) : std::string{};
  } else if constexpr (std::integral<Key>) {
    return std::to_string(key);
  } else {
    static_assert(std::is_same_v<Key, std::string>,
                  "coppice: an idempotency key must be a std::string or an integer, or a "
                  "std::optional of one");
    return key;
  }
}

/// An event with an idempotency key, with its type erased.
struct idempotent_event {
  template <has_idempotency_key E>
  explicit idempotent_event(const E& event)
      : type(event_type_of<E>),
        own(schema_of<E>()),
        idempotency_key(idempotency_key_text(event.*E::idempotency_key)) {
    if (idempotency_key.empty()) return;
    if constexpr (keyed_event<E>) key = key_of(event);
    writer to{fields};
    encode(to, event);
    failure = to.failure();
  }

  const event_type& type;
  const schema& own;
  std::string idempotency_key;  ///< empty: it has none, and the members below are not filled
  std::string key;
  std::vector<std::byte> fields;
  const char* failure = nullptr;  ///< why it cannot be encoded, or null
};

/// How a handler has sent an event. Stored: values are appended.
enum class sent_by : std::uint8_t { send, ask, deliver };

/// An event that a handler has sent with the idempotency key of its own request. If it comes back
/// from that receiver, the handler has deferred it, so it is not a repeat. Stored: fields are
/// appended.
struct deferral {
  std::string receiver{};  ///< the id of a queue, a topic or the actor's own group
  /// Hashes of the event's name, of its shape, and of its fields. If the shape differs,
  /// any fields match.
  std::uint64_t identity = 0, shape = 0, content = 0;
  bool is_on_broker = false;
  sent_by means = sent_by::send;
  std::uint64_t further = 0;  ///< how many equal events were sent besides
};

/// A request with its reply. Stored: fields are appended.
struct idempotency_record {
  std::vector<std::uint64_t> fingerprint{};  ///< see `encoded_fingerprint`
  std::uint8_t code = 0;  ///< an `errc`; 0: success
  std::string reply{};  ///< encoded, or the error's text
  std::uint8_t kind = 0;  ///< the error's `failure_kind`
  std::vector<std::uint64_t> canonical{};  ///< see `canonical_fingerprint`; empty: `fingerprint`
  /// The schemas of the event and of the reply; empty: the writer recorded none.
  std::string event_shape{}, event_names{}, reply_shape{}, reply_names{};
  bool is_from_itself = false;  ///< the actor has delivered the request to itself
  std::vector<deferral> deferrals{};  ///< those that have not come back, oldest first
  /// When the reply expires, if the deferrals keep the row for longer; 0: with the row.
  std::int64_t reply_expiry = 0;
};

/// One turn of a request with an idempotency key.
class idempotent_turn {
 public:
  /// `is_asked`: the sender waits for a reply.
  template <has_idempotency_key E>
  idempotent_turn(persister& of, const E& event, bool is_asked)
      : idempotent_turn(of, idempotent_event{event}, schema_of<typename E::reply>(), is_asked) {
    static_assert(encodable<E> && encodable<typename E::reply>,
                  "coppice: a request with an idempotency key is stored with its reply, but a "
                  "field cannot be: see docs/internals/codec.md for what can");
  }
  ~idempotent_turn();
  idempotent_turn(const idempotent_turn&) = delete;
  idempotent_turn& operator=(const idempotent_turn&) = delete;

  /// The read that has to precede the handler, if any. Its result goes to `take`.
  std::optional<store::look> question() const;
  void take(const store::record& found);

  /// Whether the handler is to run. Otherwise the reply is `stored_reply`.
  bool is_new() const noexcept { return !has_reply_ || is_deferred_; }
  template <class R>
  result<R> stored_reply() const {
    if (std::optional<error> why = stored_error()) return std::move(*why);
    R reply{};
    reader from{std::as_bytes(std::span{stored_->reply}), max_reply_memory};
    if (decode(from, reply)) return reply;
    return unreadable_reply(from.failure());
  }

  /// Adds the handler's outcome to the turn.
  template <class R>
  void remember(const result<R>& outcome) {
    if (key_.empty()) return;
    if (is_deferred_) use_up_deferral(static_cast<bool>(outcome));
    if (is_deferred_ && !completes_request()) return store_deferrals();
    if (!outcome) return remember_error(outcome.error());
    std::vector<std::byte> bytes;
    writer to{bytes};
    encode(to, *outcome);
    remember_reply(bytes, to.ok());
  }

  /// Adds the deferrals so far to the turn, so that they are committed with their events.
  void store_deferrals();

  /// See `note_sent_event`.
  static void note_sent(persister& from, const cell* to, sent_by means,
                        const idempotent_event& event);

 private:
  /// A handler has built the reply before, so this only bounds the effect of a damaged row.
  static constexpr std::size_t max_reply_memory = std::size_t{1} << 30;

  idempotent_turn(persister& of, const idempotent_event& event, const schema& reply, bool is_asked);
  void take_row(const store::piece& row);
  bool is_periodic() const;
  bool is_from_itself() const;
  bool has_returned(const deferral& sent) const;
  void check_content();
  void refuse(const error& why);
  std::optional<error> stored_error() const;
  static error unreadable_reply(const std::string& why);
  void remember_reply(std::span<const std::byte> bytes, bool is_encoded);
  void remember_error(const error& why);
  void use_up_deferral(bool has_succeeded);
  bool completes_request() const;
  void write_new(errc code, std::string reply, std::uint8_t kind = 0);
  std::int64_t expiry_after(std::int64_t lifetimes) const;
  void write(idempotency_record& record, std::int64_t expiry);

  persister& persister_;
  const schema &event_schema_, &reply_schema_;
  const bool is_asked_;
  std::string key_;  ///< empty: the request has none
  std::string prefix_, from_, to_;  ///< of the key's rows; the range of those that have not expired
  std::vector<std::uint64_t> fingerprint_, canonical_;
  deferral as_deferral_;  ///< this turn's event, without a receiver
  std::optional<idempotency_record> stored_;
  std::int64_t stored_expiry_ = 0;
  bool has_reply_ = false;  ///< `stored_` has a reply that has not expired
  bool is_deferred_ = false;  ///< this event is neither a repeat nor a new request
  bool is_listed_ = false;  ///< this event is among the row's deferrals
  bool has_used_deferral_ = false;  ///< and that is not yet written
  std::vector<deferral> sent_;  ///< by this turn, and not yet written
};

/// To be called for each event that a durable actor sends, so that it is not taken for a repeat if
/// it comes back. A null `to` is the actor itself.
template <class E>
void note_sent_event([[maybe_unused]] persister& from, [[maybe_unused]] const cell* to,
                     [[maybe_unused]] const E& event,
                     [[maybe_unused]] sent_by means = sent_by::send) {
  if constexpr (has_idempotency_key<E>)
    if constexpr (encodable<E>)
      idempotent_turn::note_sent(from, to, means, idempotent_event{event});
}

/// The scan for expired keys, and the changes that delete what it has found. Any node may apply
/// them at any time.
store::look expired_keys_question(std::int64_t now);
std::vector<store::change> expired_keys_deletions(const store::record& found);

}  // namespace coppice::detail
