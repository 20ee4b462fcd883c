// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/node/generated_token_private.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <boost/json.hpp>

#include "eventually.hpp"
#include "node_defaults.hpp"
#include "ports.hpp"
#include "scratch.hpp"

namespace tools {

/// For conditions that send requests to a node.
inline constexpr wait_options slow_polling{.interval = std::chrono::milliseconds{20}};

struct json_answer {
  unsigned status = 0;
  boost::json::value body;

  /// Null if there is nothing at this JSON pointer.
  boost::json::value operator[](const std::string& pointer) const {
    boost::system::error_code failure;
    const boost::json::value* const found = body.find_pointer(pointer, failure);
    return found ? *found : boost::json::value{};
  }
  /// Empty if there is no array at this JSON pointer.
  boost::json::array array_at(const std::string& pointer) const {
    const boost::json::value found = (*this)[pointer];
    return found.is_array() ? found.get_array() : boost::json::array{};
  }
  bool mentions(const std::string& text) const {
    return boost::json::serialize(body).find(text) != std::string::npos;
  }
};

/// Three nodes in this process. `alpha` has the admin role, and `gamma` serves no HTTP.
struct shop_cluster {
  shop_cluster() {
    config.cluster.name = "shop";
    config.tls.insecure = true;
    config.liveness.suspect_after = std::chrono::seconds{10};
    config.liveness.unreachable_after = config.liveness.indirect_most = std::chrono::seconds{60};
    for (const char* name : {"alpha", "beta", "gamma"})
      config.nodes.push_back({.name = name, .address = "unix:" + (folder.path / name).string()});
    config.nodes[0].roles = {"admin"};
    config.nodes[0].http = test_ports::free_address();
    config.nodes[1].http = test_ports::free_address();
  }

  coppice::node_options options(const std::string& name) const {
    coppice::node_options o = node_defaults();
    o.name = "shop";
    o.node = name;
    o.config = std::make_shared<const coppice::cluster_config>(config);
    o.workers = 2;
    o.data = folder.path / "shop.db";
    o.log.file = folder.path / (name + ".log");
    o.log.level = log_level;
    return o;
  }
  coppice::node& start(
      const std::string& name,
      const coppice::children::builder& build = [](coppice::children&) {}) {
    auto& started = nodes[name] = std::make_unique<coppice::node>(options(name), build);
    REQUIRE(started->start());
    return *started;
  }

  coppice::http::call call(const std::string& name, const std::string& path) const {
    const coppice::node_config& to = config.nodes[name == "alpha" ? 0 : 1];
    std::string generated = folder.text("shop.token");
    generated = generated.substr(0, generated.find('\n'));
    return {.address = to.http,
            .path = path,
            .token = token || !coppice::detail::generates_token(to) ? token : generated,
            .tls = tls,
            .deadline = std::chrono::seconds{60}};
  }
  /// Waits until every connected node, except `paused_node`, has contributed to the answer. The
  /// dashboard itself waits only briefly, and then omits a node.
  json_answer get(const std::string& name, const std::string& route) const {
    json_answer answer;
    const auto is_complete = [&] {
      answer = get_once(name, route);
      return answer.status != 504 && !omits_live_node(name, answer);
    };
    REQUIRE(eventually(is_complete, slow_polling));
    return answer;
  }
  json_answer post(const std::string& name, const std::string& route,
                   const std::string& body = "{}") const {
    return parsed(coppice::http::post(call(name, "/api/dashboard/" + route), body));
  }
  /// Waits until the answer has this value.
  bool shows(const std::string& name, const std::string& route, const std::string& pointer,
             const boost::json::value& expected) const {
    return eventually_equals([&] { return get(name, route)[pointer]; }, expected, slow_polling);
  }
  bool sees(const std::string& name, int node, const char* status) const {
    return shows(name, "cluster", "/nodes/" + std::to_string(node) + "/status", status);
  }
  /// Waits for an event in `alpha`'s timeline. Null: none has come.
  boost::json::value event(const char* kind, const std::string& subject,
                           const std::string& text) const {
    boost::json::value found;
    const auto is_listed = [&] {
      const json_answer timeline = get("alpha", "timeline");
      for (const auto& e : timeline.body.at("events").as_array())
        if (e.at("kind") == kind && e.at("subject").as_string() == subject &&
            e.at("text").as_string().find(text) != std::string::npos)
          found = e;
      return !found.is_null();
    };
    eventually(is_listed, slow_polling);
    return found;
  }
  bool logs(const std::string& name, const std::string& text) const {
    return eventually_contains([&] { return folder.text(name + ".log"); }, text, slow_polling);
  }

  scratch folder;
  coppice::cluster_config config;
  coppice::log_level log_level = coppice::log_level::info;
  std::string paused_node;  ///< `get` does not wait for it
  std::optional<std::string> token;
  std::optional<coppice::http::certificates> tls;
  std::map<std::string, std::unique_ptr<coppice::node>> nodes;

 private:
  json_answer get_once(const std::string& name, const std::string& route) const {
    return parsed(coppice::http::get(call(name, "/api/dashboard/" + route)));
  }
  /// The overview marks a late node as slow. Merged views list it as missing, but they also list
  /// the nodes that are down.
  bool omits_live_node(const std::string& name, const json_answer& answer) const {
    const boost::json::array missing = answer.array_at("/missing");
    const json_answer overview = missing.empty() ? answer : get_once(name, "cluster");
    return std::ranges::any_of(overview.array_at("/nodes"), [&](const boost::json::value& node) {
      if (node.at("name").as_string() == paused_node) return false;
      return node.at("status") == "slow" ||
             (node.at("status") == "ok" && std::ranges::count(missing, node.at("name")) > 0);
    });
  }
  static json_answer parsed(const coppice::result<coppice::http::response>& answer) {
    REQUIRE(answer);
    return {answer->status, boost::json::parse(answer->body)};
  }
};

}  // namespace tools
