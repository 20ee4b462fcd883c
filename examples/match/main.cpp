// SPDX-License-Identifier: BSD-3-Clause
#include "match.hpp"
#include "matchmaker.hpp"

#include <chrono>

int main(int argc, char** argv) {
  using namespace game;
  using namespace std::chrono_literals;
  namespace http = coppice::http;

  http::listener_options listener;
  int seconds = 300;
  coppice::program service{"match", "Runs a game for many players."};
  service.option("--listen", listener.address, "where the API listens");
  service.option("--round-seconds", seconds, "the length of a round", 15, 3'600);

  return service.run(argc, argv, [&](coppice::children& top) {
    const std::chrono::seconds length{seconds};
    const auto matches = top.keyed<match>({.id = "matches", .checkpoint = 1s}, length);
    const auto seats = top.singleton<matchmaker>({.id = "matchmaker", .checkpoint = 1s}, matches);

    http::routes api;
    api.post<find_match>("/players/{player}", seats);
    api.put<run_to>("/matches/{match}/players/{player}", matches);
    api.get<look>("/matches/{match}", matches);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
