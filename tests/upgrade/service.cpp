// SPDX-License-Identifier: BSD-3-Clause
// The service of the upgrade tests, which stores every kind of data. It compiles against each
// release, whose minor version is in the macro RELEASE.
#include "ledger.hpp"
#if RELEASE >= 3
#include "payments.hpp"
#endif
#if RELEASE >= 4
#include "meters.hpp"
#endif
#if RELEASE >= 5
#include "workflow.hpp"
#endif

int main(int argc, char** argv) {
  using namespace upgrade;
  coppice::program service{"upgrade", "The service of the upgrade tests."};
  http::door_options listener{.deadline = 90s};
  service.option("--door", listener.address, "the HTTP listener's address");
  return service.run(argc, argv, [&listener](coppice::children& top) {
    coppice::ref<http::request> router;
#if RELEASE >= 3
    http::routes api;
    payments::add(top, api);
#if RELEASE >= 4
    meters::add(top, api);
#endif
#if RELEASE >= 5
    workflow::add(top, api);
#endif
    router = top.add<http::router>("api", api);
#endif
    top.add<http::door>({.id = "listener", .backoff = {}}, listener, ledger::add(top, router));
  });
}
