// SPDX-License-Identifier: BSD-3-Clause
#include "connection.hpp"

#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>

int main(int argc, char** argv) {
  using namespace gateway;
  namespace http = coppice::http;

  tcp::listener_options for_devices{
      .length_bytes = 2, .max_frame_bytes = 1'024, .idle_timeout = 60s};
  http::listener_options for_operators;
  bool has_planted_bug = false;

  coppice::program service{"gateway", "Connects devices over TCP."};
  service.option("--devices", for_devices.address, "where devices connect");
  service.option("--listen", for_operators.address, "where the API listens");
  service.flag("--planted-bug", has_planted_bug,
               "crashes the process on a packet with the text 'boom'");

  return service.run(argc, argv, [&](coppice::children& top) {
    const auto pushes = top.channel<push>("pushes");
    const auto notices = top.channel<notice>("notices");
    const auto devices = top.keyed<device>("devices", pushes);
    const auto connections = top.dynamic<connection, tcp::accepted>(
        "connections", backend{devices, pushes, notices, has_planted_bug});
    top.add<tcp::listener>({.id = "tcp", .backoff = {}}, for_devices, connections);

    http::routes api;
    api.get<show>("/devices/{device}", devices);
    api.post<command>("/devices/{device}/commands", devices);
    api.post<notice>("/zones/{zone}/notices", notices);
    top.add<http::listener>({.id = "http", .backoff = {}}, for_operators,
                            top.add<http::router>("api", api));
  });
}
