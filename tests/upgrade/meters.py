# SPDX-License-Identifier: BSD-3-Clause
"""Drives meters.hpp, and checks its journals, its table, its index and its calendar reminder."""
import itertools
import json
import subprocess
from dataclasses import dataclass, field

from cluster import DEADLINE, Cluster, Node, eventually, require

KEYS = [f"m{n}" for n in range(5)]


@dataclass
class Meters:
    counts: dict[str, int] = field(default_factory=dict)  # 0 for an erased key
    minutes: int = 0  # how often the reminder of the last key has fired

    def increment(self, node: Node, key: str) -> int:
        """Returns how often the key's reminder has fired."""
        self.counts[key] = self.counts.get(key, 0) + 1
        state = json.loads(node.call("POST", f"/api/meters/{key}"))
        require(state["count"] == self.counts[key], f"{key} is {state}, not at {self.counts[key]}")
        return int(state["minutes"])

    def begin(self, cluster: Cluster) -> None:
        """Gives the keys different counts, so that the index has another order than the keys."""
        for (number, key), node in zip(enumerate(KEYS), itertools.cycle(cluster.nodes)):
            for _ in range(len(KEYS) + 1 - number):
                self.minutes = self.increment(node, key)
        cluster.nodes[0].call("DELETE", f"/api/meters/{KEYS[0]}")
        self.counts[KEYS[0]] = 0

    def check_held(self, cluster: Cluster) -> None:
        for key, count in self.counts.items():
            numbers = list(range(1, count + 1))
            check_rows(cluster, "counts", key, numbers)
            check_rows(cluster, "recent", key, numbers[-3:])
            check_rows(cluster, "squares", key, [n * n for n in numbers[-2:]])
        in_order = sorted(filter(self.counts.get, self.counts), key=lambda key: (self.counts[key], key))
        for node in cluster.nodes:
            # The index may refuse while it is scanned, but its first answer must be right.
            pages: list[str] = []
            eventually(lambda: pages.append(node.call("GET", "/api/meters")))
            require(json.loads(pages[0])["keys"] == in_order,
                    f"the index of {node.name} does not list {in_order}: {pages}")

    def finish(self, cluster: Cluster) -> None:
        def check_reminder() -> None:
            state = json.loads(state_of(cluster, "meters", KEYS[-1]))
            require(state["minutes"] > self.minutes, f"the calendar reminder has stopped: {state}")

        eventually(check_reminder)
        for key in KEYS:
            self.increment(cluster.nodes[-1], key)
        self.check_held(cluster)


def state_of(cluster: Cluster, path: str, key: str) -> str:
    run = subprocess.run([cluster.command, "state", "get", path, key], cwd=cluster.folder, text=True,
                         timeout=DEADLINE, capture_output=True)
    require(run.returncode == 0, f"state get {path} {key} has failed: {run.stderr}")
    return run.stdout


def check_rows(cluster: Cluster, name: str, key: str, expected: list[int]) -> None:
    rows = state_of(cluster, f"meters/{name}", key)
    values = [json.loads(row)["value"] for row in rows.splitlines()]
    require(values == expected, f"the {name} of {key} are not {expected}: {rows}")
