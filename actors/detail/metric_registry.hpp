// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include <coppice/actors/result.hpp>

/// The metrics of one actor system, for `coppice::metrics`. Independent of actors and of the
/// exposition format.
namespace coppice::detail {

enum class metric_kind : std::uint8_t { counter, gauge, histogram };

/// Upper bounds of a histogram's buckets, in seconds; one more bucket holds larger values.
inline constexpr std::array metric_bounds = {1e-4,   2.5e-4, 5e-4, 1e-3, 2.5e-3, 5e-3, 1e-2,
                                             2.5e-2, 5e-2,   0.1,  0.25, 0.5,    1.0,  2.5,
                                             5.0,    10.0,   25.0, 50.0, 100.0};

/// One value or one histogram. It has its own cache lines because other threads write other series.
class alignas(64) metric_series {
 public:
  std::atomic<double> value{0};  ///< for a histogram: the sum of all observations
  std::array<std::atomic<std::uint64_t>, metric_bounds.size() + 1> buckets{};  ///< not cumulative
  std::atomic<bool> is_absent{false};  ///< its value is unknown, so it is not shown

  void add(double amount) noexcept { value.fetch_add(amount, std::memory_order_relaxed); }
  /// For a histogram.
  void observe(double seconds) noexcept;

  /// For a gauge: adds this part to its sum until the part is removed. Adding all changes to one
  /// shared sum would accumulate rounding errors.
  void put_in(const std::atomic<double>& part);
  void take_out(const std::atomic<double>& part) noexcept;
  /// `value` plus all parts.
  double sum() const noexcept;

 private:
  mutable std::mutex mutex_;
  std::unordered_set<const std::atomic<double>*> parts_;
};

using metric_label_list = std::initializer_list<std::pair<std::string_view, std::string_view>>;
using metric_label_span = std::span<const metric_label_list::value_type>;
using metric_labels = std::vector<std::pair<std::string, std::string>>;

/// A snapshot of all series with one name.
struct metric_reading {
  struct sample {
    metric_labels labels;
    double value = 0;
    std::array<std::uint64_t, metric_bounds.size() + 1> buckets{};
  };
  std::string name;
  std::string help;
  metric_kind kind = metric_kind::counter;
  std::vector<sample> samples;
};

/// Thread-safe. A series lives as long as the registry.
class metric_registry {
 public:
  static constexpr std::size_t most_series = 1'000, most_labels = 8;
  static constexpr std::size_t longest_name = 200, longest_text = 1'000;

  /// Finds or creates the series with this name and these labels, in any order. Null: `most_series`
  /// others exist, and this one is counted as omitted. `invalid`: a rule is violated; the message
  /// says which one and how to fix it.
  result<metric_series*> find(metric_kind kind, std::string_view name, std::string_view help,
                              metric_label_span labels);
  result<metric_series*> find(metric_kind kind, std::string_view name, std::string_view help,
                              metric_label_list labels) {
    return find(kind, name, help, metric_label_span{labels});
  }

  /// The same for the runtime's own metrics, which are neither validated nor subject to the limit.
  metric_series& own(metric_kind kind, std::string_view name, std::string_view help,
                     metric_label_list labels);

  /// An own histogram with the label `class`. It is found by the addresses of both names, so they
  /// must be constants.
  metric_series& of_class(const char* name, std::string_view help, std::string_view actor_class);

  /// The value that Prometheus would show for this name; for a histogram, the name ends in `_count`
  /// or `_sum`.
  std::optional<double> value(std::string_view name, metric_label_list labels) const;
  /// Sorted by name and labels.
  std::vector<metric_reading> read() const;
  /// How often `find` hit the series limit.
  std::uint64_t left_out() const noexcept { return left_out_.load(std::memory_order_relaxed); }

 private:
  struct family {
    metric_kind kind;
    std::string help;
    std::map<metric_labels, std::unique_ptr<metric_series>> series{};
  };

  mutable std::mutex mutex_;
  std::map<std::string, family, std::less<>> families_;
  std::map<std::pair<const void*, const void*>, metric_series*> by_class_;
  std::size_t count_ = 0;
  std::atomic<std::uint64_t> left_out_{0};
};

}  // namespace coppice::detail
