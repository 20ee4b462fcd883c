// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/state.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>

#include <map>
#include <ostream>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

/// Asks the nodes in turn, beginning with the one that answered last.
class state_reader {
 public:
  explicit state_reader(const cluster_config& config) : config_(config) {}

  result<std::string> post(const char* path, const boost::json::object& body) {
    std::map<std::string, std::string> nodes_by_reason;
    for (std::size_t tried = 0; tried < config_.nodes.size(); ++tried, ++next_) {
      const node_config& node = config_.nodes[next_ % config_.nodes.size()];
      auto call = reach(config_, node, path);
      if (call) call->deadline = std::chrono::seconds{20};
      auto got = call ? http::post(*call, boost::json::serialize(body))
                      : result<http::response>{call.error()};
      if (got && got->status == 200) return std::move(got->body);
      std::string& nodes = nodes_by_reason[got ? refusal_in(*got) : sentence(got.error())];
      nodes += (nodes.empty() ? "" : ", ") + node.name;
    }
    std::string why;
    for (const auto& [reason, nodes] : nodes_by_reason)
      why += (why.empty() ? "" : "\n") + nodes + ": " + reason;
    return error{errc::failed, why};
  }

 private:
  const cluster_config& config_;
  std::size_t next_ = 0;
};

/// An argument may hold raw bytes as well as escapes.
std::string key_argument(const std::string& given) {
  return http::key_to_text(http::key_from_text(given));
}

int state_failure(const std::string& why, const terminal& to) {
  to.err << why << '\n';
  return exit_failed;
}

int flush_state(const terminal& to) {
  return to.out.flush() ? 0 : state_failure("the output could not be written", to);
}

}  // namespace

int list_state(const cluster_config& config, const std::string& group, const std::string& prefix,
               const terminal& to) {
  state_reader nodes{config};
  std::string after;
  do {
    const auto answer = nodes.post(
        "/api/state/list",
        {{"group", group}, {"prefix", key_argument(prefix)}, {"after", after}, {"limit", "5000"}});
    if (!answer)
      return state_failure(
          sentence(answer.error()) + (after.empty() ? "" : "\nThe list is incomplete."), to);
    try {
      const boost::json::value page = boost::json::parse(*answer);
      for (const boost::json::value& key : page.at("keys").as_array())
        to.out << key.as_string().c_str() << '\n';
      after = page.at("next").as_string().c_str();
    } catch (const std::exception& e) {
      return state_failure(std::string{"the node's answer is not a page of keys: "} + e.what(), to);
    }
  } while (!after.empty() && to.out);
  return flush_state(to);
}

int get_state(const cluster_config& config, const std::string& group, const std::string& key,
              const terminal& to) {
  const auto answer =
      state_reader{config}.post("/api/state/get", {{"group", group}, {"key", key_argument(key)}});
  if (!answer) return state_failure(sentence(answer.error()), to);
  to.out << *answer;
  return flush_state(to);
}

}  // namespace coppice::command
