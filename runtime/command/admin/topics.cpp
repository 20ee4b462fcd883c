// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/topics.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/output.hpp>

#include <algorithm>
#include <chrono>
#include <future>
#include <ostream>
#include <thread>
#include <vector>

#include <boost/json.hpp>

namespace coppice::command {

namespace json = boost::json;

namespace {

constexpr std::chrono::seconds topic_call_deadline{20};

std::string node_list(const std::set<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

/// A POST if it has a body.
result<http::response> call_topic_api(const cluster_config& config, const node_config& node,
                                      const char* path, const std::string& body = {}) {
  auto call = reach(config, node, path);
  if (!call) return call.error();
  call->deadline = topic_call_deadline;
  return body.empty() ? call->get() : call->post(body);
}

topic_listing topics_of_all_nodes(const cluster_config& config) {
  std::vector<std::future<result<http::response>>> asked;
  asked.reserve(config.nodes.size());
  for (const node_config& node : config.nodes)
    asked.push_back(std::async(std::launch::async, [&config, &node] {
      return call_topic_api(config, node, "/api/topics");
    }));
  topic_listing all;
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const std::string& node = config.nodes[i].name;
    const auto got = asked[i].get();
    if (!got) all.add_failure(node, sentence(got.error()));
    else if (got->status == 404) (void)all.add(node, R"({"topics":[],"running":[]})");  // older
    else if (got->status != 200) all.add_failure(node, refusal_in(*got));
    else if (const auto read = all.add(node, got->body); !read)
      all.add_failure(node, sentence(read.error()));
  }
  return all;
}

/// Sends the steps of one removal to the first node that accepts them.
class subscription_removal {
 public:
  subscription_removal(const cluster_config& config, const unsubscribe_request& request)
      : config_(config), request_(request) {}

  /// Returns what to print.
  result<std::string> run() try {
    for (;;) {
      const auto step = next_step();
      if (!step) return interrupted(sentence(step.error()));
      has_begun_ = true;
      discarded_ += step->at("discarded").to_number<std::uint64_t>();
      if (step->at("done").as_bool()) return summary(*step);
      std::this_thread::sleep_for(std::chrono::milliseconds{
          std::min<std::int64_t>(step->at("wait_ms").to_number<std::int64_t>(), 10'000)});
    }
  } catch (const std::exception& e) {
    return interrupted(std::string{"the response is not from a Coppice node: "} + e.what());
  }

 private:
  result<json::value> next_step() {
    const std::string body = json::serialize(json::object{{"topic", request_.topic},
                                                          {"subscription", request_.subscription},
                                                          {"action", "unsubscribe"}});
    std::string why;
    for (std::size_t tried = 0; tried < config_.nodes.size(); ++tried, ++next_) {
      const node_config& node = config_.nodes[next_ % config_.nodes.size()];
      const auto got = call_topic_api(config_, node, "/api/topic", body);
      if (got && got->status == 200) return json::parse(got->body);
      why += (why.empty() ? "" : "\n") + node.name + ": " +
             (got ? refusal_in(*got) : sentence(got.error()));
      if (got ? got->status == 504 : got.error().code() == errc::timeout) has_begun_ = true;
      // Another node would begin a new removal of a subscription that was just stored again.
      if (got && got->status == 409 && has_begun_) break;
    }
    return error{errc::failed, why};
  }

  error interrupted(const std::string& why) const {
    if (!has_begun_) return error{errc::failed, why};
    return error{errc::failed, why + "\nThe removal may be incomplete (at least " +
                                   std::to_string(discarded_) +
                                   " messages were discarded): check `coppice topic`, and run "
                                   "this command again."};
  }

  std::string summary(const json::value& last) const {
    const std::string& queue = request_.subscription;
    const std::string text = request_.topic + ": the subscription " + queue + " is removed; ";
    if (last.at("rows_kept").as_bool())
      return text + "no message was discarded, because the queue " + queue + " is still in use\n";
    return text + std::to_string(discarded_) +
           (discarded_ == 1 ? " waiting message was" : " waiting messages were") +
           " discarded, and whatever its queue still held\n";
  }

  const cluster_config& config_;
  const unsubscribe_request& request_;
  std::size_t next_ = 0;  ///< the node that answered last
  std::uint64_t discarded_ = 0;
  bool has_begun_ = false;
};

}  // namespace

result<void> topic_listing::add(const std::string& node, std::string_view text) try {
  const json::value body = json::parse(text);
  for (const json::value& name : body.at("running").as_array())
    running_.emplace(name.as_string().c_str());
  for (const json::value& topic : body.at("topics").as_array()) {
    auto& rows = topics_[topic.at("topic").as_string().c_str()];
    for (const json::value& s : topic.at("subscriptions").as_array()) {
      row& r = rows[s.at("subscription").as_string().c_str()];
      if (s.at("declared").as_bool()) r.declared_by.insert(node);
      r.served = r.served || s.at("served").as_bool();
      r.removing = r.removing || s.at("removing").as_bool();
      r.more = r.more || s.at("more").as_bool();
      r.waiting = std::max(r.waiting, s.at("waiting").to_number<std::uint64_t>());
    }
  }
  answered_.insert(node);
  return {};
} catch (const std::exception& e) {
  return error{errc::failed, std::string{"the response is not from a Coppice node: "} + e.what()};
}

void topic_listing::add_failure(const std::string& node, const std::string& why) {
  failures_[node] = why;
}

std::string topic_listing::failures() const {
  std::string text;
  for (const auto& [node, why] : failures_) text += node + ": " + why + '\n';
  return text;
}

std::string topic_listing::table() const {
  if (topics_.empty()) return "no topics\n";
  std::vector<std::vector<std::string>> cells{
      {"TOPIC", "SUBSCRIPTION", "SERVED", "OUTBOX", "DECLARED BY"}};
  std::string below;
  for (const auto& [topic, rows] : topics_) {
    if (rows.empty()) cells.push_back({topic, "-", "-", "-", "-"});
    for (const auto& [name, r] : rows) {
      cells.push_back({topic, name, r.served ? "yes" : "no",
                       std::to_string(r.waiting) + (r.more ? "+" : ""),
                       r.declared_by.empty() ? "-" : node_list(r.declared_by)});
      const std::string removal = "`coppice topic unsubscribe " + topic + ' ' + name + " --yes`\n";
      if (r.removing) below += name + ": its removal has not finished; to resume, run " + removal;
      else if (r.declared_by.empty())
        below += name + ": no node that answered declares it; to remove it, run " + removal;
    }
  }
  std::string out;
  for (const std::string& line : in_columns(cells)) out += line + '\n';
  return out + below;
}

std::string topic_listing::as_json() const {
  json::array all;
  for (const auto& [topic, rows] : topics_) {
    json::array subscriptions;
    for (const auto& [name, r] : rows) {
      json::array nodes;
      for (const std::string& node : r.declared_by) nodes.emplace_back(node);
      subscriptions.push_back(json::object{{"subscription", name},
                                           {"served", r.served},
                                           {"declared_by", std::move(nodes)},
                                           {"removing", r.removing},
                                           {"waiting", r.waiting},
                                           {"more", r.more}});
    }
    all.push_back(json::object{{"topic", topic}, {"subscriptions", std::move(subscriptions)}});
  }
  return json::serialize(json::object{{"topics", std::move(all)}}) + '\n';
}

result<void> topic_listing::check_removal(const std::string& topic,
                                          const std::string& subscription) const {
  const auto rows = topics_.find(topic);
  if (rows == topics_.end())
    return error{errc::not_found,
                 "there is no topic '" + topic + "'; `coppice topic` shows them all"};
  const auto found = rows->second.find(subscription);
  if (found == rows->second.end())
    return error{errc::not_found, "the topic '" + topic + "' has no subscription '" + subscription +
                                      "'; `coppice topic` shows them all"};
  if (!found->second.declared_by.empty())
    return error{errc::running, "the subscription '" + subscription + "' of '" + topic +
                                    "' is still declared by " +
                                    node_list(found->second.declared_by) +
                                    ": remove its `subscribe` from the program, restart these "
                                    "nodes, and try again"};
  for (const auto& [node, why] : failures_)
    if (running_.contains(node))
      return error{errc::running, node + " is running and may still declare the subscription, " +
                                      "but it does not answer: " + why +
                                      "\nMake its HTTP API reachable or stop it, and try again."};
  return {};
}

int show_topics(const cluster_config& config, bool as_json, const terminal& to) {
  const topic_listing all = topics_of_all_nodes(config);
  to.err << all.failures();
  if (!all.has_answer()) return exit_failed;
  to.out << (as_json ? all.as_json() : all.table());
  return 0;
}

int unsubscribe(const cluster_config& config, const unsubscribe_request& request,
                const terminal& to) {
  if (!request.yes) {
    to.err << "this discards the messages that wait for " << request.subscription
           << " and cannot be undone: confirm with --yes\n";
    return exit_usage;
  }
  const topic_listing all = topics_of_all_nodes(config);
  if (!all.has_answer()) {
    to.err << all.failures();
    return exit_failed;
  }
  const auto allowed = all.check_removal(request.topic, request.subscription);
  const auto outcome =
      allowed ? subscription_removal{config, request}.run() : result<std::string>{allowed.error()};
  if (!outcome) {
    to.err << sentence(outcome.error()) << '\n';
    return exit_failed;
  }
  to.out << *outcome;
  return 0;
}

}  // namespace coppice::command
