// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include <coppice/actors/detail/fields.hpp>
#include <coppice/actors/detail/type_id.hpp>
#include <tuple>

/// What an event is: a plain aggregate, no macro, no base class.
///
///     struct reserved { std::string sku; int left; };
///     struct reserve  { std::string sku; int quantity; using reply = reserved; };   // a request
///
/// An event that names its `reply` is a request. What leaves the process declares its name:
/// `static constexpr std::string_view name = "shop.reserve";`.
namespace coppice {

namespace detail {
struct wire_type;

/// Public as `coppice::priority`; see priority.hpp.
enum class priority_level : std::uint8_t { optional, normal, critical };
/// The priority of the runtime's own requests.
inline constexpr priority_level never_shed{3};
}  // namespace detail

/// What the runtime knows of an event type. Each binary may have its own constant for it.
struct event_type {
  std::string_view type_name;  ///< for people; compilers spell it differently
  std::string_view wire_name;  ///< the declared name, or empty: the event stays in the process
  bool request;                ///< it has a reply
  const detail::wire_type* wire = nullptr;  ///< how it travels; null: it has no name
  bool idempotent = false;  ///< to handle it twice does no harm: it says so
  detail::priority_level priority = detail::priority_level::normal;
  const detail::type_id* id = nullptr;
  bool has_identifying_fields = false;  ///< see payload_hash.hpp
};

/// An event that may be handled while another turn of the same actor waits:
/// `class stock : public coppice::actor<reserve, coppice::interleaved<peek>>`.
template <class E>
struct interleaved {
  using event = E;
};

namespace detail {

/// What to do about an event that cannot leave the process because it has no name, in a sentence.
std::string unnamed(const event_type& event);

/// g++ omits the function's own namespace from the name, so this one contains no types.
namespace spelling {
template <class E>
constexpr std::string_view pretty_name() {
  const std::string_view whole = __PRETTY_FUNCTION__;
  const auto from = whole.find("E = ") + 4;
  return whole.substr(from, whole.find_first_of(";]", from) - from);
}
}  // namespace spelling
using spelling::pretty_name;
static_assert(
    pretty_name<int>() == "int",
    "coppice: the names of types and fields are unreadable: remove -fno-pretty-templates");

template <class E>
concept request_event = requires { typename E::reply; };

template <class E>
struct reply_to {
  static_assert(request_event<E>,
                "coppice: only a request can be asked: give the event a `using reply = ...;`");
  struct type {};
};
template <request_event E>
struct reply_to<E> {
  using type = typename E::reply;
};
template <class E>
using reply_of = typename reply_to<E>::type;

/// Refuses what is not an event, in our own words, before anything else is instantiated.
template <class E>
consteval bool checked_event() {
  static_assert(std::is_class_v<E> && std::is_same_v<E, std::remove_cvref_t<E>>,
                "coppice: an event is a struct of its own, not a built-in type or a reference: "
                "wrap the value in a struct that says what it means");
  static_assert(!std::is_polymorphic_v<E>,
                "coppice: an event has no virtual functions: it is data, not an object");
  static_assert(std::is_aggregate_v<E>,
                "coppice: an event is a plain aggregate: no constructors, no private members");
  static_assert(!has_base<E>,
                "coppice: an event has no base class: put the common fields into a member");
  static_assert(std::is_move_constructible_v<E> && std::is_nothrow_destructible_v<E>,
                "coppice: an event must be movable, and its destructor must not throw: hold a "
                "field such as a mutex or an atomic in a std::shared_ptr");
  if constexpr (std::is_aggregate_v<E> && !has_base<E> && !std::is_polymorphic_v<E>) {
    using fields = std::make_index_sequence<field_count<E>>;
    if constexpr (field_count<E> > max_counted_fields)
      static_assert(!takes_values<E, field_count<E>>,
                    "coppice: an event has no C array, and at most 200 fields: use std::array");
    else if constexpr (!no_arrays<E>(fields{}))
      static_assert(no_arrays<E>(fields{}), "coppice: an event has no C array: use std::array");
    else if constexpr (field_count<E> <= max_fields)
      static_assert(no_pointers(field_types<E>{}),
                    "coppice: an event holds no pointers: the receiver may run after the pointee "
                    "is gone; send a value, a shared_ptr or a ref");
  }
  if constexpr (request_event<E>) {
    static_assert(std::is_class_v<typename E::reply>,
                  "coppice: a reply is a struct of its own; use an empty struct to confirm");
    static_assert(std::is_move_constructible_v<typename E::reply> &&
                      std::is_nothrow_destructible_v<typename E::reply>,
                  "coppice: a reply must be movable, and its destructor must not throw");
  }
  return true;
}

template <class E>
constexpr std::string_view wire_name() {
  if constexpr (requires {
                  { *&E::name } -> std::convertible_to<std::string_view>;
                })
    return E::name;
  else return {};
}

/// A one-way event that each copy of a group gets says `static constexpr bool to_all = true;`.
template <class E>
consteval bool goes_to_all() {
  if constexpr (requires {
                  { *&E::to_all } -> std::convertible_to<bool>;
                })
    return E::to_all;
  else return false;
}

/// A request that may be handled twice says `static constexpr bool idempotent = true;`. When the
/// node is lost that had it in hand, a group sends it to another one.
template <class E>
consteval bool is_idempotent() {
  if constexpr (requires {
                  { *&E::idempotent } -> std::convertible_to<bool>;
                })
    return E::idempotent;
  else return false;
}

template <class E>
consteval priority_level priority_of() {
  if constexpr (requires {
                  { *&E::priority } -> std::same_as<const priority_level&>;
                })
    return E::priority;
  else return priority_level::normal;
}

template <class M>
struct member;
template <class E, class K>
struct member<K E::*> {
  using type = K;
};
template <class Key>
inline constexpr bool is_member_tuple = false;
template <class... Es, class... Ks>
inline constexpr bool is_member_tuple<const std::tuple<Ks Es::*...>*> = sizeof...(Ks) > 0;
/// `static constexpr auto key = std::tuple{&visit::site, &visit::page};`
template <class E>
concept has_compound_key = is_member_tuple<decltype(&E::key)>;
/// An event that names one of its fields its key: `static constexpr auto key = &visit::page;`. A
/// field that is called `key` is none.
template <class E>
concept keyed_event =
    has_compound_key<E> || requires { typename member<std::remove_cv_t<decltype(E::key)>>::type; };

/// Defined in detail/event_codec.hpp. The library compiles the records of its own events once, and
/// declares them `extern template`.
template <class E>
struct wire_record {
  static const wire_type value;
};
template <class E>
constexpr const wire_type* wire_type_of() {
  if constexpr (wire_name<E>().empty()) return nullptr;
  else return &wire_record<E>::value;
}

/// Hidden, because the loader would merge it even between unrelated copies of the library.
template <class T>
[[gnu::visibility("hidden")]] inline constexpr type_id type_id_of =
    identify_type<T>(pretty_name<T>(), {});

template <class E>
constexpr type_id identify_event() {
  type_id id = identify_type<E>(pretty_name<E>(), wire_name<E>());
  // The receiver builds the reply in the sender's envelope.
  if constexpr (requires { sizeof(typename E::reply); })
    id.hash += static_cast<std::uint32_t>(sizeof(typename E::reply));
  return id;
}

template <class E>
concept names_identifying_fields = pretty_name<E>().starts_with("coppice::") &&
                                   requires(const E& event) { identifying_fields(event); };

template <class E>
struct event_type_holder {
  static_assert(checked_event<E>());
  static constexpr type_id id = identify_event<E>();
  static constexpr event_type value{id.name,
                                    wire_name<E>(),
                                    request_event<E>,
                                    wire_type_of<E>(),
                                    is_idempotent<E>(),
                                    priority_of<E>(),
                                    &id,
                                    names_identifying_fields<E>};
};
template <class E>
inline constexpr const event_type& event_type_of = event_type_holder<E>::value;

/// `x` may be null.
inline bool is_same_event(const event_type* x, const event_type& other) noexcept {
  return x && is_same_type(*x->id, *other.id);
}

template <class E>
struct bare {
  using type = E;
  static constexpr bool interleaved = false;
};
template <class E>
struct bare<interleaved<E>> {
  using type = E;
  static constexpr bool interleaved = true;
};
template <class E>
using bare_t = typename bare<E>::type;

template <class E, class... Es>
inline constexpr bool one_of = (std::is_same_v<E, Es> || ...);

}  // namespace detail
}  // namespace coppice
