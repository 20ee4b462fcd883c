# SPDX-License-Identifier: BSD-3-Clause
"""Upgrades and rolls back channel_service.cpp, which needs release 0.6. Started by run.sh.

In every mix of versions, each node sends to a channel. The members on all nodes must get the events
of their own key, once and in each sender's order.
"""
import argparse
import itertools
import json
import signal
import sys
from pathlib import Path

from cluster import Cluster, Node, eventually, request, require, run_scenarios

ZONES = ("north", "south")  # each node has a member for each
EVENTS_PER_SENDER = 20  # in each zone and round


class Bulletins:
    """The events that were sent, and what each member must have received."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.numbers = itertools.count()
        self.expected: dict[tuple[Node, str], dict[str, list[int]]] = {
            member: {} for member in itertools.product(nodes, ZONES)}

    def forget(self, restarted: Node) -> None:
        for zone in ZONES:
            self.expected[restarted, zone].clear()

    def send(self, sender: Node, zone: str) -> None:
        number = next(self.numbers)
        status, text = request(sender.service_port, "POST", f"/bulletins/{zone}",
                               json.dumps({"sender": sender.name, "number": number}))
        require(200 <= status < 300, f"{sender.name}: bulletin {number}: {status} {text}")
        for node in self.nodes:
            self.expected[node, zone].setdefault(sender.name, []).append(number)

    def check(self) -> None:
        for (node, zone), expected in self.expected.items():
            found = json.loads(node.call("GET", f"/received/{zone}"))["by_sender"]
            require(found == expected, f"{zone} on {node.name} has {found}, not {expected}")

    def exchange(self) -> None:
        for _, sender, zone in itertools.product(range(EVENTS_PER_SENDER), self.nodes, ZONES):
            self.send(sender, zone)
        eventually(self.check)


def roll(versions: list[tuple[Path, Path]], stop_signal: signal.Signals) -> None:
    """Replaces the nodes one at a time, for each further version."""
    with Cluster("") as cluster:
        cluster.start(*versions[0])
        bulletins = Bulletins(cluster.nodes)
        for (_, service), node in itertools.product(versions[1:], cluster.nodes):
            node.process.stop(stop_signal)
            bulletins.forget(node)
            cluster.start_node(node, service)
            eventually(cluster.check_ready)
            bulletins.exchange()
        cluster.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path, help="has the installations and the services")
    parser.add_argument("release", help="the commit of the earlier release")
    parser.add_argument("scenario", nargs="?")
    options = parser.parse_args()
    old, current = ((options.work / name / "bin/coppice", options.work / f"channel-{name}")
                    for name in (options.release, "current"))
    return run_scenarios({
        "channel-rolling": lambda: roll([old, current, old], signal.SIGTERM),
        "channel-killed": lambda: roll([old, current, old], signal.SIGKILL),
    }, options.scenario)


if __name__ == "__main__":
    sys.exit(main())
