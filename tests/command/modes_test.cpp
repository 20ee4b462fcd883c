// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/command/admin/mode_text.hpp>
#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/supervision/mode.hpp>

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "eventually.hpp"
#include "ports.hpp"
#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::contains;

namespace {

constexpr std::size_t alpha = 0, beta = 1;

/// Two real nodes. Both declare the mode `basic`, and alpha also one that is named like a command.
struct nodes_with_modes : tools::folder {
  nodes_with_modes() {
    ::unsetenv("STATE_DIRECTORY");
    std::string text = "[cluster]\nname = \"shop\"\n[tls]\ninsecure = true\n";
    for (const std::string& name : names) {
      text += "[[node]]\nname = \"" + name + "\"\naddress = \"unix:" + path + '/' + name +
              "\"\nhttp = \"" + test_ports::free_address() + "\"\n";
    }
    cluster = file("cluster.toml", text);
    config = std::make_shared<const cluster_config>(read_config(cluster).value());
  }

  void start(std::size_t i) {
    node_options o{.name = "shop", .config = config, .node = names.at(i), .workers = 1};
    o.log.file = path + '/' + names.at(i) + ".log";
    o.data = path + "/shop.db";
    nodes.at(i) = std::make_unique<node>(o, [this, i](children& top) {
      basic.at(i) = top.mode({.id = "basic"});
      on_at_start.at(i) = is_on(i);
      if (i == alpha) top.mode({.id = "status"});
    });
    REQUIRE(nodes.at(i)->start());
  }
  bool is_on(std::size_t i) const { return static_cast<bool>(basic.at(i)); }
  tools::said run(std::vector<std::string> arguments) const {
    arguments.insert(arguments.end(), {"--config", cluster});
    return tools::coppice(std::move(arguments));
  }
  std::string text_of(const std::string& name) const {
    std::ifstream from{path + '/' + name};
    return {std::istreambuf_iterator<char>{from}, {}};
  }

  const std::array<std::string, 2> names{"alpha", "beta"};
  std::shared_ptr<const cluster_config> config;
  std::array<mode, 2> basic;
  std::array<bool, 2> on_at_start{};
  std::array<std::unique_ptr<node>, 2> nodes;
};

}  // namespace

TEST_CASE_FIXTURE(nodes_with_modes, "an override applies on all nodes, and after their restart") {
  start(alpha);
  start(beta);
  CHECK_FALSE(contains(run({"status"}).out, "mode"));
  CHECK_FALSE(std::filesystem::exists(path + "/shop.alpha.modes"));

  const tools::said set = run({"mode", "basic", "on"});
  CHECK(set.code == 0);
  CHECK(set.out + set.err == "alpha: mode basic is set to on\nbeta: mode basic is set to on\n");
  CHECK((is_on(alpha) && is_on(beta)));
  CHECK(contains(text_of("shop.alpha.modes"), "\nbasic on 1"));
  CHECK(text_of("shop.alpha.modes") == text_of("shop.beta.modes"));
  CHECK(contains(run({"status"}).out, "\n  mode basic has been on for "));

  nodes = {};
  CHECK(contains(text_of("alpha.log"), "audit: mode basic on asked for by 127.0.0.1"));
  CHECK(run({"mode", "basic", "auto"}).code == 1);
  start(alpha);
  CHECK(on_at_start[alpha]);
  const tools::said ended = run({"mode", "basic", "auto"});
  CHECK(ended.code == 0);
  CHECK(ended.out == "alpha: mode basic is set to auto\n");
  CHECK(ended.err.starts_with("beta: "));
  CHECK(contains(ended.err, "it will learn the override from its peers"));
  CHECK(run({"mode"}).code == 1);

  start(beta);
  CHECK(tools::eventually(
      [this] { return text_of("shop.beta.modes") == text_of("shop.alpha.modes"); }));
  CHECK_FALSE((is_on(alpha) || is_on(beta)));
  const tools::said list = run({"mode"});
  CHECK(list.code == 0);
  CHECK(contains(list.out, "\nbeta   basic   off    automatic  "));
}

TEST_CASE_FIXTURE(nodes_with_modes, "only a declared mode, or a leftover override, can be set") {
  file("shop.beta.modes", "coppice modes 1\nremoved on 4000000000000000\n");
  start(alpha);
  start(beta);
  const tools::said typo = run({"mode", "basci", "auto"});
  CHECK(typo.code == 2);
  CHECK(typo.err == "there is no mode \"basci\"; there are: basic, status\n");
  CHECK(run({"mode", "basic", "maybe"}).code == 2);
  CHECK(run({"mode", "removed", "off"}).code == 2);
  CHECK(contains(run({"mode", "removed"}).out, "not declared on this node"));
  CHECK(run({"mode", "removed", "auto"}).code == 0);
  CHECK(contains(text_of("shop.alpha.modes"), "removed auto 4000000000000001\n"));
  CHECK(run({"mode", "status", "off"}).out ==
        "alpha: mode status is set to off\n"
        "beta: mode status is set to off (not declared on this node)\n");

  const auto status_of = [this](const char* body) {
    return command::reach(*config, config->nodes[alpha], "/api/mode")->post(body)->status;
  };
  CHECK(status_of(R"({"mode":"a b","set":"on"})") == 400);
  CHECK(status_of(R"({"mode":"basic","set":"yes"})") == 400);
  CHECK(status_of(R"({"mode":"basic","set":"on","stamp":"9223372036854775807"})") == 400);
  CHECK(status_of(R"({"mode":"status","set":"on","stamp":"5"})") == 409);
}

TEST_CASE_FIXTURE(nodes_with_modes, "a node works with a mode file that it cannot read or write") {
  std::filesystem::create_directory(path + "/shop.alpha.modes");
  start(alpha);
  const tools::said set = run({"mode", "basic", "on"});
  CHECK(set.code == 0);
  CHECK(is_on(alpha));
  CHECK(contains(set.err, "alpha: warning: the change is not saved"));
  nodes = {};
  CHECK(contains(text_of("alpha.log"), "cannot read the mode overrides in " + path));
}

TEST_CASE_FIXTURE(nodes_with_modes, "coppice status shows a group only while it is overloaded") {
  start(alpha);
  detail::metric_series& overloaded =
      detail::core_of(nodes[alpha]->system())
          .metrics.own(detail::metric_kind::gauge, "coppice_overloaded", "", {{"group", "/a"}});
  CHECK_FALSE(contains(run({"status"}).out, "overloaded"));
  overloaded.value = 1;
  CHECK(contains(run({"status"}).out, "\n  /a is overloaded and sheds requests\n"));
}

TEST_CASE("status lists the modes that are on or overridden, without control characters") {
  const http::mode_report report{{{"quiet", false, "auto", "nothing was unhealthy", 9s},
                                  {"007", true, "auto", "/shop/\"tips\" is parked", 3s},
                                  {"mail", false, "off", "set by an operator", 90s}},
                                 {},
                                 {"/shop/\x1b[2J"}};
  CHECK(command::mode_status_lines(report) ==
        std::vector<std::string>{"mode 007 has been on for 3.0 s: /shop/\"tips\" is parked",
                                 "mode mail has been off for 1 min 30 s: set by an operator",
                                 "\"/shop/\\u001B[2J\" is overloaded and sheds requests"});
}
