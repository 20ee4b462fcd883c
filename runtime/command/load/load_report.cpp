// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_report.hpp>
#include <coppice/runtime/command/output.hpp>

#include <array>
#include <sstream>
#include <utility>
#include <vector>

namespace coppice::command::load {

namespace {

constexpr std::array<std::pair<const char*, std::uint64_t>, 5> reported_percentiles{
    {{"p50", 500}, {"p90", 900}, {"p99", 990}, {"p999", 999}, {"max", 1'000}}};

std::string thousandths(std::int64_t value) {
  return std::to_string(value / 1'000) + '.' + std::to_string(1'000 + value % 1'000).substr(1);
}

std::string percentile_ms(const statistics::row& counted, std::uint64_t per_mille) {
  if (counted.latencies.count() == 0) return "-";
  return thousandths(counted.latencies.percentile(per_mille).count());
}

std::string json_fields(const statistics::row& counted) {
  std::string text = "\"count\":" + std::to_string(counted.count);
  if (counted.latencies.count() == 0) return text;
  for (const auto& [label, per_mille] : reported_percentiles)
    text += std::string{",\""} + label + "_ms\":" + percentile_ms(counted, per_mille);
  return text;
}

std::string json_fields(const statistics& ended) {
  std::string outcomes;
  for (const auto& [how, counted] : ended.by_outcome()) {
    if (!outcomes.empty()) outcomes += ',';
    outcomes += '"' + outcome_name(how) + "\":{" + json_fields(counted) + '}';
  }
  return json_fields(ended.all()) + ",\"outcomes\":{" + outcomes + '}';
}

std::vector<std::string> table_row(std::string title, const statistics::row& counted) {
  std::vector<std::string> cells{std::move(title), std::to_string(counted.count)};
  for (const auto& column : reported_percentiles)
    cells.push_back(percentile_ms(counted, column.second));
  return cells;
}

}  // namespace

std::string format_second(const progress& at, const statistics& ended, bool json) {
  std::ostringstream line;
  if (json) {
    line << R"({"type":"second","second":)" << at.second << ",\"in_flight\":" << at.in_flight
         << ",\"waiting\":" << at.waiting << ',' << json_fields(ended) << "}\n";
    return line.str();
  }
  line << at.second << "s  in flight " << at.in_flight << "  waiting " << at.waiting;
  if (ended.all().latencies.count() > 0)
    line << "  p50 " << percentile_ms(ended.all(), 500) << " ms  p99 "
         << percentile_ms(ended.all(), 990) << " ms";
  for (const auto& [how, counted] : ended.by_outcome())
    line << "  " << outcome_name(how) << ": " << counted.count;
  return line.str() + '\n';
}

std::string format_retries(std::uint64_t count, bool json) {
  if (json) return R"({"type":"retries","count":)" + std::to_string(count) + "}\n";
  return "retries: " + std::to_string(count) + '\n';
}

std::string format_summary(const statistics& ended, std::chrono::microseconds elapsed, bool json) {
  const std::string seconds = thousandths(elapsed.count() / 1'000);
  if (json) return R"({"type":"summary","seconds":)" + seconds + ',' + json_fields(ended) + "}\n";
  std::vector<std::vector<std::string>> rows{
      {"OUTCOME", "COUNT", "P50", "P90", "P99", "P99.9", "MAX"}};
  for (const auto& [how, counted] : ended.by_outcome())
    rows.push_back(table_row(outcome_name(how), counted));
  rows.push_back(table_row("all", ended.all()));
  std::string text = "\nended after " + seconds + " s; latencies in ms\n";
  for (const std::string& line : in_columns(rows)) text += line + '\n';
  return text;
}

}  // namespace coppice::command::load
