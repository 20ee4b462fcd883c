# SPDX-License-Identifier: BSD-3-Clause
"""Drives ledger.hpp, and compares its data with a model. Each request is sent once, and must succeed."""
import collections
import itertools
from dataclasses import dataclass, field

from cluster import Cluster, Node, eventually, require

JOURNAL = "journal"  # the singleton's key in the model
KEYS = 12  # of each kind
BACKLOG = 20
ALWAYS_ON_ACTORS = {"entries": 32, "notes": 32, "backlog": 32, "journal": 1}

Message = collections.namedtuple("Message", "target key mode id bonus")


def check_owners(cluster: Cluster) -> None:
    """Checks, without a request to them, that no partition or singleton is still moving."""
    cluster.check_ready()
    groups = [g for node in cluster.nodes for g in node.admin("/api/groups")["groups"]]
    for name, count in ALWAYS_ON_ACTORS.items():
        views = [g for g in groups if g["path"].endswith("/" + name)]
        peers = [p for g in views for p in g["places"] if p["state"] == "up"]
        require(len(peers) == 3 * 2 and sum(g["copies"] for g in views) == count
                and sum(g["running"] for g in views) == count
                and (count == 1 or all(g["running"] for g in views)),
                f"the actors of {name} are still moving: {views}")


@dataclass
class Ledger:
    applied: dict[str, list[Message]] = field(default_factory=dict)
    held: list[Message] = field(default_factory=list)  # queued or dead-lettered until the outage ends
    # The nodes whose build has the appended field.
    with_bonus: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.applied = {key: [Message(*m) for m in ms] for key, ms in self.applied.items()}
        self.held = [Message(*m) for m in self.held]
        self.ids = itertools.count(1)
        self.is_bonus_everywhere = False

    def send(self, node: Node, target: str, key: str, mode: str, with_bonus: bool) -> Message:
        number = next(self.ids)
        bonus = number if with_bonus and node.name in self.with_bonus else 0
        node.call("POST", f"/{target}?key={key}&mode={mode}&id={number}&bonus={bonus}")
        self.applied.setdefault(key, [])
        return Message(target, key, mode, number, bonus)

    def write(self, node: Node, target: str, key: str) -> None:
        # A consumer without the appended field would rightly ignore the bonus.
        message = self.send(node, target, key, "apply", self.is_bonus_everywhere)
        self.applied[key].append(message)

    def hold(self, node: Node, target: str, key: str, mode: str) -> None:
        self.held.append(self.send(node, target, key, mode, with_bonus=True))

    def erase(self, node: Node, key: str) -> None:
        node.call("POST", f"/erase?key={key}")
        self.applied[key] = []

    def begin(self, cluster: Cluster) -> None:
        """Stores states, tombstones, dead letters, retries and a paused queue."""
        for i, node in zip(range(KEYS), itertools.cycle(cluster.nodes)):
            for target, key in (("accounts", f"direct-{i}"), ("accounts", f"erased-{i}"),
                                ("entries", f"queued-{i}"), ("journal", JOURNAL), ("notes", JOURNAL)):
                self.write(node, target, key)
            eventually(lambda: self.check_key(node, JOURNAL))
            self.erase(node, f"erased-{i}")
            self.hold(node, "entries", f"dead-{i}", "reject")
            # Applied only after the message before it has become a dead letter.
            self.write(node, "entries", f"dead-{i}")
            self.hold(node, "entries", f"retry-{i}", "defer")
            self.hold(node, "entries", f"retry-{i}", "apply")  # blocked, so never attempted
        cluster.nodes[0].admin("/api/queue", queue="backlog", action="pause")
        for _ in range(BACKLOG):
            self.hold(cluster.nodes[0], "backlog", JOURNAL, "defer")

    def check_held(self, cluster: Cluster) -> None:
        """Waits for the queues to deliver what they can, then reads each key through each node."""
        for node, queue in itertools.product(cluster.nodes, ("entries", "notes", "backlog")):
            modes = [message.mode for message in self.held if message.target == queue]
            dead = modes.count("reject")
            eventually(lambda: node.check_queue(queue, pending=len(modes) - dead, dead=dead))
        for node, key in itertools.product(cluster.nodes, self.applied):
            self.check_key(node, key)

    def finish(self, cluster: Cluster) -> None:
        cluster.nodes[0].check_queue("backlog", pending=BACKLOG, dead=0)  # it is still paused
        cluster.nodes[0].admin("/api/queue", queue="backlog", action="resume")
        cluster.nodes[0].admin("/api/queue", queue="entries", action="retry", number="all")
        for message in self.held:
            self.applied[message.key].append(message)
        self.held = []
        self.check_held(cluster)

    def check_key(self, node: Node, key: str) -> None:
        group = "journal" if key == JOURNAL else "accounts"
        bonus, *found = map(int, node.call("GET", f"/{group}?key={key}").split())
        expected = [message.id for message in self.applied[key]]
        if key == JOURNAL:  # it has several senders, and its queues keep no order
            found, expected = sorted(found), sorted(expected)
        have, want = collections.Counter(found), collections.Counter(expected)
        require(have == want, f"{key} through {node.name}: lost {list(want - have)}, "
                              f"repeated or unexpected {list(have - want)}")
        require(found == expected, f"{key} through {node.name} is out of order: {found}")
        if self.is_bonus_everywhere:
            total = sum(message.bonus for message in self.applied[key])
            require(bonus == total, f"the appended field of {key} is {bonus}, not {total}")
