# SPDX-License-Identifier: BSD-3-Clause
"""Upgrades and rolls back outbox_service.cpp, which uses what release 9174f75 has added: `deliver`,
reminders, topics and idempotency keys. Started by run.sh.

In every mix of versions, each payment is repeated through each node, and the singleton's term must
not fall. Messages that one version has stored are delivered by the other.
"""
import argparse
import itertools
import json
import signal
import sys
from pathlib import Path
from typing import Any

from cluster import Cluster, Node, eventually, request, require, run_scenarios

ACCOUNTS = [f"account-{n}" for n in range(6)]


class Bank:
    """The requests that were made, and what must follow from them."""

    def __init__(self, cluster: Cluster, tags: str) -> None:
        """`tags`: each letter becomes an entry of every payment's unordered map."""
        self.cluster = cluster
        self.tags = tags
        self.serving: list[Node] = cluster.nodes
        self.payments: list[tuple[str, dict[str, Any], str]] = []  # payer, body, first reply
        self.term = 0
        (cluster.folder / "outage").touch()

    def post(self, node: Node, payer: str, body: dict[str, Any]) -> str:
        status, text = request(
            node.service_port, "POST", f"/accounts/{payer}/payments", json.dumps(body))
        require(status == 200, f"{node.name}: payment {body}: {status} {text}")
        return text

    def account(self, name: str) -> Any:
        return json.loads(self.serving[0].call("GET", f"/accounts/{name}"))

    def check_term(self) -> None:
        term = 0

        def read() -> None:
            nonlocal term
            term = int(json.loads(self.serving[0].call("GET", "/token"))["term"])
        eventually(read)
        require(term >= self.term, f"the term has fallen from {self.term} to {term}")
        self.term = term

    def work(self) -> None:
        """Repeats all earlier payments, and makes new ones."""
        self.check_term()
        for (payer, body, first), node in itertools.product(self.payments, self.serving):
            again = self.post(node, payer, body)
            require(again == first, f"{node.name} answers a repeat of {body} with {again}, not {first}")
        for (i, payer), node in zip(enumerate(ACCOUNTS), itertools.cycle(self.serving)):
            body = {"request": f"p{len(self.payments)}", "to": ACCOUNTS[i - 1],
                    "tags": {name: name for name in self.tags}}
            self.payments.append((payer, body, self.post(node, payer, body)))

    def check_account(self, name: str, ticks_before: int) -> None:
        made = [body["request"] for payer, body, _ in self.payments if payer == name]
        got = [body["request"] for _, body, _ in self.payments if body["to"] == name]
        expected = {f"reminder {r}": 1 for r in made}
        expected |= {f"{route} {r}": 1 for r in got for route in ("deliver", "topic")}
        found = self.account(name)
        require(found["arrived"] == expected and found["payments"] == len(made),
                f"{name} is {found}, but made {made} and received {got}")
        require(found["ticks"] > ticks_before, f"the periodic reminder of {name} has stopped")

    def settle(self) -> None:
        """Ends the outage until everything has arrived once."""
        ticks = {name: self.account(name)["ticks"] for name in ACCOUNTS}
        (self.cluster.folder / "outage").unlink()
        for name in ACCOUNTS:
            eventually(lambda: self.check_account(name, ticks[name]))
        (self.cluster.folder / "outage").touch()


def roll(versions: list[tuple[Path, Path]], tags: str) -> None:
    """Replaces the nodes and the store process one at a time, for each further version."""
    with Cluster("") as cluster:
        cluster.start(*versions[0])
        bank = Bank(cluster, tags)
        for coppice, service in versions[1:]:
            for node in cluster.nodes:
                bank.work()
                node.process.stop()
                cluster.start_node(node, service)
                eventually(cluster.check_ready)
                if node is cluster.nodes[0]:
                    cluster.store.stop()
                    cluster.start_store(coppice)
            bank.work()
            bank.settle()
        cluster.stop()


def replace_single_process(versions: list[tuple[Path, Path]]) -> None:
    """One process is killed, and the next version opens its store."""
    with Cluster("") as cluster:
        node = cluster.nodes[0]
        bank = Bank(cluster, tags="cadbe")
        bank.serving = [node]
        for _, service in versions:
            node.process.start(service, "--data", cluster.store_file,
                               "--door", f"127.0.0.1:{node.service_port}")
            bank.check_term()
            if bank.payments:
                bank.settle()
            bank.work()
            node.process.stop(signal.SIGKILL)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path, help="has the installations and the services")
    parser.add_argument("release", help="the commit of the earlier release")
    parser.add_argument("scenario", nargs="?")
    options = parser.parse_args()
    old, current = ((options.work / name / "bin/coppice", options.work / f"outbox-{name}")
                    for name in (options.release, "current"))
    # Release 0.3 compares a map's entries in their order, which changes between nodes.
    tags = "a" if options.release == "9174f75" else "cadbe"
    return run_scenarios({
        "outbox-rolling": lambda: roll([old, current, old], tags),
        "outbox-standalone": lambda: replace_single_process([old, current, old, current]),
    }, options.scenario)


if __name__ == "__main__":
    sys.exit(main())
