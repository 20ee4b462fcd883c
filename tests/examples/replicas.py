# SPDX-License-Identifier: BSD-3-Clause
"""Kills, pauses and empties the members of a replicated store under load, and recovers it."""
import argparse
import base64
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
from typing import Any, Self

from cluster import DEADLINE, Process, eventually, load, request, require, run_scenarios, shows
from launched import Launched
from ports import consecutive_ports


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

    def ask(self, member: int, path: str, **body: object) -> Any:
        """Sends a request to a member's gateway. The store must have no TLS."""
        status, text = request(self.port + 2 * (member - 1), "POST", f"/v3/{path}", json.dumps(body))
        require(status == 200, f"member {member}, {path}: {status} {text}")
        return json.loads(text)

    def put(self, member: int, key: str, value: bytes = b"1") -> None:
        self.ask(member, "kv/put", key=base64.b64encode(key.encode()).decode(),
                 value=base64.b64encode(value).decode())

    def check_members_agree(self) -> None:
        """Compares revisions and hashes, which needs a moment without writes."""
        found = set()
        for member in range(OPTIONS.replicas):
            status, text = request(self.port + 2 * member + 1, "GET", "/members/hashkv", '{"revision":0}')
            require(status == 200, f"member {member + 1}: {status} {text}")
            found.add((json.loads(text)["header"]["revision"], json.loads(text)["hash"]))
        require(len(found) == 1, f"the members' revisions and hashes are {found}")

    def check_no_difference_reported(self) -> None:
        status = self.spawn("status").communicate(timeout=DEADLINE)[0]
        require("different data" not in status, status)

    def format_of(self, name: str) -> int:
        with contextlib.closing(sqlite3.connect(self.folder / name)) as db:
            return int(db.execute("PRAGMA user_version").fetchone()[0])


class Machines:
    """Members without nodes. Each has a directory of its own, as on separate machines."""

    def __init__(self, tls: bool = False) -> None:
        self.cluster = Counters(tls)
        self.cluster.replicate()
        self.members = [Process("member", self.cluster.folder / str(n + 1)) for n in range(OPTIONS.replicas)]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failed: object, *_: object) -> None:
        for member in self.members:
            member.close()
        if failed:
            print(f"The logs are in {self.cluster.folder}")
        else:
            shutil.rmtree(self.cluster.folder, ignore_errors=True)

    def install(self, *members: Process, expected: str, etcd: str = "") -> None:
        """Starts the members on empty machines, with a stand-in for that version of etcd if given."""
        for member in members:
            shutil.rmtree(member.folder, ignore_errors=True)
            (member.folder / "bin").mkdir(parents=True)
            shutil.copy(self.cluster.folder / "cluster.toml", member.folder)
            (member.folder / "tls").symlink_to("../tls")
            if etcd:
                (member.folder / "bin/version").write_text(etcd)
                (member.folder / "bin/real").symlink_to(str(shutil.which("etcd")))
                (member.folder / "bin/etcd").symlink_to(Path(__file__).resolve().with_name("etcd_stand_in.py"))
            member.start("env", f"PATH={member.folder}/bin:{os.environ['PATH']}", self.cluster.command,
                         "store", "serve", "--member", member.folder.name)
        eventually(lambda: [shows(log_of(member), expected) for member in members])

    def recover(self, member: Process) -> None:
        name = member.folder.name
        eventually(lambda: require(request(self.cluster.port + 2 * int(name) - 1, "GET", "/members")[0] == 200,
                                   f"member {name} does not answer"))
        self.cluster.coppice("store", "recover", "--member", name, "--yes", "--config", f"{name}/cluster.toml")


def log_of(member: Process) -> str:
    return (member.folder / "member.log").read_text()


def faults() -> None:
    cluster, chance = Counters(tls=True), random.Random(1)
    cluster.replicate()
    shows(cluster.coppice("up", code=2), "coppice cert store")
    cluster.coppice("cert", "store")
    with cluster:
        cluster.leader()
        require(cluster.opens_store("tls/store/node-0"), "a node cannot open the store")
        require(not cluster.opens_store("tls/node-0"), "the cluster's authority opens the store")
        with cluster.loaded(), load([cluster.check_no_difference_reported], 1):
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
            eventually(lambda: shows(cluster.log(), "has been frozen for 1 s"))
        cluster.coppice("store", "backup", "all.db")
        cluster.up.stop()
        require([cluster.format_of(name) for name in ("all.db", "test.db")] == [1, 2], "wrong formats")
        cluster.coppice("store", "restore", "all.db")
        require(cluster.format_of("test.db") == 2, "the restored file has the format of a backup")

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
        cluster.start()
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
    with Machines() as machines:
        cluster, members = machines.cluster, machines.members
        machines.install(*members, expected="serves")
        for member in members:
            member.stop()
        machines.install(*members[:-1], expected="waits for the other members")
        members[-1].start()
        eventually(lambda: shows(log_of(members[0]), "waits for a majority"))
        machines.recover(members[-1])
        eventually(lambda: [shows(log_of(member), "serves") for member in members])
        require("creates the store" not in log_of(members[0]), "a second store was created")
        eventually(cluster.check_members_agree)

        # A learner that gave way to another one returns with data whose id has been removed.
        removed = cluster.ask(2, "maintenance/status")["header"]["member_id"]
        members[1].stop()
        (members[1].folder / "test.store/member-2.learner").touch()
        eventually(lambda: cluster.ask(1, "cluster/member/remove", ID=removed))
        members[1].start()
        eventually(lambda: cluster.put(2, "again"))
        eventually(cluster.check_members_agree)

        shows(log_of(members[0]), "warning: the store has no TLS")
        for header, expected in (("Origin: http://other.example", "^HTTP/1.1 200"),
                                 ("Host: other.example", "^HTTP/1.1 421"), ("Host: localhost", "^HTTP/1.1 200")):
            response = subprocess.check_output(
                ["curl", "-si", "--noproxy", "*", "-H", header, "-d", '{"key":"YQ=="}',
                 f"http://127.0.0.1:{cluster.port}/v3/kv/range"], text=True)
            shows(response, expected)
            require("Access-Control-Allow-Origin" not in response, f"a web page may read {response}")


def killed_survivor() -> None:
    """After SIGKILL, etcd's database is ahead of the commit index in its log."""
    with Machines() as machines:
        cluster, (survivor, broken, *others) = machines.cluster, machines.members
        machines.install(*machines.members, expected="serves")
        for number in range(10):
            cluster.put(1, f"before-{number}")
        database = survivor.folder / "test.store/member-1/member/snap/db"
        eventually(lambda: require(b"before-9" in database.read_bytes(), "the database lacks the last write"))
        time.sleep(0.3)  # for the rest of that transaction
        for member in machines.members:
            member.stop(signal.SIGKILL)  # its etcd gets SIGKILL too
        survivor.start()
        machines.recover(survivor)

        # A member that cannot start neither stops the store nor keeps the others from joining.
        machines.install(broken, expected="has exited with code 2", etcd="broken")
        require("delete" not in log_of(broken), log_of(broken))
        cluster.put(1, "alone")
        machines.install(*others, expected="serves")
        (broken.folder / "bin/etcd").unlink()
        eventually(lambda: shows(log_of(broken), "serves"))
        eventually(cluster.check_members_agree)

        survivor.stop(signal.SIGKILL)
        keys = {"key": "AA==", "range_end": "AA==", "count_only": True}
        eventually(lambda: require(cluster.ask(2, "kv/range", **keys)["count"] == "11", "a write is lost"))


def later_etcd_releases() -> None:
    with Machines(tls=True) as machines:
        cluster, members = machines.cluster, machines.members
        cluster.coppice("cert", "store")
        machines.install(*members, expected="(?s)warning: etcd 3.6.4 is untested.*serves", etcd="3.6.4")
        for member in members:  # an upgrade under a running supervisor
            (member.folder / "bin/version").write_text("3.7.0")
            lock = member.folder / f"test.store/member-{member.folder.name}.lock"
            os.kill(int(lock.read_text().split()[0]), signal.SIGTERM)
            eventually(lambda: shows(log_of(member), "(?s)warning: etcd 3.7.0 is untested.*serves"))

        require(cluster.opens_store("tls/store/node-1"), "a node cannot open the store")
        revoked = cluster.folder / "tls/store/ca.crl"
        cluster.coppice("cert", "revoke", "tls")
        revoked.write_text((cluster.folder / "tls/ca.crl").read_text())  # the first of two lists
        cluster.coppice("cert", "revoke", "tls/store", "node-1")
        eventually(lambda: require(not cluster.opens_store("tls/store/node-1"), "a revoked node has access"))
        revoked.write_text("damaged")
        eventually(lambda: shows(log_of(members[0]), "keeps its previous revocation list"))
        require(cluster.opens_store("tls/store/node-0") and not cluster.opens_store("tls/store/node-1"),
                "a damaged list has changed who has access")


def differing_members() -> None:
    """Follows "Members differ" in docs/operating/replicas.md."""
    cluster = Counters()
    cluster.replicate()
    numbers = range(1, OPTIONS.replicas + 1)
    with cluster:
        cluster.count(0)
        cluster.put(1, "other", b"the right value")
        cluster.up.stop()
        database = cluster.folder / "test.store/member-2/member/snap/db"
        database.write_bytes(database.read_bytes().replace(b"the right value", b"the wrong value"))
        cluster.start()
        with cluster.loaded():
            eventually(lambda: shows(cluster.coppice("status", "--strict", code=1),
                                     "different data: member 2 has another hash than members 1, 3"))
        eventually(lambda: shows(request(cluster.admin, "GET", "/metrics")[1], 'kind="store_divergence"'))
        cluster.up.stop()

        shutil.copytree(cluster.folder / "test.store", cluster.folder / "test.store.saved")
        for number in numbers[1:]:
            shutil.rmtree(cluster.folder / f"test.store/member-{number}")
        members = [cluster.spawn("store", "serve", "--member", str(number)) for number in numbers]
        eventually(lambda: cluster.coppice("store", "recover", "--member", "1", "--yes"))
        eventually(lambda: [cluster.ask(number, "kv/range", key="YQ==") for number in numbers])
        eventually(cluster.check_members_agree)
        cluster.start()
        cluster.count(0)
        cluster.leader()
        for member in members:
            member.terminate()


def copied_cluster() -> None:
    original, copy = Counters(), Counters()
    original.replicate()
    copy.replicate()
    with original:
        original.count(0)
        original.coppice("store", "backup", str(copy.folder / "all.db"))
        original.up.stop()
        shutil.copytree(original.folder / "test.store", copy.folder / "test.store")
        early = copy.spawn("run", "node-1")
        try:
            eventually(lambda: shows(request(copy.admin + 1, "GET", "/health/ready")[1], "not been reached"))
            # In the original, a changed `port` has no effect.
            file = original.folder / "cluster.toml"
            file.write_text(file.read_text().replace(f"port = {original.port}", f"port = {copy.port}"))
            original.start()
            original.count(0)
            shows(original.log(), f"the members stay at 127.0.0.1:{original.port}")
            shows(original.coppice("config", "check"), "warning: the members stay at")
            eventually(lambda: shows(request(copy.admin + 1, "GET", "/health/ready")[1], "is a copy"))
        finally:
            early.kill()
        for command, code in ((["config", "check"], 2), (["up"], 2), (["run", "node-0"], 1),
                              (["store", "restore", "all.db"], 2), (["store", "serve", "--member", "1"], 2)):
            shows(copy.coppice(*command, code=code), "is a copy", str(original.port), str(copy.port))

        file = copy.folder / "cluster.toml"
        file.write_text(file.read_text().replace(f"port = {copy.port}", f"port = {original.port}"))
        shows(copy.coppice("config", "check"), "warning: .* is a copy.* shares their data")
        file.write_text(file.read_text().replace(f"port = {original.port}", f"port = {copy.port}"))
        shutil.rmtree(copy.folder / "test.store")
        copy.coppice("store", "restore", "all.db")
        with copy:
            copy.counts[0] = 1
            copy.count(0)
            copy.count(0)
        original.count(0)
        check_other_project_waits(original)


def check_other_project_waits(running: Counters) -> None:
    """Its node must not commit to the members that happen to be at its ports."""
    other = Counters()
    other.port = running.port
    other.replicate()
    file = other.folder / "cluster.toml"
    file.write_text(file.read_text().replace('name = "test"', 'name = "other"'))
    node = other.spawn("run", "node-0")
    try:
        eventually(lambda: shows(request(other.admin, "GET", "/health/ready")[1],
                                 "belongs to another cluster than 'other'"))
    finally:
        node.kill()
        node.wait()
    shutil.rmtree(other.folder)


SCENARIOS = (faults, from_a_file, lost_machines, killed_survivor, later_etcd_releases, differing_members,
             copied_cluster)

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("--only", metavar="SCENARIO", help=", ".join(f.__name__ for f in SCENARIOS))
parser.add_argument("--faults", type=int, default=3)
parser.add_argument("--replicas", type=int, default=3)
OPTIONS = parser.parse_args()
sys.exit(run_scenarios({f.__name__: f for f in SCENARIOS}, OPTIONS.only))
