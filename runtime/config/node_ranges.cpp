// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/node_ranges_private.hpp>

#include <coppice/runtime/config/text_private.hpp>

#include <algorithm>
#include <charconv>
#include <set>

namespace coppice::detail {

namespace {

constexpr std::int64_t max_nodes = 256;

/// `{n}`, `{7200+n}` or `{n+7200}` in a text.
struct placeholder {
  std::size_t begin, end;
  std::uint32_t base;
};

std::string_view without_blanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

std::optional<std::uint32_t> base_of(std::string_view formula) {
  const std::size_t plus = formula.find('+');
  const std::string_view left = without_blanks(formula.substr(0, plus));
  if (plus == std::string_view::npos) return left == "n" ? std::optional{0U} : std::nullopt;
  const std::string_view right = without_blanks(formula.substr(plus + 1));
  if (left != "n" && right != "n") return std::nullopt;
  const std::string_view number = left == "n" ? right : left;
  std::uint32_t base = 0;
  const char* const end = number.data() + number.size();
  const auto read = std::from_chars(number.data(), end, base);
  return read.ec == std::errc{} && read.ptr == end ? std::optional{base} : std::nullopt;
}

/// The first arithmetic on `n` in braces that is not a placeholder, such as `{2*n}`; or empty.
/// `${N}` is left to the shell.
std::string_view unknown_formula_in(std::string_view text) {
  for (std::size_t at = text.find('{'); at != std::string_view::npos; at = text.find('{', at + 1)) {
    const std::size_t end = text.find_first_not_of("nN0123456789+-*/%()_. \t", at + 1);
    if (end == std::string_view::npos || text[end] != '}' || text.substr(0, at).ends_with('$'))
      continue;
    const std::string_view formula = text.substr(at + 1, end - at - 1);
    if (formula.find_first_of("nN") != std::string_view::npos && !base_of(formula))
      return text.substr(at, end - at + 1);
  }
  return {};
}

/// Other text in braces is left alone: an argument may be JSON.
std::optional<placeholder> find_placeholder(std::string_view text, std::size_t from = 0) {
  constexpr std::size_t longest = 64;
  for (std::size_t at = text.find('{', from); at != std::string_view::npos;
       at = text.find('{', at + 1)) {
    const std::size_t length = text.substr(at, longest).find('}');
    if (length == std::string_view::npos) continue;
    if (const auto base = base_of(text.substr(at + 1, length - 1)))
      return placeholder{at, at + length + 1, *base};
  }
  return std::nullopt;
}

std::string numbered(std::string_view text, std::uint32_t n) {
  std::string out;
  std::size_t from = 0;
  while (const auto next = find_placeholder(text, from)) {
    out.append(text.substr(from, next->begin - from))
        .append(std::to_string(std::uint64_t{next->base} + n));
    from = next->end;
  }
  return out.append(text.substr(from));
}

/// Removes the number, with the separator beside it.
std::string range_name(std::string name) {
  while (auto number = find_placeholder(name)) {
    if (number->begin > 0 && name[number->begin - 1] == '-') --number->begin;
    else if (number->begin == 0 && name[number->end] == '-') ++number->end;
    name.erase(number->begin, number->end - number->begin);
  }
  return name;
}

void number_all(item& value, std::uint32_t n, problems& wrong) {
  wrong.report_once(value.at);
  if (auto* const text = std::get_if<std::string>(&value.is)) *text = numbered(*text, n);
  if (auto* const list = std::get_if<std::vector<item>>(&value.is))
    for (item& each : *list) number_all(each, n, wrong);
  if (auto* const table = std::get_if<std::vector<entry>>(&value.is))
    for (entry& each : *table) {
      wrong.report_once(each.at);
      number_all(each.value, n, wrong);
    }
}

const item* value_named(const item& table, std::string_view name) {
  if (const auto* const keys = std::get_if<std::vector<entry>>(&table.is))
    for (const entry& each : *keys)
      if (each.name == name) return &each.value;
  return nullptr;
}

std::string text_named(const item& table, std::string_view name) {
  const item* const value = value_named(table, name);
  const auto* const text = value ? std::get_if<std::string>(&value->is) : nullptr;
  return text ? *text : std::string{};
}

/// A formula that is not expanded would give all nodes of the range the same text.
void check_formulas(const std::string& key, const item& value, problems& wrong) {
  if (const auto* const list = std::get_if<std::vector<item>>(&value.is))
    for (const item& each : *list) check_formulas(key, each, wrong);
  if (const auto* const table = std::get_if<std::vector<entry>>(&value.is))
    for (const entry& each : *table) check_formulas(key + '.' + each.name, each.value, wrong);
  const auto* const text = std::get_if<std::string>(&value.is);
  const std::string_view formula = text ? unknown_formula_in(*text) : std::string_view{};
  if (formula.empty()) return;
  wrong.report_once(value.at);
  wrong.add(value.at, key + " contains " + shortened(formula) +
                          ", which is not a placeholder; expected {n} or a sum such as {7200+n}");
}

/// Reports the mistakes that would otherwise appear as invalid or duplicate values.
void check_placeholders(const item& node, std::uint32_t nodes, problems& wrong) {
  for (const char* const key : {"name", "address"}) {
    const std::string text = text_named(node, key);
    const bool is_numbered = find_placeholder(text).has_value();
    if (text.empty() || (is_numbered ? nodes > 0 : nodes < 2)) continue;
    const place at = value_named(node, key)->at;
    wrong.report_once(at);
    wrong.add(at, "node." + std::string{key} + " is " + shortened(text) +
                      (is_numbered ? ", and node.count is missing; expected for example count = "
                                     "{ min = 2, max = 32 }"
                                   : " for all nodes of the range; expected {n} or a sum such as "
                                     "{7200+n} in it"));
  }
}

}  // namespace

std::optional<node_count> node_count_in(const item& found) {
  const auto* const table = std::get_if<std::vector<entry>>(&found.is);
  if (table && table->size() != 2) return std::nullopt;
  const auto number = [&](std::string_view name) -> std::int64_t {
    const item* const given = table ? value_named(found, name) : &found;
    const auto* const whole = given ? std::get_if<std::int64_t>(&given->is) : nullptr;
    return whole ? *whole : -1;
  };
  const std::int64_t min = number("min"), max = number("max");
  if (min < 0 || min > max || max < 1 || max > max_nodes) return std::nullopt;
  return node_count{static_cast<std::uint32_t>(min), static_cast<std::uint32_t>(max)};
}

expanded_nodes expand_node_ranges(const std::vector<item>& entries, problems& wrong) {
  expanded_nodes all;
  for (const item& node : entries) {
    const item* const given = value_named(node, "count");
    if (!given) {
      check_placeholders(node, 0, wrong);
      all.entries.push_back(node);
      all.origins.emplace_back();
      continue;
    }
    // An invalid count is reported when the entry is read.
    std::uint32_t nodes = node_count_in(*given).value_or(node_count{1, 1}).max;
    check_formulas("node", node, wrong);
    check_placeholders(node, nodes, wrong);
    if (const std::size_t total = all.entries.size() + nodes; total > max_nodes && nodes > 1) {
      wrong.add(given->at, "node.count makes " + std::to_string(total) +
                               " nodes in all; expected at most " + std::to_string(max_nodes));
      nodes = 1;
    }
    const std::string range = range_name(text_named(node, "name"));
    for (std::uint32_t n = 0; n < nodes; ++n) {
      number_all(all.entries.emplace_back(node), n, wrong);
      all.origins.push_back({range, n});
    }
  }
  return all;
}

void check_node_ranges(reading& of) {
  const std::vector<node_config>& nodes = of.config.nodes;
  const auto is_optional = [](const node_config& node) { return node.is_optional(); };
  if (!nodes.empty() && std::all_of(nodes.begin(), nodes.end(), is_optional))
    of.wrong.add(of.nearest_place("node.count"),
                 "node.count leaves no node that must run, through which the others would find "
                 "each other; expected a min of at least 1");
  std::set<std::string_view> taken;
  for (const node_config& node : nodes)
    if (node.name != node.range) taken.insert(node.name);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const node_config& first = nodes[i];
    if (first.count.max == 0 || first.index > 0 || first.name.empty()) continue;
    if (first.range.empty() || !taken.insert(first.range).second)
      of.wrong.add(of.nearest_place("node.name", i),
                   "node.name without its number is " + in_quotes(first.range) +
                       ", which names the range in commands; expected a name that no other range "
                       "or node has, such as \"worker-{n}\"");
  }
}

}  // namespace coppice::detail
