// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/config.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/config/keys.hpp>
#include <coppice/runtime/config/text_private.hpp>

#include <algorithm>
#include <map>
#include <optional>

namespace coppice {

namespace {

using detail::key;
using detail::section;
using detail::value;

/// Lists in the canonical text are sets: their order means nothing.
value sorted(value v) {
  if (auto* list = std::get_if<std::vector<std::string>>(&v)) std::sort(list->begin(), list->end());
  return v;
}

/// The keys that the first release has agreed on. No key is ever added here.
constexpr std::string_view always_there[] = {"cluster.name",
                                             "cluster.bulk",
                                             "tls.insecure",
                                             "node.name",
                                             "node.address",
                                             "node.zone",
                                             "node.roles",
                                             "limits.message_bytes",
                                             "limits.session_limit_ms",
                                             "liveness.heartbeat_ms",
                                             "liveness.suspect_after_ms",
                                             "liveness.unreachable_after_ms",
                                             "liveness.phi_threshold",
                                             "allow.roles",
                                             "allow.paths",
                                             "allow.events"};

/// As it stands in the text; nothing if it does not.
std::optional<std::string> told(const section& in, const key& of, const cluster_config& config,
                                std::size_t at) {
  if (!of.agreed) return std::nullopt;
  const value v = of.field.get(config, at);
  const std::string path = std::string{in.name} + '.' + std::string{of.name};
  const bool always =
      std::find(std::begin(always_there), std::end(always_there), path) != std::end(always_there);
  if (!always && v == default_of(in, of, config.cluster.profile)) return std::nullopt;
  return to_toml(of, sorted(v));
}

/// Unlike other lists, this one is ordered. `without_passwords` recognises the name `url`.
void append_shards(std::vector<std::string>& lines, const std::vector<std::string>& urls) {
  for (std::size_t i = 0; i < urls.size(); ++i)
    lines.push_back("store.shards." + std::to_string(i) +
                    ".url = " + to_toml(detail::key_at("store.url"), urls[i]));
}

void append_agreed(std::vector<std::string>& lines, const section& in, const std::string& prefix,
                   const cluster_config& config, std::size_t at) {
  for (const key& k : in.keys) {
    if (in.repeated && k.name == "name") continue;  // that is in the prefix
    if (in.name == "store" && k.name == "shards") append_shards(lines, config.store.shards);
    else if (const auto text = told(in, k, config, at))
      lines.push_back(prefix + std::string{k.name} + " = " + *text);
  }
}

/// A rule has no name to call its keys by: it is one line.
std::string rule_line(const section& in, const cluster_config& config, std::size_t at) {
  std::string out{in.name};
  for (const key& k : in.keys)
    if (const auto text = told(in, k, config, at)) out += ' ' + std::string{k.name} + ' ' + *text;
  return out;
}

/// Entries of a repeated section by name.
void append_entries(std::vector<std::string>& lines, const section& in, const key& name,
                    const cluster_config& config) {
  std::multimap<std::string, std::size_t> order;
  for (std::size_t i = 0; i < in.count(config); ++i)
    order.emplace(std::get<std::string>(name.field.get(config, i)), i);
  for (const auto& [called, at] : order) {
    const std::string entry = std::string{in.name} + '.' + called;
    const std::size_t before = lines.size();
    append_agreed(lines, in, entry + '.', config, at);
    if (name.agreed && lines.size() == before) lines.push_back(entry);  // that it is there
  }
}

constexpr std::size_t most_compared_bytes = 4 * most_config_bytes;
constexpr std::size_t most_differences = 20;
constexpr std::size_t longest_shown = 120;

using key_values = std::map<std::string_view, std::string_view>;

/// `key = value`, or a line that is all key.
key_values lines_of(std::string_view text) {
  key_values out;
  text = text.substr(0, most_compared_bytes);
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    const std::size_t equals = line.find(" = ");
    if (equals == std::string_view::npos) out.emplace(line, std::string_view{});
    else out.emplace(line.substr(0, equals), line.substr(equals + 3));
  }
  return out;
}

/// Without the quotes that `shortened` puts around: a canonical line has its own.
std::string shown(std::string_view text) {
  std::string out;
  std::size_t characters = 0;
  for (const char c : text.substr(0, longest_shown)) {
    const auto byte = static_cast<unsigned char>(c);
    out += byte < 0x20 || byte >= 0x7f ? '?' : c;
    ++characters;
  }
  return characters < text.size() ? out + "..." : out;
}

/// A configuration built in code may have a password in a URL.
std::string without_passwords(std::string_view text) {
  constexpr std::string_view mark = ".url = \"";
  std::string out;
  for (const std::string_view line : detail::split_at(text, '\n')) {
    const std::size_t at = line.find(mark);
    if (at == std::string_view::npos) {
      out += line;
    } else {
      std::string_view url = line.substr(at + mark.size());
      if (url.ends_with('"')) url.remove_suffix(1);
      out += std::string{line.substr(0, at + mark.size())} + detail::redacted(url) + '"';
    }
    out += '\n';
  }
  out.pop_back();
  return out;
}

}  // namespace

std::string detail::canonical(std::span<const section> all, const cluster_config& config) {
  std::vector<std::string> lines;
  for (const section& s : all) {
    if (!s.repeated) {
      append_agreed(lines, s, std::string{s.name} + '.', config, 0);
    } else if (const key* name = find_key(s, "name")) {
      append_entries(lines, s, *name, config);
    } else {
      std::vector<std::string> rules;
      for (std::size_t i = 0; i < s.count(config); ++i) rules.push_back(rule_line(s, config, i));
      std::sort(rules.begin(), rules.end());
      lines.insert(lines.end(), rules.begin(), std::unique(rules.begin(), rules.end()));
    }
  }
  std::string out;
  for (const std::string& line : lines) out += line + '\n';
  return out;
}

std::string canonical(const cluster_config& config) {
  return without_passwords(detail::canonical(detail::sections(), config));
}

std::uint64_t digest(const cluster_config& config) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : detail::canonical(detail::sections(), config)) {
    hash ^= static_cast<unsigned char>(c);
    hash *= 0x100000001b3;
  }
  return hash;
}

std::vector<std::string> difference(std::string_view mine, std::string_view theirs) {
  const std::string theirs_redacted = without_passwords(theirs.substr(0, most_compared_bytes));
  const key_values here = lines_of(mine), there = lines_of(theirs_redacted);
  std::vector<std::string> out;
  std::size_t left_out = 0;
  const auto tell = [&](std::string line) {
    if (out.size() < most_differences) out.push_back(std::move(line));
    else ++left_out;
  };
  const auto one_side = [&](std::string_view name, std::string_view what, const char* side) {
    tell(shown(name) + (what.empty() ? "" : " = " + shown(what)) + ": only " + side);
  };
  for (const auto& [name, what] : here) {
    const auto other = there.find(name);
    if (other == there.end()) one_side(name, what, "here");
    else if (other->second != what)
      tell(shown(name) + ": " + shown(what) + " here, " + shown(other->second) + " there");
  }
  for (const auto& [name, what] : there)
    if (!here.contains(name)) one_side(name, what, "there");
  if (left_out > 0) out.push_back("and " + std::to_string(left_out) + " more");
  return out;
}

}  // namespace coppice
