// SPDX-License-Identifier: BSD-3-Clause
#include "auction.hpp"

#include <coppice/runtime/node/node.hpp>

int main(int argc, char** argv) {
  coppice::program service{"auction", "Runs auctions."};
  coppice::http::door_options door;
  service.option("--door", door.address, "where the API listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    top.add<coppice::http::door>({.id = "door", .backoff = {}}, door, auctions::build(top));
  });
}
