// SPDX-License-Identifier: BSD-3-Clause
// The command refuses nodes of another protocol. tests/upgrade/refusals.py uses real ones.
#include <coppice/runtime/http/http.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <string>

#include "tools.hpp"

namespace {

/// The answer of release 0.8 to `/api/members`, without its optional fields.
constexpr const char* members_of_release_0_8 =
    R"({"ready":true,"reasons":[],"node":"alpha","incarnation":"9f31","up_ms":1,"actors":1,)"
    R"("restarts":0,"dead_letters":0,"cluster":"shop",)"
    R"("members":[{"name":"alpha","opinion":"up","address":"unix:/alpha"}]})";

}  // namespace

TEST_CASE_FIXTURE(tools::folder, "a restart refuses a node of release 0.8, and does not stop it") {
  std::atomic<int> changes{0};
  coppice::http::server old{{}, [&changes](const coppice::http::request& r) {
                              if (r.method != "GET") ++changes;
                              return coppice::http::response{.body = members_of_release_0_8};
                            }};
  REQUIRE(old.start());
  cluster = file("cluster.toml",
                 "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n[[node]]\nname = 'alpha'\n"
                 "address = 'unix:/alpha'\nhttp = '" +
                     old.address() + "'\n");
  const std::string refusal =
      "node alpha speaks protocol 1, and this command speaks 2; stop all nodes before you start "
      "the new release";
  for (const char* flag : {"--yes", "--check"}) {
    const tools::said got = tools::coppice({"restart", flag, "--config", cluster});
    CHECK(got.code != 0);
    CHECK_MESSAGE(tools::contains(got.err, refusal), got.out, got.err);
  }
  CHECK(changes == 0);
  CHECK(tools::contains(tools::coppice({"status", "--config", cluster}).out, refusal));
}
