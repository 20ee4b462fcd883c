// SPDX-License-Identifier: BSD-3-Clause
#include "auction.hpp"

int main(int argc, char** argv) {
  coppice::program service{"auction", "Runs auctions."};
  coppice::http::listener_options listener;
  service.option("--door", listener.address, "where the API listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    top.add<coppice::http::listener>({.id = "door", .backoff = {}}, listener, auctions::build(top));
  });
}
