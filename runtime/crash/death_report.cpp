// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/death_report_private.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <bit>

namespace coppice::detail {

std::string report_name(std::uint32_t id) {
  std::string text;
  append_hex(text, id, 8);
  return text;
}

std::string headline_of(const death_report& r) {
  std::string text =
      "node " + r.node +
      (r.signal.empty() ? " was killed while a handler was stalled" : " crashed with " + r.signal);
  if (!r.detail.empty()) text += " (" + r.detail + ')';
  if (!r.actor.empty()) text += " in " + r.actor;
  if (!r.blamed.key.empty()) text += ", key " + r.blamed.key;
  if (!r.event.empty()) text += ", handling " + r.event;
  else if (r.blamed.is_connection()) text += ", while starting or ending a connection";
  else if (r.has_suspect()) text += ", while starting";
  return escaped(text, escape_style::line);
}

std::string labelled_headline_of(const death_report& r) {
  return headline_of(r) + (r.label.empty() ? "" : ",") + label_field(r.label);
}

std::string address_text(const stack_frame& frame) {
  std::string text = (frame.module.empty() ? "program" : frame.module) + "+0x";
  append_hex(text, frame.offset, static_cast<int>(std::bit_width(frame.offset | 1) + 3) / 4);
  return text;
}

std::vector<std::string> stack_of(const death_report& r) {
  std::vector<std::string> lines = r.stack;
  if (lines.empty())
    for (const stack_frame& frame : r.frames) lines.push_back(address_text(frame));
  return lines;
}

std::string short_stack(const std::vector<std::string>& stack, std::string_view separator,
                        std::size_t lines) {
  auto at = std::find_if(stack.begin(), stack.end(), [](const std::string& line) {
    return line.find("libc.so") == std::string::npos &&
           line.find("libstdc++.so") == std::string::npos;
  });
  if (at == stack.end()) at = stack.begin();
  std::string text;
  for (; at != stack.end() && lines > 0; ++at, --lines)
    text.append(separator).append(escaped(*at, escape_style::line));
  return text;
}

std::string stack_in_one_line(const std::vector<std::string>& stack, std::size_t lines) {
  constexpr std::string_view separator = ", from ";
  return stack.empty() ? "unknown" : short_stack(stack, separator, lines).substr(separator.size());
}

bool is_within_limits(const death_report& r) {
  constexpr std::int64_t latest_ms = std::int64_t{1} << 48;
  for (const std::string* const text : {&r.node, &r.signal, &r.detail, &r.actor, &r.event,
                                        &r.blamed.group, &r.blamed.key, &r.blamed.event, &r.label})
    if (text->size() > death_report::max_text_bytes) return false;
  for (const stack_frame& frame : r.frames)
    if (frame.module.size() > death_report::max_module_bytes) return false;
  for (const std::string& line : r.stack)
    if (line.size() > death_report::max_line_bytes) return false;
  return r.at_ms >= 0 && r.at_ms < latest_ms && r.frames.size() <= death_report::max_frames &&
         r.stack.size() <= death_report::max_frames;
}

std::string format_crash_file(const std::vector<death_report>& reports) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  encode(to, reports);
  return std::string{crash_file_header}.append(reinterpret_cast<const char*>(bytes.data()),
                                               bytes.size());
}

result<std::vector<death_report>> parse_crash_file(std::string_view bytes) {
  if (!bytes.starts_with(crash_file_header))
    return error{errc::invalid, "its first line is not `coppice-crashes 1`"};
  reader from = bounded_reader(bytes.substr(crash_file_header.size()));
  std::vector<death_report> reports;
  if (!decode(from, reports))
    return error{errc::invalid, std::string{"it is damaged: "} + from.failure()};
  if (!from.at_end() || !std::all_of(reports.begin(), reports.end(), is_within_limits))
    return error{errc::invalid, "it is damaged: it has more data than its reports may have"};
  return reports;
}

}  // namespace coppice::detail
