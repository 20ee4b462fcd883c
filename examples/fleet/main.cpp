// SPDX-License-Identifier: BSD-3-Clause
#include "fleet.hpp"

int main(int argc, char** argv) {
  using namespace fleet;
  program service{"fleet", "Manages parcel lockers."};
  http::listener_options listener{.connections = 12'000};
  std::string origin;
  service.option("--listen", listener.address, "where the API listens");
  service.option("--origin", origin, "of a web page that may use the API");
  return service.run(argc, argv, [&](children& top) {
    http::routes api = build(top, {.streams = 10'000});
    if (!origin.empty()) api.allow_origin(origin);
    auto router = top.add<http::router>("api", api);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener, router);
  });
}
