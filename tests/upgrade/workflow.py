# SPDX-License-Identifier: BSD-3-Clause
"""Upgrades and rolls back workflow_service.cpp, which uses activities, on a store file and on three
PostgreSQL shards. Both need release 0.5. Started by run.sh.

Before a node is replaced, the test holds up work at each stage, and checks that it is there. An
account's key begins with its kind, which selects the stage during the outage:

    slow      an attempt is in flight, and a second activity waits behind it
    failing   an attempt has failed and awaits its retry, and a second activity waits behind it
    deferred  the same after `retry_later`
    busy      results and credits wait in the inbox
    declined  results with a failure wait in the inbox
    plain     nothing is held up

Afterwards, each result and each credit must have been applied once, in order. All attempts of an
activity must have had the same idempotency key.
"""
import argparse
import collections
import contextlib
import itertools
import json
import re
import signal
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster, Node, eventually, load, request, require, run_scenarios
from shard_servers import Server, postgresql_servers, store_table


def accounts(*kinds: str, count: int) -> list[str]:
    return [f"{kind}-{n}" for kind in kinds for n in range(count)]


UNFINISHED_KINDS = ("slow", "failing", "deferred")
UNFINISHED = accounts(*UNFINISHED_KINDS, count=10)  # enough for each node to serve each kind
BUSY, DECLINED = accounts("busy", count=6), accounts("declined", count=6)
PLAIN = accounts("plain", count=12)
OUTBOX_ROW, ADOPTION_NOTE = r"/o/[^/]+/[0-9a-f]{2}/", r"/q/[^/]+/[0-9a-f]+/n/"  # in a row's key


@dataclass(frozen=True)
class Version:
    coppice: Path
    service: Path


@dataclass(frozen=True)
class Attempt:
    account: str
    number: int
    idempotency_key: str
    pid: int


def pid_of(node: Node) -> int:
    assert node.process.child
    return node.process.child.pid


class Bank:
    """The payments that were made, and what must follow from them."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.serving = cluster.nodes
        self.last_number = 0
        self.charges: dict[str, list[int]] = collections.defaultdict(list)
        self.credits: dict[str, dict[str, list[int]]] = collections.defaultdict(dict)
        self.held: set[int] = set()  # attempted, and unfinished until the outage ends
        self.waiting: set[int] = set()  # behind those
        (cluster.folder / "attempts").touch()

    def pay(self, payer: str, payees: Sequence[str] = ()) -> int:
        self.last_number = number = self.last_number + 1
        node = self.serving[number % len(self.serving)]
        status, text = request(node.service_port, "POST", f"/accounts/{payer}/payments",
                               json.dumps({"number": number, "payees": payees}))
        require(200 <= status < 300, f"{node.name}: payment {number} of {payer}: {status} {text}")
        self.charges[payer].append(number)
        for payee in payees:
            self.credits[payee].setdefault(payer, []).append(number)
        return number

    def attempts(self) -> list[Attempt]:
        complete_lines = (self.cluster.folder / "attempts").read_text().split("\n")[:-1]
        return [Attempt(account, int(number), key, int(pid))
                for account, number, key, pid in map(str.split, complete_lines)]

    def held_by(self, node: Node) -> set[str]:
        """The accounts whose unfinished activity the node's latest process has attempted."""
        return {a.account for a in self.attempts()
                if a.number in self.held and a.pid == pid_of(node)}

    def check_queues(self, *, activities: int, inbox: int) -> None:
        for name, pending in (("charges", activities), ("brief-charges", 0),
                              ("accounts.inbox", inbox)):
            self.serving[0].check_queue(name, pending=pending, dead=0)

    def check_held(self) -> None:
        attempted = {attempt.number for attempt in self.attempts()}
        require(self.held <= attempted, f"{self.held - attempted} were not attempted")
        require(not self.waiting & attempted, f"{self.waiting & attempted} did not wait")
        self.check_queues(activities=len(self.held | self.waiting),
                          inbox=len(BUSY + DECLINED) + len(PLAIN))  # results and credits

    def begin_outage(self) -> None:
        (self.cluster.folder / "outage").touch()
        self.held = {self.pay(payer) for payer in UNFINISHED}
        self.waiting = {self.pay(payer) for payer in UNFINISHED}
        for payer in BUSY + DECLINED:
            self.pay(payer)
        for payer, *payees in zip(PLAIN, reversed(PLAIN), itertools.cycle(BUSY)):
            self.pay(payer, payees)
        eventually(self.check_held)

    def check_takeover(self, node: Node, before: set[str]) -> None:
        """The node's new process continues activities of each kind that its predecessor began."""
        kinds = {account.partition("-")[0] for account in before & self.held_by(node)}
        require(kinds == set(UNFINISHED_KINDS), f"{node.name} continues only {kinds} of {before}")

    def end_outage(self) -> None:
        eventually(self.check_held)
        (self.cluster.folder / "outage").unlink()
        self.verify()

    def check_account(self, node: Node, name: str) -> None:
        state = json.loads(node.call("GET", f"/accounts/{name}"))
        require(state["credits"] == self.credits[name],
                f"{name} has the credits {state['credits']}, not {self.credits[name]}")
        numbers = [outcome["number"] for outcome in state["outcomes"]]
        require(numbers == self.charges[name],
                f"{name} has the results {numbers}, not {self.charges[name]}")
        for outcome in state["outcomes"]:
            require("declined by the test" in outcome["text"] if name in DECLINED
                    else outcome["text"] == f"receipt-{outcome['number']}", f"{name} has {outcome}")
        keys = {(outcome["number"], outcome["request"]) for outcome in state["outcomes"]}
        used = {(a.number, a.idempotency_key) for a in self.attempts() if a.account == name}
        require(keys == used, f"the attempts and results of {name} differ in {keys ^ used}")

    def verify(self) -> None:
        eventually(lambda: self.check_queues(activities=0, inbox=0))
        for name, node in zip(self.charges, itertools.cycle(self.serving)):
            eventually(lambda: self.check_account(node, name))


class Shards:
    """Three databases, which can interrupt the adoption in docs/internals/shards.md."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.urls = [server.create_database() for _ in range(3)]

    def keys(self, pattern: str, *shards: int) -> set[str]:
        query = "SELECT encode(key, 'escape') FROM coppice_records"
        return {key for shard in shards
                for key in self.server.query(self.urls[shard], query).splitlines()
                if re.search(pattern, key)}

    def check_all_adopted(self) -> None:
        left = self.keys(f"{OUTBOX_ROW}|{ADOPTION_NOTE}", 0, 1, 2)
        require(not left, f"these outbox rows and adoption notes remain: {left}")

    @contextlib.contextmanager
    def interrupted_adoption(self, bank: Bank, undeletable: str) -> Iterator[None]:
        """Sends messages from shard 1 to shard 2, and keeps their adoption from finishing.

        With OUTBOX_ROW, the messages are on both shards, and only their note prevents a repetition.
        With ADOPTION_NOTE, the note lists rows that are gone. The home stays available, because a
        node needs it to start.
        """
        eventually(self.check_all_adopted)
        url = self.urls[1 if undeletable == OUTBOX_ROW else 2]
        self.server.query(url, f"""
            CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
              AS $$ BEGIN RAISE disk_full; END $$;
            CREATE TRIGGER refuse BEFORE DELETE ON coppice_records FOR EACH ROW
              WHEN (encode(OLD.key, 'escape') ~ '{undeletable}') EXECUTE FUNCTION refuse()""")
        bank.pay(min(self.keys("/s/accounts/plain-", 1)).rpartition("/")[2], PLAIN)

        def check_interrupted() -> None:
            require(self.keys(ADOPTION_NOTE, 2), "shard 2 has no adoption note")
            if undeletable == OUTBOX_ROW:
                require(self.keys(OUTBOX_ROW, 1), "shard 1 has no outbox row")

        eventually(check_interrupted)
        yield
        check_interrupted()
        self.server.query(url, "DROP FUNCTION refuse CASCADE")
        eventually(self.check_all_adopted)


class Deployment:
    """The running service. Without shards, it has a store process."""

    def __init__(self, cluster: Cluster, shards: Shards | None) -> None:
        self.cluster, self.shards = cluster, shards
        self.bank = Bank(cluster)

    def start(self, nodes: list[Node], version: Version) -> None:
        """The store process changes its version together with the first node."""
        if not self.shards and self.cluster.nodes[0] in nodes:
            if self.cluster.store.child:
                self.cluster.store.stop()
            self.cluster.start_store(version.coppice)
        for node in nodes:
            self.cluster.start_node(node, version.service)
        eventually(self.cluster.check_ready)

    def replace(self, nodes: list[Node], version: Version, stop: signal.Signals,
                undeletable: str | None) -> None:
        """Replaces the nodes while work is held up at each stage, and then lets it finish."""
        print(f"{', '.join(node.name for node in nodes)} -> {version.service.name} by {stop.name}")
        self.bank.begin_outage()
        before = {node: self.bank.held_by(node) for node in nodes}
        with (self.shards.interrupted_adoption(self.bank, undeletable)
              if self.shards and undeletable else contextlib.nullcontext()):
            if stop == signal.SIGKILL:
                # A node that took over before its own kill would make messages poison suspects.
                for node in nodes:
                    node.process.send(signal.SIGSTOP)
            for node in nodes:
                node.process.stop(stop)
            self.start(nodes, version)
        for node in nodes:
            eventually(lambda: self.bank.check_takeover(node, before[node]))
        self.bank.end_outage()


@contextlib.contextmanager
def running(version: Version, servers: Path | None) -> Iterator[Deployment]:
    """`servers`: selects shards. PostgreSQL is unpacked there unless it is installed."""
    with Cluster("") as cluster, contextlib.ExitStack() as stack:
        shards = None
        if servers:
            server, = stack.enter_context(
                postgresql_servers(servers, cluster.folder, 1, ["fsync=off"]))
            shards = Shards(server)
            with open(cluster.folder / "cluster.toml", "a", encoding="utf-8") as file:
                file.write(store_table(shards.urls))
        deployment = Deployment(cluster, shards)
        deployment.start(cluster.nodes, version)
        yield deployment
        if shards:
            eventually(shards.check_all_adopted)
        deployment.bank.verify()
        for node in cluster.nodes:
            node.process.stop()


def roll(old: Version, current: Version, servers: Path | None = None) -> None:
    """Upgrades and rolls back one node at a time, so that both versions work in every mix."""
    with running(old, servers) as deployment:
        first, second, third = deployment.cluster.nodes
        for version in (current, old):
            deployment.replace([first], version, signal.SIGKILL, OUTBOX_ROW)
            deployment.replace([second], version, signal.SIGTERM, None)
            deployment.replace([third], version, signal.SIGKILL, ADOPTION_NOTE)


def take_turns(old: Version, current: Version, servers: Path | None = None) -> None:
    """Kills all nodes, so that each version has to finish everything that the other has begun."""
    with running(old, servers) as deployment:
        for undeletable in (OUTBOX_ROW, ADOPTION_NOTE) if servers else (None,):
            for version in (current, old):
                deployment.replace(deployment.cluster.nodes, version, signal.SIGKILL, undeletable)


def roll_under_load(old: Version, current: Version, servers: Path) -> None:
    """Nothing is held up. Payments continue through the other nodes, and each must succeed."""
    with running(old, servers) as deployment:
        bank, nodes = deployment.bank, deployment.cluster.nodes
        payments = itertools.cycle(itertools.product(PLAIN, (PLAIN[::2], PLAIN[1::2])))

        def await_payments() -> None:
            target = bank.last_number + 2 * len(PLAIN)
            eventually(lambda: require(bank.last_number > target, "the payments have stopped"))

        for version, node in itertools.product((current, old), nodes):
            bank.serving = [other for other in nodes if other is not node]
            with load([lambda: bank.pay(*next(payments))], interval=0.02):
                await_payments()
                node.process.stop()
                deployment.start([node], version)
                await_payments()
            bank.verify()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path, help="has the installations and the services")
    parser.add_argument("release", help="the commit of the earlier release")
    parser.add_argument("scenario", nargs="?")
    options = parser.parse_args()
    work = options.work
    old, current = (Version(work / name / "bin/coppice", work / f"workflow-{name}")
                    for name in (options.release, "current"))
    return run_scenarios({
        "activities-rolling": lambda: roll(old, current),
        "activities-in-turn": lambda: take_turns(old, current),
        "shards-rolling": lambda: roll(old, current, servers=work),
        "shards-in-turn": lambda: take_turns(old, current, servers=work),
        "shards-under-load": lambda: roll_under_load(old, current, servers=work),
    }, options.scenario)


if __name__ == "__main__":
    sys.exit(main())
