// SPDX-License-Identifier: BSD-3-Clause
#include "devices.hpp"

#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>

namespace http = coppice::http;

int main(int argc, char** argv) {
  coppice::program service{"devices", "Collects the temperatures of groups of devices."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");

  return service.run(argc, argv, [&](coppice::children& top) {
    const auto manager = top.add<devices::manager>("manager");
    http::routes api;
    api.put<devices::report>("/groups/{group}/{device}", manager);
    api.get<devices::query>("/groups/{group}", manager);
    api.remove<devices::remove_group>("/groups/{group}", manager);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
