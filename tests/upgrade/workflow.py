# SPDX-License-Identifier: BSD-3-Clause
"""Drives workflow.hpp. An account's key begins with its kind, which selects where its work waits:

    slow      an attempt is in flight, and a second activity waits behind it
    failing   an attempt has failed and awaits its retry, and a second activity waits behind it
    deferred  the same after `retry_later`
    busy      results and credits wait in the inbox
    declined  results with a failure wait in the inbox
    plain     nothing is held up

Afterwards, each result and each credit must have been applied once, in order. All attempts of an
activity must have had the same idempotency key.
"""
import itertools
import json
from collections.abc import Sequence
from dataclasses import dataclass, field

from cluster import Cluster, Node, eventually, request, require


def accounts(*kinds: str) -> list[str]:
    return [f"{kind}-{n}" for kind in kinds for n in range(4)]


UNFINISHED = accounts("slow", "failing", "deferred")
BUSY, DECLINED, PLAIN = accounts("busy"), accounts("declined"), accounts("plain")


@dataclass
class Workflow:
    last_number: int = 0
    charges: dict[str, list[int]] = field(default_factory=dict)
    credits: dict[str, dict[str, list[int]]] = field(default_factory=dict)  # by payee and payer
    held: list[int] = field(default_factory=list)  # attempted, and unfinished until the outage ends
    waiting: list[int] = field(default_factory=list)  # behind those
    attempts: list[str] = field(default_factory=list)  # each as "ACCOUNT NUMBER IDEMPOTENCY-KEY"

    def pay(self, cluster: Cluster, payer: str, payees: Sequence[str] = ()) -> int:
        self.last_number = number = self.last_number + 1
        node = cluster.nodes[number % len(cluster.nodes)]
        status, text = request(node.service_port, "POST", f"/api/orders/{payer}/payments",
                               json.dumps({"number": number, "payees": payees}))
        require(200 <= status < 300, f"{node.name}: payment {number} of {payer}: {status} {text}")
        self.charges.setdefault(payer, []).append(number)
        for payee in payees:
            self.credits.setdefault(payee, {}).setdefault(payer, []).append(number)
        return number

    def read_attempts(self, cluster: Cluster) -> list[list[str]]:
        file = cluster.folder / "attempts"
        file.touch()
        self.attempts = sorted({*self.attempts, *file.read_text().split("\n")[:-1]})
        return [line.split() for line in self.attempts]

    def begin(self, cluster: Cluster) -> None:
        self.held = [self.pay(cluster, payer) for payer in UNFINISHED]
        self.waiting = [self.pay(cluster, payer) for payer in UNFINISHED]
        for payer in BUSY + DECLINED:
            self.pay(cluster, payer)
        for payer, *payees in zip(PLAIN, reversed(PLAIN), BUSY):
            self.pay(cluster, payer, payees)

    def check_held(self, cluster: Cluster) -> None:
        def check() -> None:
            attempted = {int(number) for _, number, _ in self.read_attempts(cluster)}
            require(attempted.issuperset(self.held), f"of {self.held}, only {attempted} were attempted")
            require(attempted.isdisjoint(self.waiting), f"some of {self.waiting} did not wait")
            check_queues(cluster, activities=len(self.held + self.waiting),
                         inbox=len(BUSY + DECLINED) + len(PLAIN))  # results and credits

        eventually(check)

    def finish(self, cluster: Cluster) -> None:
        eventually(lambda: check_queues(cluster, activities=0, inbox=0))
        for name, node in zip(self.charges, itertools.cycle(cluster.nodes)):
            eventually(lambda: self.check_account(node, name, self.read_attempts(cluster)))

    def check_account(self, node: Node, name: str, attempts: list[list[str]]) -> None:
        state = json.loads(node.call("GET", f"/api/orders/{name}"))
        credits = self.credits.get(name, {})
        require(state["credits"] == credits, f"{name} has the credits {state['credits']}, not {credits}")
        numbers = [outcome["number"] for outcome in state["outcomes"]]
        require(numbers == self.charges[name],
                f"{name} has the results {numbers}, not {self.charges[name]}")
        for outcome in state["outcomes"]:
            require("declined by the test" in outcome["text"] if name in DECLINED
                    else outcome["text"] == f"receipt-{outcome['number']}", f"{name} has {outcome}")
        keys = {(outcome["number"], outcome["request"]) for outcome in state["outcomes"]}
        used = {(int(number), key) for account, number, key in attempts if account == name}
        require(keys == used, f"the attempts and results of {name} differ in {keys ^ used}")


def check_queues(cluster: Cluster, *, activities: int, inbox: int) -> None:
    for name, pending in (("charges", activities), ("brief-charges", 0), ("orders.inbox", inbox)):
        cluster.nodes[0].check_queue(name, pending=pending, dead=0)
