// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <initializer_list>
#include <iomanip>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// What the contenders of the bench measured: samples, medians, ratios.
namespace coppice::bench {

/// The last one is no program: what ours measured beside its own figure, in the same process.
enum contender { ours, caf_stealing, caf_sharing, otp, reference, contenders };

inline constexpr std::string_view ledger_prefix = "ledger:";
inline constexpr std::string_view reference_prefix = "reference:";
/// Marks the figure of an OTP server that one of our programs has measured.
inline constexpr std::string_view otp_prefix = "otp:";
/// `NAME@VARIANT` is the figure NAME for one of several subjects that a row measures side by side.
inline constexpr char variant_separator = '@';

/// One figure by name and unit: all samples, per contender.
struct metric {
  std::string name;
  std::string unit;
  std::array<std::vector<double>, contenders> samples{};
  std::string variant{};  ///< set by `figures::worst_variants`

  /// A rate is better when higher, all else (times, bytes) when lower.
  bool higher_is_better() const { return unit.size() > 2 && unit.ends_with("/s"); }

  std::optional<double> median(contender who) const {
    auto sorted = samples[who];
    if (sorted.empty()) return {};
    std::sort(sorted.begin(), sorted.end());
    auto middle = sorted.size() / 2;
    return sorted.size() % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
  }

  /// CAF is as good as its better policy.
  std::optional<double> caf() const {
    auto a = median(caf_stealing), b = median(caf_sharing);
    if (!a || !b) return a ? a : b;
    return higher_is_better() ? std::max(*a, *b) : std::min(*a, *b);
  }

  /// More than 1: we are better.
  std::optional<double> ratio_to(std::optional<double> peer) const {
    auto mine = median(ours);
    if (!mine || !peer || *peer <= 0) return {};
    if (higher_is_better()) return *mine / *peer;
    return *mine > 0 ? std::optional{*peer / *mine} : std::nullopt;
  }

  /// Compares the ratios to the references if both have one, and otherwise the medians.
  bool is_worse_than(const metric& other) const {
    const auto ratio = ratio_to(median(reference));
    const auto other_ratio = other.ratio_to(other.median(reference));
    if (ratio && other_ratio) return *ratio < *other_ratio;
    return higher_is_better() ? median(ours) < other.median(ours)
                              : median(ours) > other.median(ours);
  }
};

/// The figures in the order in which they first came.
class figures {
 public:
  /// Takes what a program printed; returns what is wrong with it, or nothing.
  std::string add(contender who, const std::string& output) {
    std::istringstream lines(output);
    int taken = 0;
    for (std::string line; std::getline(lines, line); ++taken) {
      std::istringstream words(line);
      std::string name, unit, surplus;
      double value = 0;
      if (!(words >> name >> value >> unit) || words >> surplus || !std::isfinite(value))
        return "printed '" + line + "', expected NAME VALUE UNIT";
      const contender owner = name.starts_with(reference_prefix) ? reference
                              : name.starts_with(otp_prefix)     ? otp
                                                                 : who;
      if (owner != who) name.erase(0, name.find(':') + 1);
      auto& figure = find(name, unit);
      if (figure.unit != unit)
        return "printed " + name + " in " + unit + ", the others in " + figure.unit;
      figure.samples[owner].push_back(value);
    }
    return taken > 0 ? "" : "printed no figure";
  }

  const std::vector<metric>& all() const { return all_; }

  /// All figures, with the variants of each reduced to the worst one.
  std::vector<metric> worst_variants() const {
    std::vector<metric> worst;
    for (metric each : all_) {
      if (const auto at = each.name.find(variant_separator); at != std::string::npos) {
        each.variant = each.name.substr(at + 1);
        each.name.erase(at);
      }
      const auto known = std::find_if(worst.begin(), worst.end(),
                                      [&](const metric& m) { return m.name == each.name; });
      if (known == worst.end()) worst.push_back(std::move(each));
      else if (each.is_worse_than(*known)) *known = std::move(each);
    }
    return worst;
  }

 private:
  metric& find(const std::string& name, const std::string& unit) {
    // A feature in the ledger has two prices, in time and in space.
    bool two_units = name.starts_with(ledger_prefix);
    for (auto& each : all_)
      if (each.name == name && (!two_units || each.unit == unit)) return each;
    return all_.emplace_back(metric{name, unit, {}});
  }

  std::vector<metric> all_;
};

inline std::string in_quotes(const std::string& text) {
  std::ostringstream json;
  json << '"';
  for (char c : text) {
    if (c == '"' || c == '\\') json << '\\' << c;
    else if (static_cast<unsigned char>(c) < 0x20) json << ' ';
    else json << c;
  }
  json << '"';
  return json.str();
}

inline std::string number(std::optional<double> value) {
  if (!value) return "null";
  std::ostringstream json;
  json << std::setprecision(9) << *value;
  return json.str();
}

/// One array of objects; what is missing is null.
inline std::string to_json(std::initializer_list<const figures*> groups) {
  std::ostringstream json;
  json << "[";
  const char* separator = "\n";
  for (const auto* group : groups)
    for (const auto& each : group->all()) {
      json << separator << "  {\"name\": " << in_quotes(each.name)
           << ", \"unit\": " << in_quotes(each.unit) << ", \"ours\": " << number(each.median(ours))
           << ", \"caf\": " << number(each.caf()) << ", \"otp\": " << number(each.median(otp))
           << ", \"reference\": " << number(each.median(reference))
           << ", \"ratio_caf\": " << number(each.ratio_to(each.caf()))
           << ", \"ratio_otp\": " << number(each.ratio_to(each.median(otp)))
           << ", \"ratio_reference\": " << number(each.ratio_to(each.median(reference))) << "}";
      separator = ",\n";
    }
  json << "\n]\n";
  return json.str();
}

}  // namespace coppice::bench
