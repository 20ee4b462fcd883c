// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

/// What every fallible call of Coppice returns: `result<T>`, a value or an `error`.
///
///     coppice::result<reserved> left = ...;
///     if (!left) log(left.error().message());
///
/// An `error` is a code, and a chain of causes from what was seen here to the root of it.
namespace coppice {

/// How an ask, an offer or an administrative call can fail.
///
/// The runtime uses the codes up to `moved`, `limit`, `later` and `quarantined` for an event that
/// was **not executed**. A handler may pass such a code on, so ask `error::not_executed` first.
/// From `crashed` on the outcome is unknown, except `failed`, which is the handler's own answer.
///
/// The numbers travel between nodes: none ever changes, and a new code stands at the end.
enum class errc : std::uint8_t {
  overloaded = 1,  ///< the mailbox was full, or the event was evicted to make room
  restarting = 2,  ///< refused or dropped because the actor or its group is being restarted
  stopped = 3,  ///< the child is not running; its supervisor may start it again
  gone = 4,  ///< the address has ended permanently
  expired = 5,  ///< the deadline had passed before the event was handled
  cycle = 6,  ///< the target waits, directly or not, for the one who asks
  unknown_event = 7,  ///< the target does not accept this event
  denied = 8,  ///< the caller may not address this actor with this event
  parked = 9,  ///< the supervisor has parked the child
  unreachable = 10,  ///< the actor's node cannot be reached; nothing was sent there
  moved = 11,  ///< the actor lives on another node now
  crashed = 12,  ///< the actor crashed, or was killed, with the event in hand
  timeout = 13,  ///< no answer within the caller's deadline
  disconnected = 14,  ///< the connection to the actor's node was lost
  unanswered = 15,  ///< the handler gave up its reply slot without answering
  failed = 16,  ///< the handler returned an error
  invalid = 17,  ///< the call itself was wrong; the text says what to change
  limit = 18,  ///< a bound was reached: too many pending asks, timers, watches, children
  not_found = 19,  ///< a supervisor: there is no such child
  running = 20,  ///< a supervisor: not while the child runs
  already_present = 21,  ///< a supervisor: the id is taken by a child that does not run
  already_started = 22,  ///< a supervisor: the id is taken by a child that runs
  simple_one_for_one = 23,  ///< a supervisor: not of a dynamic one
  later = 24,  ///< the handler has done nothing, and asks to be asked again
  quarantined = 25,  ///< refused, because such a message has crashed a process or blocks a replica
};
/// The code with the largest number: a larger one comes from a newer build.
inline constexpr errc last_errc = errc::quarantined;

/// The code's name as it stands in logs, e.g. `overloaded`.
std::string_view name(errc code) noexcept;

struct cause;
using cause_ptr = std::shared_ptr<const cause>;

/// One link of a chain of causes. Immutable and shared: copying a chain copies one pointer.
struct cause {
  std::string what;  ///< a sentence: what happened
  std::string where;  ///< path of the actor it happened to; empty if none
  std::uint32_t incarnation = 0;  ///< which incarnation of it; 0 if none
  cause_ptr because;  ///< the link nearer to the root; null at the root
  std::uint8_t kind = 0;  ///< a `failure_kind`; see failure_kind.hpp
};

/// A chain may not grow without end; links past this depth are left out at the near side.
inline constexpr int max_cause_depth = 16;

/// Puts a link in front of `because`. Never fails; past `max_cause_depth` it returns `because`.
cause_ptr make_cause(std::string what, std::string where = {}, std::uint32_t incarnation = 0,
                     cause_ptr because = nullptr);

/// The whole chain in one line, the near end first: `a (at /x#2), because b (at /x/y#7)`.
std::string to_string(const cause_ptr& chain);

namespace detail {
/// What an error knows about the execution of its request, beyond what its code says.
enum class execution : std::uint8_t {
  by_code,
  possible,  ///< a handler has run, or may have
  refused,  ///< a handler of the runtime returns it, and has done nothing
  declined  ///< the same, and the request itself is the cause, so a retry is no use
};
struct error_access;
}  // namespace detail

/// A code and the chain of causes behind it. Cheap to copy.
class [[nodiscard]] error {
 public:
  explicit error(errc code, cause_ptr why = nullptr) noexcept : code_(code), why_(std::move(why)) {}
  error(errc code, std::string what, std::string where = {}, cause_ptr because = nullptr)
      : code_(code), why_(make_cause(std::move(what), std::move(where), 0, std::move(because))) {}

  errc code() const noexcept { return code_; }
  const cause_ptr& why() const noexcept { return why_; }

  /// True if the event was certainly not handled, so that asking again cannot do it twice. Of what
  /// was refused permanently (`invalid`, `not_found`, ...) it is false: asking again is no use.
  /// It is also false of every error that a handler has returned, except `retry_later`.
  bool not_executed() const noexcept {
    if (code_ == errc::later) return true;
    return execution_ != detail::execution::possible &&
           (code_ <= errc::moved || code_ == errc::limit || code_ == errc::quarantined);
  }

  /// One line: the code's name, then the chain.
  std::string message() const;

 private:
  friend struct detail::error_access;

  errc code_;
  detail::execution execution_ = detail::execution::by_code;
  cause_ptr why_;
};

struct detail::error_access {
  static error with(error e, execution known) noexcept {
    e.execution_ = known;
    return e;
  }
  /// For the runtime's own handlers: the caller sees the error as not executed.
  static error refusal(error e) noexcept { return with(std::move(e), execution::refused); }
  static error declined(error e) noexcept { return with(std::move(e), execution::declined); }
  static execution of(const error& e) noexcept { return e.execution_; }
};

/// A handler's way to refuse: `return coppice::fail("no such article");`
inline error fail(std::string what) { return error{errc::failed, std::move(what)}; }

/// A handler's reply that it has done nothing and wants the request again later. A guard retries
/// the request. A queue delivers the message again, and does not count the attempt. The text
/// is logged; see docs/concepts/monitoring.md#failed-work.
///
///     return coppice::retry_later("the bank is closed");
inline error retry_later(std::string why) { return error{errc::later, std::move(why)}; }

/// Thrown by `result::value()` on an error; inside a handler that is a crash with its cause.
class bad_result : public std::exception {
 public:
  explicit bad_result(coppice::error e) : error_(std::move(e)), text_(error_.message()) {}
  const char* what() const noexcept override { return text_.c_str(); }
  const coppice::error& error() const noexcept { return error_; }

 private:
  coppice::error error_;
  std::string text_;
};

namespace detail {
[[noreturn]] void throw_bad_result(const error& e);
/// Throws `std::bad_variant_access`.
[[noreturn]] void throw_no_error();
}  // namespace detail

/// A value or an error. Asking a result that holds the other one is a throw (`value`) or an
/// assertion (`error`).
template <class T>
class [[nodiscard]] result {
 public:
  using value_type = T;

  result(T value) : value_(std::move(value)), has_value_(true) {}
  result(coppice::error e) : error_(std::move(e)), has_value_(false) {}

  // Written out because a std::variant takes about a hundred instantiations for each `T`.
  result(const result& other) noexcept(std::is_nothrow_copy_constructible_v<T>)
    requires std::is_copy_constructible_v<T>
      : has_value_(other.has_value_) {
    if (has_value_) ::new (place()) T(other.value_);
    else ::new (place()) coppice::error(other.error_);
  }
  result(result&& other) noexcept(std::is_nothrow_move_constructible_v<T>)
      : has_value_(other.has_value_) {
    if (has_value_) ::new (place()) T(std::move(other.value_));
    else ::new (place()) coppice::error(std::move(other.error_));
  }
  result& operator=(const result& other)
    requires(std::is_copy_constructible_v<T> && std::is_copy_assignable_v<T>)
  {
    if (other.has_value_) assign_value(other.value_);
    else assign_error(other.error_);
    return *this;
  }
  result& operator=(result&& other) noexcept(
      std::is_nothrow_move_constructible_v<T>&& std::is_nothrow_move_assignable_v<T>)
    requires std::is_move_assignable_v<T>
  {
    if (other.has_value_) assign_value(std::move(other.value_));
    else assign_error(std::move(other.error_));
    return *this;
  }
  ~result() {
    if (has_value_) value_.~T();
    else error_.~error();
  }

  bool has_value() const noexcept { return has_value_; }
  explicit operator bool() const noexcept { return has_value_; }

  T& value() & {
    if (!has_value_) detail::throw_bad_result(error_);
    return value_;
  }
  const T& value() const& {
    if (!has_value_) detail::throw_bad_result(error_);
    return value_;
  }
  T&& value() && { return std::move(value()); }

  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  template <class U>
  T value_or(U&& other) const& {
    return has_value_ ? value_ : static_cast<T>(std::forward<U>(other));
  }

  /// Only if `!has_value()`.
  const coppice::error& error() const {
    if (has_value_) detail::throw_no_error();
    return error_;
  }

 private:
  void* place() noexcept { return &error_; }

  template <class U>
  void assign_value(U&& given) {
    if (has_value_) {
      value_ = std::forward<U>(given);
      return;
    }
    coppice::error former = std::move(error_);
    error_.~error();
    try {
      ::new (place()) T(std::forward<U>(given));
    } catch (...) {
      ::new (place()) coppice::error(std::move(former));
      throw;
    }
    has_value_ = true;
  }
  void assign_error(coppice::error given) noexcept {
    if (has_value_) value_.~T();
    else error_.~error();
    ::new (place()) coppice::error(std::move(given));
    has_value_ = false;
  }

  union {
    T value_;
    coppice::error error_;
  };
  bool has_value_;
};

/// Success without a value, or an error.
template <>
class [[nodiscard]] result<void> {
 public:
  using value_type = void;

  result() noexcept = default;
  result(coppice::error e) : error_(std::move(e)), has_value_(false) {}

  bool has_value() const noexcept { return has_value_; }
  explicit operator bool() const noexcept { return has_value_; }
  void value() const {
    if (!has_value_) detail::throw_bad_result(error_);
  }
  const coppice::error& error() const {
    if (has_value_) detail::throw_no_error();
    return error_;
  }

 private:
  coppice::error error_{errc::failed};  ///< unused if there is a value
  bool has_value_ = true;
};

}  // namespace coppice
