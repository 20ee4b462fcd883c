// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/message_text_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/command/output.hpp>
#include <coppice/runtime/command/status.hpp>

#include <chrono>
#include <ctime>
#include <utility>
#include <vector>

namespace coppice::command {

namespace json = boost::json;

namespace {

/// A text, a number, or a time if the field's name ends in `_ms`. A dash if there is none.
std::string message_field(const json::value& message, std::string_view field) {
  const json::value* const value = message.as_object().if_contains(field);
  if (!value) return "-";
  if (field.ends_with("_ms")) return date_text(value->to_number<std::int64_t>());
  if (!value->is_string()) return json::serialize(*value);
  return value->get_string().empty() ? "-" : in_one_line(value->get_string());
}

/// By the clock of the node that has sent the `response`.
std::string next_attempt_text(const json::value& message, const json::value& response) {
  const json::value* const at = message.as_object().if_contains("next_attempt_ms");
  if (!at) return message_field(message, "status");
  const std::chrono::milliseconds left{at->to_number<std::int64_t>() -
                                       response.at("now_ms").to_number<std::int64_t>()};
  return left.count() > 0 ? "in " + duration_text(left) : "due";
}

struct message_column {
  const char* heading;
  const char* field;
};

/// The `leading` columns are followed by those that all messages have.
std::string message_table(const json::value& response, const char* list,
                          std::initializer_list<message_column> leading) {
  constexpr std::size_t max_cause_bytes = 200;
  std::vector<std::vector<std::string>> cells(1);
  for (const message_column& column : leading) cells.back().emplace_back(column.heading);
  cells.back().insert(cells.back().end(), {"EVENT", "ATTEMPTS", "NEXT ATTEMPT", "LAST CAUSE"});
  for (const json::value& message : response.at(list).as_array()) {
    std::vector<std::string>& row = cells.emplace_back();
    for (const message_column& column : leading)
      row.push_back(message_field(message, column.field));
    row.push_back(message_field(message, "event"));
    row.push_back(message_field(message, "attempts"));
    row.push_back(next_attempt_text(message, response));
    row.push_back(detail::clipped(message_field(message, "last_cause"), max_cause_bytes));
  }
  std::string text;
  for (const std::string& line : in_columns(cells)) text += line + '\n';
  return text;
}

}  // namespace

std::string date_text(std::int64_t ms) {
  const std::time_t seconds = ms / 1'000;
  std::tm when{};
  char text[32] = "";
  ::localtime_r(&seconds, &when);
  std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &when);
  return text;
}

std::string in_one_line(std::string_view text) {
  std::string line;
  for (const char c : text) line += static_cast<unsigned char>(c) < ' ' || c == 0x7f ? ' ' : c;
  return line;
}

std::string paused_note(const std::string& queue) {
  return queue + " IS PAUSED: run `coppice queue resume " + queue + "` to resume it\n";
}

std::string cause_lines(const json::array& causes) {
  std::string text;
  for (const json::value& cause : causes)
    text += message_field(cause, "at_ms") + "  " + message_field(cause, "times") + "x " +
            message_field(cause, "code") +
            (cause.at("may_be_handled").as_bool() ? ", may have been handled: " : ": ") +
            message_field(cause, "why") + '\n';
  return text;
}

std::string waiting_table(const json::value& page) {
  const bool has_more = !page.at("next").as_string().empty();
  const bool is_empty =
      page.at("messages").as_array().empty() && !has_more && page.at("gaps").as_array().empty();
  std::string text = is_empty
                         ? "no waiting messages\n"
                         : message_table(page, "messages", {{"NUMBER", "number"}, {"KEY", "key"}});
  if (has_more)
    text +=
        "More messages wait. For the next page, add: --after " + message_field(page, "next") + '\n';
  if (page.at("paused").as_bool()) text += paused_note(message_field(page, "queue"));
  if (page.at("on_broker").as_bool())
    text +=
        "Messages that are still on the broker cannot be listed or retried. A message moves to the "
        "store when it fails.\n";
  return text;
}

std::string waiting_details(const json::value& page) {
  const json::value& message = page.at("messages").as_array().at(0);
  std::string text = "key      " + message_field(message, "key") + '\n';
  text += "type     " + message_field(message, "event") + '\n';
  text += "put      " + message_field(message, "put_ms") + '\n';
  text += "attempts " + message_field(message, "attempts") + '\n';
  text += "next     " + next_attempt_text(message, page) + '\n';
  text += cause_lines(message.at("causes").as_array());
  text += "event    " + json::serialize(message.at("payload")) + '\n';
  if (page.at("paused").as_bool()) text += paused_note(message_field(page, "queue"));
  return text;
}

std::string pending_tables(const json::value& work) {
  std::string text;
  const auto add = [&](const std::string& title, const char* list,
                       std::initializer_list<message_column> leading) {
    if (!work.at(list).as_array().empty())
      text += '\n' + title + ":\n" + message_table(work, list, leading);
  };
  add("Reminders", "reminders", {{"NAME", "reminder"}, {"DUE", "due_ms"}, {"NUMBER", "number"}});
  add("Incoming messages", "incoming",
      {{"QUEUE", "queue"}, {"NUMBER", "number"}, {"FROM", "from"}});
  add("Outgoing messages", "outgoing", {{"QUEUE", "queue"}, {"NUMBER", "number"}, {"KEY", "key"}});
  return text;
}

std::string gap_warnings(const json::value& response) {
  std::string text;
  for (const json::value& gap : response.at("gaps").as_array())
    text += "warning: " + in_one_line(gap.as_string()) + '\n';
  return text;
}

}  // namespace coppice::command
