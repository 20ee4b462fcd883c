// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/portable_integer.hpp>
#include <coppice/runtime/durable/detail/index_spec.hpp>
#include <coppice/runtime/durable/detail/ordered_bytes.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/runtime/http/detail/json_type.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace coppice {

namespace detail {
struct index_access;
}

/// The value of an indexed field: a bool, number, enum, string, duration or time, or an optional
/// one. `std::nullopt` sorts first, and is in no range. A route spells it `null`, except for
/// strings.
class index_value {
 public:
  /// No value, as for a missing bound.
  index_value() = default;
  index_value(std::nullopt_t) : bytes_("0") {}
  template <std::convertible_to<std::string_view> Text>
  index_value(const Text& x) : bytes_(detail::ordered_text(x)) {}
  template <std::integral T>
  index_value(T x)
      : bytes_(std::same_as<T, bool> ? (x ? "b1" : "b0") : detail::ordered_integer(x)) {}
  template <std::floating_point T>
  index_value(T x) : bytes_(detail::ordered_real(static_cast<double>(x))) {}
  template <class T>
    requires std::is_enum_v<T>
  index_value(T x) : index_value(detail::portable_number(x)) {}
  template <std::integral Count, class Unit>
  index_value(std::chrono::duration<Count, Unit> x) : bytes_("d") {
    // Both parts have the sign of `x`, so they sort as it does.
    constexpr std::int64_t most = Unit::den == 1 ? INT64_MAX / Unit::num : INT64_MAX;
    const std::chrono::duration<std::int64_t, Unit> wide{
        std::clamp(static_cast<std::int64_t>(x.count()), -most, most)};
    const std::chrono::seconds one{1};
    bytes_ += detail::ordered_integer(wide / one);
    bytes_ += detail::ordered_integer(wide % one / std::chrono::nanoseconds{1});
  }
  template <class Duration>
  index_value(std::chrono::sys_time<Duration> x) : index_value(x.time_since_epoch()) {
    bytes_.front() = 't';
  }
  template <class T>
  index_value(const std::optional<T>& x)
      : index_value(x ? index_value{*x} : index_value{std::nullopt}) {}

 private:
  friend struct detail::index_access;
  std::string bytes_;
};

/// A request to an index for one page of keys, ordered by the index's fields and then by key.
/// Fails with `later` while the index is incomplete, and with `invalid` if a value does not fit
/// its field.
struct find_keys {
  static constexpr bool idempotent = true;
  static constexpr std::uint32_t max_limit = 1'000;
  std::vector<index_value> equal{};  ///< the leading fields
  index_value from{}, to{};  ///< the next field is at least `from`, and less than `to`
  std::string after{};  ///< `next` of the previous page
  std::uint32_t limit = 100;  ///< 1 to 1,000
  using reply = key_page;
};

/// The reply to `count_keys`.
struct key_count {
  std::uint32_t count = 0;
  bool has_more = false;  ///< the count has stopped at the limit
};

/// A request to an index for the number of keys that `find_keys` would find.
struct count_keys {
  static constexpr bool idempotent = true;
  static constexpr std::uint32_t max_limit = 1'000'000;
  std::vector<index_value> equal{};
  index_value from{}, to{};
  std::uint32_t limit = 10'000;  ///< 1 to 1,000,000
  using reply = key_count;
};

namespace detail {

/// A `key_page` with the state of each key, as JSON.
struct state_page {
  std::vector<std::string> keys{};
  std::string next{};
  std::vector<std::string> states{};
};

/// From a route to an index whose state has a JSON form.
struct find_states {
  static constexpr bool idempotent = true;
  find_keys query;
  using reply = state_page;
};

struct index_access {
  static const std::string& bytes_of(const index_value& x) noexcept { return x.bytes_; }
  static index_value from_bytes(std::string bytes) {
    index_value x;
    x.bytes_ = std::move(bytes);
    return x;
  }
};

struct index_address : ref<find_keys, count_keys> {
  std::vector<index_field> fields{};
  json_type_source state_json = nullptr;  ///< null: the state has no JSON form
};

/// Throws `bad_result` if the arguments do not fit together.
index_address add_index(children& to, const index_options& options, const ref<>& group,
                        index_spec spec);

template <class F>
void describe_index_field(index_field& into) {
  constexpr wire_kind kind = kind_of<F>();
  if constexpr (kind == wire_kind::optional) {
    into.is_optional = true;
    describe_index_field<typename F::value_type>(into);
  } else if constexpr (named_enum<F>) {
    into.enum_type = &json_type_of<F, false>;
  } else if constexpr (kind == wire_kind::duration) {
    into.is = index_field::kind::duration;
    into.from_count = [](std::int64_t n) {
      return index_access::bytes_of(std::chrono::duration<std::int64_t, typename F::period>{n});
    };
  } else {
    static_assert(
        std::is_constructible_v<index_value, F>,
        "coppice: an indexed field must be a bool, number, enum, std::string, duration or "
        "time, or an optional one");
    if (kind == wire_kind::boolean) into.is = index_field::kind::boolean;
    if (kind == wire_kind::text) into.is = index_field::kind::text;
    if (kind == wire_kind::time) into.is = index_field::kind::time;
    if (kind == wire_kind::real) into.is = index_field::kind::real;
    if (std::same_as<F, float>) into.is = index_field::kind::single;
  }
}

template <class State, class... Es>
State state_in_actor(const durable<State, Es...>*);

template <class T, auto... Fields>
struct index_builder {
  static_assert(sizeof...(Fields) >= 1 && sizeof...(Fields) <= 4,
                "coppice: an index has one to four fields, such as &state::region");
  using state = decltype(detail::state_in_actor(static_cast<const T*>(nullptr)));

  static index_address add(children& to, const index_options& options, const ref<>& group) {
    const auto initial = std::make_unique<state>();
    index_spec spec{&schema_of<state>(),      1,          {field_at_member(*initial, Fields)...},
                    values_in(initial.get()), &values_in, &decode_values};
    if constexpr (versioned_type<state>) spec.version = state::schema_version;
    if constexpr (has_json_form<state>()) spec.state_json = &json_type_of<state, false>;
    return add_index(to, options, group, std::move(spec));
  }
  template <class F>
  static index_field field_at_member(const state& in, F state::*which) {
    static constexpr auto names = []<std::size_t... Index>(std::index_sequence<Index...>) {
      return std::array{field_name_of<Index, state>...};
    }(std::make_index_sequence<field_count<state>>{});
    const std::size_t position = with_fields(in, position_of_field<F>{&(in.*which)});
    index_field field{names[position], position};
    describe_index_field<F>(field);
    return field;
  }
  static std::string values_in(const void* x) {
    std::string all;
    ((all += index_access::bytes_of(static_cast<const state*>(x)->*Fields)), ...);
    return all;
  }
  static bool decode_values(void* into, reader& from) {
    const auto decoded = std::make_unique<state>();
    if (!detail::decode(from, *decoded)) return false;
    indexed_state& found = *static_cast<indexed_state*>(into);
    found.values = values_in(decoded.get());
    if constexpr (has_json_form<state>())
      if (found.json) detail::write_json(found.json->erase(), *decoded);
    return true;
  }
};

}  // namespace detail

/// The address of an index, which finds the keys of a durable group by fields of their state. See
/// docs/concepts/collections.md.
///
///     coppice::index_ref lockers =
///         top.index<twin, &twin_state::region, &twin_state::online>("by-region", twins);
///     api.get("/lockers", lockers);
///     ...
///     auto asked = ask(lockers, coppice::find_keys{.equal = {"north", false}}, 1s);
///
/// `children::index` returns it. It is a `ref<find_keys, count_keys>` that can be a route's
/// target.
using index_ref = detail::index_address;

}  // namespace coppice
