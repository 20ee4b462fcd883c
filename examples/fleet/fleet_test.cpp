// SPDX-License-Identifier: BSD-3-Clause
// The whole service on one thread, in virtual time, without sockets or a database.
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "hsm.hpp"
#include "service.hpp"

#include <coppice/runtime/http/testing.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <string>

using namespace std::chrono_literals;
using doctest::Contains;
namespace http = coppice::http;
namespace testing = coppice::testing;

// The test links this function instead of hsm.cpp, which would sleep in real time.
extern "C" int hsm_sign(const char*, unsigned* signature) {
  *signature = 42;
  return 0;
}

namespace {

/// Its functions return `doctest::String`, because only that type can be compared with `Contains`.
class running_service {
 public:
  running_service() {
    store_.connect(executor_);
    start();
  }

  /// Loses everything that has not been committed, as a killed process does.
  void crash_and_restart() {
    store_.crash(executor_, tree_.value());
    start();
  }

  void advance(std::chrono::milliseconds time) { executor_.advance(time); }

  /// Returns the body of the response.
  doctest::String call(const std::string& method, const std::string& path,
                       const std::string& body = "", const std::string& token = "a") {
    const http::request request{
        .method = method,
        .path = path,
        .query = {{"token", token}},
        .body = body,
    };
    const http::response response = executor_.ask(api_, request).value();
    return response.body.c_str();
  }

  /// Opens the socket of one of tenant a's lockers. Destroying the response closes it.
  http::response connect(const std::string& locker) {
    http::request handshake = testing::socket_request("/lockers/" + locker + "/socket");
    handshake.query = {{"token", "a"}, {"after", "0"}};
    return executor_.ask(api_, handshake).value();
  }

  void report_firmware(const http::response& socket, const std::string& firmware) {
    const std::string frame = R"({"region":"north","battery":80,"firmware":")" + firmware + "\"}";
    testing::send_frame(socket, frame);
    advance(1s);
  }

  /// The frames that the locker has received since the last call.
  static doctest::String received_by(const http::response& socket) {
    return testing::take_output(socket).c_str();
  }

  doctest::String last_log_line() { return executor_.logged().back().c_str(); }

 private:
  void start() {
    tree_.emplace(executor_.system(), "fleet", [this](coppice::children& top) {
      const http::routes routes = fleet::build(top, {});
      api_ = top.add<http::router>("api", routes);
    });
    advance(1s);
  }

  testing::executor executor_;
  testing::memory_store store_;
  coppice::ref<http::request> api_;
  std::optional<coppice::supervised_tree> tree_;
};

}  // namespace

TEST_CASE_FIXTURE(running_service,
                  "a rollout updates one locker first, and is undone unless all follow") {
  const http::response canary = connect("1");
  const http::response other = connect("2");
  call("PUT", "/rollouts/r", R"({"firmware":"new","fallback":"old","lockers":["1","2"]})");

  report_firmware(other, "old");
  CHECK(received_by(canary) == Contains("install new 42"));
  CHECK(received_by(other) != Contains("install"));

  report_firmware(canary, "new");
  CHECK(received_by(canary) != Contains("install"));
  CHECK(received_by(other) == Contains("install new 42"));

  SUBCASE("all follow") {
    report_firmware(other, "new");
    advance(11min);  // past the step's timeout, which must have been cancelled
    CHECK(call("GET", "/rollouts/r") == Contains(R"("step":"done")"));
  }

  SUBCASE("one does not, and the process is killed") {
    crash_and_restart();
    advance(11min);
    const http::response reconnected = connect("1");
    report_firmware(reconnected, "new");
    CHECK(received_by(reconnected) == Contains("install old"));
  }
}

TEST_CASE_FIXTURE(running_service, "a tenant sees only its own lockers") {
  const http::response locker = connect("1");
  report_firmware(locker, "old");
  CHECK(call("GET", "/lockers") == Contains(R"(["a:1"])"));

  // Tenant b names tenant a in the body, but the token decides.
  const std::string as_tenant_a = R"({"tenant":"a"})";
  CHECK(call("GET", "/lockers", as_tenant_a, "b") == Contains("[]"));
  CHECK(call("GET", "/lockers/1", as_tenant_a, "b") == Contains("no such locker"));
}

TEST_CASE_FIXTURE(running_service, "the report counts the offline lockers at 02:30 in Berlin") {
  {
    // This locker goes offline at the end of the block.
    const http::response offline = connect("1");
    report_firmware(offline, "old");
  }
  const http::response online = connect("2");

  advance(89min);  // virtual time begins at 01:00 in Berlin
  CHECK(last_log_line() != Contains("nightly"));

  advance(1min);
  CHECK(last_log_line() == Contains("offline=1"));
}
