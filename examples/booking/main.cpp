// SPDX-License-Identifier: BSD-3-Clause
#include "service.hpp"

#include <coppice/coppice.hpp>

#include <string>

int main(int argc, char** argv) {
  namespace http = coppice::http;

  http::listener_options listener_options;
  std::string provider = "http://127.0.0.1:8090";

  coppice::program service{"booking", "Books seats on flights."};
  service.option("--listen", listener_options.address, "where the API listens");
  service.option("--provider", provider, "the payment provider's URL");

  return service.run(argc, argv, [&](coppice::children& top) {
    // Each of the two activities has up to 64 calls in flight.
    const auto web = top.add<http::client>("web", http::client_options{.per_host = 128});
    const auto router = top.add<http::router>("api", travel::build(top, web, provider));
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener_options, router);
  });
}
