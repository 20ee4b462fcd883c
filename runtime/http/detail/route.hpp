// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/http/detail/json_type.hpp>
#include <coppice/runtime/http/detail/request_traits.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/modes/detail/mode_flag.hpp>

#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace coppice::http {
class origin_policy;
}

/// A route with its event's type erased.
namespace coppice::detail {

struct index_address;
struct index_route;
struct route_authentication;
class journal_feed;

/// Values of fields as in a query, by name. They override the input, the last one first.
using bound_fields = std::vector<std::pair<std::string_view, std::string>>;

/// A request or a frame that a router has yet to answer.
struct route_call {
  /// For a request.
  route_call(const actor_base& of, reply_slot<http::response> reply,
             const http::origin_policy* allowed, request_traits asked);
  /// For a frame.
  explicit route_call(const actor_base& of);
  route_call(route_call&& other) noexcept;
  route_call& operator=(route_call&& other) noexcept;
  ~route_call();

  const actor_base* router;
  std::optional<reply_slot<http::response>> slot;  ///< none for a frame
  unsigned status = 200;  ///< of a success
  bool is_read = false;  ///< the request is a GET or a HEAD
  const http::origin_policy* origins = nullptr;  ///< the router's; null for a frame
  request_traits traits;
  std::function<void(const http::response&, const cause_ptr&)> to_socket;
  std::span<const std::string_view> caller_fields;
  std::unique_ptr<const request_key> key;  ///< see `key_beside_event`

  /// `why`: the cause of an error, which the client is not told.
  void respond(http::response with, const cause_ptr& why = nullptr);
  void succeed(std::string json);
  void fail(const error& why);
  /// Responds with 400. Only `fields` can have taken a value from the caller.
  void reject(const json_mistake& wrong, std::span<const std::string_view> fields);
  /// The route's deadline, or the rest of the listener's if that is less. A receiver that had more
  /// time than the client would keep executing requests that have got a 504.
  std::chrono::milliseconds ask_timeout(std::chrono::milliseconds of_route, tick now);
};

/// The fields of an event's key.
struct route_key {
  std::vector<std::string_view> names{};
  /// Their texts; those that `input` lacks have their initial values. Throws `json_mistake`.
  std::vector<std::string> (*parts_in)(const route_key& self, const json_value& input) = nullptr;
  json_type_source event = nullptr;
};

/// A `journal_page` with its values as JSON.
struct json_page {
  struct entry {
    std::uint64_t sequence = 0;
    std::int64_t time = 0;
    std::string json{};
  };
  std::vector<entry> entries{};
  std::uint64_t last = 0;
  bool has_more = false;
  std::string generation{};
};
struct page_request {
  std::string key{};
  std::uint64_t after = 0;
  std::uint32_t limit = 1;
  bool newest_first = false;
};

/// The topic or journal that a route's clients follow.
struct route_feed {
  ref<> source{};
  route_key key{};
  json_type_source type = nullptr;  ///< null: there is none
  // Of a topic:
  std::vector<std::string> (*key_parts)(const void* event) = nullptr;
  std::string (*json_text)(const void* event) = nullptr;
  // Of a journal:
  std::shared_ptr<journal_feed> hints{};
  void (*read)(cell& asker, const ref<>& reader, const page_request& wanted, std::int64_t ms,
               std::function<void(result<json_page>)> then) = nullptr;
};

struct route {
  enum class kind : std::uint8_t { request, events, socket, description };
  std::string method;
  std::string pattern;
  // See `http::route_options`.
  unsigned status = 200;
  std::chrono::milliseconds deadline{0};
  bool is_public = false;
  std::string lacks_caller_fields{};
  bool ignore_unknown_fields = false, presence = false;

  ref<> target{};
  kind is = kind::request;
  std::vector<std::string_view> fields{};  ///< of its input
  route_key key{};
  std::string_view idempotency_key{};
  /// Makes the event from `input` and asks `target`. Throws `json_mistake` before it takes `call`.
  /// Null without a target, and for one that takes the `http::request` itself.
  void (*forward)(const route& self, cell& asker, const json_value& input,
                  route_call& call) = nullptr;
  route_feed feed{};
  std::shared_ptr<const index_route> queried{};  ///< of a route to an index; owns the `fields`

  /// The types of the fields that `key.event` does not have.
  std::vector<json_member> further_inputs{};
  json_type_source output = nullptr;  ///< null: it is an `http::response`
  std::vector<mode_flag> disabled_in{};
  bool with_state = false;  ///< see `http::route_options`
  /// The check that all routes of its group share; null outside a group. `http::route_binding` says
  /// whether any check applies to the route, and has the caller's fields.
  std::shared_ptr<const route_authentication> group{};

  bool has_body() const noexcept {
    return is == kind::socket || (method != "GET" && method != "DELETE");
  }
  /// See `route_group_options`. A public route is exempt from its group's check.
  bool has_signed_body() const noexcept;
  /// Its `fields` with their types.
  std::vector<json_member> inputs() const;
  /// Reads the event's fields, which have these `names`.
  read_json_members members_in(const json_value& input,
                               std::span<const std::string_view> names) const;
};

/// How a router finds out who is calling.
struct route_authentication {
  using continuation = std::function<void(result<bound_fields>)>;
  std::span<const std::string_view> fields{};
  /// Null: all routes are public. It is done with the request when it calls the continuation.
  std::function<void(cell& asker, const http::request&, std::int64_t ms, continuation)> check{};
  /// False if the check returns `result<void>`, as one that verifies a webhook's signature does.
  bool has_caller = true;
  bool signed_body = false, query_fields = false;  ///< see `route_group_options`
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
std::vector<std::string> key_parts_in(const route_key& self, const json_value& input) {
  E event{};
  auto name = self.names.begin();
  const auto read = [&](auto& part) {
    if (const auto given = input.member(*name++)) read_json(*given, part);
  };
  std::apply([&](auto... each) { (read(event.*each), ...); }, key_members<E>());
  return detail::key_parts_of(event);
}

template <class E, class... Fs>
json_type key_type_in(Fs E::*... each) {
  return {json_type::kind::object,
          {json_member{name_of_member(each), &json_type_of<Fs, false>}...}};
}

/// The event's other fields need no JSON form.
template <class E>
route_key route_key_of() {
  if constexpr (!keyed_event<E>) return {};
  else
    return {std::apply([](auto... each) { return std::vector{name_of_member(each)...}; },
                       key_members<E>()),
            &key_parts_in<E>, [] {
              return std::apply([](auto... each) { return key_type_in(each...); },
                                key_members<E>());
            }};
}

void assign_names(std::vector<std::string_view>& to, const std::string_view* first,
                  std::size_t count);

template <class E>
void describe_event(route& into) {
  assign_names(into.fields, json_names<E>.data(), json_names<E>.size());
  if constexpr (has_compound_key<E>) {
    into.key = route_key_of<E>();
  } else if constexpr (keyed_event<E>) {
    const std::string_view key = name_of_member(E::key);
    assign_names(into.key.names, &key, 1);
  }
  into.key.event = &json_type_of<E, true>;
  if constexpr (!std::is_same_v<typename E::reply, http::response>)
    into.output = &json_type_of<typename E::reply, false>;
  if constexpr (names_idempotency_key<E>) into.idempotency_key = name_of_member(E::idempotency_key);
}

/// Rejects a key or an idempotency key that the receiver would refuse, to name its field.
void check_key_sizes(const route_key& key, std::string_view idempotency_key,
                     const json_value& input);
/// The whole key, which `input` must have. Without fields it is that of a singleton.
std::string key_in_input(const route_key& key, const json_value& input);

/// All requests without an idempotency key would share the field's initial value, unless its
/// initialiser generates a new one each time.
template <class E>
void clear_missing_key(const route& of, const json_value& input, E& event) {
  auto& key = event.*E::idempotency_key;
  if (input.member(of.idempotency_key) || key != E{}.*E::idempotency_key) return;
  if constexpr (std::is_integral_v<std::remove_reference_t<decltype(key)>>)
    input.reject_member(of.idempotency_key, of.has_signed_body()
                                                ? "is missing"
                                                : "is missing; send the header Idempotency-Key");
  else key = std::remove_reference_t<decltype(key)>{};
}

template <class E>
void ask_for_route(const route& self, cell& asker, E event, route_call& call) {
  const auto timeout = call.ask_timeout(self.deadline, asker.now());
  asker_with_key<cell> keyed{asker, std::move(call.key)};
  detail_asked::make<E>(keyed, detail_ref::get(self.target), std::move(event), timeout.count())
      .then([call = std::move(call)](result<typename E::reply> reply) mutable {
        if (!reply) return call.fail(reply.error());
        if constexpr (std::is_same_v<typename E::reply, http::response>) {
          call.respond(std::move(*reply));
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
  with_fields(event, self.members_in(input, json_names<E>));
  if constexpr (names_idempotency_key<E>) clear_missing_key(self, input, event);
  check_key_sizes(self.key, self.idempotency_key, input);
  ask_for_route(self, asker, std::move(event), call);
}

template <class E>
std::string json_text_of(const void* event) {
  std::string json;
  write_json(json, *static_cast<const E*>(event));
  return json;
}

}  // namespace coppice::detail
