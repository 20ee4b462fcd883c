// SPDX-License-Identifier: BSD-3-Clause
// The program of the README: a hierarchy, a restart, and a group across nodes.
#include <coppice/coppice.hpp>

#include <stdexcept>

namespace http = coppice::http;

struct level {
  int left = 100;
};
// Events are plain structs. One that names its reply is a request.
struct reserve {
  static constexpr std::string_view name = "shop.reserve";
  std::string item;
  int quantity = 1;
  static constexpr auto key = &reserve::item;  // each item is an actor, on one of the nodes
  using reply = level;
};

class stock : public coppice::durable<level, reserve> {
 public:
  coppice::result<level> on(const reserve& r) {
    if (r.quantity < 1) throw std::logic_error("a bug");  // a crash: the supervisor restarts it
    if (r.quantity > state().left) return coppice::fail("sold out");  // an error reply
    change().left -= r.quantity;  // committed before the reply is sent
    return state();
  }
};

int main(int argc, char** argv) {
  coppice::program shop{"shop", "Sells nails."};
  http::listener_options port;
  shop.option("--listen", port.address, "where the API listens");

  return shop.run(argc, argv, [&](coppice::children& top) {
    const auto items = top.keyed<stock>("stock");
    top.subtree("web", [&](coppice::children& web) {  // a supervisor of its own
      http::routes api;
      api.post<reserve>("/stock/{item}", items);
      web.add<http::listener>("listener", port, web.add<http::router>("api", api));
    });
  });
}
