# SPDX-License-Identifier: BSD-3-Clause
"""Upgrades and rolls back placement_service.cpp, which needs release 0.7. Started by run.sh.

Clients keep a plain singleton and plain keys busy through every serving node. No request may fail,
and in every mix of versions, all nodes must reach the same instances.
"""
import argparse
import functools
import itertools
import json
import sys
import threading
from pathlib import Path

from cluster import Cluster, Node, eventually, load, request, require, run_scenarios

LEADER = "/leader/0"
CARTS = [f"/carts/{n}" for n in range(12)]


def visit(node: Node, path: str) -> dict[str, int]:
    status, text = request(node.service_port, "POST", path, "{}")
    require(status == 200, f"{node.name}: POST {path}: {status} {text}")
    tally: dict[str, int] = json.loads(text)
    return tally


def pid_of(node: Node) -> int:
    assert node.process.child
    return node.process.child.pid


class Clients:
    """Three for the singleton, so that it is never idle, and one for the keys."""

    def __init__(self, nodes: list[Node]) -> None:
        self.serving = nodes
        self.turns = itertools.count()
        self.paths = [[LEADER]] * 3 + [CARTS]
        self.locks = [threading.Lock() for _ in self.paths]
        self.highest_term = 0

    def step(self, client: int) -> None:
        with self.locks[client]:
            for path in self.paths[client]:
                known = self.highest_term
                term = visit(self.serving[next(self.turns) % len(self.serving)], path)["term"]
                require(path != LEADER or term >= known, f"term {term} has answered after {known}")
                self.highest_term = max(self.highest_term, term)

    def avoid(self, node: Node) -> None:
        """Like a load balancer: sends the node nothing new, and lets its open requests finish."""
        self.serving = [other for other in self.serving if other is not node]
        for lock in self.locks:
            with lock:
                pass

    def check_instances(self) -> None:
        for path in (LEADER, *CARTS):
            processes = {visit(node, path)["process"] for node in self.serving}
            require(len(processes) == 1, f"{path} is served by the processes {processes}")


def replace(cluster: Cluster, clients: Clients, node: Node, service: Path, rank: int = 0) -> None:
    clients.avoid(node)
    node.process.stop()
    eventually(clients.check_instances)
    cluster.start_node(node, service, "--rank", str(rank))
    eventually(cluster.check_ready)
    clients.serving = cluster.nodes
    eventually(clients.check_instances)


def roll(old: tuple[Path, Path], current: tuple[Path, Path]) -> None:
    with Cluster("") as cluster:
        cluster.start(*old)
        clients = Clients(cluster.nodes)
        eventually(clients.check_instances)
        with load([functools.partial(clients.step, n) for n in range(len(clients.paths))], 0.005):
            for node in cluster.nodes:
                replace(cluster, clients, node, current[1])
            # Without an old node, the singleton moves only when its own node stops.
            for node in cluster.nodes * 2:
                before = visit(node, LEADER)
                is_holder = before["process"] == pid_of(node)
                replace(cluster, clients, node, current[1])
                after = visit(node, LEADER)
                require(after["term"] == before["term"] or is_holder, f"{before} became {after}")
                require(after["process"] != pid_of(node), "a returning node has taken it")
            for node in cluster.nodes:
                replace(cluster, clients, node, old[1])
        cluster.stop()


def roll_with_ranks(old: tuple[Path, Path], current: tuple[Path, Path]) -> None:
    """An old node has rank 0, and must follow the ranks of the new ones."""
    with Cluster("") as cluster:
        cluster.start(*old)
        clients = Clients(cluster.nodes)
        ranks = {node.name: 0 for node in cluster.nodes}

        def check_ranks() -> None:
            best = {pid_of(n) for n in cluster.nodes if ranks[n.name] == min(ranks.values())}
            for node, path in itertools.product(cluster.nodes, (LEADER, *CARTS)):
                require(visit(node, path)["process"] in best, f"{path} is on a worse rank: {ranks}")

        eventually(clients.check_instances)
        with load([functools.partial(clients.step, n) for n in range(len(clients.paths))], 0.005):
            for service, new_ranks in ((current[1], (2, 1, 3)), (old[1], (0, 0, 0))):
                for node, rank in zip(cluster.nodes, new_ranks):
                    ranks[node.name] = rank
                    replace(cluster, clients, node, service, rank)
                    eventually(check_ranks)
        cluster.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path, help="has the installations and the services")
    parser.add_argument("release", help="the commit of the earlier release")
    parser.add_argument("scenario", nargs="?")
    options = parser.parse_args()
    old, current = ((options.work / name / "bin/coppice", options.work / f"placement-{name}")
                    for name in (options.release, "current"))
    return run_scenarios({"placement-rolling": lambda: roll(old, current),
                          "placement-ranks": lambda: roll_with_ranks(old, current)},
                         options.scenario)


if __name__ == "__main__":
    sys.exit(main())
