// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/admin/message_text_private.hpp>
#include <coppice/runtime/command/admin/queues.hpp>
#include <coppice/runtime/command/output.hpp>
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <future>
#include <ostream>
#include <vector>

#include <boost/json.hpp>

namespace coppice::command {

namespace json = boost::json;
using std::chrono::milliseconds;

namespace {

std::string as_text(const json::value& v) { return std::string{v.as_string()}; }
std::string count_in(const json::value& row, const char* key) {
  return std::to_string(row.at(key).to_number<std::uint64_t>());
}

std::string rate_text(double per_second) {
  char text[32] = "";
  std::snprintf(text, sizeof text, per_second < 10 ? "%.1f" : "%.0f", per_second);
  return text;
}

bool shows_nothing(const std::string& cell) { return cell == "0" || cell == "0.0" || cell == "-"; }

error malformed_queue_response(const std::exception& e) {
  return error{errc::failed, std::string{"the response is not from a Coppice node: "} + e.what()};
}

/// The answer of the first node that has the queue and reaches the store.
result<http::response> first_answer(const cluster_config& config, const std::string& path,
                                    const std::string& body) {
  std::string why;
  for (const node_config& node : config.nodes) {
    auto call = reach(config, node, path);
    // The node waits up to 20 s for a change, and spends about 3 s on a listing.
    if (call) call->deadline = std::chrono::seconds{body.empty() ? 5 : 25};
    const auto got = !call          ? result<http::response>{call.error()}
                     : body.empty() ? call->get()
                                    : call->post(body);
    if (got && got->status != 404 && got->status != 503) return *got;
    why += (why.empty() ? "" : "\n") + node.name + ": " +
           (got ? refusal_in(*got) : sentence(got.error()));
    if (!got && !body.empty() && got.error().code() == errc::timeout)
      why += "; it may still apply the change";
  }
  return error{errc::unreachable, why};
}

/// A queue's `lag`, which is null while it is unknown. A queue that is not on Kafka has none.
const json::value* lag_of(const json::value& queue) { return queue.as_object().if_contains("lag"); }

/// Each node reports the lag of the whole topic, if it knows it.
void keep_larger_lag(json::value& to, const json::value& other) {
  const json::value *const mine = lag_of(to), *const theirs = lag_of(other);
  const auto rank = [](const json::value& lag) {
    return lag.is_null() ? -1 : lag.to_number<double>();
  };
  if (theirs && (!mine || rank(*theirs) > rank(*mine))) to.as_object()["lag"] = *theirs;
}

std::string lag_text(const json::value& queue) {
  const json::value* const lag = lag_of(queue);
  if (!lag) return "-";
  return lag->is_null() ? "unknown" : count_in(queue, "lag");
}

/// Adds the queues that only `other` has, or of which it reaches more partitions.
void merge_queues(json::array& all, const json::value& other) {
  const auto missing = [](const json::value& q) { return q.at("missing_lanes").to_number<int>(); };
  for (const json::value& q : other.at("queues").as_array()) {
    const auto same = [&q](const json::value& known) { return known.at("queue") == q.at("queue"); };
    json::value* const known = std::find_if(all.begin(), all.end(), same);
    if (known == all.end()) {
      all.push_back(q);
      continue;
    }
    json::value worse = q;
    if (missing(q) < missing(*known)) known->swap(worse);
    keep_larger_lag(*known, worse);
  }
}

/// A node waits up to 3 s for the partitions of an overloaded queue.
constexpr milliseconds listing_timeout{5'000};

/// Nodes may run different programs, so each is asked.
result<http::response> queues_of_all_nodes(const cluster_config& config) try {
  std::vector<std::future<result<std::string>>> asked;
  asked.reserve(config.nodes.size());
  for (const node_config& node : config.nodes)
    asked.push_back(std::async(std::launch::async, [&config, &node] {
      return answer_of(config, node, "/api/queues", listing_timeout);
    }));
  json::value merged;
  std::string why;
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const auto text = asked[i].get();
    if (!text)
      why += (why.empty() ? "" : "\n") + config.nodes[i].name + ": " + sentence(text.error());
    else if (merged.is_null()) merged = json::parse(*text);
    else merge_queues(merged.at("queues").as_array(), json::parse(*text));
  }
  if (merged.is_null()) return error{errc::unreachable, why};
  return http::response{.body = json::serialize(merged) + '\n'};
} catch (const std::exception& e) {
  return malformed_queue_response(e);
}

int show(const result<http::response>& got, bool as_json, const terminal& to,
         const std::function<result<std::string>(std::string_view)>& format_body) {
  if (!got || got->status != 200) {
    to.err << (got ? refusal_in(*got) : sentence(got.error())) << '\n';
    return exit_failed;
  }
  if (as_json) {
    to.out << got->body;
    return 0;
  }
  const auto text = format_body(got->body);
  if (!text) {
    to.err << sentence(text.error()) << '\n';
    return exit_failed;
  }
  to.out << *text;
  return 0;
}

int retry_waiting(const cluster_config& config, const queue_order& order, const terminal& to) {
  json::object body{{"queue", order.queue}};
  if (!order.number.empty()) body["number"] = order.number;
  if (order.key) body["key"] = http::key_argument(*order.key);
  const auto describe = [&order](std::string_view text) -> result<std::string> {
    try {
      const json::value outcome = json::parse(text);
      const std::string count = count_in(outcome, "changed");
      if (count == "0" && !order.number.empty())
        return error{errc::not_found, "no message " + order.number +
                                          " awaits a retry; see `coppice queue waiting " +
                                          order.queue + "`"};
      const std::string start = order.queue + ": " + count +
                                (count == "1" ? " waiting message is" : " waiting messages are") +
                                " retried ";
      if (outcome.at("paused").as_bool())
        return start + "when delivery resumes\n" + paused_note(order.queue);
      return start + "now\n";
    } catch (const std::exception& e) {
      return malformed_queue_response(e);
    }
  };
  return show(first_answer(config, "/api/waiting/retry", json::serialize(body)), false, to,
              describe);
}

int drop_waiting(const cluster_config& config, const queue_order& order, const terminal& to) {
  if (order.number.empty()) {
    to.err << "name the waiting message by its number; see `coppice queue waiting " << order.queue
           << "`\n";
    return exit_usage;
  }
  const json::object body{{"queue", order.queue}, {"number", order.number}};
  return show(first_answer(config, "/api/waiting/drop", json::serialize(body)), false, to,
              [&order](std::string_view) -> result<std::string> {
                return order.queue + ": the message " + order.number + " no longer waits\n";
              });
}

}  // namespace

result<std::string> queues_table(std::string_view text) {
  try {
    const json::value body = json::parse(text);
    std::vector<std::vector<std::string>> cells{
        {"QUEUE", "WAITING", "AWAITING RETRY", "IN FLIGHT", "DEAD", "OLDEST", "EVENTS/S"}};
    std::string below;
    const json::array& queues = body.at("queues").as_array();
    const bool has_lag = std::any_of(queues.begin(), queues.end(), &lag_of);
    if (has_lag) cells.front().emplace_back("LAG");
    for (const json::value& q : queues) {
      const std::string name = as_text(q.at("queue"));
      const milliseconds oldest{q.at("oldest_ms").to_number<std::int64_t>()};
      cells.push_back({name, count_in(q, "waiting"), count_in(q, "aside"), count_in(q, "in_hand"),
                       count_in(q, "dead"), oldest.count() ? duration_text(oldest) : "-",
                       rate_text(q.at("per_second").to_number<double>())});
      const auto missing = q.at("missing_lanes").to_number<std::uint32_t>();
      // The partitions that have answered give a lower bound, and zero would read as "empty".
      if (missing > 0)
        std::replace_if(cells.back().begin() + 1, cells.back().end(), &shows_nothing, "?");
      if (has_lag) cells.back().push_back(lag_text(q));
      if (q.at("paused").as_bool()) below += paused_note(name);
      if (missing > 0)
        below += name + ": " + std::to_string(missing) + " of its " + count_in(q, "partitions") +
                 " partitions did not answer and are not counted\n";
      if (const auto* role = q.as_object().if_contains("missing_role"))
        below += name + ": no running node has its role '" + as_text(*role) + "'; start one\n";
    }
    if (const auto* warnings = body.as_object().if_contains("warnings"))
      for (const json::value& warning : warnings->as_array())
        below += "warning: " + in_one_line(as_text(warning)) + '\n';
    if (cells.size() == 1) return "no queues\n" + below;
    std::string out;
    for (const std::string& line : in_columns(cells)) out += line + '\n';
    return out + below;
  } catch (const std::exception& e) {
    return malformed_queue_response(e);
  }
}

result<std::string> letters_text(std::string_view text, bool whole) {
  try {
    const json::value body = detail::parse_json_exactly(text);
    if (body.as_object().contains("messages")) return waiting_details(body);
    const json::array& all = body.at("letters").as_array();
    if (all.empty()) return std::string{"no dead letters\n"};
    std::string out;
    std::vector<std::vector<std::string>> cells{
        {"NUMBER", "ATTEMPTS", "SINCE", "MAYBE", "LAST CAUSE"}};
    const auto is_overtaken = [](const json::value& l) {
      return l.as_object().contains("overtaken");
    };
    for (const json::value& l : all) {
      const json::array& causes = l.at("causes").as_array();
      bool maybe = false;
      for (const json::value& c : causes) maybe = maybe || c.at("may_be_handled").as_bool();
      const std::string last = causes.empty() ? "" : in_one_line(as_text(causes.back().at("why")));
      cells.push_back({count_in(l, "number"), count_in(l, "tries"),
                       date_text(l.at("died_ms").to_number<std::int64_t>()),
                       maybe ? "handled" : "-",
                       (is_overtaken(l) ? "(OVERTAKEN) " : "") + detail::clipped(last, 120)});
      if (!whole) continue;
      out += "put      " + date_text(l.at("put_ms").to_number<std::int64_t>()) + "\ngiven up " +
             date_text(l.at("died_ms").to_number<std::int64_t>()) + " after " +
             count_in(l, "tries") + " tries\n";
      out += cause_lines(causes);
      if (is_overtaken(l))
        out +=
            "warning: later messages of the same sender or key have overtaken it, so a retry "
            "arrives out of order\n";
      if (const auto* event = l.as_object().if_contains("event"))
        out += "event    " + json::serialize(*event) + '\n';
    }
    if (whole) return out;
    for (const std::string& line : in_columns(cells)) out += line + '\n';
    return out;
  } catch (const std::exception& e) {
    return malformed_queue_response(e);
  }
}

int show_queues(const cluster_config& config, bool as_json, const terminal& to) {
  return show(queues_of_all_nodes(config), as_json, to, &queues_table);
}

int show_letters(const cluster_config& config, const std::string& queue, const std::string& number,
                 bool as_json, const terminal& to) {
  std::string path = "/api/letters?queue=" + http::encoded(queue);
  if (!number.empty()) path += "&number=" + http::encoded(number) + "&waiting=true";
  return show(
      first_answer(config, path, {}), as_json, to,
      [whole = !number.empty()](std::string_view text) { return letters_text(text, whole); });
}

int show_waiting(const cluster_config& config, const queue_order& order, bool as_json,
                 const terminal& to) try {
  std::string path = "/api/waiting?queue=" + http::encoded(order.queue) +
                     "&limit=" + std::to_string(order.limit) +
                     "&after=" + http::encoded(order.after);
  if (order.key) path += "&key=" + http::encoded(http::key_argument(*order.key));
  const auto got = first_answer(config, path, {});
  const auto table = [](std::string_view text) { return waiting_table(json::parse(text)); };
  if (const int code = show(got, as_json, to, table); code != 0) return code;
  const std::string gaps = gap_warnings(json::parse(got->body));
  to.err << gaps;
  return gaps.empty() ? 0 : exit_failed;
} catch (const std::exception& e) {
  to.err << sentence(malformed_queue_response(e)) << '\n';
  return exit_failed;
}

int change_queue(const cluster_config& config, const queue_order& order, const terminal& to) {
  if (order.waiting)
    return (order.action == "drop" ? drop_waiting : retry_waiting)(config, order, to);
  const bool of_letters = order.action == "retry" || order.action == "drop";
  if (of_letters && order.number.empty() != order.all) {
    to.err << "name one dead letter by its number, or all of them with --all"
           << (order.action == "retry" ? "; --waiting retries waiting messages instead\n" : "\n");
    return exit_usage;
  }
  if (order.action == "drop" && (order.all || order.number == "all") && !order.yes) {
    to.err << "this deletes all dead letters of " << order.queue
           << " and cannot be undone: confirm with --yes\n";
    return exit_usage;
  }
  json::object body{{"queue", order.queue}, {"action", order.action}};
  if (of_letters) body["number"] = order.all ? "all" : order.number;
  const auto got = first_answer(config, "/api/queue", json::serialize(body));
  if (!got || got->status != 200) {
    to.err << (got ? refusal_in(*got) : sentence(got.error())) << '\n';
    return exit_failed;
  }
  std::string count = "?";
  std::string overtaken;
  try {
    const json::value outcome = json::parse(got->body);
    count = count_in(outcome, "changed");
    if (outcome.as_object().contains("overtaken")) overtaken = count_in(outcome, "overtaken");
  } catch (const std::exception&) {  // the change succeeded even if the body is malformed
  }
  if (order.action == "pause") to.out << order.queue << ": delivery is paused\n";
  else if (order.action == "resume") to.out << order.queue << ": delivery is resumed\n";
  else
    to.out << order.queue << ": " << count
           << (order.action == "retry" ? " dead letters are enqueued again\n"
                                       : " dead letters are deleted\n");
  if (order.action == "retry" && count == "0")
    to.err << "To retry waiting messages instead, use --waiting.\n";
  if (!overtaken.empty())
    to.out << "warning: later messages of the same sender or key have overtaken "
           << (overtaken == count ? "" : "at least ") << overtaken
           << " of them; check what their receivers do with a late message\n";
  return 0;
}

}  // namespace coppice::command
