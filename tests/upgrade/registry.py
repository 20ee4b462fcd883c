# SPDX-License-Identifier: BSD-3-Clause
"""Adds a registry in an upgrade from release 0.7, and rolls that back. Started by run.sh.

In every mix of versions, each new node must list exactly the new nodes' entries, and no node may
report a problem with the registry.
"""
import argparse
import itertools
import json
import signal
import sys
from pathlib import Path

from cluster import Cluster, Node, eventually, require, run_scenarios


def check_rosters(upgraded: set[Node]) -> None:
    expected = sorted(node.name for node in upgraded)
    for node in upgraded:
        found = json.loads(node.call("GET", "/roster"))["nodes"]
        require(found == expected, f"{node.name} lists {found}, not {expected}")


def roll(coppice: Path, old: Path, current: Path, stop_signal: signal.Signals) -> None:
    with Cluster("") as cluster:
        cluster.start(coppice, old)
        upgraded: set[Node] = set()
        for service, node in itertools.product((current, old), cluster.nodes):
            node.process.stop(stop_signal)
            cluster.start_node(node, service)
            upgraded ^= {node}
            eventually(cluster.check_ready)
            eventually(lambda: check_rosters(upgraded))
            for each in cluster.nodes:
                problems = json.dumps(each.admin("/api/members").get("problems", []))
                require("registry" not in problems, f"{each.name} reports {problems}")
        cluster.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path, help="has the installations and the services")
    parser.add_argument("release", help="the commit of the earlier release")
    parser.add_argument("scenario", nargs="?")
    options = parser.parse_args()
    programs = (options.work / options.release / "bin/coppice",
                options.work / f"registry-{options.release}", options.work / "registry-current")
    return run_scenarios({
        "registry-rolling": lambda: roll(*programs, signal.SIGTERM),
        "registry-killed": lambda: roll(*programs, signal.SIGKILL),
    }, options.scenario)


if __name__ == "__main__":
    sys.exit(main())
