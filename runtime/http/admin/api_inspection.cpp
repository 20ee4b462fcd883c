// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_inspection_private.hpp>

#include <coppice/runtime/http/admin/api_authorisation_private.hpp>
#include <coppice/runtime/http/admin/api_support_private.hpp>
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

result<waiting_selection> waiting_selection_in(const std::map<std::string, std::string>& given) {
  waiting_selection chosen{.queue = value_of(given, "queue"), .after = value_of(given, "after")};
  if (chosen.queue.empty()) return error{errc::invalid, "the request needs a `queue`"};
  for (const auto& [name, text] : given) {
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

audited_response list_keys(node_view& node, posted_body& body, bool in_index) {
  const std::string group = body["group"];
  const audited_response::attempt what{"state/list", group};
  const auto limit = number_in(body.fields().contains("limit") ? body["limit"] : "1000");
  body.require(!group.empty() && limit,
               "the body needs a group, and `limit` must be a positive number");
  if (!body.mistake().empty())
    return audited_response::refused(
        what, body, R"({"group":"pages","prefix":"a","after":"ab","limit":"100"})");
  const std::string prefix = key_from_text(body["prefix"]), after = key_from_text(body["after"]);
  const auto count =
      static_cast<std::uint32_t>(std::min<std::uint64_t>(limit.value_or(0), UINT32_MAX));
  const auto page =
      in_index ? node.index_keys(group, equal_values_in(body.fields()), prefix, after, count)
               : node.state_keys(group, prefix, after, count);
  if (!page) return audited_response::failed(what, page.error());
  json::array keys;
  for (const std::string& key : page->keys) keys.emplace_back(key_to_text(key));
  return audited_response::done(
      what, as_json({{"keys", std::move(keys)}, {"next", key_to_text(page->next)}}));
}

audited_response audited_json(audited_response::attempt what, const result<std::string>& text) {
  if (!text) return audited_response::failed(std::move(what), text.error());
  return audited_response::done(std::move(what), json_text_or_refusal(text));
}

}  // namespace

// ---- queues -------------------------------------------------------------------------------------

response show_letters(node_view& node, const api::audit& tell, const request& asked) {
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

audited_response change_queue(node_view& node, posted_body& body) {
  const std::string queue = body["queue"], action = body["action"], text = body["number"];
  const auto number = number_in(text);
  const bool is_of_letters = action == "retry" || action == "drop";
  const bool is_known = is_of_letters || action == "pause" || action == "resume";
  body.require(!queue.empty() && is_known,
               "the body needs a queue, and the action `retry`, `drop`, `pause` or `resume`");
  body.require(is_of_letters || text.empty(), "`pause` and `resume` take no `number`");
  body.require(!is_of_letters || number || text == "all",
               "`retry` and `drop` need a `number`, which is a dead letter's or `all`");
  if (!body.mistake().empty())
    return audited_response::refused({is_known ? action : "queue", queue}, body,
                                     R"({"queue":"hooks","action":"retry","number":"17"})");
  const audited_response::attempt what{action, queue + (number ? ' ' + text : "")};
  const auto changed = node.apply_to_queue(queue, action, number.value_or(0));
  if (!changed) return audited_response::failed(what, changed.error());
  json::object reply{{"queue", queue}, {"changed", changed->changed}};
  if (changed->overtaken > 0) reply["overtaken"] = changed->overtaken;
  return audited_response::done(what, as_json(reply));
}

response show_waiting(node_view& node, const request& asked) {
  constexpr std::string_view example = "?queue=hooks&key=ann&limit=100";
  const auto chosen = waiting_selection_in(asked.query);
  if (!chosen) return refusal(400, chosen.error().why()->what, example);
  return json_text_or_refusal(node.waiting_json(*chosen));
}

audited_response retry_waiting(node_view& node, posted_body& body) {
  audited_response::attempt what{"waiting/retry", body["queue"]};
  const auto chosen = waiting_selection_in(body.fields());
  if (!chosen) body.require(false, chosen.error().why()->what);
  if (!body.mistake().empty())
    return audited_response::refused(what, body, R"({"queue":"hooks","key":"ann"})");
  if (chosen->number != 0) what.target += ' ' + std::to_string(chosen->number);
  if (const std::optional<std::string>& key = chosen->key)
    what.target += " key " + key_to_text(*key);
  const auto outcome = node.retry_waiting(*chosen);
  if (!outcome) return audited_response::failed(what, outcome.error());
  return audited_response::done(what, as_json({{"queue", chosen->queue},
                                               {"changed", outcome->changed},
                                               {"paused", outcome->paused}}));
}

audited_response drop_waiting(node_view& node, posted_body& body) {
  audited_response::attempt what{"waiting/drop", body["queue"]};
  const auto chosen = waiting_selection_in(body.fields());
  if (!chosen) body.require(false, chosen.error().why()->what);
  else body.require(chosen->number != 0, "the request needs a `number`");
  if (!body.mistake().empty())
    return audited_response::refused(what, body, R"({"queue":"hooks","number":"17"})");
  what.target += ' ' + std::to_string(chosen->number);
  const auto outcome = node.apply_to_queue(chosen->queue, "drop_waiting", chosen->number);
  if (!outcome) return audited_response::failed(what, outcome.error());
  return audited_response::done(what,
                                as_json({{"queue", chosen->queue}, {"changed", outcome->changed}}));
}

// ---- state --------------------------------------------------------------------------------------

audited_response list_state(node_view& node, posted_body& body) {
  return list_keys(node, body, false);
}

audited_response find_state(node_view& node, posted_body& body) {
  return list_keys(node, body, true);
}

audited_response get_state(node_view& node, posted_body& body) {
  const std::string group = body["group"], key = key_from_text(body["key"]);
  body.require(!group.empty() && !key.empty(), "the body needs a group and a key");
  if (!body.mistake().empty())
    return audited_response::refused({"state/get", group}, body,
                                     R"({"group":"pages","key":"home"})");
  return audited_json({"state/get", group + ' ' + key_to_text(key)},
                      group.find('/') == std::string::npos
                          ? node.state_json(group, key)
                          : node.rows_json(group, key, key_from_text(body["after"])));
}

audited_response pending_work(node_view& node, posted_body& body) {
  const std::string group = body["group"], key = key_from_text(body["key"]);
  const audited_response::attempt what{"state/pending", group + ' ' + key_to_text(key)};
  body.require(!group.empty() && !key.empty(), "the body needs a group and a key");
  if (!body.mistake().empty())
    return audited_response::failed(what, error{errc::invalid, body.mistake()});
  return audited_json(what, node.pending_json(group, key));
}

}  // namespace coppice::http
