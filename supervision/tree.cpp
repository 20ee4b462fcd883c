// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/supervision/report.hpp>
#include <coppice/supervision/tree.hpp>

#include <algorithm>
#include <cstdio>
#include <string_view>

#include <boost/locale/utf.hpp>

namespace coppice {

namespace {

std::string_view last_segment(const std::string& path) {
  const auto slash = path.rfind('/');
  return std::string_view{path}.substr(slash == std::string::npos ? 0 : slash + 1);
}

/// `4th`
std::string ordinal(std::uint32_t n) {
  const bool teen = n / 10 % 10 == 1;
  const char* end = teen || n % 10 > 3 || n % 10 == 0 ? "th"
                    : n % 10 == 1                     ? "st"
                    : n % 10 == 2                     ? "nd"
                                                      : "rd";
  return std::to_string(n) + end;
}

std::string in_seconds(std::chrono::milliseconds time) {
  if (time < std::chrono::seconds{1}) return std::to_string(time.count()) + " ms";
  char text[32];
  std::snprintf(text, sizeof text, "%.1f s", static_cast<double>(time.count()) / 1'000);
  return text;
}

/// What a child does that is to run and does not. `next`: until it is tried; none: it starts.
std::string missing_text(bool parked, std::uint32_t failed,
                         const std::optional<std::chrono::milliseconds>& next) {
  const std::string in_a_row = " (" + ordinal(failed) + " failure in a row)";
  if (!next) return "is tried again" + in_a_row;
  if (parked) return "is parked, tried again in " + in_seconds(*next) + in_a_row;
  return "waits " + in_seconds(*next) + " for its restart" + in_a_row;
}

void append_text(const tree_node& n, int depth, std::string& out) {
  std::string line(static_cast<std::size_t>(depth) * 2, ' ');
  line += depth ? last_segment(n.path) : std::string_view{n.path};
  line.resize(std::max<std::size_t>(line.size() + 1, 28), ' ');
  line += n.state;
  line.resize(std::max<std::size_t>(line.size() + 1, 40), ' ');
  char numbers[96];
  std::snprintf(numbers, sizeof numbers, "#%-4u restarts %-5u waiting %-6u handled %llu",
                n.incarnation, n.restarts, n.waiting, static_cast<unsigned long long>(n.handled));
  line += numbers;
  line += "  (" + n.kind + ')' + detail::label_field(n.label);
  if (n.pid != 0)
    line += "  pid " + std::to_string(n.pid) + ", " + std::to_string(n.memory_bytes >> 20) + " MiB";
  out += line + '\n';
  if (!n.last_reason.empty()) {
    std::string reason = n.last_reason;
    std::replace(reason.begin(), reason.end(), '\n', ' ');  // one line an actor, whatever it says
    const std::string what = n.failed_in_a_row ? missing_text(n.state == name(child_state::parked),
                                                              n.failed_in_a_row, n.next_attempt)
                                               : "last";
    out += std::string(static_cast<std::size_t>(depth) * 2 + 2, ' ') + what + ": " + reason + '\n';
  }
  for (const tree_node& child : n.children) append_text(child, depth + 1, out);
}

/// How many bytes of `text` are its first character in UTF-8 (RFC 3629); 0: there is none.
std::size_t first_character(std::string_view text) {
  namespace utf = boost::locale::utf;
  auto at = text.begin();
  const bool is_valid = utf::is_valid_codepoint(utf::utf_traits<char>::decode(at, text.end()));
  return is_valid ? static_cast<std::size_t>(at - text.begin()) : 0;
}

/// A reason holds what an exception said, which may be no UTF-8 at all; JSON has to be.
void append_string(std::string_view text, std::string& out) {
  out += '"';
  while (!text.empty()) {
    const std::size_t size = first_character(text);
    const char c = text.front();
    if (size == 0) {
      out += "\\ufffd";
    } else if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (size == 1 && static_cast<unsigned char>(c) < 0x20) {
      char escape[8];
      std::snprintf(escape, sizeof escape, "\\u%04x", static_cast<unsigned>(c));
      out += escape;
    } else {
      out += text.substr(0, size);
    }
    text.remove_prefix(std::max<std::size_t>(size, 1));
  }
  out += '"';
}

void append_json(const tree_node& n, std::string& out) {
  const auto text = [&out](const char* key, std::string_view value) {
    out += key;
    append_string(value, out);
  };
  text("{\"path\":", n.path);
  text(",\"kind\":", n.kind);
  text(",\"state\":", n.state);
  out += ",\"incarnation\":" + std::to_string(n.incarnation);
  out += ",\"restarts\":" + std::to_string(n.restarts);
  text(",\"last_reason\":", n.last_reason);
  if (!n.last_reason.empty()) {
    out += ",\"last_ended_ms_ago\":" + std::to_string(n.last_ended.count());
    out += ",\"last_up_ms\":" + std::to_string(n.last_up.count());
  }
  if (n.next_attempt) out += ",\"next_attempt_ms\":" + std::to_string(n.next_attempt->count());
  if (n.failed_in_a_row) {
    out += ",\"failed_in_a_row\":" + std::to_string(n.failed_in_a_row);
    out += ",\"away_ms\":" + std::to_string(n.away.count());
  }
  out += ",\"up_ms\":" + std::to_string(n.up.count());
  out += ",\"waiting\":" + std::to_string(n.waiting);
  out += ",\"handled\":" + std::to_string(n.handled);
  if (n.pid != 0)
    out +=
        ",\"pid\":" + std::to_string(n.pid) + ",\"memory_bytes\":" + std::to_string(n.memory_bytes);
  if (!n.label.empty()) text(",\"label\":", n.label);
  out += n.supervisor ? ",\"supervisor\":true" : ",\"supervisor\":false";
  if (!n.failures.empty()) {
    out += ",\"failures\":[";
    for (std::size_t i = 0; i < n.failures.size(); ++i) {
      const child_failure& f = n.failures[i];
      text(i ? ",{\"id\":" : "{\"id\":", f.id);
      out += ",\"incarnation\":" + std::to_string(f.incarnation);
      text(",\"reason\":", f.reason);
      out += ",\"ms_ago\":" + std::to_string(f.ago.count());
      out += ",\"up_ms\":" + std::to_string(f.up.count()) + '}';
    }
    out += ']';
  }
  out += ",\"children\":[";
  for (std::size_t i = 0; i < n.children.size(); ++i) {
    if (i) out += ',';
    append_json(n.children[i], out);
  }
  out += "]}";
}

}  // namespace

tree_node as_tree_node(const child_info& child, const std::string& parent) {
  tree_node n;
  n.path = parent + '/' + child.id;
  n.kind = child.type;
  n.state = name(child.state);
  n.incarnation = child.incarnation;
  n.restarts = child.restarts;
  n.last_reason = child.last_reason;
  n.last_ended = child.last_ended;
  n.last_up = child.last_up;
  n.up = child.up;
  n.waiting = child.waiting;
  n.handled = child.handled;
  n.next_attempt = child.next_attempt;
  n.version = child.version;
  n.supervisor = child.kind == child_kind::supervisor;
  n.failed_in_a_row = child.failed_in_a_row;
  n.away = child.away;
  n.pid = child.pid;
  n.memory_bytes = child.memory_bytes;
  n.label = child.label;
  return n;
}

std::string to_text(const missing_child& child) {
  const bool waits = child.next_attempt > std::chrono::milliseconds{0};
  return child.path + ' ' +
         missing_text(child.parked, child.failed_in_a_row,
                      waits ? std::optional{child.next_attempt} : std::nullopt) +
         ": " + child.reason;
}

std::string to_text(const tree_node& root) {
  std::string out;
  append_text(root, 0, out);
  return out;
}

std::string to_json(const tree_node& root) {
  std::string out;
  append_json(root, out);
  return out;
}

}  // namespace coppice
