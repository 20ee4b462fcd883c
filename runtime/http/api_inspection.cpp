// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/api_inspection_private.hpp>

#include <coppice/runtime/http/api_authorisation_private.hpp>
#include <coppice/runtime/http/api_support_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::http {

namespace json = boost::json;

namespace {

response json_text_or_refusal(const result<std::string>& text) {
  if (!text) return refusal_of(text.error());
  return {.body = to_utf8(*text) + '\n'};
}

/// An unknown name is refused, because a misspelt filter would select all messages.
result<waiting_selection> waiting_selection_in(const std::map<std::string, std::string>& given,
                                               std::initializer_list<std::string_view> known) {
  waiting_selection chosen{.queue = value_of(given, "queue"), .after = value_of(given, "after")};
  if (chosen.queue.empty()) return error{errc::invalid, "the request needs a `queue`"};
  for (const auto& [name, text] : given) {
    if (std::ranges::count(known, name) == 0)
      return error{errc::invalid, "the parameter '" + name + "' is unknown"};
    if (name == "key") chosen.key = key_from_text(text);
    if (name != "number" && name != "limit") continue;
    const auto number = number_in(text);
    if (!number) return error{errc::invalid, "`" + name + "` must be a positive number"};
    if (name == "number") chosen.number = *number;
    else chosen.limit = *number;
  }
  return chosen;
}

/// The values of `equal.1`, `equal.2` and so on.
std::vector<std::string> equal_values_in(const std::map<std::string, std::string>& body) {
  std::vector<std::string> values;
  for (auto at = body.find("equal.1"); at != body.end();
       at = body.find("equal." + std::to_string(values.size() + 1)))
    values.push_back(key_from_text(at->second));
  return values;
}

}  // namespace

// ---- queues -------------------------------------------------------------------------------------

response inspection_routes::letters(const request& asked) const {
  const std::string queue = value_of(asked.query, "queue"), text = value_of(asked.query, "number");
  const auto number = text.empty() ? std::optional<std::uint64_t>{0} : number_in(text);
  if (queue.empty() || !number)
    return refusal(400, "the query needs a queue, and `number` must be valid",
                   "?queue=hooks&number=17");
  if (*number != 0 && asked.read_only) {
    tell(refused_attempt("letters/get", asked));
    return not_allowed(asked);
  }
  const auto found = node.letters(queue, *number);
  if (*number != 0 && value_of(asked.query, "waiting") == "true" && !found &&
      found.error().code() == errc::not_found) {
    const auto message = node.waiting_json({.queue = queue, .number = *number});
    tell({"letters/get", queue + ' ' + text, who(asked), true,
          message ? "done" : message.error().message()});
    return json_text_or_refusal(message);
  }
  if (*number != 0)
    tell({"letters/get", queue + ' ' + text, who(asked), true,
          found ? "done" : found.error().message()});
  if (!found) return refusal_of(found.error());
  json::array all;
  for (const letter_row& l : *found) {
    json::array causes;
    for (const letter_row::cause& c : l.causes)
      causes.push_back(json::object{{"at_ms", c.at_ms},
                                    {"times", c.times},
                                    {"code", c.code},
                                    {"may_be_handled", c.may_be_handled},
                                    {"why", to_utf8(c.why)}});
    json::object row{{"number", l.number},
                     {"put_ms", l.put_ms},
                     {"died_ms", l.died_ms},
                     {"tries", l.tries},
                     {"causes", std::move(causes)}};
    if (l.overtaken) row["overtaken"] = true;
    if (!l.event.empty()) row["event"] = detail::parse_json_exactly(to_utf8(l.event));
    all.push_back(std::move(row));
  }
  return as_json({{"queue", to_utf8(queue)}, {"letters", std::move(all)}});
}

response inspection_routes::change_queue(const request& asked) const {
  std::string why;
  const auto texts = texts_in(asked.body, why);
  const std::string queue = texts ? value_of(*texts, "queue") : "",
                    action = texts ? value_of(*texts, "action") : "",
                    text = texts ? value_of(*texts, "number") : "";
  const auto number = text.empty() ? std::optional<std::uint64_t>{0} : number_in(text);
  const bool is_known =
      action == "retry" || action == "drop" || action == "pause" || action == "resume";
  if (texts && (queue.empty() || !is_known || !number))
    why = "the body needs a queue and a known action, and `number` must be valid";
  if (!why.empty()) {
    tell({is_known ? action : "queue", queue, who(asked), true, why});
    return refusal(400, why, R"({"queue":"hooks","action":"retry","number":"17"})");
  }
  const auto changed = node.apply_to_queue(queue, action, *number);
  tell({action, queue + (text.empty() ? "" : ' ' + text), who(asked), true,
        changed ? "done" : changed.error().message()});
  if (!changed) return refusal_of(changed.error());
  json::object body{{"queue", queue}, {"changed", changed->changed}};
  if (changed->overtaken > 0) body["overtaken"] = changed->overtaken;
  return as_json(body);
}

response inspection_routes::waiting(const request& asked) const {
  const auto chosen = waiting_selection_in(asked.query, {"queue", "key", "after", "limit"});
  if (!chosen) return refusal(400, chosen.error().why()->what, "?queue=hooks&key=ann&limit=100");
  return json_text_or_refusal(node.waiting_json(*chosen));
}

response inspection_routes::retry_waiting(const request& asked) const {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const auto chosen = waiting_selection_in(texts, {"queue", "key", "number"});
  if (!chosen) {
    if (why.empty()) why = chosen.error().why()->what;
    tell({"waiting/retry", value_of(texts, "queue"), who(asked), true, why});
    return refusal(400, why, R"({"queue":"hooks","key":"ann"})");
  }
  std::string target = chosen->queue;
  if (chosen->number != 0) target += ' ' + std::to_string(chosen->number);
  if (const std::optional<std::string>& key = chosen->key) target += " key " + key_to_text(*key);
  const auto outcome = node.retry_waiting(*chosen);
  tell({"waiting/retry", target, who(asked), true, outcome ? "done" : outcome.error().message()});
  if (!outcome) return refusal_of(outcome.error());
  return as_json(
      {{"queue", chosen->queue}, {"changed", outcome->changed}, {"paused", outcome->paused}});
}

// ---- state --------------------------------------------------------------------------------------

response inspection_routes::list_state(const request& asked) const {
  constexpr std::string_view example =
      R"({"group":"pages","prefix":"a","after":"ab","limit":"100"})";
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string group = value_of(texts, "group");
  const auto limit = number_in(texts.contains("limit") ? texts.at("limit") : "1000");
  if (group.empty() || !limit) {
    if (why.empty()) why = "the body needs a group, and `limit` must be a positive number";
    tell({"state/list", group, who(asked), true, why});
    return refusal(400, why, example);
  }
  const std::string prefix = key_from_text(value_of(texts, "prefix"));
  const std::string after = key_from_text(value_of(texts, "after"));
  const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(*limit, UINT32_MAX));
  const auto page = asked.path == "/api/state/find"
                        ? node.index_keys(group, equal_values_in(texts), prefix, after, count)
                        : node.state_keys(group, prefix, after, count);
  tell({"state/list", group, who(asked), true, page ? "done" : page.error().message()});
  if (!page) return refusal_of(page.error());
  json::array keys;
  for (const std::string& key : page->keys) keys.emplace_back(key_to_text(key));
  return as_json({{"keys", std::move(keys)}, {"next", key_to_text(page->next)}});
}

response inspection_routes::get_state(const request& asked) const {
  constexpr std::string_view example = R"({"group":"pages","key":"home"})";
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string group = value_of(texts, "group"), key = key_from_text(value_of(texts, "key"));
  if (group.empty() || key.empty()) {
    if (why.empty()) why = "the body needs a group and a key";
    tell({"state/get", group, who(asked), true, why});
    return refusal(400, why, example);
  }
  const auto state = group.find('/') == std::string::npos
                         ? node.state_json(group, key)
                         : node.rows_json(group, key, key_from_text(value_of(texts, "after")));
  tell({"state/get", group + ' ' + key_to_text(key), who(asked), true,
        state ? "done" : state.error().message()});
  return json_text_or_refusal(state);
}

response inspection_routes::pending_work(const request& asked) const {
  std::string why;
  const auto texts = texts_in(asked.body, why).value_or(std::map<std::string, std::string>{});
  const std::string group = value_of(texts, "group"), key = key_from_text(value_of(texts, "key"));
  if (why.empty() && (group.empty() || key.empty())) why = "the body needs a group and a key";
  const auto work =
      why.empty() ? node.pending_json(group, key) : result<std::string>{error{errc::invalid, why}};
  tell({"state/pending", group + ' ' + key_to_text(key), who(asked), true,
        work ? "done" : work.error().message()});
  return json_text_or_refusal(work);
}

}  // namespace coppice::http
