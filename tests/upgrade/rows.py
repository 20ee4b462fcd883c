# SPDX-License-Identifier: BSD-3-Clause
"""Runs rows_service.cpp, which has journals, a table and an index, with an earlier release and the
current version in turn and together. Started by run.sh."""
import argparse
import itertools
import json
import signal
import subprocess
import sys
import time
from pathlib import Path

from cluster import Cluster, Node, eventually, request, require, run_scenarios, shows

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("work", type=Path, help="has the installations and the services")
parser.add_argument("release", help="the commit of the earlier release")
parser.add_argument("scenario", nargs="?")
OPTIONS = parser.parse_args()
RELEASE_0_3, RELEASE_0_4, CURRENT = "9174f75", "2876c72", "current"
RELEASE: str = OPTIONS.release
KEYS = [f"m{n:02}" for n in range(40)]
FIRST_SWEEP = 12  # seconds after a start, by which the sweeper has made a pass


class Meters(Cluster):
    def __init__(self) -> None:
        super().__init__("")

    @staticmethod
    def command(version: str) -> Path:
        return Path(OPTIONS.work / version / "bin/coppice")

    @staticmethod
    def service(version: str) -> Path:
        return Path(OPTIONS.work / f"rows-{version}")

    def start_version(self, version: str) -> None:
        self.start(self.command(version), self.service(version))

    def replace(self, nodes: list[Node], version: str) -> None:
        for node in nodes:
            node.process.stop()
            self.start_node(node, self.service(version))
            eventually(self.check_ready)

    def coppice(self, *arguments: str) -> str:
        return subprocess.run([self.command(CURRENT), *arguments], cwd=self.folder, text=True,
                              timeout=60, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

    def check_rows(self, name: str, key: str, expected: list[int]) -> None:
        rows = self.coppice("state", "get", f"meters/{name}", key)
        values = [json.loads(row)["value"] for row in rows.splitlines()]
        values = [x["value"] if isinstance(x, dict) else x for x in values]  # 0.4 wraps them
        require(values == expected, f"the {name} of {key} are not {expected}: {rows}")

    @staticmethod
    def check_index(node: Node, query: str, expected: list[str]) -> None:
        """The index may refuse while it is filled, but its first answer must be right."""
        pages: list[str] = []
        eventually(lambda: pages.append(node.call("GET", f"/meters{query}")))
        require(json.loads(pages[0])["keys"] == expected,
                f"the index of {node.name} does not list {expected}: {pages}")


def roll_back_to_0_3() -> None:
    """Checks what docs/releases/0.4.md says of rows, calendar reminders and status 401."""
    with Meters() as cluster:
        first, last = cluster.nodes[0], cluster.nodes[-1]

        def increment() -> list[int]:
            """Returns how often each key's reminder has fired."""
            return [json.loads(first.call("POST", f"/meters/{key}"))["minutes"] for key in KEYS]

        cluster.start_version(CURRENT)
        increment()
        cluster.check_index(last, "?count=1", KEYS)

        cluster.replace([first], RELEASE_0_3)
        for node, refusal in ((first, 400), (last, 401)):
            statuses = {request(node.service_port, "GET", f"/logins/{key}")[0] for key in KEYS}
            require(statuses == {200, refusal}, f"{node.name} responds with {statuses}")
        eventually(lambda: shows(cluster.coppice("status"), "by-count"))
        require(request(last.service_port, "GET", "/meters")[0] == 503, "the index answers")

        cluster.replace(cluster.nodes[1:], RELEASE_0_3)
        before = increment()
        time.sleep(130)  # two periods
        after = increment()
        require(all(b - a >= 2 for a, b in zip(before, after)), f"reminders: {before}, then {after}")

        cluster.replace(cluster.nodes, CURRENT)
        cluster.check_index(last, "?count=3", KEYS)
        increment()
        for key in KEYS:
            cluster.check_rows("counts", key, [1, 4])
            cluster.check_rows("squares", key, [1, 16])
        cluster.stop()


class Model:
    """Changes the meters, and knows what their rows and the index must then hold.

    The sweeper of release 0.4 can delete the first rows of a key that is created during its pass.
    So erased keys are created again only while no node runs that release.
    """

    def __init__(self, cluster: Meters) -> None:
        self.cluster = cluster
        self.counts = dict.fromkeys(KEYS[:15], 0)  # without the erased keys
        self.erased: list[str] = []
        self.nodes = itertools.cycle(cluster.nodes)

    def write(self) -> None:
        """Gives the keys different counts, so that their order in the index changes."""
        for number, key in enumerate(self.counts):
            for _ in range(1 + number % 2):
                self.counts[key] += 1
                count = json.loads(next(self.nodes).call("POST", f"/meters/{key}"))["count"]
                require(count == self.counts[key], f"{key} is at {count}, not {self.counts[key]}")

    def erase_one(self) -> None:
        key = next(iter(self.counts))
        next(self.nodes).call("DELETE", f"/meters/{key}")
        del self.counts[key]
        self.erased.append(key)

    def create_erased(self) -> None:
        self.counts |= dict.fromkeys(self.erased, 0)
        self.erased.clear()
        self.write()

    def check(self) -> None:
        for key, count in (self.counts | dict.fromkeys(self.erased, 0)).items():
            numbers = list(range(1, count + 1))
            self.cluster.check_rows("counts", key, numbers)
            self.cluster.check_rows("recent", key, numbers[-3:])
            self.cluster.check_rows("squares", key, [n * n for n in numbers[-2:]])
        in_order = sorted(self.counts, key=lambda key: (self.counts[key], key))
        for node in self.cluster.nodes:
            self.cluster.check_index(node, "", in_order)

    def change_and_check(self) -> None:
        self.write()
        self.erase_one()
        self.check()


def roll() -> None:
    """Both versions write in every mix, during an upgrade and during its rollback."""
    with Meters() as cluster:
        model = Model(cluster)
        cluster.start_version(RELEASE)
        model.change_and_check()
        for version in (CURRENT, RELEASE):
            for node in cluster.nodes:
                cluster.replace([node], version)
                if node is cluster.nodes[0]:
                    cluster.store.stop()
                    cluster.start_store(cluster.command(version))
                model.change_and_check()
            if version != RELEASE_0_4:
                model.create_erased()
            time.sleep(FIRST_SWEEP)
            model.check()
        cluster.stop()


def take_turns() -> None:
    """After a full stop or a kill, each version continues with what the other has written."""
    with Meters() as cluster:
        model = Model(cluster)
        for turn, version in enumerate((RELEASE, CURRENT) * 2 + (RELEASE,)):
            cluster.start_version(version)
            if turn > 0:
                model.check()
            if version != RELEASE_0_4:
                model.create_erased()
            model.change_and_check()
            cluster.stop(signal.SIGTERM if turn < 2 else signal.SIGKILL)


sys.exit(run_scenarios({"rows-0.3": roll_back_to_0_3} if RELEASE == RELEASE_0_3
                       else {"rows-rolling": roll, "rows-in-turn": take_turns}, OPTIONS.scenario))
