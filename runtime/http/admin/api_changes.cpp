// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_changes_private.hpp>

#include <coppice/runtime/http/admin/group_hosting_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <chrono>
#include <cstdint>

namespace coppice::http {

namespace json = boost::json;

namespace {

/// The groups that would have no host while this node is out of service.
std::string groups_served_only_by(node_view& node) {
  const group_report report = node.groups();
  return report.draining ? "" : only_here(report, paths_hosted_by(report));
}

/// For what is done to the node itself. `state` is the key of the response.
audited_response steer_node(node_view& node, const posted_body& body, const char* action,
                            const char* state, result<void> (node_view::*how)(),
                            bool spares_last_host = false) {
  const std::string me = node.status().name, named = body["node"];
  const std::string example = R"({} or {"node":")" + me + "\"}";
  if (!body.mistake().empty()) return audited_response::refused({action, me}, body, example);
  if (!named.empty() && named != me) {
    const std::string why = "this is the node '" + me + "', not '" + named + "'";
    return {{action, named}, why, refusal(409, why, example)};
  }
  if (spares_last_host && !body.is_confirmed())
    if (const std::string paths = groups_served_only_by(node); !paths.empty())
      return audited_response::unconfirmed({action, me},
                                           me + " is the last node that serves " + paths);
  if (const auto done = (node.*how)(); !done)
    return audited_response::failed({action, me}, done.error());
  return audited_response::done({action, me}, as_json({{state, me}}, 202));
}

audited_response refresh_catalog(node_view& node, const posted_body& body,
                                 const audited_response::attempt& what) {
  const auto is_done =
      node.refresh_catalog(body["group"], body["after"].empty(), body["drained"] == "true");
  if (!is_done) return audited_response::failed(what, is_done.error());
  if (!*is_done) return audited_response::unrecorded_step(as_json({{"next", "more"}}));
  return audited_response::done(what, as_json({{"next", ""}}));
}

}  // namespace

audited_response change_topic(node_view& node, posted_body& body) {
  const std::string topic = body["topic"], name = body["subscription"];
  body.require(!topic.empty() && !name.empty() && body["action"] == "unsubscribe",
               "the body needs a topic, a subscription and the action `unsubscribe`");
  if (!body.mistake().empty())
    return audited_response::refused(
        {"topic", topic}, body, R"({"topic":"bids","subscription":"mail","action":"unsubscribe"})");
  const audited_response::attempt what{"unsubscribe", topic + ' ' + name};
  const auto step = node.unsubscribe(topic, name);
  if (!step) return audited_response::failed(what, step.error());
  return {what,
          step->done ? "done"
                     : "in progress, " + std::to_string(step->discarded) + " messages discarded",
          as_json({{"done", step->done},
                   {"wait_ms", step->wait.count()},
                   {"discarded", step->discarded},
                   {"rows_kept", step->rows_kept}})};
}

audited_response migrate_state(node_view& node, posted_body& body) {
  const std::string group = body["group"], action = body["action"];
  const audited_response::attempt what{"state/migrate", group};
  body.require(!group.empty() && (action == "convert" || action == "refresh"),
               "the body needs a group, and the action `convert` or `refresh`");
  if (!body.mistake().empty())
    return audited_response::refused(what, body,
                                     R"({"group":"pages","action":"convert","after":"ab"})");
  if (!body.is_confirmed() && node.status().has_other_builds)
    return audited_response::unconfirmed(
        what,
        "the nodes run different builds, and one of them may be unable to read the result; "
        "`coppice state migrate` compares their types");
  if (action == "refresh") return refresh_catalog(node, body, what);
  const auto step = node.migrate_state(group, key_from_text(body["after"]));
  if (!step) return audited_response::failed(what, step.error());
  json::array failures;
  for (const auto& [key, cause] : step->failures)
    failures.push_back(json::object{{"key", key_to_text(key)}, {"why", to_utf8(cause)}});
  response reply = as_json({{"examined", step->examined},
                            {"converted", step->converted},
                            {"failures", std::move(failures)},
                            {"next", key_to_text(step->next)}});
  if (step->converted == 0) return audited_response::unrecorded_step(std::move(reply));
  return {what, "in progress, records converted: " + std::to_string(step->converted),
          std::move(reply)};
}

audited_response erase_state(node_view& node, posted_body& body) {
  const std::string group = body["group"], key = key_from_text(body["key"]);
  const bool reloads = body["action"] == "reload";
  const audited_response::attempt what{reloads ? "state/reload" : "state/erase",
                                       group + ' ' + key_to_text(key)};
  body.require(!group.empty() && !key.empty() && (reloads || body["action"] == "erase"),
               "the body needs a group, a key, and the action `erase` or `reload`");
  if (!body.mistake().empty())
    return audited_response::failed(what, error{errc::invalid, body.mistake()});
  if (const auto done = node.erase_state(group, key, reloads); !done)
    return audited_response::failed(what, done.error());
  return audited_response::done(what, as_json({{"key", key_to_text(key)}}));
}

audited_response set_mode(node_view& node, posted_body& body) {
  constexpr std::string_view example = R"({"mode":"basic","set":"on"})";
  const std::string mode = body["mode"], set = body["set"];
  const audited_response::attempt what{"mode", mode + ' ' + set};
  const auto stamp =
      body.fields().contains("stamp") ? number_in(body["stamp"]) : std::optional<std::uint64_t>{0};
  body.require(!mode.empty() && !set.empty(), "the body needs `mode` and `set`");
  body.require(stamp.has_value(), "`stamp` must be a positive number");
  if (!body.mistake().empty()) return audited_response::refused(what, body, example);
  const auto outcome = node.set_mode({mode, set, stamp.value_or(0)});
  if (!outcome) {
    const std::string why = to_string(outcome.error().why());
    const bool is_invalid = outcome.error().code() == errc::invalid;
    return {what, why, is_invalid ? refusal(400, why, example) : refusal_of(outcome.error())};
  }
  json::object reply{{"mode", mode},
                     {"set", set},
                     {"stamp", std::to_string(outcome->made.stamp)},
                     {"declared", outcome->declared},
                     {"saved", outcome->not_saved.empty()}};
  if (!outcome->not_saved.empty()) reply["warning"] = to_utf8(outcome->not_saved);
  return audited_response::done(what, as_json(reply));
}

audited_response cut_link(node_view& node, posted_body& body) {
  constexpr std::uint64_t longest_ms = 600'000;
  const std::string from = body["from"], text = body["ms"];
  const auto ms = text == "0" ? std::optional<std::uint64_t>{0} : number_in(text);
  body.require(!from.empty() && ms && *ms <= longest_ms,
               "the body needs `from`, and `ms` from 0 to " + std::to_string(longest_ms));
  if (!body.mistake().empty())
    return audited_response::refused({"cut", from}, body, R"({"from":"beta","ms":"3000"})");
  const audited_response::attempt what{"cut", from + ' ' + text + " ms"};
  if (const auto done = node.cut(from, std::chrono::milliseconds{ms.value_or(0)}); !done)
    return audited_response::failed(what, done.error());
  return audited_response::done(what, as_json({{"cut", from}}));
}

audited_response change_quarantine(node_view& node, posted_body& body) {
  const std::string report = body["report"];
  body.require(!report.empty() && body["action"] == "release",
               "the body needs the action `release`, and a report's id or `all`");
  if (!body.mistake().empty())
    return audited_response::refused({"quarantine", report}, body,
                                     R"({"action":"release","report":"all"})");
  const auto ended = node.release_quarantine(report == "all" ? "" : report);
  if (!ended) return audited_response::failed({"release", report}, ended.error());
  return audited_response::done({"release", report}, as_json({{"released", *ended}}));
}

audited_response accept_unreadable(node_view& node, posted_body& body) {
  return steer_node(node, body, "accept", "accepted", &node_view::accept_unreadable);
}

audited_response stop_node(node_view& node, posted_body& body) {
  return steer_node(node, body, "stop", "stopping", &node_view::stop);
}

audited_response restart_node(node_view& node, posted_body& body) {
  return steer_node(node, body, "restart", "restarting", &node_view::restart, true);
}

audited_response drain_node(node_view& node, posted_body& body) {
  return steer_node(node, body, "drain", "draining", &node_view::drain, true);
}

audited_response undrain_node(node_view& node, posted_body& body) {
  return steer_node(node, body, "undrain", "undrained", &node_view::undrain);
}

}  // namespace coppice::http
