// SPDX-License-Identifier: BSD-3-Clause
// The service of the upgrade tests, which stores every kind of data. It must compile against
// the previous release too, and keep reading the frozen stores.
#include "ledger.hpp"
#include "meters.hpp"
#include "payments.hpp"
#include "workflow.hpp"

int main(int argc, char** argv) {
  using namespace upgrade;
  coppice::program service{"upgrade", "The service of the upgrade tests."};
  http::listener_options listener{.deadline = 90s};
  service.option("--listen", listener.address, "the HTTP listener's address");
  return service.run(argc, argv, [&listener](coppice::children& top) {
    http::routes api;
    payments::add(top, api);
    meters::add(top, api);
    workflow::add(top, api);
    const auto router = top.add<http::router>("api", api);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener, ledger::add(top, router));
  });
}
