// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/api.hpp>

#include <doctest/doctest.h>

#include "unsupported_view.hpp"

#include <chrono>
#include <optional>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct node_with_modes : public testing::unsupported_view {
  http::health_report health() override { return {}; }
  http::node_status status() override { return {"alpha"}; }
  std::vector<http::member> members() override { return {}; }
  std::vector<http::metric> metrics() override { return {}; }
  result<tree_node> tree(const std::string&) override { return tree_node{}; }
  result<tree_feed> follow() override { return error{errc::stopped}; }
  result<void> kill(const std::string&) override { return {}; }
  void kill_node() override {}
  result<void> stop() override { return {}; }

  http::mode_report modes() override { return report; }
  result<http::override_outcome> set_mode(const http::override_row& wanted) override {
    ++calls;
    if (wanted.stamp == 1) return error{errc::already_present, "there is a later one"};
    return http::override_outcome{
        {wanted.mode, wanted.set, wanted.stamp == 0 ? 77 : wanted.stamp}, true, not_saved};
  }

  std::string ask(const std::string& method, const std::string& path, const std::string& body = {},
                  bool authorised = true) {
    http::request r;
    r.method = method;
    r.path = path;
    r.body = body;
    r.authorised = authorised;
    const http::response answer = api(r);
    return std::to_string(answer.status) + ' ' + answer.body.substr(0, answer.body.size() - 1);
  }
  std::string post(const std::string& body) { return ask("POST", "/api/mode", body); }

  http::mode_report report;
  std::string not_saved;
  int calls = 0;
  std::vector<std::string> audited;
  http::api api{*this, [this](const http::audit_record& a) {
                  audited.push_back(a.action + ' ' + a.target + ": " + a.outcome);
                }};
};

}  // namespace

TEST_CASE_FIXTURE(node_with_modes, "/api/members ends with the modes, overrides and overloads") {
  CHECK(ask("GET", "/api/members").ends_with(R"("held_back":false,"modes":[]})"));
  report = {{{"007", true, "auto", "/\xff is parked", 3s}}, {{"old", "off", 9}}, {"/shop/tips"}};
  CHECK(ask("GET", "/api/members")
            .ends_with(R"("modes":[{"name":"007","on":true,"set":"auto","cause":"/)"
                       "\xEF\xBF\xBD"
                       R"( is parked","since_ms":3000}],)"
                       R"("overrides":[{"mode":"old","set":"off","stamp":"9"}],)"
                       R"("overloaded":["/shop/tips"]})"));
}

TEST_CASE_FIXTURE(node_with_modes, "POST /api/mode sets an override, and says if it is not saved") {
  CHECK(post(R"({"mode":"basic","set":"on"})") ==
        R"(200 {"mode":"basic","set":"on","stamp":"77","declared":true,"saved":true})");
  not_saved = "the disk is full";
  CHECK(post(R"({"mode":"basic","set":"off","stamp":"90"})")
            .ends_with(R"("90","declared":true,"saved":false,"warning":"the disk is full"})"));
  CHECK(post(R"({"mode":"basic","set":"on","stamp":"1"})").starts_with("409 "));
  CHECK(audited == std::vector<std::string>{"mode basic on: done", "mode basic off: done",
                                            "mode basic on: there is a later one"});
}

TEST_CASE_FIXTURE(node_with_modes, "an invalid or unauthorised POST /api/mode is only audited") {
  for (const char* body : {"", "[", R"({"mode":"basic"})", R"({"mode":"basic","set":true})",
                           R"({"mode":"basic","set":"on","stamp":"0"})"})
    CHECK_MESSAGE(post(body).starts_with("400 "), body);
  CHECK(ask("POST", "/api/mode", R"({"mode":"basic","set":"on"})", false).starts_with("401 "));
  CHECK(calls == 0);
  CHECK(audited.size() == 6);
}
