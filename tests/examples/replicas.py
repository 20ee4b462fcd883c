# SPDX-License-Identifier: BSD-3-Clause
"""Kills, pauses and empties the members of a replicated store under load."""
import argparse
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from cluster import Process, eventually, load, request, require, run_scenarios, shows
from launched import Launched, consecutive_ports

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("--only", metavar="SCENARIO")
parser.add_argument("--faults", type=int, default=3)
parser.add_argument("--replicas", type=int, default=3)
OPTIONS = parser.parse_args()


class Counters(Launched):
    def __init__(self, tls: bool = False) -> None:
        super().__init__(OPTIONS.build.resolve(), "tests/command/lockers/lockers", (3, 3), tls=tls)
        self.port = consecutive_ports(2 * OPTIONS.replicas)
        self.counts = [0] * 6
        self.longest_wait = 0.0

    def replicate(self) -> None:
        with open(self.folder / "cluster.toml", "a") as file:
            file.write(f"[store]\nreplicas = {OPTIONS.replicas}\nport = {self.port}\n")

    def count(self, key: int) -> None:
        """Each reply must follow the previous one, so a lost or repeated commit fails."""
        since, expected = time.monotonic(), self.counts[key] + 1
        body = json.dumps({"request": str(expected), "battery": 1})
        replies: list[str] = []

        def send() -> None:
            status, text = request(self.door + key % 3, "POST", f"/lockers/{key}", body)
            require(status == 200, text)
            replies.append(text)

        eventually(send)
        require(json.loads(replies[0])["reports"] == expected, f"expected {expected}: {replies}")
        self.counts[key] = expected
        self.longest_wait = max(self.longest_wait, time.monotonic() - since)

    @contextlib.contextmanager
    def loaded(self) -> Iterator[None]:
        with load([partial(self.count, key) for key in range(len(self.counts))], 0.03):
            yield
        print(f"{sum(self.counts)} changes, none lost; the longest wait was {self.longest_wait:.2f} s")

    def etcd(self, member: int) -> int:
        return int((self.folder / f"test.store/member-{member}.lock").read_text().split()[0])

    def leader(self) -> int:
        found: list[str] = []

        def look() -> None:
            found[:] = re.findall(r"store member (\d) at \S+ leader", self.coppice("status", "--strict"))
            require(len(found) == 1, f"the leaders are {found}")

        eventually(look)
        return int(found[0])

    def harm(self, member: int, fault: str) -> None:
        line, pid = f"member {member} serves", self.etcd(member)
        starts = self.log().count(line)
        if fault == "pause":
            os.kill(pid, signal.SIGSTOP)
            time.sleep(3.5)
            os.kill(pid, signal.SIGCONT)
            return
        if fault == "kill":
            os.kill(pid, signal.SIGKILL)
        else:
            shutil.rmtree(self.folder / f"test.store/member-{member}", ignore_errors=True)
        eventually(lambda: require(self.log().count(line) > starts, f"member {member} is not back"))

    def opens_store(self, certificate: str) -> bool:
        return subprocess.run(
            ["curl", "-sf", "--noproxy", "*", "--cacert", "tls/store/ca.crt", "--cert", f"{certificate}.crt",
             "--key", f"{certificate}.key", "-d", '{"key":"YQ=="}', f"https://127.0.0.1:{self.port}/v3/kv/range"],
            cwd=self.folder, stdout=subprocess.DEVNULL).returncode == 0

    def format_of(self, name: str) -> int:
        with contextlib.closing(sqlite3.connect(self.folder / name)) as db:
            return int(db.execute("PRAGMA user_version").fetchone()[0])


def faults() -> None:
    cluster, chance = Counters(tls=True), random.Random(1)
    cluster.replicate()
    shows(cluster.coppice("up", code=2), "coppice cert store")
    cluster.coppice("cert", "store")
    with cluster:
        cluster.leader()
        require(cluster.opens_store("tls/store/node-0"), "a node cannot open the store")
        require(not cluster.opens_store("tls/node-0"), "the cluster's authority opens the store")
        with cluster.loaded():
            for number, fault in zip(range(OPTIONS.faults), itertools.cycle(["lose", "kill", "pause"])):
                leader = cluster.leader()
                cluster.harm(chance.randint(1, OPTIONS.replicas) if number % 2 else leader, fault)
                time.sleep(1)
        cluster.leader()
        require(cluster.log().count("creates the store") == 1, "a second store was created")


def from_a_file() -> None:
    with Counters() as cluster:
        with cluster.loaded():
            state = json.loads(next((cluster.folder / "run").glob("*.state")).read_text())
            os.kill(state["store"]["pid"], signal.SIGSTOP)
            eventually(lambda: shows(cluster.log(), "has been frozen for 2 s"))
        cluster.coppice("store", "backup", "all.db")
        cluster.up.stop()
        require([cluster.format_of(name) for name in ("all.db", "test.db")] == [1, 2], "wrong formats")
        for command, level in (("downgrade", 1), ("upgrade", 2)):
            cluster.coppice("store", command)
            cluster.coppice("store", "restore", "all.db")
            require(cluster.format_of("test.db") == level, f"a restore has undone the {command}")

        cluster.replicate()
        shows(cluster.coppice("up", code=2), "test.db has not been migrated")
        (cluster.folder / "test.db").unlink()
        path, cluster.environment["PATH"] = cluster.environment["PATH"], "/nowhere"
        shows(cluster.coppice("up", code=2), "apt-get install etcd-server")
        cluster.environment["PATH"] = path
        shows(cluster.coppice("store", "backup", "none.db", code=2), "there is no store yet")
        cluster.coppice("store", "restore", "all.db")
        shows(cluster.coppice("store", "serve", "--data", "test.db", code=2), "is not created")
        file = cluster.folder / "cluster.toml"
        file.write_text(file.read_text().replace('address = "127.0.0.1', 'address = "127.0.0.2'))
        cluster.__enter__()
        cluster.count(0)
        cluster.leader()
        before = [cluster.etcd(member) for member in (1, 2, 3)]
        cluster.coppice("restart", "node-0", "--watch", "0")
        require(before == [cluster.etcd(member) for member in (1, 2, 3)], "a member was restarted")
        eventually(lambda: shows(cluster.coppice("status"), "store member 1 at 127.0.0.1"))
        shows(cluster.coppice("store", "recover", "--member", "1", "--yes", code=2), "has a majority")
        os.kill(before[2], signal.SIGSTOP)
        eventually(lambda: shows(request(cluster.admin, "GET", "/metrics")[1],
                                 'store_member_up{member="3"} 0', 'kind="store_redundancy"'))
        os.kill(before[2], signal.SIGKILL)


def lost_machines() -> None:
    """Each member has a directory of its own, as on three machines."""
    cluster = Counters()
    cluster.replicate()
    members = [Process("member", cluster.folder / str(n + 1)) for n in range(OPTIONS.replicas)]

    def log_of(member: Process) -> str:
        return (member.folder / "member.log").read_text()

    def install(*machines: Process, expected: str) -> None:
        for member in machines:
            shutil.rmtree(member.folder, ignore_errors=True)
            member.folder.mkdir()
            shutil.copy(cluster.folder / "cluster.toml", member.folder)
            member.start(cluster.command, "store", "serve", "--member", member.folder.name)
        eventually(lambda: [shows(log_of(member), expected) for member in machines])

    try:
        install(*members, expected="serves")
        for member in members:
            member.stop()
        install(*members[:-1], expected="waits for the other members")
        members[-1].start()
        eventually(lambda: shows(log_of(members[0]), "waits for a majority"))
        cluster.coppice("store", "recover", "--member", str(len(members)), "--yes",
                        "--config", f"{len(members)}/cluster.toml")
        eventually(lambda: [shows(log_of(member), "serves") for member in members])
        require("creates the store" not in log_of(members[0]), "a second store was created")
    finally:
        for member in members:
            member.close()
    shutil.rmtree(cluster.folder, ignore_errors=True)


sys.exit(run_scenarios({f.__name__: f for f in (faults, from_a_file, lost_machines)}, OPTIONS.only))
