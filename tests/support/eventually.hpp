// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>

#include <chrono>
#include <functional>
#include <iostream>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>

/// Waits in real time for the effect of another thread or process.
///
///     CHECK(eventually([&] { return gate.is_open(); }));
///     CHECK(eventually_equals([&] { return server.requests(); }, 3));
///     CHECK(eventually_contains([&] { return read_log(); }, "has started"));
///
/// A wait that times out returns false. It also prints the caller's file and line, how long it has
/// waited and the probe's last value. It prints to standard error and asserts nothing, so any
/// thread or child process may call it.
namespace tools {

struct wait_options {
  /// The limit only ends a hang, so it allows for a busy machine.
  std::chrono::milliseconds limit = std::chrono::seconds{60};
  /// The pause between two polls. With 0, the thread only yields.
  std::chrono::milliseconds interval{1};
};

/// Polls `condition` until it holds, and at least once after the limit. Prints nothing: use it
/// where a timeout is expected.
inline bool holds_within(const std::function<bool()>& condition, wait_options options) {
  const auto deadline = std::chrono::steady_clock::now() + options.limit;
  for (;;) {
    const bool is_last_poll = std::chrono::steady_clock::now() >= deadline;
    if (condition()) return true;
    if (is_last_poll) return false;
    if (options.interval.count() == 0) std::this_thread::yield();
    else std::this_thread::sleep_for(options.interval);
  }
}

namespace wait_detail {

template <class Probe>
using value_of = std::remove_cvref_t<std::invoke_result_t<Probe&>>;

template <class T>
std::string describe(const T& value) {
  return doctest::toString(value).c_str();
}
inline std::string describe(const std::string& text) { return '"' + text + '"'; }
template <class T>
std::string describe(const std::optional<T>& value) {
  return value ? describe(*value) : "nullopt";
}

/// `details` returns the end of the report, and is called only after a timeout.
inline bool wait_or_report(const std::function<bool()>& condition,
                           const std::function<std::string()>& details, wait_options options,
                           std::source_location where) {
  using namespace std::chrono;
  const auto start = steady_clock::now();
  if (holds_within(condition, options)) return true;
  const auto waited = duration_cast<milliseconds>(steady_clock::now() - start);
  std::cerr << std::string{where.file_name()} + ':' + std::to_string(where.line()) +
                   ": timed out after " + std::to_string(waited.count()) + " ms" + details() + '\n';
  return false;
}

template <class Probe, class Predicate>
bool observe(Probe& probe, const Predicate& accepts, const std::string& expectation,
             wait_options options, std::source_location where) {
  std::optional<value_of<Probe>> last;
  return wait_or_report([&] { return accepts(last.emplace(probe())); },
                        [&] { return expectation + "; last value: " + describe(last); }, options,
                        where);
}

}  // namespace wait_detail

/// Waits until `condition` returns true.
inline bool eventually(const std::function<bool()>& condition, wait_options options = {},
                       std::source_location where = std::source_location::current()) {
  return wait_detail::wait_or_report(
      condition, [] { return std::string{}; }, options, where);
}

/// Waits until `probe` returns `expected`.
template <class Probe>
bool eventually_equals(Probe probe, const wait_detail::value_of<Probe>& expected,
                       wait_options options = {},
                       std::source_location where = std::source_location::current()) {
  return wait_detail::observe(
      probe, [&expected](const auto& value) { return value == expected; },
      "; expected: " + wait_detail::describe(expected), options, where);
}

/// Waits until `probe` returns a text that contains `part`.
inline bool eventually_contains(const std::function<std::string()>& probe, std::string_view part,
                                wait_options options = {},
                                std::source_location where = std::source_location::current()) {
  return wait_detail::observe(
      probe, [part](const std::string& text) { return text.find(part) != std::string::npos; },
      "; expected a text with: " + wait_detail::describe(std::string{part}), options, where);
}

/// Waits until `probe` returns a value for which `accepts` returns true.
template <class Probe, class Predicate>
bool eventually_satisfies(Probe probe, const Predicate& accepts, wait_options options = {},
                          std::source_location where = std::source_location::current()) {
  return wait_detail::observe(probe, accepts, "", options, where);
}

}  // namespace tools
