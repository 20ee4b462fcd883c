// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/mode_text.hpp>

#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/command/output.hpp>

#include <algorithm>
#include <cstddef>

namespace coppice::command {

namespace {

void add_mode_rows(const std::string& node, const http::mode_report& report,
                   const std::string& only, std::vector<std::vector<std::string>>& cells) {
  for (const http::mode_row& m : report.modes)
    if (only.empty() || m.name == only)
      cells.push_back({node, printable(m.name), m.on ? "on" : "off",
                       m.set == "auto" ? "automatic" : "overridden", duration_text(m.since),
                       m.cause.empty() ? "-" : printable(m.cause)});
  for (const http::override_row& o : report.overrides) {
    const bool declared = std::any_of(report.modes.begin(), report.modes.end(),
                                      [&o](const http::mode_row& m) { return m.name == o.mode; });
    if (!declared && o.set != "auto" && (only.empty() || o.mode == only))
      cells.push_back({node, printable(o.mode), printable(o.set), "overridden", "-",
                       "not declared on this node"});
  }
}

}  // namespace

std::string printable(std::string_view text) {
  const std::string quoted = detail::in_quotes(text);
  const auto harmless_escapes = static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return c == '"' || c == '\\'; }));
  return quoted.size() == text.size() + harmless_escapes + 2 ? std::string{text} : quoted;
}

std::string mode_table(const std::vector<node_row>& rows, const std::string& only) {
  std::vector<std::vector<std::string>> cells{
      {"NODE", "MODE", "VALUE", "CONTROL", "SINCE", "CAUSE"}};
  std::string notes;
  for (const node_row& row : rows) {
    const std::size_t rows_before = cells.size();
    add_mode_rows(row.name, row.modes, only, cells);
    if (cells.size() > rows_before) continue;
    notes += row.name + ": ";
    if (!row.trouble.empty()) notes += "no answer: " + printable(row.trouble);
    else notes += only.empty() ? "declares no modes" : "does not declare this mode";
    notes += '\n';
  }
  std::string table;
  if (cells.size() > 1)
    for (const std::string& line : in_columns(cells)) table += line + '\n';
  return table + notes;
}

std::vector<std::string> mode_status_lines(const http::mode_report& report) {
  std::vector<std::string> lines;
  for (const http::mode_row& m : report.modes)
    if (m.on || m.set != "auto")
      lines.push_back("mode " + printable(m.name) + " has been " + (m.on ? "on" : "off") + " for " +
                      duration_text(m.since) + ": " + printable(m.cause));
  for (const std::string& path : report.overloaded)
    lines.push_back(printable(path) + " is overloaded and sheds requests");
  return lines;
}

}  // namespace coppice::command
