// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log_level.hpp>

namespace coppice {

namespace detail {

template <class T>
inline constexpr bool is_duration = false;
template <class Rep, class Period>
inline constexpr bool is_duration<std::chrono::duration<Rep, Period>> = true;

template <class T>
concept log_text = std::convertible_to<const T&, std::string_view>;

}  // namespace detail

/// A field of a log record: a name, and a value that is a string, a number, a bool, a duration or
/// a `coppice::error`. It refers to both and is valid only during the call. Names consist of
/// letters, digits, `_`, `-` and `.`.
struct log_field {
  /// The type to which every duration is converted.
  using milliseconds = std::chrono::duration<double, std::milli>;
  /// The types in which a field's value is held.
  using value_type = std::variant<std::string_view, bool, std::int64_t, std::uint64_t, float,
                                  double, milliseconds, const error*>;

  template <class T>
  log_field(std::string_view its_name, const T& its_value) noexcept
      : name(its_name), value(of(its_value)) {}

  std::string_view name;
  value_type value;

 private:
  template <class T>
  static value_type of(const T& x) noexcept {
    if constexpr (std::is_same_v<T, bool> || std::is_same_v<T, float>) return x;
    else if constexpr (std::is_same_v<T, char>) return std::string_view{&x, 1};
    else if constexpr (std::floating_point<T>) return static_cast<double>(x);
    else if constexpr (std::signed_integral<T>) return std::int64_t{x};
    else if constexpr (std::unsigned_integral<T>) return std::uint64_t{x};
    else if constexpr (detail::is_duration<T>) return std::chrono::duration_cast<milliseconds>(x);
    else if constexpr (std::is_same_v<T, error>) return &x;
    else if constexpr (std::is_pointer_v<T> && detail::log_text<T>)
      return x ? std::string_view{x} : std::string_view{};
    else {
      static_assert(detail::log_text<T>,
                    "coppice: a log field is a text, a number, a bool, a duration or a "
                    "coppice::error; convert other types to one of these");
      if constexpr (detail::log_text<T>) return static_cast<std::string_view>(x);
      else return false;
    }
  }
};

namespace detail {

/// One call of `log`, for an `observer`, which pays only for what it reads. Valid during the call.
class log_record {
 public:
  log_record(const cell& of, log_level how, std::string_view what,
             std::span<const log_field> with) noexcept
      : level(how), text(what), fields(with), cell_(of) {}

  log_level level;
  std::string_view text;
  std::span<const log_field> fields;
  bool is_from_runtime = true;  ///< not from the program, so a rate limit applies

  std::string path() const { return cell_.path(); }
  /// See label.hpp. Empty: the actor has none.
  std::string label() const;
  std::uint32_t incarnation() const noexcept { return cell_.incarnation(); }
  /// The actor's class.
  std::string_view type() const noexcept { return cell_.type().name; }
  /// 32 hexadecimal digits; empty: the turn is not part of a trace.
  std::string trace_id() const { return current_trace_id(); }

 private:
  const cell& cell_;
};

/// One line, e.g. `warning /shop/printer#2 out of paper left=0`.
std::string to_string(const log_record& r);

/// A record prepared for output: its length is bounded, its names are valid in any format, and its
/// keys are unique.
struct written_record {
  enum class kind : std::uint8_t { text, number, milliseconds };
  struct field {
    std::string name;
    std::string value;
    kind what;

    /// The name including the unit, for formats whose numbers have no unit.
    std::string key() const { return what == kind::milliseconds ? name + "_ms" : name; }
  };
  std::string text;
  std::vector<field> fields;
};
written_record written(const log_record& r);

/// The text followed by the fields, as in `delivered hook=17 took=1.5ms`. A value with spaces,
/// quotes or similar characters is quoted.
std::string to_string(const written_record& r);

inline bool listens(const cell& here, log_level level) noexcept {
  const observer* const watch = here.home().watch;
  return watch && watch->hears(static_cast<std::uint8_t>(level));
}
void log(const cell& here, log_level level, std::string_view text,
         std::span<const log_field> fields, bool is_from_program = false) noexcept;

}  // namespace detail

/// One call of `log`, as an `observer` receives it. It is valid only during the call.
using log_record = detail::log_record;

/// Writes one record to the node's log, with the actor's path and incarnation.
///
///     log(*this, "delivered", {{"hook", h.id}, {"took", now(*this) - begun}});
///     log(*this, coppice::log_level::warning, "the printer is out of paper");
///
/// A call at a disabled level costs only the level check: fields are formatted only for records
/// that are written. Put variable data into fields, not into the message.
///
/// Records go to the `observer` of the actor's system, which in a node is its log. They are
/// discarded if there is no observer or it ignores them. Other threads may call this too, while
/// the actor lives.
inline void log(const actor_base& from, log_level level, std::string_view text,
                std::initializer_list<log_field> fields = {}) noexcept {
  const detail::cell& here = detail::cell_of::get(from);
  if (detail::listens(here, level)) [[unlikely]]
    detail::log(here, level, text, {fields.begin(), fields.size()}, true);
}
/// Writes one record at the level `info`.
inline void log(const actor_base& from, std::string_view text,
                std::initializer_list<log_field> fields = {}) noexcept {
  log(from, log_level::info, text, fields);
}

}  // namespace coppice
