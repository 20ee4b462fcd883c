// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/responder_private.hpp>

#include <coppice/runtime/dashboard/node_json_private.hpp>

#include <charconv>
#include <exception>
#include <optional>
#include <utility>

#include <boost/json.hpp>

namespace coppice::dashboard {

namespace {

/// Empty: the parameter is not a number.
std::optional<std::size_t> number_or(const parameters& query, const std::string& key,
                                     std::size_t fallback) {
  const auto found = query.find(key);
  if (found == query.end()) return fallback;
  const std::string& text = found->second;
  std::uint32_t number = 0;
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (failure != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return number;
}

bool names_a_node(const std::string& body) {
  boost::system::error_code failure;
  const boost::json::value parsed = boost::json::parse(body, failure);
  return parsed.is_object() && parsed.get_object().contains("node");
}

node_reply call_api(http::api& api, const char* method, const node_request& request) {
  http::response answer = api({.method = method,
                               .path = "/api/" + request.route,
                               .query = request.query,
                               .body = request.body,
                               .peer = request.user,
                               .authorised = true});
  return {answer.status, std::move(answer.body)};
}

}  // namespace

responder::executor::executor(const node_sources& node, worker::job when_idle)
    : view(node.make_view()), api(*view, node.audit), thread(std::move(when_idle)) {}

responder::responder(node_sources sources) : node_(std::move(sources)), browser_(node_.home) {
  for (std::size_t i = 0; i < lanes; ++i) {
    worker::job when_idle;
    if (static_cast<lane>(i) == lane::tree) when_idle = [this] { browser_.forget(); };
    executors_[i] = std::make_unique<executor>(node_, std::move(when_idle));
  }
}

void responder::submit(node_request request, const reply_handler& done) {
  const route* const what = find_route(request.route);
  if (!what) return done(error_reply(404, "there is no route '" + request.route + '\''));
  executor& on = *executors_[static_cast<std::size_t>(what->lane)];
  const auto deadline = std::chrono::steady_clock::now() + request_timeout;
  const auto busy = [] { return error_reply(503, "the node is busy or stopping", "try again"); };
  const bool is_accepted =
      on.thread.submit([this, &on, what, deadline, busy, done, asked = std::move(request)] {
        if (std::chrono::steady_clock::now() > deadline) return done(busy());
        try {
          done(execute(on, *what, asked));
        } catch (const std::exception& e) {
          done(error_reply(500, std::string{"the node failed: "} + e.what()));
        }
      });
  if (!is_accepted) done(busy());
}

void responder::stop() {
  for (const auto& each : executors_) each->thread.stop();
}

node_reply responder::execute(executor& on, const route& what, const node_request& request) {
  if (what.name == "summary") return summary(on);
  if (what.name == "timeline") return {200, timeline_json(node_.timeline.newest_first())};
  if (what.name == "traces") return {200, spans_json(node_.traces.slowest())};
  if (what.name == "trace") return trace(request.query);
  if (what.name == "outbox") return {200, outbox_json(on.view->metrics())};
  if (what.lane == lane::tree) {
    supervised_tree* const tree = node_.tree();
    if (!tree || !tree->up()) return error_reply(409, "the tree is not running", "try again later");
    return what.name == "search" ? search(*tree, request.query) : children(*tree, request.query);
  }
  if (what.name == "kill" && names_a_node(request.body)) {
    constexpr const char* why = "the dashboard kills only actors";
    node_.audit({"kill", {}, request.user, false, why});
    return error_reply(400, why, "use `coppice kill` to kill the process of a node");
  }
  return call_api(on.api, what.is_post() ? "POST" : "GET", request);
}

node_reply responder::summary(executor& on) const {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return {200, summary_json({.members = call_api(on.api, "GET", {"members"}).body,
                             .groups = call_api(on.api, "GET", {"groups"}).body,
                             .metrics = on.view->metrics(),
                             .durable_groups = node_.durable_groups(),
                             .queues = node_.queues(),
                             .live = on.view->health().live,
                             .at_ms = now / std::chrono::milliseconds{1}})};
}

node_reply responder::trace(const parameters& query) const {
  const auto id = detail::parse_trace_id(value_in(query, "id"));
  if (!id) return error_reply(400, "`id` must be a trace id of 32 hexadecimal digits");
  return {200, spans_json(node_.traces.spans_of(*id))};
}

node_reply responder::children(supervised_tree& tree, const parameters& query) {
  constexpr std::size_t default_limit = 100, max_limit = 500;
  const auto offset = number_or(query, "offset", 0);
  const auto limit = number_or(query, "limit", default_limit);
  if (!offset || !limit || *limit == 0 || *limit > max_limit)
    return error_reply(400, "`offset` must be a number, and `limit` a number from 1 to 500",
                       "?path=/shop&offset=0&limit=100");
  const auto page = browser_.children(tree, value_in(query, "path"), *offset, *limit);
  if (page) return {200, children_json(*page, *offset)};
  const errc code = page.error().code();
  return error_reply(code == errc::not_found || code == errc::gone ? 404
                     : code == errc::timeout                       ? 504
                                                                   : 503,
                     page.error().message());
}

node_reply responder::search(supervised_tree& tree, const parameters& query) {
  constexpr std::size_t max_text_bytes = 200;
  const std::string text = value_in(query, "q");
  if (text.empty() || text.size() > max_text_bytes)
    return error_reply(400, "`q` must be a part of a path, of 1 to 200 bytes", "?q=stock");
  return {200, search_json(browser_.search(tree, text))};
}

}  // namespace coppice::dashboard
