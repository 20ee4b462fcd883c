// SPDX-License-Identifier: BSD-3-Clause
#include "service.hpp"

#include <coppice/coppice.hpp>

#include <string>

int main(int argc, char** argv) {
  namespace http = coppice::http;

  // Each socket takes one connection, so 2,000 connections remain for ordinary requests.
  const http::routes_options routes_options{.streams = 10'000};
  http::listener_options listener_options{.connections = 12'000};
  std::string origin;

  coppice::program service{"fleet", "Manages parcel lockers."};
  service.option("--listen", listener_options.address, "where the API listens");
  service.option("--origin", origin, "the origin of a web page that may use the API");

  return service.run(argc, argv, [&](coppice::children& top) {
    http::routes api = fleet::build(top, routes_options);
    if (!origin.empty()) {
      api.allow_origin(origin);
    }
    const auto router = top.add<http::router>("api", api);
    // With a backoff, the listener keeps trying while its port is in use.
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener_options, router);
  });
}
