# SPDX-License-Identifier: BSD-3-Clause
"""Deploys and rolls back a build of service.cpp with one more field, under load. Started by run.sh.

The field must survive the build that rewrites states and messages without knowing it.
"""
import functools
import random
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from builds import installed_builds
from cluster import Cluster, Node, eventually, load, require, run_scenarios
from ledger import JOURNAL, KEYS, Ledger, check_owners


@dataclass
class Client:
    """One thread of the load. Holding `lock` keeps it from starting a request."""
    step: Callable[[Node], object]
    lock: threading.Lock = field(default_factory=threading.Lock)
    completed: int = 0


class Rollout:
    """Replaces the nodes one at a time, under load."""

    def __init__(self, cluster: Cluster, ledger: Ledger) -> None:
        self.cluster, self.ledger = cluster, ledger
        self.serving = cluster.nodes
        self.clients = [
            Client(functools.partial(self.update_account, "direct")),
            Client(functools.partial(self.update_account, "erased")),
            Client(lambda node: ledger.write(node, "entries", f"queued-{random.randrange(KEYS)}")),
            Client(lambda node: ledger.write(node, "journal", JOURNAL)),
            Client(lambda node: ledger.write(node, "notes", JOURNAL)),
        ]

    def update_account(self, prefix: str, node: Node) -> None:
        key = f"{prefix}-{random.randrange(KEYS)}"
        if prefix == "erased" and random.random() < 0.3:
            self.ledger.erase(node, key)
        else:
            self.ledger.write(node, "accounts", key)
        self.ledger.check_key(node, key)

    def step(self, client: Client) -> None:
        with client.lock:
            nodes = self.serving
            client.step(nodes[client.completed % len(nodes)])
            client.completed += 1

    def await_progress(self) -> None:
        """Waits until each client has used each serving node several times."""
        targets = [(client, client.completed + 12) for client in self.clients]
        eventually(lambda: require(all(client.completed >= n for client, n in targets),
                                   "a client makes no progress"))

    def replace(self, node: Node, service: Path, has_bonus: bool) -> None:
        # Like a load balancer: send the node nothing new, and let its open requests finish.
        self.serving = [other for other in self.cluster.nodes if other is not node]
        for client in self.clients:
            with client.lock:
                pass
        node.process.stop()
        self.await_progress()
        others = [name for name in self.ledger.with_bonus if name != node.name]
        self.ledger.with_bonus = others + [node.name] if has_bonus else others
        self.cluster.start_node(node, service)
        eventually(lambda: check_owners(self.cluster))
        self.serving = self.cluster.nodes
        for i in range(KEYS):  # some of these are stored by a node of the other build
            self.ledger.hold(node, "entries", f"retry-{i}", "apply")

    def run(self, service: Path, has_bonus: bool) -> None:
        self.ledger.is_bonus_everywhere = False
        for node in self.cluster.nodes:
            with load([functools.partial(self.step, c) for c in self.clients], interval=0.005):
                self.await_progress()
                self.replace(node, service, has_bonus)
                self.await_progress()
            self.ledger.check_held(self.cluster)
        self.ledger.is_bonus_everywhere = has_bonus
        self.ledger.check_held(self.cluster)


def deploy_and_roll_back(work: Path) -> None:
    plain, appended = installed_builds(work)[1], work / "service-appended"
    with Cluster("") as cluster:
        cluster.start(plain.coppice, plain.service)
        ledger = Ledger()
        for services in ([appended], [plain.service, appended]):
            (cluster.folder / "outage").touch()
            ledger.begin(cluster)
            for service in services:
                Rollout(cluster, ledger).run(service, has_bonus=service == appended)
            (cluster.folder / "outage").unlink()
            ledger.finish(cluster)
        cluster.stop()


if __name__ == "__main__":
    sys.exit(run_scenarios({"appended-field": lambda: deploy_and_roll_back(Path(sys.argv[1]))}, None))
