// SPDX-License-Identifier: BSD-3-Clause
// A shop: takes orders over HTTP, and completes each of them even if a node is lost.
#include "gate.hpp"
#include "order.hpp"
#include "payment.hpp"
#include "stock.hpp"

#include <coppice/runtime/http/door.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>

int main(int argc, char** argv) {
  coppice::program shop{"orders", "Takes orders and leads them to their ends."};
  coppice::http::door_options door;
  shop.option("--door", door.address, "where customers reach it");

  // Every node runs these lines. Refs lead to whichever node has the actor.
  return shop.run(argc, argv, [&door](coppice::children& top) {
    const auto stock = top.keyed<shelf>("stock");
    const auto accounts = top.keyed<account>("accounts");

    // What fails together is restarted together, and apart from the rest.
    const auto payment = top.subtree("payment", [&accounts](coppice::children& below) {
      const auto tills = below.replicas<till>({.id = "tills", .copies = 4}, accounts);
      return below.guard("guard", tills);
    });

    const auto orders = top.keyed<order>("orders", stock, payment, accounts);
    const auto inbox = top.queue<place>("inbox", orders);
    const auto gates = top.add<gate>("gate", inbox, orders, stock, accounts);
    top.add<coppice::http::door>({.id = "door", .backoff = {}}, door, gates);
  });
}
