# SPDX-License-Identifier: BSD-3-Clause
"""Drives payments.hpp. Each payment arrives by `deliver`, through a topic and by a reminder."""
import itertools
import json
from dataclasses import dataclass, field
from typing import Any

from cluster import Cluster, Node, eventually, request, require

WALLETS = [f"wallet-{n}" for n in range(6)]


def post(node: Node, payer: str, body: dict[str, Any]) -> str:
    status, text = request(node.service_port, "POST", f"/api/wallets/{payer}/payments", json.dumps(body))
    require(status == 200, f"{node.name}: payment {body}: {status} {text}")
    return text


def wallet(node: Node, name: str) -> Any:
    return json.loads(node.call("GET", f"/api/wallets/{name}"))


def fencing_token(node: Node) -> int:
    replies: list[str] = []
    eventually(lambda: replies.append(node.call("GET", "/api/token")))
    return int(json.loads(replies[0])["term"])


@dataclass
class Payments:
    made: list[tuple[str, dict[str, Any], str]] = field(default_factory=list)  # payer, body, reply
    token: int = 0

    def begin(self, cluster: Cluster) -> None:
        self.token = fencing_token(cluster.nodes[0])
        for (i, payer), node in zip(2 * list(enumerate(WALLETS)), itertools.cycle(cluster.nodes)):
            body = {"request": f"p{len(self.made)}", "to": WALLETS[i - 1], "tags": {"a": "a"}}
            self.made.append((payer, body, post(node, payer, body)))

    def check_held(self, cluster: Cluster) -> None:
        """A repeated payment gets its first reply, and changes nothing."""
        for (payer, body, first), node in itertools.product(self.made, cluster.nodes):
            again = post(node, payer, body)
            require(again == first, f"{node.name} answers a repeat of {body} with {again}, not {first}")
        eventually(lambda: cluster.nodes[0].check_queue("credits", pending=len(self.made), dead=0))

    def finish(self, cluster: Cluster) -> None:
        node = cluster.nodes[0]
        token = fencing_token(node)
        require(token > self.token, f"the fencing token has gone from {self.token} to {token}")
        ticks = {name: wallet(node, name)["ticks"] for name in WALLETS}
        for name in WALLETS:
            eventually(lambda: self.check_wallet(node, name, ticks[name]))

    def check_wallet(self, node: Node, name: str, ticks_before: int) -> None:
        made = [body["request"] for payer, body, _ in self.made if payer == name]
        got = [body["request"] for _, body, _ in self.made if body["to"] == name]
        expected = {f"reminder {r}": 1 for r in made}
        expected |= {f"{route} {r}": 1 for r in got for route in ("deliver", "topic")}
        found = wallet(node, name)
        require(found["arrived"] == expected and found["payments"] == len(made),
                f"{name} is {found}, but made {made} and received {got}")
        require(found["ticks"] > ticks_before, f"the periodic reminder of {name} has stopped")
