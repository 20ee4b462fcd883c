# SPDX-License-Identifier: BSD-3-Clause
"""Upgrades and rolls back service.cpp, and compares its data with a model. Started by run.sh.

Every request that changes data is sent once and must succeed.

Commit 6398330 ("old") has two faults of its own. While an old node runs, the test avoids them:

1. A durable consumer drops a message that a later message of the same partition has overtaken.
   The keyed queue cannot trigger this, because its key is also the consumer's key. A queue without
   keys holds only one message whenever an old node may apply it.
2. A node can lose a request to a queue partition or a singleton that is moving to another node, and
   the sender stays cut off from that actor. Such requests are therefore suspended from the stop
   of a node until the actors have moved back. They run in every mix of versions and during the
   restart of the store. Requests to keyed actors and retries of the keyed queue never stop. The
   failure detector is slow, so that a busy machine does not move actors at other times.
"""
import argparse
import collections
import contextlib
import functools
import itertools
import random
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster import DEADLINE, Cluster, Node, eventually, load, request, require, run_scenarios
from ports import consecutive_ports

SETTINGS = """
[liveness]
suspect_after_ms = 20000
unreachable_after_ms = 30000
indirect_most_ms = 30000
"""
JOURNAL = "journal"  # the singleton's key in the model
KEYS = 12  # of each kind
ALWAYS_ON_ACTORS = {"entries": 32, "notes": 32, "backlog": 32, "journal": 1}


@dataclass(frozen=True)
class Version:
    name: str
    coppice: Path
    service: Path
    is_old: bool = False
    has_bonus: bool = False
    has_store_log: bool = True  # it writes and reads store files of format 2


@dataclass(frozen=True)
class Message:
    target: str
    key: str
    mode: str
    id: int
    bonus: int


@dataclass
class Client:
    """One thread of the load. Holding `lock` keeps it from starting a request."""
    step: Callable[[Node], object]
    needs_stable_owner: bool
    lock: threading.Lock = field(default_factory=threading.Lock)
    completed: int = 0


class NumberedCluster(Cluster):
    """Nodes that the cluster file can list one by one, or describe as a range."""

    def __init__(self) -> None:
        super().__init__(SETTINGS)
        first_port = consecutive_ports(2 * len(self.nodes))
        for n, node in enumerate(self.nodes):
            node.name = node.process.name = f"node-{n}"
            node.peer_port = first_port + n
            node.admin_port = node.peer_port + len(self.nodes)
        self.write_file(as_range=False)

    def write_file(self, *, as_range: bool) -> None:
        def entry(name: str, peer: object, admin: object) -> str:
            return (f'[[node]]\nname = "{name}"\naddress = "127.0.0.1:{peer}"\n'
                    f'http = "127.0.0.1:{admin}"\n')
        first = self.nodes[0]
        whole = entry("node-{n}", f"{{{first.peer_port}+n}}", f"{{{first.admin_port}+n}}")
        listed = "".join(entry(node.name, node.peer_port, node.admin_port) for node in self.nodes)
        file = self.folder / "cluster.toml"
        file.write_text(file.read_text().partition("[[node]]")[0]
                        + (f"{whole}count = {len(self.nodes)}\n" if as_range else listed))


class Deployment:
    """The running service, and a model of what it must contain."""

    def __init__(self, cluster: NumberedCluster) -> None:
        self.cluster = cluster
        self.versions: dict[Node, Version] = {}
        self.serving: list[Node] = []
        self.standalone = False
        self.avoids_old_faults = False
        self.bonus_everywhere = False  # every node knows the appended field
        self.ids = itertools.count(1)
        self.applied: dict[str, list[Message]] = collections.defaultdict(list)
        self.held: list[Message] = []  # queued or dead-lettered until the outage ends

    # ---- processes

    def start_standalone(self, version: Version) -> None:
        node = self.cluster.nodes[0]
        node.process.start(version.service, "--data", self.cluster.store_file,
                           "--door", f"127.0.0.1:{node.service_port}")
        self.serving, self.standalone = [node], True
        self.set_version(version)
        eventually(lambda: self.read(node, JOURNAL))

    def start_cluster(self, version: Version) -> None:
        self.cluster.start(version.coppice, version.service)
        self.serving, self.standalone = self.cluster.nodes, False
        self.set_version(version)
        eventually(self.check_owners)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        (self.serving[0].process if self.standalone else self.cluster).stop(number)

    def check_owners(self) -> None:
        """Checks, without a request to them, that no partition or singleton is still moving."""
        self.cluster.check_ready()
        groups = [g for node in self.cluster.nodes for g in node.admin("/api/groups")["groups"]]
        for name, count in ALWAYS_ON_ACTORS.items():
            views = [g for g in groups if g["path"].endswith("/" + name)]
            peers = [p for g in views for p in g["places"] if p["state"] == "up"]
            require(len(peers) == 3 * 2 and sum(g["copies"] for g in views) == count
                    and sum(g["running"] for g in views) == count
                    and (count == 1 or all(g["running"] for g in views)),
                    f"the actors of {name} are still moving: {views}")

    def set_version(self, version: Version) -> None:
        """Records that all serving nodes run `version`."""
        self.versions = dict.fromkeys(self.serving, version)
        self.avoids_old_faults, self.bonus_everywhere = version.is_old, version.has_bonus

    # ---- requests

    def send(self, node: Node, target: str, key: str, mode: str, with_bonus: bool) -> Message:
        number = next(self.ids)
        bonus = number if with_bonus and self.versions[node].has_bonus else 0
        node.call("POST", f"/{target}?key={key}&mode={mode}&id={number}&bonus={bonus}")
        return Message(target, key, mode, number, bonus)

    def write(self, node: Node, target: str, key: str) -> int:
        # A consumer without the appended field would rightly ignore the bonus.
        message = self.send(node, target, key, "apply", with_bonus=self.bonus_everywhere)
        self.applied[key].append(message)
        return message.id

    def hold(self, node: Node, target: str, key: str, mode: str) -> None:
        self.held.append(self.send(node, target, key, mode, with_bonus=True))
        self.applied.setdefault(key, [])

    def erase(self, node: Node, key: str) -> None:
        node.call("POST", f"/erase?key={key}")
        self.applied[key].clear()

    def read(self, node: Node, key: str) -> tuple[int, list[int]]:
        group = "journal" if key == JOURNAL else "accounts"
        bonus, *ids = map(int, node.call("GET", f"/{group}?key={key}").split())
        return bonus, ids

    def write_note(self, node: Node) -> None:
        """With old nodes, waits until the note is applied, so that no other overtakes it."""
        number = self.write(node, "notes", JOURNAL)
        if self.avoids_old_faults:
            eventually(lambda: require(number in self.read(node, JOURNAL)[1],
                                       f"note {number} was acknowledged and not applied"))

    def update_account(self, prefix: str, node: Node) -> None:
        key = f"{prefix}-{random.randrange(KEYS)}"
        if prefix == "erased" and random.random() < 0.3:
            self.erase(node, key)
        else:
            self.write(node, "accounts", key)
        self.check_key(node, key)

    # ---- data

    def fill(self, backlog: int) -> None:
        """Stores every kind of data, including `backlog` held messages without a key."""
        (self.cluster.folder / "outage").touch()
        for i, node in zip(range(KEYS), itertools.cycle(self.serving)):
            for target, key in (("accounts", f"direct-{i}"), ("accounts", f"erased-{i}"),
                                ("entries", f"queued-{i}"), ("journal", JOURNAL)):
                self.write(node, target, key)
            self.erase(node, f"erased-{i}")
            self.write_note(node)
            self.hold(node, "entries", f"dead-{i}", "reject")
            # Applied only after the message before it has become a dead letter.
            self.write(node, "entries", f"dead-{i}")
            self.hold(node, "entries", f"retry-{i}", "defer")
            self.hold(node, "entries", f"retry-{i}", "apply")  # blocked, so never attempted
        if not self.standalone:
            self.serving[0].admin("/api/queue", queue="backlog", action="pause")
        for _ in range(backlog):
            self.hold(self.serving[0], "backlog", JOURNAL, "defer")
        self.verify()

    def end_outage(self) -> None:
        """Delivers the held messages. Dead letters need the admin API, and so a cluster."""
        (self.cluster.folder / "outage").unlink(missing_ok=True)
        if not self.standalone:
            self.serving[0].admin("/api/queue", queue="backlog", action="resume")
            self.serving[0].admin("/api/queue", queue="entries", action="retry")
        held, self.held = self.held, []
        for message in held:
            stays = self.standalone and message.mode == "reject"
            (self.held if stays else self.applied[message.key]).append(message)
        self.verify()

    def check_key(self, node: Node, key: str) -> None:
        bonus, found = self.read(node, key)
        expected = [message.id for message in self.applied[key]]
        if key == JOURNAL:  # it has several senders, and its queues keep no order
            found, expected = sorted(found), sorted(expected)
        have, want = collections.Counter(found), collections.Counter(expected)
        require(have == want, f"{key} through {node.name}: lost {list(want - have)}, "
                              f"repeated or unexpected {list(have - want)}")
        require(found == expected, f"{key} through {node.name} is out of order: {found}")
        if self.bonus_everywhere:
            total = sum(message.bonus for message in self.applied[key])
            require(bonus == total, f"the appended field of {key} is {bonus}, not {total}")

    def check_failures(self) -> None:
        """During the outage, a failure reaches every caller, whichever version has sent it."""
        for node, i in itertools.product(self.serving, range(KEYS)):
            path = f"/accounts?key=direct-{i}&mode=reject&id=0&bonus=0"
            status, text = request(node.service_port, "POST", path)
            require(status == 500 and "failed: rejected by the test" in text,
                    f"{node.name}: POST {path}: {status} {text}")

    def verify(self) -> None:
        """Waits for the queues to deliver what they can, then reads each key through each node."""
        if self.standalone:
            for key in self.applied:
                eventually(lambda: self.check_key(self.serving[0], key))
            return
        for node, queue in itertools.product(self.serving, ("entries", "notes", "backlog")):
            modes = [message.mode for message in self.held if message.target == queue]
            dead = modes.count("reject")
            eventually(lambda: node.check_queue(queue, pending=len(modes) - dead, dead=dead))
        for node, key in itertools.product(self.serving, self.applied):
            self.check_key(node, key)


class Rollout:
    """Replaces the nodes and the store process one at a time, under load."""

    def __init__(self, deployment: Deployment, version: Version) -> None:
        self.deployment = deployment
        self.version = version
        self.suspended = False
        self.clients = [
            Client(functools.partial(deployment.update_account, "direct"), False),
            Client(functools.partial(deployment.update_account, "erased"), False),
            Client(lambda node: deployment.write(
                node, "entries", f"queued-{random.randrange(KEYS)}"), True),
            Client(lambda node: deployment.write(node, "journal", JOURNAL), True),
            Client(deployment.write_note, True),
        ]

    def step(self, client: Client) -> None:
        with client.lock:
            if not (self.suspended and client.needs_stable_owner):
                nodes = self.deployment.serving
                client.step(nodes[client.completed % len(nodes)])
                client.completed += 1

    def await_progress(self) -> None:
        """Waits until each active client has used each serving node several times."""
        targets = [(client, client.completed + 12) for client in self.clients
                   if not (self.suspended and client.needs_stable_owner)]
        eventually(lambda: require(all(client.completed >= n for client, n in targets),
                                   "a client makes no progress"))

    def replace_node(self, node: Node) -> None:
        deployment, cluster = self.deployment, self.deployment.cluster
        # Like a load balancer: send the node nothing new, and let its open requests finish.
        deployment.serving = [other for other in cluster.nodes if other is not node]
        self.suspended = deployment.avoids_old_faults
        for client in self.clients:
            with client.lock:
                pass
        if self.suspended:
            eventually(lambda: node.check_queue("notes", pending=0, dead=0))
        node.process.stop()
        self.await_progress()
        deployment.versions[node] = self.version
        cluster.start_node(node, self.version.service)
        eventually(deployment.check_owners)
        deployment.serving, self.suspended = cluster.nodes, False
        for i in range(KEYS):  # some of these are stored by a node of the other version
            deployment.hold(node, "entries", f"retry-{i}", "apply")

    def replace_store(self) -> None:
        self.deployment.cluster.store.stop()
        self.deployment.cluster.start_store(self.version.coppice)

    def run(self) -> None:
        deployment = self.deployment
        deployment.avoids_old_faults |= self.version.is_old
        deployment.bonus_everywhere = False
        first, *others = deployment.cluster.nodes
        # With the store second, nodes of both versions use store processes of both versions.
        for node in (first, None, *others):
            print(f"{node.name if node else 'store'} -> {self.version.name}")
            with load([functools.partial(self.step, c) for c in self.clients], interval=0.005):
                self.await_progress()
                if node:
                    self.replace_node(node)
                else:
                    self.replace_store()
                self.await_progress()
            deployment.check_failures()
            deployment.verify()
        deployment.set_version(self.version)
        deployment.verify()


@contextlib.contextmanager
def new_deployment() -> Iterator[Deployment]:
    with NumberedCluster() as cluster:
        deployment = Deployment(cluster)
        yield deployment
        deployment.stop()


def backlog_for(consumer: Version) -> int:
    return 1 if consumer.is_old else 20


def downgrade_store(deployment: Deployment, writer: Version, reader: Version) -> None:
    """Releases up to 0.3 refuse a store that a later one has created, until it is downgraded."""
    if reader.has_store_log or not writer.has_store_log:
        return
    for version, verb, code, text in ((reader, "serve", 2, "has format 2"), (writer, "downgrade", 0, "format 1")):
        done = subprocess.run([version.coppice, "store", verb], cwd=deployment.cluster.folder,
                              capture_output=True, text=True, timeout=DEADLINE)
        require(done.returncode == code and text in done.stdout + done.stderr, str(done))


def open_standalone_store(writer: Version, reader: Version) -> None:
    """A store that one process wrote opens whole with the other version."""
    with new_deployment() as deployment:
        deployment.start_standalone(writer)
        deployment.fill(backlog_for(reader))
        deployment.stop()
        downgrade_store(deployment, writer, reader)
        deployment.start_standalone(reader)
        deployment.verify()
        deployment.end_outage()
        deployment.stop()
        deployment.start_cluster(reader)
        deployment.verify()
        deployment.end_outage()


def open_cluster_store(writer: Version, reader: Version) -> None:
    """A store that a killed cluster left behind opens whole with the other version."""
    with new_deployment() as deployment:
        deployment.start_cluster(writer)
        deployment.fill(backlog_for(reader))
        deployment.stop(signal.SIGKILL)
        downgrade_store(deployment, writer, reader)
        deployment.start_cluster(reader)
        deployment.verify()
        deployment.end_outage()


def move_by_backup(writer: Version, reader: Version, command: Version) -> None:
    """`command` backs up a running store, and the other version restores and serves the copy."""
    with new_deployment() as deployment:
        cluster = deployment.cluster

        def store(version: Version, verb: str) -> None:
            done = subprocess.run([version.coppice, "store", verb, "copy.db"], cwd=cluster.folder,
                                  capture_output=True, timeout=DEADLINE, check=False)
            require(done.returncode == 0, f"{version.name}: {done}")

        deployment.start_cluster(writer)
        deployment.fill(backlog_for(reader))
        store(command, "backup")
        deployment.stop()
        cluster.store_file.unlink()
        store(reader, "restore")
        deployment.start_cluster(reader)
        deployment.verify()
        deployment.end_outage()


def upgrade_and_roll_back(old: Version, current: Version) -> None:
    """A cluster is upgraded and rolled back. Each version delivers what the other enqueued.

    Current nodes read the cluster as a range, beside old nodes that have read a list.
    """
    with new_deployment() as deployment:
        deployment.start_cluster(old)
        for version in (current, old):
            deployment.fill(backlog_for(version))
            deployment.cluster.write_file(as_range=not version.is_old)
            Rollout(deployment, version).run()
            deployment.end_outage()


def roll_back_appended_field(current: Version, appended: Version) -> None:
    """An appended field survives a version that rewrites state and messages without knowing it."""
    with new_deployment() as deployment:
        deployment.start_cluster(current)
        for versions in ([appended], [current, appended]):
            deployment.fill(backlog_for(appended))
            for version in versions:
                Rollout(deployment, version).run()
            deployment.end_outage()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path, help="has the installations and the services")
    parser.add_argument("release", help="the commit of the earlier release")
    parser.add_argument("scenario", nargs="?")
    options = parser.parse_args()
    work, release = options.work, options.release
    old = Version(release, work / release / "bin/coppice", work / f"service-{release}",
                  is_old=release == "6398330", has_store_log=release not in ("6398330", "9174f75"))
    current = Version("current", work / "current/bin/coppice", work / "service-current")
    appended = Version("appended field", current.coppice, work / "service-appended", has_bonus=True)
    # Release 6398330 rejects a state with unknown fields.
    without_field = current if old.is_old else old
    return run_scenarios({
        "standalone-upgrade": lambda: open_standalone_store(old, current),
        "standalone-rollback": lambda: open_standalone_store(current, old),
        "cluster-upgrade": lambda: open_cluster_store(old, current),
        "cluster-rollback": lambda: open_cluster_store(current, old),
        "old-backup": lambda: move_by_backup(old, current, command=old),
        "backup-of-old-store": lambda: move_by_backup(old, current, command=current),
        "backup-rollback": lambda: move_by_backup(current, old, command=current),
        "rolling": lambda: upgrade_and_roll_back(old, current),
        "appended-field": lambda: roll_back_appended_field(without_field, appended),
    }, options.scenario)


if __name__ == "__main__":
    sys.exit(main())
