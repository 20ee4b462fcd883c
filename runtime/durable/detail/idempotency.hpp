// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/persister.hpp>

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

/// A request with its reply. Stored: fields are appended.
struct idempotency_record {
  /// Hashes of the event's name and of each field, so that a build may append fields.
  std::vector<std::uint64_t> fingerprint{};
  std::uint8_t code = 0;  ///< an `errc`; 0: success
  std::string reply{};  ///< encoded, or the error's text
  std::uint8_t kind = 0;  ///< the error's `failure_kind`
};

/// One turn of a request with an idempotency key.
class idempotent_turn {
 public:
  template <has_idempotency_key E>
  idempotent_turn(persister& of, const E& event) : persister_(of) {
    using key_type = type_of_idempotency_key<E>;
    static_assert(std::is_same_v<key_type, std::string> || std::integral<key_type>,
                  "coppice: an idempotency key must be a std::string or an integer");
    static_assert(encodable<E> && encodable<typename E::reply>,
                  "coppice: a request with an idempotency key is stored with its reply, but a "
                  "field cannot be: see docs/internals/codec.md for what can");
    if constexpr (std::integral<key_type>) key_ = std::to_string(event.*E::idempotency_key);
    else key_ = event.*E::idempotency_key;
    if (key_.empty()) return;
    std::vector<std::byte> fields;
    writer to{fields};
    encode(to, event);
    begin(event_type_of<E>, fields, to.failure());
  }

  /// The read that has to precede the handler, if any. Its result goes to `take`.
  std::optional<store::look> question() const;
  void take(const store::record& found);

  /// Whether the handler is to run. Otherwise the reply is `stored_reply`.
  bool is_new() const noexcept { return !stored_; }
  template <class R>
  result<R> stored_reply() const {
    if (stored_->code != 0) return stored_error();
    R reply{};
    reader from{std::as_bytes(std::span{stored_->reply}), stored_->reply.size() * 64 + 65'536};
    if (decode(from, reply)) return reply;
    return error{errc::unanswered,
                 "the request was executed, but this build cannot read its reply"};
  }

  /// Adds the handler's outcome to the turn.
  template <class R>
  void remember(const result<R>& outcome) {
    if (key_.empty()) return;
    if (!outcome) return remember_error(outcome.error());
    std::vector<std::byte> bytes;
    writer to{bytes};
    encode(to, *outcome);
    remember_reply(bytes, to.ok());
  }

 private:
  /// `failure`: why the event could not be encoded, or null.
  void begin(const event_type& event, std::span<const std::byte> fields, const char* failure);
  void take_row(const store::piece& row);
  void refuse(const error& why);
  error stored_error() const;
  void remember_reply(std::span<const std::byte> bytes, bool is_encoded);
  void remember_error(const error& why);
  void write(errc code, std::string reply, std::uint8_t kind = 0);

  persister& persister_;
  std::string key_;  ///< empty: the request has none
  std::string prefix_, from_, to_;  ///< of the key's rows; the range of those that have not expired
  std::vector<std::uint64_t> fingerprint_;
  std::optional<idempotency_record> stored_;
};

/// The scan for expired keys, and the changes that delete what it has found. Any node may apply
/// them at any time.
store::look expired_keys_question(std::int64_t now);
std::vector<store::change> expired_keys_deletions(const store::record& found);

}  // namespace coppice::detail
