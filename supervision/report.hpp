// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/decision.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

/// What supervisors report while they work, and to whom.
namespace coppice {

namespace detail {
class cell;
}

/// One supervisor report, as light as its receiver wants it: texts are made on demand, so that a
/// crash storm costs no formatting. Valid during the call only.
class supervisor_report {
 public:
  supervisor_report(report_context context, const exit_reason& why,
                    const detail::cell& of_supervisor, const detail::cell* of_child,
                    const child_options* of_spec, std::uint32_t of_incarnation) noexcept
      : about(context),
        reason(why),
        incarnation(of_incarnation),
        spec(of_spec),
        supervisor_(of_supervisor),
        child_(of_child) {}

  report_context about;
  const exit_reason& reason;
  std::uint32_t incarnation;  ///< the child's
  const child_options* spec;  ///< the child's, without its id; null: about the supervisor itself

  std::string supervisor() const;
  /// The child's path; empty if the report is about the supervisor itself.
  std::string child() const;
  std::string_view child_id() const noexcept;
  std::string_view child_type() const noexcept;
  /// The label of that incarnation, see label.hpp. Empty: it had none.
  std::string child_label() const;

 private:
  const detail::cell& supervisor_;
  const detail::cell* child_;
};

/// A child with a backoff that is to run and does not: it waits for its restart, or is parked.
struct missing_child {
  std::string path;
  std::string reason;  ///< of its last failure
  std::uint32_t incarnation = 0;  ///< the one that has failed
  std::uint32_t failed_in_a_row = 0;
  bool parked = false;
  bool may_be_parked = false;  ///< its spec's `park`: the service is to go on without it
  std::chrono::milliseconds next_attempt{0};  ///< from when this was told; zero: it is under way
};
/// `/shop/poller waits 3.2 s for its restart (4th failure in a row): crashed: no connection`
std::string to_text(const missing_child& child);

/// What becomes of a child with a backoff, besides the reports of its failures.
enum class backoff_step : std::uint8_t {
  waits,  ///< for its restart
  parked,  ///< its tries are used up; told once, however often it is tried then
  runs_again,  ///< after either
};

/// Receives what the supervisors of one tree report. Called from any worker, several at once;
/// must not block.
class supervision_observer {
 public:
  virtual ~supervision_observer() = default;
  virtual void on_report(const supervisor_report&) noexcept {}
  /// The supervisor at the top has ended, or could not start.
  virtual void on_end(const exit_reason&) noexcept {}
  /// A child has not ended although it was killed a stuck limit ago. A C++ thread cannot be
  /// killed: a program that must stay healthy logs the path and exits.
  virtual void on_stuck(const std::string& /*path*/) noexcept {}
  /// Which children are missing now: `supervised_tree::missing`.
  virtual void on_backoff(backoff_step, const missing_child&) noexcept {}
};

}  // namespace coppice
