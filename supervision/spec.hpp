// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// What a supervisor is told about itself. options.hpp has the options of its children:
///
///     shop.strategy(coppice::one_for_all);
///     shop.add<checkout>({.id = "checkout", .shutdown = 2s, .capacity = 1'000});
namespace coppice {

/// Whether a child that has ended is started again.
enum class restart : std::uint8_t {
  permanent,  ///< always
  transient,  ///< unless its reason is `normal`, `shutdown` or `shutdown(x)`
  temporary,  ///< never: its address ends with it
};
inline constexpr auto permanent = restart::permanent;
inline constexpr auto transient = restart::transient;
inline constexpr auto temporary = restart::temporary;
std::string_view name(restart kind) noexcept;

/// Which children are restarted together with the one that has ended. OTP's names.
enum class strategy : std::uint8_t {
  one_for_one,   ///< none: the others go on undisturbed
  one_for_all,   ///< all: stopped in reverse order, started in order
  rest_for_one,  ///< those that stand behind it, likewise
  /// None; and all children are made from one template, are stopped side by side and end with
  /// their supervisor. Chosen by `children::dynamic`, not by hand.
  simple_one_for_one,
};
inline constexpr auto one_for_one = strategy::one_for_one;
inline constexpr auto one_for_all = strategy::one_for_all;
inline constexpr auto rest_for_one = strategy::rest_for_one;
std::string_view name(strategy how) noexcept;

/// What a child is. Only says what `shutdown` means by default, and how it is counted.
enum class child_kind : std::uint8_t { worker, supervisor };
std::string_view name(child_kind kind) noexcept;

/// Whether the end of significant children ends their supervisor: with a clean `shutdown`, after
/// it has stopped the others. Only an end that the child itself has come to and that nobody
/// restarts counts: not one by a call, nor by a sibling's restart.
enum class auto_shutdown : std::uint8_t {
  never,
  any_significant,  ///< the first of them ends it
  all_significant,  ///< the last of them does
};

/// How a child is stopped: asked, and killed when it has not ended within a deadline; killed at
/// once; or asked, and waited for up to the stuck limit. Converts from a duration:
/// `.shutdown = 2s`. A deadline of zero asks and kills in the same breath.
class shutdown {
 public:
  enum class kind : std::uint8_t { within, brutal, endless };

  /// A deadline of zero.
  constexpr shutdown() = default;
  template <class Rep, class Period>
  constexpr shutdown(std::chrono::duration<Rep, Period> deadline) : deadline_(deadline) {}
  constexpr explicit shutdown(kind what) : kind_(what) {}

  constexpr kind what() const { return kind_; }
  /// Only of `kind::within`.
  constexpr std::chrono::milliseconds deadline() const { return deadline_; }
  constexpr bool operator==(const shutdown&) const = default;

 private:
  kind kind_ = kind::within;
  std::chrono::milliseconds deadline_{0};
};
inline constexpr shutdown brutal_kill{shutdown::kind::brutal};
inline constexpr shutdown infinity{shutdown::kind::endless};
/// `5000 ms`, `brutal_kill` or `infinity`.
std::string to_string(const shutdown& how);

/// So many restarts are allowed within a period; the next one is too many.
struct intensity {
  /// 3, where OTP has 1: one child that fails twice should not take its siblings down. Zero: the
  /// first crash is too many. At most 1,000,000, which is 8 MB of time stamps.
  unsigned restarts = 3;
  /// 5 s, as in OTP. 1 ms to 24 h.
  std::chrono::milliseconds period{5'000};

  bool operator==(const intensity&) const = default;
};

/// What counts as within the period.
enum class window : std::uint8_t {
  sliding_ms,  ///< exact to the millisecond
  otp_seconds,  ///< as OTP: whole seconds, so that the window is up to one second longer
};

struct supervisor_spec {
  coppice::strategy strategy = coppice::strategy::one_for_one;

  /// Shared by all children of the supervisor.
  coppice::intensity intensity{};

  /// Besides, each child's own. None by default: with the shared one at 3 restarts it could not
  /// be reached first.
  std::optional<coppice::intensity> per_child{};

  coppice::window window = coppice::window::sliding_ms;

  coppice::auto_shutdown auto_shutdown = coppice::auto_shutdown::never;

  /// True: one thing at a time, as in OTP. While any child starts or stops all calls wait, and a
  /// child's end is judged behind the calls that came before it. False: calls that only look are
  /// always answered, others wait for a group's restart alone, and ends are judged at once.
  bool serial = false;

  /// True: every restart drops what waits in the child's mailbox, as in OTP, where it ends with
  /// the process. False: each child's `keep_mailbox` decides.
  bool drop_mailboxes = false;

  /// False: a supervisor that gives up ends with the reason `exhausted`, which is not a clean one,
  /// so that a transient supervisor is restarted; and one that shuts itself down says why. True:
  /// with a plain `shutdown` both times, as in OTP.
  bool exhausted_is_shutdown = false;

  /// How long after a kill, or under `infinity` after the request to stop, a child is waited for
  /// before it is declared stuck. A C++ thread cannot be killed, so that what does not end by then
  /// is the process's concern. 1 ms to 24 h.
  std::chrono::milliseconds stuck_limit{30'000};

  /// A child's backoff applies only to failed starts, and to ends within a second before any
  /// message. After other failures such a child restarts at once and without limit.
  bool backoff_only_for_starts = false;
};

/// OTP's rules and defaults, number for number: `shop.spec() = coppice::otp;`. What differs even
/// so is in the table "OTP and ours" of docs/concepts/supervision.md.
inline constexpr supervisor_spec otp{.intensity = {1, std::chrono::milliseconds{5'000}},
                                     .window = window::otp_seconds,
                                     .serial = true,
                                     .drop_mailboxes = true,
                                     .exhausted_is_shutdown = true};

/// Success, or `errc::invalid` and a sentence that says what to change.
result<void> validate(const supervisor_spec& spec);

}  // namespace coppice
