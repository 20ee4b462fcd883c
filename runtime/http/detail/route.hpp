// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/http/detail/json.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>

#include <chrono>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

/// A route with its event's type erased.
namespace coppice::detail {

struct index_address;
struct index_route;

/// A request that a router has yet to answer.
struct route_call {
  const actor_base* router;
  reply_slot<http::response> slot;
  unsigned status;  ///< of a success

  void succeed(std::string json);
  void fail(const error& why);
  /// The route's deadline, or the rest of the listener's if that is less. A receiver that had more
  /// time than the client would keep executing requests that have got a 504.
  std::chrono::milliseconds timeout(std::chrono::milliseconds of_route, tick now);
};

struct route {
  std::string method;
  std::string pattern;
  unsigned status = 200;
  std::chrono::milliseconds deadline{0};
  ref<> target{};
  /// The names of the event's fields; of its key and idempotency key, or empty.
  std::span<const std::string_view> fields{};
  std::string_view key{}, idempotency_key{};

  /// Makes the event from `input` and asks `target`. Throws `json_mistake` before it takes `call`.
  /// Null for an event stream, and for a target that takes the `http::request` itself.
  void (*forward)(const route& self, cell& asker, const json_value& input,
                  route_call& call) = nullptr;
  /// Of an event stream: an event's key and its JSON.
  std::string (*key_text)(const void* event) = nullptr;
  std::string (*json_text)(const void* event) = nullptr;
  /// Of an event stream: the `key_text` that a parameter selects. Throws `json_mistake`.
  std::string (*selected_key)(const json_value& parameter) = nullptr;

  std::shared_ptr<const index_route> queried{};  ///< of a route to an index; owns `fields`

  bool has_body() const noexcept { return method != "GET" && method != "DELETE"; }
};

template <class E, class Field>
std::string_view name_of_member(Field E::*member) {
  const E event{};
  return json_names<E>[with_fields(event, position_of_field<Field>{&(event.*member)})];
}

template <class E>
concept names_idempotency_key =
    requires { typename member<std::remove_cv_t<decltype(E::idempotency_key)>>::type; };

template <class E>
void describe_event(route& into) {
  into.fields = json_names<E>;
  if constexpr (keyed_event<E>) into.key = name_of_member(E::key);
  if constexpr (names_idempotency_key<E>) into.idempotency_key = name_of_member(E::idempotency_key);
}

/// Rejects a key or an idempotency key that the receiver would refuse, to name its field.
void check_key_sizes(const route& of, const json_value& input);

/// All requests without an idempotency key would share the field's initial value, unless its
/// initialiser generates a new one each time.
template <class E>
void clear_missing_key(const route& of, const json_value& input, E& event) {
  auto& key = event.*E::idempotency_key;
  if (input.member(of.idempotency_key) || key != E{}.*E::idempotency_key) return;
  if constexpr (std::is_integral_v<std::remove_reference_t<decltype(key)>>)
    input.reject_member(of.idempotency_key, "is missing; send the header Idempotency-Key");
  else key = std::remove_reference_t<decltype(key)>{};
}

template <class E>
void ask_for_route(const route& self, cell& asker, E event, route_call& call) {
  const auto timeout = call.timeout(self.deadline, asker.now());
  detail_asked::make<E>(asker, detail_ref::get(self.target), std::move(event), timeout.count())
      .then([call = std::move(call)](result<typename E::reply> reply) mutable {
        if (!reply) return call.fail(reply.error());
        if constexpr (std::is_same_v<typename E::reply, http::response>) {
          call.slot.answer(std::move(*reply));
        } else {
          std::string json;
          write_json(json, *reply);
          call.succeed(std::move(json));
        }
      });
}

template <class E>
void forward_as_event(const route& self, cell& asker, const json_value& input, route_call& call) {
  E event{};
  with_fields(event, read_json_members{input, json_names<E>, !self.has_body(), self.idempotency_key,
                                       self.key});
  if constexpr (names_idempotency_key<E>) clear_missing_key(self, input, event);
  check_key_sizes(self, input);
  ask_for_route(self, asker, std::move(event), call);
}

template <class E>
std::string key_text_of(const void* event) {
  if constexpr (keyed_event<E>) return key_of(*static_cast<const E*>(event));
  else return {};
}

template <class E>
std::string selected_key_of([[maybe_unused]] const json_value& parameter) {
  E event{};
  if constexpr (keyed_event<E>) read_json(parameter, event.*E::key);
  return key_text_of<E>(&event);
}

template <class E>
std::string json_text_of(const void* event) {
  std::string json;
  write_json(json, *static_cast<const E*>(event));
  return json;
}

}  // namespace coppice::detail
