// SPDX-License-Identifier: BSD-3-Clause
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "fleet.hpp"

#include <coppice/runtime/http/testing.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

using namespace fleet;
using doctest::Contains;

int fleet::hsm_sign(const char*, unsigned* signature) {
  *signature = 42;
  return 0;
}

struct service {
  service() {
    store.connect(run);
    start();
  }
  void start() {
    tree.emplace(run.system(), "fleet",
                 [this](children& top) { api = top.add<http::router>("api", build(top, {})); });
    run.advance(1s);
  }
  doctest::String call(const char* method, const char* path, const char* body = "",
                       const char* token = "a") {
    return run.ask(api, http::request{method, path, {{"token", token}}, body}).value().body.c_str();
  }
  http::response connect(const std::string& id) {
    http::request handshake = testing::socket_request("/lockers/" + id + "/socket");
    handshake.query = {{"token", "a"}, {"after", "0"}};
    return run.ask(api, handshake).value();
  }
  /// Reports a firmware, and returns what the locker has received.
  doctest::String runs(const http::response& locker, const std::string& firmware) {
    testing::send_frame(locker,
                        R"({"region":"north","battery":80,"firmware":")" + firmware + "\"}");
    run.advance(1s);
    return testing::take_output(locker).c_str();
  }

  testing::executor run;
  testing::memory_store store;
  ref<http::request> api;
  std::optional<supervised_tree> tree;
};

TEST_CASE_FIXTURE(service, "a rollout updates one locker first, and is undone unless all follow") {
  const http::response first = connect("1"), second = connect("2");
  call("PUT", "/rollouts/r", R"({"firmware":"new","fallback":"old","lockers":["1","2"]})");
  CHECK(runs(second, "old") != Contains("install"));
  CHECK(runs(first, "new") == Contains("install new 42"));
  CHECK(runs(second, "old") == Contains("install new 42"));
  SUBCASE("all follow") {
    runs(second, "new");
    run.advance(11min);
    CHECK(call("GET", "/rollouts/r") == Contains(R"("step":"done")"));
  }
  SUBCASE("one does not, and the process is killed") {
    store.crash(run, *tree);
    start();
    run.advance(11min);
    CHECK(runs(connect("1"), "new") == Contains("install old"));
  }
}

TEST_CASE_FIXTURE(service, "a tenant sees only its own lockers") {
  runs(connect("1"), "old");
  CHECK(call("GET", "/lockers") == Contains(R"(["a:1"])"));
  CHECK(call("GET", "/lockers", R"({"tenant":"a"})", "b") == Contains("[]"));
  CHECK(call("GET", "/lockers/1", R"({"tenant":"a"})", "b") == Contains("no such locker"));
}

TEST_CASE_FIXTURE(service, "the report counts the offline lockers at 02:30 in Berlin") {
  runs(connect("1"), "old");
  const http::response online = connect("2");
  run.advance(89min);  // virtual time begins at 01:00 there
  CHECK(run.logged().back().c_str() != Contains("nightly"));
  run.advance(1min);
  CHECK(run.logged().back().c_str() == Contains("offline=1"));
}
