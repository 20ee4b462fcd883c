// SPDX-License-Identifier: BSD-3-Clause
// A shop: takes orders over HTTP, and completes each of them even if a node is lost.
#include "gate.hpp"
#include "order.hpp"
#include "payment.hpp"
#include "stock.hpp"

#include <coppice/actors/log.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/topic.hpp>

/// Logs the mail that a real shop would send. It is not durable, so a kill can repeat a mail.
class mailer : public coppice::actor<order_ended> {
 public:
  coppice::done on(const order_ended& e) {
    log(*this, coppice::log_level::debug, "mail", {{"to", e.customer}, {"order", e.order}});
    return {};
  }
};

int main(int argc, char** argv) {
  coppice::program shop{"orders", "Takes orders and leads them to their ends."};
  coppice::http::listener_options door;
  shop.option("--listen", door.address, "where customers reach it");

  // Every node runs these lines. Refs lead to whichever node has the actor.
  return shop.run(argc, argv, [&door](coppice::children& top) {
    // Idempotency keys must outlast an order's retries: a week, and another as a dead letter.
    const std::chrono::days ttl{15};
    const auto stock = top.keyed<shelf>({.id = "stock", .idempotency_ttl = ttl});
    const auto accounts = top.keyed<account>({.id = "accounts", .idempotency_ttl = ttl});

    // What fails together is restarted together, and apart from the rest.
    const auto payment = top.subtree("payment", [&accounts](coppice::children& below) {
      const auto tills = below.replicas<till>({.id = "tills", .replicas = 4}, accounts);
      return below.guard("guard", tills);
    });

    // Each subscription is a queue of its own, so a failing mailer does not delay the shelves.
    const auto ended = top.topic<order_ended>("ended");
    top.subscribe("reservations", ended, stock);
    top.subscribe("mail", ended, top.add<mailer>("mailer"));

    const auto orders = top.keyed<order>("orders", stock, payment, ended);
    const auto inbox = top.queue<place>("inbox", orders);
    const auto gates = top.add<gate>("gate", inbox, orders, stock, accounts);
    top.add<coppice::http::listener>({.id = "door", .backoff = {}}, door, gates);
  });
}
