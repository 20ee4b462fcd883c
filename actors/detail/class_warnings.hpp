// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include <coppice/actors/event.hpp>
#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/task.hpp>

/// Likely mistakes in an actor class: hooks that are never called, and events with views. They are
/// found at compile time but reported in the log, because a correct program can look the same and
/// has to compile with -Werror. A class without findings runs none of this code.
namespace coppice::detail {

class cell;

enum class class_warning : std::uint8_t { ignored_started, ignored_stopping, view_in_event };

/// Logs a warning about the actor class or event `type`, once in the system of `here`.
void warn_once(const cell& here, class_warning what, std::string_view type);

template <class T>
concept library_type = pretty_name<T>().starts_with("coppice::");

template <class R>
concept hook_result = one_of<R, void, task<>>;

struct hook_names {
  int started, stopping;
};
/// A hook's name is ambiguous in this class if `T` has a member of that name, even a private one.
template <class T>
struct with_hook_names : T, hook_names {};

/// Deriving from a class is a hard error if its virtual destructor is final.
template <class T>
concept derivable = !std::is_final_v<T> && !std::has_virtual_destructor_v<T>;

// A member that is visible, and evidently no hook, is accepted. The type of an inaccessible member
// cannot be inspected, so such a member is always reported.

template <class T>
consteval bool has_ignored_started() {
  if constexpr (
      requires(T& o) { o.started(); } || requires { &T::started; } ||
      requires { typename T::started; } || requires { T::started; } || !derivable<T>)
    return false;
  else return !requires { &with_hook_names<T>::started; };
}

template <class T, class... As>
concept has_stopping_hook = requires(T& o) {
  { o.stopping(std::declval<As>()...) } -> hook_result;
};

/// For a class whose `stopping` cannot be called with a `const exit_reason&`.
template <class T>
consteval bool has_ignored_stopping() {
  if constexpr (has_stopping_hook<T> || has_stopping_hook<T, exit_reason&> ||
                has_stopping_hook<T, exit_reason>)
    return true;
  else if constexpr (
      requires { &T::stopping; } || requires { typename T::stopping; } ||
      requires { T::stopping; } || !derivable<T>)
    return false;
  else return !requires { &with_hook_names<T>::stopping; };
}

template <class T>
inline constexpr bool holds_view = false;
template <class Char, class Traits>
inline constexpr bool holds_view<std::basic_string_view<Char, Traits>> = true;
template <class T, std::size_t Size>
inline constexpr bool holds_view<std::span<T, Size>> = true;
template <class T>
inline constexpr bool holds_view<std::optional<T>> = holds_view<T>;
template <class T, class Allocator>
inline constexpr bool holds_view<std::vector<T, Allocator>> = holds_view<T>;
template <class T, std::size_t Size>
inline constexpr bool holds_view<std::array<T, Size>> = holds_view<T>;
template <class... Fs>
inline constexpr bool holds_view<types<Fs...>> = (holds_view<std::remove_cv_t<Fs>> || ...);

/// Inspects only the events that `checked_event` decomposes too, so it causes no compile error.
template <class E>
concept event_with_view =
    std::is_aggregate_v<E> && !has_base<E> && (field_count<E> <= max_fields) &&
    (no_arrays<E>(std::make_index_sequence<field_count<E>>{})) && holds_view<field_types<E>> &&
    !library_type<E>;

template <class... Es>
struct view_warnings {
  static constexpr bool any = (event_with_view<bare_t<Es>> || ...);

  static void write([[maybe_unused]] const cell& here) { (write_for<bare_t<Es>>(here), ...); }

  template <class E>
  static void write_for([[maybe_unused]] const cell& here) {
    if constexpr (event_with_view<E>)
      warn_once(here, class_warning::view_in_event, event_type_of<E>.type_name);
  }
};

template <class T>
concept ignores_started = !library_type<T> && (has_ignored_started<T>());
template <class T>
concept ignores_stopping =
    !library_type<T> && !has_stopping_hook<T, const exit_reason&> && (has_ignored_stopping<T>());
template <class T>
concept receives_views = T::template events<view_warnings>::any;
template <class T>
concept has_class_warnings = ignores_started<T> || ignores_stopping<T> || receives_views<T>;

/// Called when an actor of class `T` starts.
template <class T>
void log_class_warnings([[maybe_unused]] const cell& here) {
  if constexpr (ignores_started<T>)
    warn_once(here, class_warning::ignored_started, type_id_of<T>.name);
  if constexpr (ignores_stopping<T>)
    warn_once(here, class_warning::ignored_stopping, type_id_of<T>.name);
  if constexpr (receives_views<T>) T::template events<view_warnings>::write(here);
}

}  // namespace coppice::detail
