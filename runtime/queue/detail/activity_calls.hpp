// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/idempotency.hpp>
#include <coppice/runtime/queue/detail/outgoing.hpp>
#include <coppice/supervision/children.hpp>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// The stored form of an activity's result, and the untyped part of activity.hpp. See "Activities"
/// in docs/internals/outbox.md.
namespace coppice::detail {

template <class E>
concept activity_event = request_event<E> && !wire_name<E>().empty();

template <class E>
consteval bool checked_activity() {
  static_assert(request_event<E>,
                "coppice: an activity returns its worker's reply: give the event a `using reply = "
                "...;`, such as coppice::done");
  static_assert(activity_event<E> || !request_event<E>,
                "coppice: an activity outlives this program: give its event a `static constexpr "
                "std::string_view name`");
  return activity_event<E>;
}

/// Stored: fields are appended.
struct stored_failure {
  static stored_failure of(const error& why);
  error as_error() const;

  std::uint8_t code = 0;  ///< an `errc`
  std::uint8_t kind = 0;  ///< a `failure_kind`
  bool may_have_run = false;
  std::string why{};
};

/// Follows the name of the request in the name of its result.
inline constexpr std::string_view result_name_suffix = ".activity_result";

template <class E>
inline constexpr auto result_name = [] {
  std::array<char, wire_name<E>().size() + result_name_suffix.size()> text{};
  wire_name<E>().copy(text.data(), wire_name<E>().size());
  result_name_suffix.copy(text.data() + wire_name<E>().size(), result_name_suffix.size());
  return text;
}();

/// An `activity_result` in its actor's inbox. Stored: fields are appended. `activity_results`
/// writes this layout without knowing `E`.
template <class E>
struct stored_result {
  static constexpr std::string_view name{result_name<E>.data(), result_name<E>.size()};
  E request{};
  std::optional<typename E::reply> value{};
  stored_failure failure{};  ///< if there is no value
  std::uint64_t generation = 0;  ///< of the caller; see `check_caller`
  using reply = done;

  /// The program handles it, so the quarantine must be able to identify it.
  friend auto identifying_fields(const stored_result& x) {
    return std::tie(x.request, x.value, x.failure, x.generation);
  }
};

/// The parts of an activity that depend on its event type.
struct activity_type {
  const event_type &request, &result;
  const schema &request_fields, &result_fields;
  bool has_idempotency_key;
  bool is_reply_nullable;  ///< an optional then holds it in an array
};

template <activity_event E>
const activity_type& activity_type_of() {
  static_assert(has_payload_hash<stored_result<E>>);
  static const activity_type type{event_type_of<E>,       event_type_of<stored_result<E>>,
                                  schema_of<E>(),         schema_of<stored_result<E>>(),
                                  has_idempotency_key<E>, wire<typename E::reply>::nullable};
  return type;
}

/// Returns the group of the partitions. Throws `bad_result` if the spec is invalid.
cell_ptr add_activity(children& to, const queue_options& spec, const ref<>& worker,
                      const activity_type& type);
cell_ptr find_activity_partitions(const actor_base& here, std::string_view id,
                                  const event_type& request);

void start_encoded(persister& caller, cell* to, const encoded_event& request);
/// Fails if the actor has been erased since it started the activity with this generation.
result<void> check_caller(persister& caller, std::uint64_t generation);

std::string new_idempotency_key(persister& caller);

template <class E>
void fill_idempotency_key([[maybe_unused]] persister& caller, [[maybe_unused]] E& request) {
  if constexpr (has_idempotency_key<E>)
    if constexpr (one_of<type_of_idempotency_key<E>, std::string, std::optional<std::string>>)
      if (idempotency_key_text(request.*E::idempotency_key).empty())
        request.*E::idempotency_key = new_idempotency_key(caller);
}

}  // namespace coppice::detail
