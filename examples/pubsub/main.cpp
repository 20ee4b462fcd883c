// SPDX-License-Identifier: BSD-3-Clause
#include "connection.hpp"

#include <coppice/runtime/node/node.hpp>

int main(int argc, char** argv) {
  using namespace pubsub;

  tcp::listener_options options{.address = "127.0.0.1:6380", .find_frame = command_finder{}};

  coppice::program service{"pubsub", "Serves a part of the Redis protocol."};
  service.option("--listen", options.address, "where clients connect");
  service.option("--idle-timeout", options.idle_timeout,
                 "how long a client without subscriptions may be silent");

  return service.run(argc, argv, [&](coppice::children& top) {
    const auto messages = top.channel<message>("messages");
    const auto entries = top.keyed<entry>("entries");
    const auto connections = top.dynamic<connection, tcp::accepted>(
        "connections", backend{messages, entries, options.idle_timeout});
    top.add<tcp::listener>({.id = "tcp", .backoff = {}}, options, connections);
  });
}
