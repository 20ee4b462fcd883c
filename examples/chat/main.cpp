// SPDX-License-Identifier: BSD-3-Clause
#include "bot.hpp"
#include "entrance.hpp"
#include "moderator.hpp"
#include "site.hpp"

#include <coppice/coppice.hpp>

#include <string>
#include <vector>

int main(int argc, char** argv) {
  using namespace chat;
  namespace http = coppice::http;

  http::listener_options listener{.body_bytes = 4'096};
  std::vector<std::string> origins;

  coppice::program service{"chat", "Serves chat rooms."};
  service.option("--listen", listener.address, "where the page is served");
  service.option("--origins", origins, "where browsers reach each node, as in http://host:8080");

  return service.run(argc, argv, [&](coppice::children& top) {
    const rooms all{top.add<coppice::registry<online>>("people"), top.channel<message>("messages")};
    const auto the_bot = top.singleton<bot>("bot", all);

    // `streams` limits this node's sockets, and with them its visitors and rooms.
    http::routes api{{.body_bytes = 4'096, .streams = 500}};
    api.authenticate<caller>(check_caller);
    api.socket<say>("/socket", top.add<moderator>("moderator", all.messages, the_bot),
                    {.deadline = 15s});
    const auto files = top.add<site>("site", origins);
    api.get<http::request>("/", files, {.is_public = true});
    api.get<http::request>("/{file}", files, {.is_public = true});
    // A page keeps its origin when it reconnects to another node, so that node must allow it.
    for (const std::string& origin : origins) {
      api.allow_origin(origin);
    }

    const auto router = top.add<http::router>("api", api);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<entrance>("entrance", all, router));
  });
}
