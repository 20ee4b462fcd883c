// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/weight.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <tuple>
#include <type_traits>

/// Identifies a message by its fields, without its idempotency key and its refs. It allocates
/// nothing, because it runs in signal handlers. Hashes are compared only within one build.
namespace coppice::detail {

class payload_hasher {
 public:
  void add(std::uint64_t word) noexcept {
    state_ = (state_ ^ word) * 0x9e3779b97f4a7c15;
    state_ ^= state_ >> 29;
  }
  void add(const void* bytes, std::size_t size) noexcept;
  /// 0: a field cannot be inspected, so different messages cannot be told apart.
  std::uint64_t result() const noexcept { return is_complete ? state_ | 1 : 0; }

  bool is_complete = true;
  int levels_left = 100;

 private:
  std::uint64_t state_ = 1;
};

/// `Travels`: the codec accepts the type. Other types are decomposed only as far as `held_by` does.
template <bool Travels, class T>
void hash_field(payload_hasher& to, const T& x);

template <bool Travels>
struct hash_fields {
  payload_hasher& to;
  const volatile void* skipped = nullptr;

  template <class... Ts>
  void operator()(const Ts&... each) const {
    ((std::addressof(each) == skipped ? void() : hash_field<Travels>(to, each)), ...);
  }
};

template <bool Travels, class T>
void hash_elements(payload_hasher& to, const T& all) {
  std::uint64_t sum = 0, position = 0;
  const auto size = static_cast<std::uint64_t>(all.size());
  to.is_complete = to.is_complete && to.levels_left > 0;
  for (auto each = all.begin(); to.is_complete && position < size && each != all.end(); ++each) {
    payload_hasher element = to;
    --element.levels_left;
    ++position;
    if constexpr (!requires { typename T::key_type; }) element.add(position);
    hash_field<Travels, typename T::value_type>(element, *each);
    sum += element.result();
    to.is_complete = element.is_complete;
  }
  to.add(sum);
}

template <bool Travels, class T>
void hash_field(payload_hasher& to, [[maybe_unused]] const T& x) {
  constexpr wire_kind kind = kind_of_class<T>;
  [[maybe_unused]] const hash_fields<Travels> inside{to};
  if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    to.add(static_cast<std::uint64_t>(x));
  } else if constexpr (std::is_floating_point_v<T>) {
    const auto value = static_cast<double>(x);
    to.add(&value, sizeof value);
  } else if constexpr (kind == wire_kind::text || kind == wire_kind::bytes ||
                       kind == wire_kind::array_of_bytes) {
    to.add(x.data(), x.size());
  } else if constexpr (kind == wire_kind::optional) {
    to.add(x.has_value());
    if (x) inside(*x);
  } else if constexpr (kind == wire_kind::variant) {
    to.add(x.index());
    if (!x.valueless_by_exception()) std::visit(inside, x);
  } else if constexpr (kind == wire_kind::tuple) {
    std::apply(inside, x);
  } else if constexpr (kind == wire_kind::duration) {
    inside(x.count());
  } else if constexpr (kind == wire_kind::time) {
    inside(x.time_since_epoch());
  } else if constexpr (kind == wire_kind::address || std::is_empty_v<T>) {
    // It is no part of the identity.
  } else if constexpr (kind == wire_kind::array || owning_container<T> ||
                       (Travels && !std::is_aggregate_v<T>)) {
    hash_elements<Travels>(to, x);
  } else if constexpr (!Travels && std::is_trivially_destructible_v<T>) {
    if constexpr (std::has_unique_object_representations_v<T> && !std::is_volatile_v<T>)
      to.add(std::addressof(x), sizeof(T));  // NOLINT(bugprone-sizeof-expression): any type
    else to.is_complete = false;
  } else if constexpr (Travels || comes_apart<T>()) {
    with_fields(x, inside);
  } else {
    to.is_complete = false;
  }
}

constexpr bool is_library_type(std::string_view name) noexcept {
  return name.starts_with("coppice::");
}

/// The library's own messages are never quarantined, unless they carry a client's data and say
/// which of their fields count.
template <class E>
concept has_payload_hash = !is_library_type(pretty_name<E>()) || names_identifying_fields<E>;

template <has_payload_hash E>
std::uint64_t payload_hash(const E& event) {
  payload_hasher to;
  hash_fields<!wire_name<E>().empty()> fields{to};
  if constexpr (requires { typename member<std::remove_cv_t<decltype(E::idempotency_key)>>::type; })
    fields.skipped = std::addressof(event.*E::idempotency_key);
  if constexpr (is_library_type(pretty_name<E>())) fields(identifying_fields(event));
  else if constexpr (!wire_name<E>().empty() || comes_apart<E>()) with_fields(event, fields);
  else to.is_complete = std::is_empty_v<E>;
  return to.result();
}

}  // namespace coppice::detail
