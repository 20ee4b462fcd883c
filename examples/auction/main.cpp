// SPDX-License-Identifier: BSD-3-Clause
#include "service.hpp"

#include <coppice/coppice.hpp>

int main(int argc, char** argv) {
  coppice::http::listener_options listener_options;

  coppice::program service{"auction", "Runs auctions."};
  service.option("--listen", listener_options.address, "where the API listens");

  return service.run(argc, argv, [&](coppice::children& top) {
    const auto router = auctions::build(top);
    // With a backoff, the listener keeps trying while its port is in use.
    top.add<coppice::http::listener>({.id = "door", .backoff = {}}, listener_options, router);
  });
}
