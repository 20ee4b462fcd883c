// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/metric_registry.hpp>

#include <algorithm>
#include <numeric>

namespace coppice::detail {

namespace {

std::string_view type_name(metric_kind kind) noexcept {
  switch (kind) {
    case metric_kind::counter: return "counter";
    case metric_kind::gauge: return "gauge";
    case metric_kind::histogram: return "histogram";
  }
  return "metric";
}

bool letter(char c) noexcept { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

/// Replaces characters other than letters and digits with `_`, and starts at the first letter.
std::string as_word(std::string_view text) {
  std::string word;
  for (const char c : text.substr(0, metric_registry::longest_name))
    if (letter(c) || (!word.empty() && c >= '0' && c <= '9')) word += c;
    else if (!word.empty()) word += '_';
  return word;
}

template <std::size_t N>
bool drop_suffix(std::string& word, const std::string_view (&suffixes)[N]) {
  for (const std::string_view suffix : suffixes)
    if (word.ends_with(suffix)) {
      word.resize(word.size() - suffix.size());
      return true;
    }
  return false;
}

/// The valid form of this metric name. Prometheus reserves the suffixes of counters and of the
/// series that make up a histogram.
std::string right_name(metric_kind kind, std::string_view given) {
  static constexpr std::string_view endings[] = {"_total", "_count", "_sum", "_bucket"};
  std::string word = as_word(given);
  while (word.starts_with("coppice_") || word.starts_with("process_"))
    word = as_word(std::string_view{word}.substr(8));
  if (kind != metric_kind::counter || !word.ends_with("_total"))
    while (drop_suffix(word, endings)) {
    }
  if (word.empty()) word = "my_events";
  if (kind == metric_kind::counter && !word.ends_with("_total")) {
    word.resize(std::min(word.size(), metric_registry::longest_name - 6));
    word += "_total";
  }
  return word;
}

std::string right_label(std::string_view given) {
  std::string word = as_word(given);
  if (word.empty() || word == "le" || word == "quantile") word = "kind";
  return word;
}

error wrong(std::string text) { return error{errc::invalid, std::move(text)}; }

/// Sorts the labels. As in Prometheus, a label with an empty value counts as absent.
metric_labels sorted(metric_label_span labels) {
  metric_labels all;
  for (const auto& [label, value] : labels)
    if (!value.empty()) all.emplace_back(label, value);
  std::sort(all.begin(), all.end());
  return all;
}

result<void> check(metric_kind kind, std::string_view given, std::string_view help,
                   metric_label_span labels) {
  const std::string metric{given.substr(0, metric_registry::longest_name)};
  if (const std::string right = right_name(kind, given); right != given)
    return wrong("no " + std::string{type_name(kind)} + " can be called \"" + metric +
                 "\": a name has up to 200 letters, digits and _, begins with a letter but "
                 "neither with coppice_ nor process_, " +
                 (kind == metric_kind::counter ? "and ends in _total"
                                               : "and ends in none of _total, _count, _sum, "
                                                 "_bucket") +
                 "; write \"" + right + '"');
  if (help.empty() || help.size() > metric_registry::longest_text)
    return wrong("the metric " + metric +
                 " needs a help text of 1 to 1000 bytes: describe what it measures");
  if (labels.size() > metric_registry::most_labels)
    return wrong("the metric " + metric + " has " + std::to_string(labels.size()) +
                 " labels: the maximum is 8; move the others into its name, or remove them");
  for (auto each = labels.begin(); each != labels.end(); ++each) {
    const std::string_view label = each->first, value = each->second;
    if (const std::string right = right_label(label); right != label)
      return wrong("no label of the metric " + metric + " can be called \"" +
                   std::string{label.substr(0, metric_registry::longest_name)} +
                   "\": a label has up to 200 letters, digits and _, begins with a letter, and is "
                   "neither le nor quantile; write \"" +
                   right + '"');
    if (value.size() > metric_registry::longest_text)
      return wrong(
          "the label " + std::string{label} + " of the metric " + metric +
          " is longer than 1000 bytes: use one of a few short values, and log the full text");
    if (std::any_of(labels.begin(), each, [&](const auto& x) { return x.first == label; }))
      return wrong("the metric " + metric + " has the label " + std::string{label} +
                   " twice: write it once");
  }
  return {};
}

}  // namespace

void metric_series::observe(double seconds) noexcept {
  const auto at = std::lower_bound(metric_bounds.begin(), metric_bounds.end(), seconds);
  buckets[static_cast<std::size_t>(at - metric_bounds.begin())].fetch_add(
      1, std::memory_order_relaxed);
  add(seconds);
}

void metric_series::put_in(const std::atomic<double>& part) {
  std::lock_guard lock{mutex_};
  parts_.insert(&part);
}

void metric_series::take_out(const std::atomic<double>& part) noexcept {
  std::lock_guard lock{mutex_};
  parts_.erase(&part);
}

double metric_series::sum() const noexcept {
  std::lock_guard lock{mutex_};
  double all = value.load(std::memory_order_relaxed);
  for (const std::atomic<double>* const part : parts_) all += part->load(std::memory_order_relaxed);
  return all;
}

result<metric_series*> metric_registry::find(metric_kind kind, std::string_view name,
                                             std::string_view help, metric_label_span labels) {
  if (const auto fine = check(kind, name, help, labels); !fine) return fine.error();
  metric_labels sorted_labels = sorted(labels);
  std::lock_guard lock{mutex_};
  auto found = families_.find(name);
  if (found != families_.end()) {
    const family& there = found->second;
    if (there.kind != kind || there.help != help)
      return wrong("there is a " + std::string{type_name(there.kind)} + ' ' + found->first +
                   " with the help \"" + there.help +
                   "\" already: write the same type and the same help, or another name");
    const auto one = there.series.find(sorted_labels);
    if (one != there.series.end()) return one->second.get();
  }
  if (count_ == most_series) {
    left_out_.fetch_add(1, std::memory_order_relaxed);
    return nullptr;
  }
  auto made = std::make_unique<metric_series>();
  metric_series* const series = made.get();
  if (found == families_.end())
    found = families_.emplace(name, family{kind, std::string{help}}).first;
  found->second.series.emplace(std::move(sorted_labels), std::move(made));
  ++count_;
  return series;
}

metric_series& metric_registry::own(metric_kind kind, std::string_view name, std::string_view help,
                                    metric_label_list labels) {
  std::lock_guard lock{mutex_};
  auto found = families_.find(name);
  if (found == families_.end())
    found = families_.emplace(name, family{kind, std::string{help}}).first;
  auto& series = found->second.series[sorted(labels)];
  if (!series) series = std::make_unique<metric_series>();
  return *series;
}

metric_series& metric_registry::of_class(const char* name, std::string_view help,
                                         std::string_view actor_class) {
  std::unique_lock lock{mutex_};
  metric_series*& known = by_class_[{name, actor_class.data()}];
  if (known) return *known;
  lock.unlock();
  metric_series& made = own(metric_kind::histogram, name, help, {{"class", actor_class}});
  lock.lock();
  return *(known = &made);
}

std::optional<double> metric_registry::value(std::string_view name,
                                             metric_label_list labels) const {
  const bool sum = name.ends_with("_sum"), count = name.ends_with("_count");
  if (sum || count) name = name.substr(0, name.rfind('_'));
  std::lock_guard lock{mutex_};
  const auto found = families_.find(name);
  if (found == families_.end() || (found->second.kind == metric_kind::histogram) != (sum || count))
    return std::nullopt;
  const auto one = found->second.series.find(sorted(labels));
  if (one == found->second.series.end() || one->second->is_absent) return std::nullopt;
  if (!count) return one->second->sum();
  const auto& buckets = one->second->buckets;
  return static_cast<double>(std::accumulate(buckets.begin(), buckets.end(), std::uint64_t{0}));
}

std::vector<metric_reading> metric_registry::read() const {
  std::vector<metric_reading> all;
  std::lock_guard lock{mutex_};
  for (const auto& [name, of] : families_) {
    metric_reading& one = all.emplace_back(metric_reading{name, of.help, of.kind, {}});
    for (const auto& [labels, series] : of.series) {
      if (series->is_absent) continue;
      auto& sample = one.samples.emplace_back(metric_reading::sample{labels, series->sum(), {}});
      for (std::size_t i = 0; i < sample.buckets.size(); ++i)
        sample.buckets[i] = series->buckets[i].load(std::memory_order_relaxed);
    }
  }
  return all;
}

}  // namespace coppice::detail
