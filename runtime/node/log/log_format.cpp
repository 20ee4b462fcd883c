// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/runtime/node/log/log_format_private.hpp>

#include <utility>

#include <spdlog/pattern_formatter.h>

namespace coppice::detail {

namespace {

std::string log_escaped(std::string_view text, bool json) {
  return escaped(http::to_utf8(text), json ? escape_style::json : escape_style::line);
}

class line_formatter final : public spdlog::formatter {
 public:
  line_formatter(bool json, bool has_prefix)
      : json_(json),
        has_prefix_(json || has_prefix),
        head_(json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%e%z","level":"%l","node":")"
                   : "%Y-%m-%dT%H:%M:%S.%e%z %-7l node=",
              spdlog::pattern_time_type::local, "") {}

  void format(const spdlog::details::log_msg& m, spdlog::memory_buf_t& out) override {
    if (has_prefix_) {
      head_.format(m, out);
      append(log_escaped({m.logger_name.data(), m.logger_name.size()}, json_), out);
      append(json_ ? R"(","text":")" : " ", out);
    }
    const std::string_view text{m.payload.data(), m.payload.size()};
    if (const char* const behind = m.source.funcname) {
      append(log_escaped(text, json_), out);
      append(json_ ? "\"" : "", out);
      append(behind, out);
      append(json_ ? "}\n" : "\n", out);
      return;
    }
    append(log_escaped(clipped(text, longest_log_text), json_), out);
    append(json_ ? "\"}\n" : "\n", out);
  }
  std::unique_ptr<formatter> clone() const override {
    return std::make_unique<line_formatter>(json_, has_prefix_);
  }

 private:
  static void append(std::string_view text, spdlog::memory_buf_t& out) {
    out.append(text.data(), text.data() + text.size());
  }

  const bool json_, has_prefix_;
  spdlog::pattern_formatter head_;
};

}  // namespace

std::string fields_as_json(const log_record& r, const written_record& as, std::uint64_t left_out) {
  std::string text = R"(,"path":")" + log_escaped(r.path(), true) + R"(","incarnation":)" +
                     std::to_string(r.incarnation());
  if (const std::string label = r.label(); !label.empty())
    text += R"(,"label":")" + log_escaped(label, true) + '"';
  if (const std::string id = r.trace_id(); !id.empty()) text += R"(,"trace_id":")" + id + '"';
  if (left_out > 0) text += R"(,"left_out":)" + std::to_string(left_out);
  text += R"(,"fields":{)";
  const char* between = "";
  for (const auto& f : as.fields) {
    text.append(std::exchange(between, ",")).append(1, '"').append(f.key()).append("\":");
    if (f.what == written_record::kind::text) text += '"' + log_escaped(f.value, true) + '"';
    else text += f.value;
  }
  return text += '}';
}

std::unique_ptr<spdlog::formatter> make_log_formatter(bool json, bool has_prefix) {
  return std::make_unique<line_formatter>(json, has_prefix);
}

}  // namespace coppice::detail
