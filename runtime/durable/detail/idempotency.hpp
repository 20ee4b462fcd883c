// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/portable_integer.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/supervision/groups/detail/erased_value.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

/// Idempotency keys: the reply to a request is committed with the actor's state, and
/// returned to repeats. See docs/internals/idempotency.md.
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
    return std::to_string(portable_number(key));
  } else {
    static_assert(std::is_same_v<Key, std::string>,
                  "coppice: an idempotency key must be a std::string or an integer, or a "
                  "std::optional of one");
    return key;
  }
}

/// An event with an idempotency key, with its type erased.
struct idempotent_event {
  /// An event that cannot be encoded is compared by its type only.
  template <class E>
  static idempotent_event of(const E& event, const request_key* beside = nullptr) {
    std::string key;
    if constexpr (has_idempotency_key<E>) key = idempotency_key_text(event.*E::idempotency_key);
    if constexpr (encodable<E>)
      return {event_type_of<E>, schema_of<E>(), std::move(key), beside, erased_value{event}};
    else return {event_type_of<E>, schema_of<done>(), {}, beside, erased_value{done{}}};
  }
  /// `other` counts only if `key` is empty, and may be null.
  idempotent_event(const event_type& of_type, const schema& of_schema, std::string key,
                   const request_key* other, erased_value event);
  idempotent_event(const idempotent_event&) = delete;
  idempotent_event& operator=(const idempotent_event&) = delete;
  ~idempotent_event();

  const event_type& type;
  const schema& own;
  const request_key* const beside;  ///< null: the key is that of the event's field
  /// Empty without `beside`: it has none, and the members below are not filled.
  std::string idempotency_key;
  std::vector<std::byte> fields;
  const char* failure = nullptr;  ///< why it cannot be encoded, or null
};

/// A deferred event without a tag, as early builds of release 0.4 listed it in its key's row.
struct listed_deferral {
  std::string receiver{};
  std::uint64_t identity = 0, shape = 0, content = 0;  ///< hashes of its name, schema and fields
  bool is_on_broker = false;
  std::uint8_t means = 0;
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
  // Only early builds of release 0.4 have set these two.
  std::vector<listed_deferral> deferrals{};
  std::int64_t reply_expiry = 0;  ///< 0: the reply expires with the row

  std::int64_t requested_at = 0;  ///< of a deferred event; see `deferral_tag`
  std::string request{};  ///< encoded; only under a derived key, and only a short one
};

/// One turn of a request with an idempotency key.
class idempotent_turn {
 public:
  /// Returns the idempotency key of a waiting message; empty if it has none.
  using key_reader = std::string (*)(const node& x);

  /// `beside`: the key that has travelled with the request, or null.
  template <class E>
  idempotent_turn(persister& of, const E& event, const request_key* beside, key_reader key_of)
      : idempotent_turn(of, idempotent_event::of(event, beside),
                        schema_of<storable<typename E::reply>>(), key_of) {
    is_catalogued_ = encodable<E> && encodable<typename E::reply>;
    static_assert(!has_idempotency_key<E> || (encodable<E> && encodable<typename E::reply>),
                  "coppice: a request with an idempotency key is stored with its reply, but a "
                  "field cannot be: see docs/internals/codec.md for what can");
  }
  ~idempotent_turn();
  idempotent_turn(const idempotent_turn&) = delete;
  idempotent_turn& operator=(const idempotent_turn&) = delete;

  /// Whether `read_rows` has to precede the handler.
  bool must_read() const noexcept { return !reads_.empty(); }
  task<> read_rows();

  /// Whether the handler is to run. Otherwise the reply is `stored_reply`.
  bool is_new() const noexcept;
  template <class R>
  result<R> stored_reply() const {
    if (const result<void> stored = stored_outcome(); !stored) return stored.error();
    if constexpr (encodable<R>) {
      R reply{};
      reader from{stored_bytes(), max_reply_memory};
      if (decode(from, reply)) return reply;
      return unreadable_reply(from.failure());
    } else {
      return unreadable_reply(unstorable_reply);
    }
  }

  /// Fails if a new request must not run after all: it has expired during the reads, or is
  /// quarantined.
  result<void> may_still_run() const;

  /// Lets the handler's requests derive their keys from this one.
  void before_handler();
  /// Adds the handler's outcome to the turn.
  template <class R>
  void remember(const result<R>& outcome) {
    if (!outcome) return remember_error(outcome.error());
    if constexpr (encodable<R>) remember_reply(erased_value{*outcome});
    else remember_unstorable(unstorable_reply);
  }

 private:
  /// A handler has built the reply before, so this only bounds the effect of a damaged row.
  static constexpr std::size_t max_reply_memory = std::size_t{1} << 30;
  static constexpr const char* unstorable_reply = "its type has a field that cannot be stored";
  template <class R>
  using storable = std::conditional_t<encodable<R>, R, done>;

  idempotent_turn(persister& of, const idempotent_event& event, const schema& reply,
                  key_reader key_of);
  void look_ahead(key_lookahead& ahead);
  bool lacks_single_row();
  void look_up(std::string name);
  void plan_reads();
  void take(std::span<const store::piece> rows);
  void collect(const store::piece& row);
  bool choose_reply();
  void take_reply(const reply_entry* reply);
  void take_request_row(std::int64_t expiry);
  void look_up_deferred();
  bool is_of_other_use(const reply_entry& reply) const;
  bool is_same_use(std::int64_t time) const;
  bool is_own_request() const;
  void check_content();
  error changed_repeat() const;
  bool needs_row() const noexcept;
  void remember_unstorable(const char* why);
  void refuse(const error& why);
  result<void> stored_outcome() const;
  std::span<const std::byte> stored_bytes() const noexcept;
  static error unreadable_reply(const std::string& why);
  void remember_reply(erased_value reply);
  void remember_error(const error& why);
  void write(errc code, std::string reply, std::uint8_t kind = 0);

  /// A row that is to get this turn's reply.
  struct missing_row {
    std::string name;
    std::int64_t expiry = 0;  ///< 0: after the group's `idempotency_ttl`
  };

  persister& persister_;
  const key_reader key_of_;
  const schema &event_schema_, &reply_schema_;
  const std::string_view request_;  ///< see `name_of_event`
  std::string key_;
  const bool is_derived_;
  bool is_catalogued_ = true;  ///< the group lists the event and its reply as stored types
  const std::int64_t ttl_;  ///< see `request_key`
  std::string short_request_;  ///< see `idempotency_record::request`
  std::string request_name_;  ///< of the reply to the caller's request
  std::vector<std::uint64_t> fingerprint_, canonical_;
  deferral_tag tag_;  ///< empty: this actor has not deferred the event
  // The current lookup.
  std::string name_;
  std::vector<store::look> reads_;  ///< that it still needs
  bool is_surveying_ = false;
  std::vector<reply_entry> found_;

  std::optional<idempotency_record> stored_;
  std::vector<missing_row> unanswered_;
};

deferral_scope tag_deferred_event(persister& from, const idempotent_event& event,
                                  std::optional<std::int64_t> delay);

/// A durable actor keeps the result while it sends `event`, so that the event is not taken for a
/// repeat if it comes back. `delay`: it leaves after so many milliseconds, and not with the commit.
template <class E>
auto tag_if_deferred([[maybe_unused]] persister& from, [[maybe_unused]] const E& event,
                     [[maybe_unused]] std::optional<std::int64_t> delay = {}) {
  if constexpr (requires { requires has_idempotency_key<E> && encodable<E>; })
    return tag_deferred_event(from, idempotent_event::of(event), delay);
  else return nullptr;
}

}  // namespace coppice::detail
