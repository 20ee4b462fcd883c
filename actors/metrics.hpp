// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Application metrics for dashboards and alerts. They are members of an actor, and its node
/// exports them to Prometheus.
///
/// A name and its labels identify a *series*. It survives restarts and is shared by all actors that
/// name it. A node keeps 1,000 series; further metrics work but are not exported, and are counted
/// in `coppice_series_left_out_total`.
///
/// Metrics must be constructed with their actor; elsewhere they throw `std::logic_error`. An
/// invalid name, label or help text throws `std::invalid_argument`, so the actor fails to start
/// with a message that gives the rule and the fix. Any thread may update a metric while the actor
/// lives.

#include <atomic>
#include <chrono>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>

namespace coppice {

class system;

namespace detail {
class metric_series;
}

namespace metrics {

/// Up to 8 labels, each with a fixed value: `{{"why", "full"}}`. Each value creates another series,
/// so use a small set of values and never an id.
using labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

/// A metric for a count or total that only increases. Its name ends in `_total`. Make it a member
/// of an actor.
///
///     coppice::metrics::counter full_{"gate_refused_total", "Refused.", {{"why", "full"}}};
///     ...
///     full_.add();
class counter {
 public:
  counter(std::string_view name, std::string_view help, labels fixed = {});
  counter(const counter&) = delete;
  counter& operator=(const counter&) = delete;

  /// Negative values and NaN are ignored.
  void add(double amount = 1) noexcept;

 private:
  detail::metric_series* series_;  ///< null: the series limit was reached
};

/// A metric for a current amount. The exported value is the sum over all live actors, so each
/// actor reports only its own part, and the part of a crashed actor is removed. Make it a member
/// of an actor.
///
///     coppice::metrics::gauge inside_{"gate_inside", "Visitors inside."};
class gauge {
 public:
  gauge(std::string_view name, std::string_view help, labels fixed = {});
  ~gauge();
  gauge(const gauge&) = delete;
  gauge& operator=(const gauge&) = delete;

  void set(double value) noexcept;
  void add(double amount) noexcept;  ///< a negative value subtracts

 private:
  detail::metric_series* series_;
  std::atomic<double> mine_{0};
};

/// A metric for a distribution of durations: how many took up to 100 us, 250 us, 500 us, 1 ms and
/// so on to 100 s, and their sum. Other numbers may be added too; the bucket bounds are 0.0001 to
/// 100. Make it a member of an actor.
///
///     coppice::metrics::histogram took_{"gate_check_seconds", "To look at one ticket."};
class histogram {
 public:
  histogram(std::string_view name, std::string_view help, labels fixed = {});
  histogram(const histogram&) = delete;
  histogram& operator=(const histogram&) = delete;

  template <class Rep, class Period>
  void add(std::chrono::duration<Rep, Period> took) noexcept {
    add(std::chrono::duration<double>(took).count());
  }
  void add(double seconds) noexcept;

 private:
  detail::metric_series* series_;
};

/// For tests: the value that Prometheus would show for this name. For a histogram, use
/// `gate_check_seconds_count` or `_sum`. Empty if there is no such series.
///
///     CHECK(coppice::metrics::value(run.system(), "gate_refused_total", {{"why", "full"}}) == 3);
std::optional<double> value(system& of, std::string_view name, labels fixed = {});

}  // namespace metrics
}  // namespace coppice
