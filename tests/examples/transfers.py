# SPDX-License-Identifier: BSD-3-Clause
"""Checks the outbox, reminders, topics and idempotency keys on three real nodes under faults.

Clients repeat each transfer with the same id until it succeeds. Every actor counts the messages it
applies and adds up the hashes of their ids. The test reads these tallies from the store, which
activates no actor. It checks after every tenth fault, because a later restart could hide a message
that is stuck.
"""
import argparse
import collections
import contextlib
import functools
import hashlib
import http.client
import itertools
import random
import re
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import DEADLINE, Cluster, Node, Process, eventually, load, require, run_scenarios
from faults import SETTINGS, rolling_restart
from servers import RecordingProxy, Servers

ACCOUNTS = 40
CLIENTS = 48
CLIENT_TIMEOUT = 1.0  # shorter than some faults, so that a repeat overlaps the first attempt
# Exceeds the service's deadline. On a slow machine, repeats that all give up before their reply
# would keep a hot account overloaded.
PATIENT_TIMEOUT = 6.0
SUBSCRIBERS = ("journal", "audit")
BROKER_QUEUES = ("published", "delivered")


@dataclass(frozen=True)
class Transfer:
    number: int
    source: str
    target: str
    cents: int
    hash: int

    @staticmethod
    def numbered(number: int) -> "Transfer":
        digest = hashlib.sha256(str(number).encode()).digest()
        target = 0 if number % 5 == 0 else digest[1] % ACCOUNTS  # a0 is a hot receiver
        return Transfer(number, f"a{digest[0] % ACCOUNTS}", f"a{target}", 1 + digest[2],
                        int.from_bytes(digest[3:8], "big"))

    def path(self) -> str:
        return (f"/?id={self.number}&from={self.source}&to={self.target}&cents={self.cents}"
                f"&hash={self.hash}")


class Clients:
    """Starts one transfer for each permit, and records its receipt."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        self.permits = threading.Semaphore(0)
        self.permitted = 0
        self.numbers = itertools.count()
        self.progress = threading.Condition()
        self.receipts: list[tuple[Transfer, int]] = []
        self.failures: collections.Counter[int] = collections.Counter()  # by status; 0: no response
        self.connections: dict[tuple[int, Node], http.client.HTTPConnection] = {}

    def permit(self, count: int, total: int) -> None:
        """Adds up to `count` permits, without exceeding `total` in all."""
        count = min(count, total - self.permitted)
        if count > 0:
            self.permitted += count
            self.permits.release(count)

    def await_receipts(self, count: int) -> None:
        with self.progress:
            require(self.progress.wait_for(lambda: len(self.receipts) >= count, DEADLINE),
                    f"only {len(self.receipts)} of {count} transfers have succeeded")

    def run_one(self) -> None:
        if not self.permits.acquire(timeout=0.1):
            return
        transfer = Transfer.numbered(next(self.numbers))
        receipt = self.until_success(transfer, transfer.number)
        if transfer.number % 20 == 0:  # as if the reply had been lost
            repeat = self.until_success(transfer, transfer.number + 1)
            require(repeat == receipt, f"{transfer} got the receipts {receipt} and {repeat}")
        with self.progress:
            self.receipts.append((transfer, receipt))
            self.progress.notify()

    def until_success(self, transfer: Transfer, turn: int) -> int:
        begin = time.monotonic()
        end = begin + DEADLINE
        while True:
            is_late = time.monotonic() - begin > PATIENT_TIMEOUT
            status, text = self.post(self.nodes[turn % 3], transfer.path(),
                                     PATIENT_TIMEOUT if is_late else CLIENT_TIMEOUT)
            if status == 200:
                return int(text)
            require(time.monotonic() < end, f"{transfer} keeps failing: {status} {text}")
            with self.progress:
                self.failures[status] += 1
            turn += 1
            time.sleep(0.03)

    def post(self, node: Node, path: str, timeout: float) -> tuple[int, str]:
        key = threading.get_ident(), node
        if key not in self.connections:
            self.connections[key] = http.client.HTTPConnection(
                "127.0.0.1", node.service_port, CLIENT_TIMEOUT)
        connection = self.connections[key]
        try:
            connection.request("POST", path)
            connection.sock.settimeout(timeout)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return 0, repr(error)


def empty_books() -> dict[str, Any]:
    tallies = {name: {"count": 0, "hashes": 0} for name in ("debited", "credited", "reminded")}
    return {"cents": 0, **tallies, "out_of_order": 0, "early": 0}


class Auditor:
    """Compares the stored state with what the clients' receipts imply."""

    def __init__(self, nodes: Sequence[Node], receipts: list[tuple[Transfer, int]]) -> None:
        self.nodes = nodes
        self.receipts = receipts
        self.entered = 0
        self.expected: dict[tuple[str, str], Any] = collections.defaultdict(empty_books)
        self.sequences: dict[str, list[int]] = collections.defaultdict(list)

    def enter(self, group: str, key: str, tally: str, transfer: Transfer, cents: int) -> None:
        books = self.expected[group, key]
        books["cents"] += cents
        books[tally]["count"] += 1
        books[tally]["hashes"] += transfer.hash

    def enter_receipts(self) -> None:
        for transfer, sequence in self.receipts[self.entered:]:
            self.entered += 1
            self.sequences[transfer.source].append(sequence)
            self.enter("accounts", transfer.source, "debited", transfer, -transfer.cents)
            self.enter("accounts", transfer.source, "reminded", transfer, 0)
            self.enter("accounts", transfer.target, "credited", transfer, transfer.cents)
            for group in SUBSCRIBERS:
                self.enter(group, transfer.source, "credited", transfer, transfer.cents)
        for account, sequences in self.sequences.items():
            require(sorted(sequences) == list(range(1, len(sequences) + 1)),
                    f"the receipts of {account} skip or repeat a number")

    def check_books(self) -> None:
        total = 0
        for (group, key), expected in self.expected.items():
            stored = self.nodes[0].admin("/api/state/get", group=group, key=key)
            wrong = [f"{name} is {stored[name]} instead of {value}"
                     for name, value in expected.items() if stored[name] != value]
            require(not wrong, f"{group}/{key}: {'; '.join(wrong)}")
            total += stored["cents"] if group == "accounts" else 0
        require(total == 0, f"the balances add up to {total} instead of 0")

    def check_queues(self) -> None:
        for node in self.nodes:
            listed = {queue["queue"] for queue in node.admin("/api/queues")["queues"]}
            for name in listed | {"accounts.inbox", "credits.inbox", "to-journal", "to-audit"}:
                node.check_queue(name, pending=0, dead=0)


class Site:
    """The cluster, a relay between each pair of nodes, and optionally servers."""

    def __init__(self, options: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        self.build: Path = options.build.resolve()
        self.cluster = stack.enter_context(Cluster(SETTINGS))
        self.nodes, self.folder = self.cluster.nodes, self.cluster.folder
        self.choose = random.Random(options.seed)
        self.has_store_process = options.server in (None, "rabbitmq")
        self.servers: Servers | None = None
        self.proxies: list[RecordingProxy] = []
        self.relays: dict[tuple[Node, Node], Process] = {}
        if options.server:
            self.start_servers(options.server, stack)
        for a, b in itertools.combinations(self.nodes, 2):
            relay = self.relays[a, b] = Process(f"relay-{a.name}-{b.name}", self.folder)
            stack.callback(relay.close)
            relay.start(self.build / "tests/examples/transfers/transfers_relay",
                        f"{a.name}-{b.name}", f"{b.name}-{b.name}",
                        f"{b.name}-{a.name}", f"{a.name}-{a.name}")
        if self.has_store_process:
            self.cluster.start_store(self.build / "runtime/coppice")
        for node in self.nodes:
            self.start_node(node, ["--send"] if options.send else [])
        eventually(self.cluster.check_ready)

    def start_servers(self, kind: str, stack: contextlib.ExitStack) -> None:
        self.servers = Servers(self.build, kind, self.folder / "servers")
        stack.callback(self.servers.close)
        self.configure_servers(self.servers.read_line())

    def configure_servers(self, url: str) -> None:
        text = f'[store]\nurl = "{url}"\n'
        if url.startswith("amqp"):
            self.proxies = [RecordingProxy(int(port)) for port in re.findall(r":(\d+)", url)]
            hosts = ",".join(f"127.0.0.1:{proxy.port}" for proxy in self.proxies)
            text = "".join(f'[[queue]]\nname = "{name}"\nurl = "amqp://{hosts}"\n'
                           for name in BROKER_QUEUES)
        with open(self.folder / "cluster.toml", "a", encoding="utf-8") as file:
            file.write(text)

    def start_node(self, node: Node, arguments: list[str]) -> None:
        """Each node has its own cluster file, in which its peers' addresses lead to the relays."""
        text = (self.folder / "cluster.toml").read_text()
        for peer in self.nodes:
            text = text.replace(f'address = "127.0.0.1:{peer.peer_port}"',
                                f'address = "unix:{self.folder}/{node.name}-{peer.name}"')
        (self.folder / f"{node.name}.toml").write_text(text)
        if self.proxies:
            arguments += ["--notices", f"{node.name}.notices"]
        node.process.start(self.build / "tests/examples/transfers/transfers_service",
                           "--config", f"{node.name}.toml", "--node", node.name,
                           "--listen", f"127.0.0.1:{node.service_port}", *arguments)

    def faults(self) -> dict[str, Callable[[], None]]:
        """Each returns when the fault is over, which may be before the nodes have recovered."""
        def pick(count: int) -> list[Process]:
            return [node.process for node in self.choose.sample(self.nodes, count)]

        def isolate_node() -> None:
            node = self.choose.choice(self.nodes)
            self.cut([relay for pair, relay in self.relays.items() if node in pair])

        store = [self.cluster.store] if self.has_store_process else []
        kinds: dict[str, Callable[[], None]] = {
            "kill a node": lambda: self.kill(pick(1)),
            "kill two nodes": lambda: self.kill(pick(2)),
            "kill everything": lambda: self.kill(pick(3) + store),
            "pause a node": lambda: self.pause(pick(1)),
            "cut a link": lambda: self.cut([self.choose.choice(list(self.relays.values()))]),
            "isolate a node": isolate_node,
            "rolling restart": lambda: rolling_restart(self.cluster, self.choose),
        }
        if store:
            kinds["kill the store"] = lambda: self.kill(store)
            kinds["pause the store"] = lambda: self.pause(store)
        if self.servers:
            kinds["kill a server"] = self.servers.kill_and_restart_one
        return kinds

    def kill(self, processes: list[Process]) -> None:
        for process in processes:
            process.send(signal.SIGKILL)
        for process in processes:
            process.close()
        time.sleep(self.choose.uniform(0, 0.8))
        for process in processes:
            process.start()

    def pause(self, processes: list[Process]) -> None:
        self.interrupt(processes, signal.SIGSTOP, signal.SIGCONT)

    def cut(self, relays: list[Process]) -> None:
        self.interrupt(relays, signal.SIGUSR1, signal.SIGUSR2)

    def interrupt(self, processes: list[Process], begin: signal.Signals,
                  end: signal.Signals) -> None:
        for process in processes:
            process.send(begin)
        # A silent peer is unreachable after 0.6 s, and its session ends after 3 s more.
        time.sleep(4 if self.choose.random() < 0.1 else self.choose.uniform(0.7, 1.5))
        for process in processes:
            process.send(end)

    def check_notices(self, transfers: int) -> list[bytes]:
        """Returns all that the consumers of the broker's queues have handled."""
        handled = [line for file in self.folder.glob("*.notices")
                   for line in file.read_bytes().splitlines()]
        expected = {f"<{queue} {number}>".encode()
                    for queue in BROKER_QUEUES for number in range(transfers)}
        wrong = sorted(expected.symmetric_difference(handled))
        require(not wrong, f"{len(wrong)} notices are missing or unexpected: {wrong[:10]}")
        return handled

    def check_broker_was_used(self, transfers: int) -> None:
        """While the broker is unavailable, messages go through the store instead."""
        handled = self.check_notices(transfers)
        sent = b"".join(bytes(part) for proxy in self.proxies for part in proxy.recordings)
        for queue in BROKER_QUEUES:
            passed = len(set(re.findall(rf"<{queue} \d+>".encode(), sent)))
            repeats = sum(queue.encode() in line for line in handled) - transfers
            print(f"queue {queue}: {passed} of {transfers} came from the broker, {repeats} repeats")
            require(passed > transfers // 10, f"the queue {queue} has bypassed the broker")


def await_arrival(site: Site, auditor: Auditor) -> float:
    """Checks everything, and returns the time by which it had arrived."""
    auditor.enter_receipts()
    eventually(auditor.check_books)
    if site.proxies:
        eventually(lambda: site.check_notices(auditor.entered))
    arrived = time.monotonic()
    eventually(auditor.check_queues)
    eventually(auditor.check_books)  # a message that was still queued may have been a duplicate
    return arrived


def inject_faults(site: Site, clients: Clients, auditor: Auditor, transfers: int,
                  count: int) -> list[float]:
    """Returns, for each check, the seconds from the end of the last fault to the last arrival."""
    kinds, delays = site.faults(), []
    names = [name for _ in range(count) for name in site.choose.sample(list(kinds), len(kinds))]
    for number, name in enumerate(names[:count], 1):
        # Half of this fault's transfers start at once, and the fault strikes among them.
        # The others are spread over its duration.
        begin, end = clients.permitted, transfers * number // count
        burst = (end - begin) // 2
        clients.permit(burst, end)
        clients.await_receipts(begin + int(burst * site.choose.uniform(0.3, 0.8)))
        with load([functools.partial(clients.permit, 1 + burst // 80, end)], interval=0.02):
            kinds[name]()
            ended = time.monotonic()
            eventually(site.cluster.check_ready)
        clients.permit(end, end)
        if number % 10 == 0 or number == count:
            clients.await_receipts(end)
            delays.append(await_arrival(site, auditor) - ended)
            print(f"{end} transfers are exact {delays[-1]:.1f} s after fault {number} ({name})")
    print(f"faults: {dict(collections.Counter(names[:count]))}")
    return delays


def check_volatile_subscription(site: Site, clients: Clients) -> None:
    """It may miss messages during faults, but must work again on every node afterwards."""
    before = {node: int(node.call("GET", "/")) for node in site.nodes}

    def check() -> None:
        clients.permit(1, clients.permitted + 1)
        for node, seen in before.items():
            require(int(node.call("GET", "/")) > seen, f"{node.name}'s listener receives nothing")
    eventually(check)
    clients.await_receipts(clients.permitted)


def test_transfers(options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        site = Site(options, stack)
        clients = Clients(site.nodes)
        auditor = Auditor(site.nodes, clients.receipts)
        with load([clients.run_one] * CLIENTS, interval=0):
            delays = inject_faults(site, clients, auditor, options.transfers, options.faults)
            check_volatile_subscription(site, clients)
        await_arrival(site, auditor)
        if site.proxies:
            site.check_broker_was_used(auditor.entered)
        for node in site.nodes:
            node.process.stop()
        print(f"failed attempts by HTTP status (0: no response): {dict(clients.failures)}")
        print(f"everything had arrived at most {max(delays):.1f} s after the end of a fault")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build directory with transfers_service")
    parser.add_argument("--transfers", type=int, default=100_000)
    parser.add_argument("--faults", type=int, default=100)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--server", choices=("etcd", "postgresql", "rabbitmq"),
                        help="the store, or the broker of two more queues; default: only SQLite")
    parser.add_argument("--send", action="store_true",
                        help="credit with `send` instead of `deliver`; the test must then fail")
    options = parser.parse_args()
    if not 0 < options.faults <= options.transfers:
        parser.error("--faults must be from 1 to the number of transfers")
    print(f"--seed {options.seed} repeats this sequence of faults")
    return run_scenarios({"transfers": lambda: test_transfers(options)}, None)


if __name__ == "__main__":
    sys.exit(main())
