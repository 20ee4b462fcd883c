// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/encodable.hpp>
#include <coppice/actors/detail/version_marks.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>

/// The codec of a struct with a `previous_version`; see docs/concepts/migrations.md.
namespace coppice::detail {

template <class T>
concept has_schema_version = requires {
  requires std::integral<std::remove_pointer_t<decltype(&T::schema_version)>>;
  typename std::bool_constant<(T::schema_version > 1)>;
};
/// A `schema_version` alone may be the type's own.
template <class T>
concept versioned_type = requires { typename T::previous_version; } && has_schema_version<T>;
template <class T>
concept has_previous_type = versioned_type<T> && !std::is_void_v<typename T::previous_version>;
template <class T>
concept has_downgrade = has_previous_type<T> && requires(const T& x) {
  { T::downgrade(x) } -> std::same_as<typename T::previous_version>;
};

template <class T>
consteval std::uint32_t version_of_type() {
  if constexpr (versioned_type<T>) return static_cast<std::uint32_t>(T::schema_version);
  else return 1;
}

template <class Wanted, class T, class... Outer>
consteval bool holds_type();
template <class Wanted, class... Outer, class... Parts>
consteval bool any_is_or_holds(types<Parts...>) {
  return ((std::is_same_v<Wanted, Parts> || holds_type<Wanted, Parts, Outer...>()) || ...);
}
template <class Wanted, class T, class... Outer>
consteval bool holds_type() {
  if constexpr ((std::is_same_v<T, Outer> || ...)) {
    return false;
  } else {
    if constexpr (has_previous_type<T>)
      if (any_is_or_holds<Wanted, T, Outer...>(types<typename T::previous_version>{})) return true;
    return any_is_or_holds<Wanted, T, Outer...>(typename parts<T>::type{});
  }
}

template <class T, class... Outer>
consteval bool holds_versions();
template <class... Outer, class... Parts>
consteval bool any_holds_versions(types<Parts...>) {
  return (holds_versions<Parts, Outer...>() || ...);
}
template <class T, class... Outer>
consteval bool holds_versions() {
  if constexpr ((std::is_same_v<T, Outer> || ...)) return false;
  else return versioned_type<T> || any_holds_versions<T, Outer...>(typename parts<T>::type{});
}
template <class Key>
consteval bool checked_container_key() {
  static_assert(!holds_versions<Key>(),
                "coppice: a map's key or a set's element cannot have a `previous_version`, because "
                "two could be converted to one: give the version to a struct around the container");
  return true;
}

template <class T>
consteval bool checked_versions() {
  static_assert(T::schema_version >= 2 && static_cast<std::uint64_t>(T::schema_version) >> 31 == 0,
                "coppice: the `schema_version` of a type with a `previous_version` is from 2 to "
                "2147483647");
  if constexpr (has_previous_type<T>) {
    using previous = typename T::previous_version;
    static_assert(kind_of<previous>() == wire_kind::aggregate && checked_to_travel<previous>(),
                  "coppice: `previous_version` is the earlier struct, or void once it is deleted");
    static_assert(version_of_type<previous>() < version_of_type<T>(),
                  "coppice: `schema_version` must be greater than that of `previous_version`");
    static_assert(
        requires(const previous& x) {
          { T::upgrade(x) } -> std::same_as<T>;
        },
        "coppice: a type with a `previous_version` needs `static T upgrade(const "
        "previous_version&)`");
    static_assert(
        has_downgrade<T> || !requires { &T::downgrade; },
        "coppice: `downgrade` must be `static previous_version downgrade(const T&)`");
    static_assert(versioned_type<previous> || field_count<previous> > 0,
                  "coppice: a struct without fields needs no migration: just append the new ones");
    if constexpr (versioned_type<previous>) checked_versions<previous>();
  }
  static_assert(!holds_type<T, T>(),
                "coppice: a type with a `previous_version` cannot contain itself: give the version "
                "to a struct around it");
  return true;
}

/// `Plain<T>` writes and reads the fields of `T`, regardless of versions.
template <template <class> class Plain, class T>
struct version_chain {
  static constexpr std::uint32_t version = version_of_type<T>();

  /// `later`: the number of elements that will follow in the array.
  static std::byte* put(writer& w, std::byte* at, const T& x, unsigned level, std::size_t later) {
    if constexpr (!versioned_type<T>) {
      return Plain<T>::put_fields(w, w.array(at, field_count<T> + later), x, level);
    } else {
      const std::size_t start = w.written(at).size();
      std::size_t hashed = 0;
      if constexpr (has_downgrade<T>) {
        using previous = typename T::previous_version;
        if (const auto old = downgraded(w, x)) {
          at = version_chain<Plain, previous>::put(w, at, *old, level, later + 2);
          if constexpr (!versioned_type<previous>) hashed = field_count<previous>;
        }
      } else {
        at = w.array(at, later + 2);
      }
      return Plain<T>::put(w, put_version_mark(w, at, version, start, hashed), x, level + 1);
    }
  }

  /// Reads all `count` elements of the array, and decodes the newest form that this build knows.
  static bool get(reader& r, T& x, const form_layout& layout, std::size_t count) {
    if constexpr (!versioned_type<T>) {
      if (layout.first_fields == 0 && count > 0) return r.fail(unknown);
      return Plain<T>::get_fields(r, x, layout.first_fields) &&
             skip(r, count - layout.first_fields);
    } else {
      if (const std::size_t at = layout.index_of(version); at != 0 && !layout.is_outdated)
        return skip(r, at) && Plain<T>::get(r, x) && skip(r, count - at - 1);
      if constexpr (has_previous_type<T>) {
        using previous = typename T::previous_version;
        const auto old = std::make_unique<previous>();
        if (!version_chain<Plain, previous>::get(r, *old, layout, count)) return false;
        try {
          x = T::upgrade(*old);
        } catch (...) {
          return r.fail(conversion_failure("upgrade", version));
        }
        return true;
      } else {
        return r.fail(unknown);
      }
    }
  }

  /// Calls `f` with the type and the mark (0: none) of each version that is written or, with
  /// `readable`, that can be read. The oldest comes first.
  template <class F>
  static void for_each(bool readable, const F& f) {
    if constexpr (has_previous_type<T>)
      if (readable || has_downgrade<T>)
        version_chain<Plain, typename T::previous_version>::for_each(readable, f);
    f(std::type_identity<T>{}, readable || versioned_type<T> ? version : 0);
  }

 private:
  static constexpr const char* unknown = "it has no version that this build knows";

  static bool skip(reader& r, std::size_t count) noexcept {
    while (count > 0 && r.skip()) --count;
    return r.ok();
  }
  static auto downgraded(writer& w, const T& x) {
    using previous = typename T::previous_version;
    try {
      return std::unique_ptr<previous>{new previous(T::downgrade(x))};
    } catch (...) {
      w.fail(conversion_failure("downgrade", version));
      return std::unique_ptr<previous>{};
    }
  }
};

}  // namespace coppice::detail
