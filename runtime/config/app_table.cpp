// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/app_table_private.hpp>

#include <coppice/runtime/config/reading_private.hpp>
#include <coppice/runtime/config/text_private.hpp>

#include <algorithm>
#include <cmath>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t max_app_key_bytes = 128;

void add_scalar(app_setting& to, const item& found, const std::string& path, problems& wrong) {
  if (const auto* const yes = std::get_if<bool>(&found.is)) to.values.emplace_back(*yes);
  else if (const auto* const n = std::get_if<std::int64_t>(&found.is)) to.values.emplace_back(*n);
  else if (const auto* const x = std::get_if<double>(&found.is); x && std::isfinite(*x))
    to.values.emplace_back(*x);
  else if (x) wrong.add(found.at, path + " contains nan or inf; expected a finite number");
  else if (const auto* const text = std::get_if<std::string>(&found.is); !text)
    wrong.add(found.at, path + (to.is_list ? " contains " : " is ") + std::string{kind_of(found)} +
                            "; expected a text in quotes, a number, true or false");
  else if (text->find('\0') != std::string::npos)
    wrong.add(found.at, path + " contains a zero byte; expected a text without one");
  else to.values.emplace_back(*text);
}

void add_settings(app_table& to, const item& table, const std::string& table_path,
                  const std::string& prefix, problems& wrong) {
  for (const entry& each : std::get<std::vector<entry>>(table.is)) {
    const std::string name = prefix + each.name;
    if (name.size() > max_app_key_bytes) {
      wrong.add(each.at, table_path + " has a key of " + counted(name.size(), "byte") +
                             "; expected at most " + std::to_string(max_app_key_bytes));
      continue;
    }
    if (std::holds_alternative<std::vector<entry>>(each.value.is)) {
      add_settings(to, each.value, table_path, name + '.', wrong);
      continue;
    }
    const std::string path = table_path + '.' + escaped(name, escape_style::line);
    const auto* const list = std::get_if<std::vector<item>>(&each.value.is);
    app_setting setting;
    setting.is_list = list != nullptr;
    setting.where = wrong.located(each.at, path);
    if (!list) add_scalar(setting, each.value, path, wrong);
    else
      for (const item& element : *list) add_scalar(setting, element, path, wrong);
    if (!to.emplace(app_key(name), std::move(setting)).second)
      wrong.add(each.at, path + " appears twice, in different spellings; expected once");
  }
}

}  // namespace

std::string app_key(std::string name) {
  std::ranges::replace(name, '-', '_');
  return name;
}

app_table read_app_table(const item& table, const std::string& path, problems& wrong) {
  app_table read;
  add_settings(read, table, path, "", wrong);
  const std::size_t size = app_text(read).size();
  if (size <= max_app_bytes) return read;
  wrong.add(table.at, path + " has " + counted(size, "byte") + "; expected at most " +
                          std::to_string(max_app_bytes) +
                          ": put large values into their own files");
  return {};
}

app_table app_of(const cluster_config& config, const node_config& node) {
  app_table merged = node.app;
  merged.insert(config.app.begin(), config.app.end());
  return merged;
}

std::string flag_text(const app_setting::scalar& of) {
  if (const auto* const yes = std::get_if<bool>(&of)) return *yes ? "true" : "false";
  if (const auto* const n = std::get_if<std::int64_t>(&of)) return std::to_string(*n);
  if (const auto* const x = std::get_if<double>(&of)) return to_toml(*x);
  return std::get<std::string>(of);
}

std::string app_text(const app_table& of) {
  std::string pairs;
  for (const auto& [name, setting] : of) {
    std::string values;
    for (const app_setting::scalar& each : setting.values) {
      if (!values.empty()) values += ',';
      const auto* const text = std::get_if<std::string>(&each);
      values += text ? in_quotes(*text) : flag_text(each);
    }
    if (!pairs.empty()) pairs += ',';
    pairs += in_quotes(name) + '=' + (setting.is_list ? '[' + values + ']' : values);
  }
  return '{' + pairs + '}';
}

std::optional<app_table> parse_app_text(std::string_view text) {
  if (!text.starts_with('{')) return std::nullopt;
  const auto parsed = read_document("app=" + std::string{text});
  const auto* const root = std::get_if<document>(&parsed);
  if (!root) return std::nullopt;
  app_table read;
  problems wrong{"the node's settings"};
  add_settings(read, root->entries.front().value, "app", "", wrong);
  if (!wrong.none()) return std::nullopt;
  return read;
}

app_setting::app_setting() = default;
app_setting::app_setting(const app_setting& other) = default;
app_setting::app_setting(app_setting&& other) noexcept = default;
app_setting& app_setting::operator=(const app_setting& other) = default;
app_setting& app_setting::operator=(app_setting&& other) noexcept = default;
app_setting::~app_setting() = default;

bool app_setting::operator==(const app_setting& other) const {
  return values == other.values && is_list == other.is_list;
}

}  // namespace coppice::detail
