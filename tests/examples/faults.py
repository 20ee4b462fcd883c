# SPDX-License-Identifier: BSD-3-Clause
"""Runs examples/orders and examples/hooks under load through pauses, kills and rolling restarts.

A request may fail during a fault. After each fault every node must serve every key again, and every
accepted request must be accounted for. The checks follow each fault, because the next restart would
repair a node that is cut off from a partition.
"""
import argparse
import collections
import contextlib
import functools
import http.server
import itertools
import random
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from cluster import Cluster, Node, eventually, load, request, require, run_scenarios
from shard_outages import Shards

SETTINGS = 'profile = "loopback"'  # a silent node is unreachable after 0.6 s
CLIENTS_PER_NODE = 6

Fault = Callable[[Cluster, random.Random], None]


class Workload(Protocol):
    accepted: set[int]

    def submit(self, node: Node) -> bool:
        """Sends a new request and returns whether the node accepted it. Thread-safe."""

    def verify(self) -> None:
        """Waits for the backlog to drain, then accounts for the requests."""


@dataclass(frozen=True)
class Order:
    customer: str
    article: str
    quantity: int

    @staticmethod
    def numbered(number: int) -> "Order":
        # Each batch has new customers and articles, and exhausts some of their money and stock.
        batch, choose = number // 200, random.Random(number)
        quantity = 5000 if number % 25 == 0 else choose.randint(1, 40)
        return Order(f"c{batch}-{choose.randrange(5)}", f"a{batch}-{choose.randrange(3)}", quantity)


class Orders:
    def __init__(self, cluster: Cluster) -> None:
        self.nodes = cluster.nodes
        self.numbers = itertools.count()
        self.accepted: set[int] = set()
        self.unverified: set[int] = set()
        self.outcomes: dict[int, str] = {}

    def place(self, node: Node, number: int) -> bool:
        order = Order.numbered(number)
        path = (f"/order?id={number}&customer={order.customer}&article={order.article}"
                f"&quantity={order.quantity}")
        if request(node.service_port, "POST", path)[0] == 202:
            self.accepted.add(number)
        return number in self.accepted

    def submit(self, node: Node) -> bool:
        number = next(self.numbers)
        self.unverified.add(number)
        return self.place(node, number)

    def verify(self) -> None:
        # An order whose request failed may be enqueued or not. Repeating it must not ship it twice.
        for number in self.unverified - self.accepted:
            node = self.nodes[number % 3]
            eventually(lambda: require(self.place(node, number),
                                       f"{node.name} does not accept order {number}"))
        for node in self.nodes:
            eventually(lambda: node.check_queue("inbox", pending=0, dead=0))
        for number in self.unverified:
            outcome = self.read(f"/order?id={number}")
            require(outcome.startswith(("shipped", "refused")),
                    f"order {number} was accepted and is lost: {outcome}")
            self.outcomes[number] = outcome
        self.unverified.clear()
        for article in {Order.numbered(number).article for number in self.outcomes}:
            eventually(lambda: self.check_no_reservations(article))
        self.check_books()

    def check_no_reservations(self, article: str) -> None:
        reserved = self.nodes[0].admin("/api/state/get", group="stock", key=article)["orders"]
        require(not reserved, f"all orders have ended, but {article} is reserved for {reserved}")

    def read(self, path: str) -> str:
        """Reads a key through every node."""
        answers: set[str] = set()
        for node in self.nodes:
            eventually(lambda: answers.add(node.call("GET", path)))
        require(len(answers) == 1, f"the nodes disagree about {path}: {answers}")
        return answers.pop()

    def check_books(self) -> None:
        expected: dict[str, int] = {}
        for number, outcome in self.outcomes.items():
            order = Order.numbered(number)
            quantity = order.quantity if outcome.startswith("shipped") else 0
            price = quantity * 10 * len(order.article)
            require(int(outcome.split()[1]) == price, f"{order} should cost {price}: {outcome}")
            stock = f"/stock?article={order.article}"
            account = f"/account?customer={order.customer}"
            expected[stock] = expected.get(stock, 1000) - quantity
            expected[account] = expected.get(account, 30000) - price
        for path, amount in expected.items():
            found = int(self.read(path))
            require(found == amount, f"{path} is {found}, but the shipped orders leave {amount}")


class Receiver(http.server.ThreadingHTTPServer):
    """Takes hooks. Some fail once, and a few always fail and become dead letters."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ReceiverHandler)
        self.received: list[int] = []
        self.deferred: set[int] = set()

    def status_for(self, number: int) -> int:
        if number % 1000 == 0:
            return 410
        if number % 50 == 0 and number not in self.deferred:
            self.deferred.add(number)
            return 503
        self.received.append(number)
        return 200


class ReceiverHandler(http.server.BaseHTTPRequestHandler):
    server: Receiver

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # the sending node was killed
            super().handle()

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"])).decode()
        intact = body == self.headers["idempotency-key"]
        self.send_response_only(self.server.status_for(int(body)) if intact else 400)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Hooks:
    def __init__(self, cluster: Cluster, receiver: Receiver) -> None:
        self.nodes = cluster.nodes
        self.receiver = receiver
        self.numbers = itertools.count()
        self.accepted: set[int] = set()
        self.dead: set[int] = set()

    def submit(self, node: Node) -> bool:
        number = next(self.numbers)
        path = f"/?id={number}&url=http://127.0.0.1:{self.receiver.server_port}/"
        if request(node.service_port, "POST", path, str(number))[0] == 202:
            self.accepted.add(number)
        return number in self.accepted

    def read_dead_letters(self) -> None:
        node, path = self.nodes[0], "/api/letters?queue=hooks"
        self.dead = {int(node.admin(f"{path}&number={letter['number']}")["letters"][0]["event"][0])
                     for letter in node.admin(path)["letters"]}

    def verify(self) -> None:
        for node in self.nodes:
            eventually(lambda: node.check_queue("hooks", pending=0, dead=None))
        eventually(self.read_dead_letters)
        lost = self.accepted - set(self.receiver.received) - self.dead
        require(not lost, f"accepted hooks are neither received nor dead letters: {sorted(lost)}")


def pause_nodes(cluster: Cluster, choose: random.Random) -> None:
    for node in choose.sample(cluster.nodes, 3):
        node.process.send(signal.SIGSTOP)
        try:
            time.sleep(choose.uniform(0.7, 1.5))  # the peers take over its keys
        finally:
            node.process.send(signal.SIGCONT)
        eventually(cluster.check_ready)


def kill_node_and_store(cluster: Cluster, choose: random.Random) -> None:
    for process in choose.sample([choose.choice(cluster.nodes).process, cluster.store], 2):
        process.stop(signal.SIGKILL)
        time.sleep(choose.uniform(0, 0.8))
        process.start()
        eventually(cluster.check_ready)


def rolling_restart(cluster: Cluster, choose: random.Random) -> None:
    for node in choose.sample(cluster.nodes, 3):
        node.process.stop()
        node.process.start()
        eventually(cluster.check_ready)


@contextlib.contextmanager
def running(cluster: Cluster, build: Path, shard_count: int, program: str,
            *arguments: str) -> Iterator[list[Fault]]:
    """Runs the cluster on a store file or on shards, and yields the faults for that store."""
    if not shard_count:
        cluster.start(build / "runtime/coppice", build / program, *arguments)
        yield [pause_nodes, kill_node_and_store, rolling_restart]
        cluster.stop()
        return

    def kill_node_and_shards(_: Cluster, choose: random.Random) -> None:
        process = choose.choice(cluster.nodes).process
        crashed, frozen = choose.sample(range(shard_count), 2)
        with shards.crashed(crashed), shards.frozen(frozen):
            process.stop(signal.SIGKILL)
            process.start()
        eventually(cluster.check_ready)
        eventually(shards.check_reports)

    def move_shard(_: Cluster, choose: random.Random) -> None:
        shards.move(choose.randrange(1, shard_count))

    with contextlib.ExitStack() as stack:
        shards = Shards(stack, build, cluster, shard_count)
        for node in cluster.nodes:
            cluster.start_node(node, build / program, *arguments)
        eventually(cluster.check_ready)
        yield [pause_nodes, kill_node_and_shards, move_shard, rolling_restart]
        for node in cluster.nodes:
            node.process.stop()


def inject_faults(cluster: Cluster, workload: Workload, faults: Sequence[Fault], rounds: int,
                  seed: int) -> None:
    def await_progress() -> None:
        target = len(workload.accepted) + 50
        eventually(lambda: require(len(workload.accepted) >= target, "no requests are accepted"))

    choose = random.Random(seed)
    clients = [functools.partial(workload.submit, node) for node in cluster.nodes]
    for number in range(1, rounds + 1):
        for fault in faults:
            print(f"round {number}: {fault.__name__} ({len(workload.accepted)} accepted so far)")
            with load(clients * CLIENTS_PER_NODE, interval=0.05):
                await_progress()
                fault(cluster, choose)
                await_progress()
            for node in cluster.nodes:
                eventually(lambda: require(workload.submit(node), f"{node.name} accepts nothing"))
            workload.verify()


def test_orders(build: Path, rounds: int, seed: int, shards: int) -> None:
    with (Cluster(SETTINGS) as cluster,
          running(cluster, build, shards, "examples/orders/orders") as faults):
        orders = Orders(cluster)
        inject_faults(cluster, orders, faults, rounds, seed)
        for number, outcome in orders.outcomes.items():
            require(orders.read(f"/order?id={number}") == outcome, f"order {number} has changed")
        totals = collections.Counter(outcome.split()[0] for outcome in orders.outcomes.values())
        require(totals["shipped"] and totals["refused"], f"expected both outcomes: {totals}")
        print(f"{len(orders.accepted)} orders accepted: {dict(totals)}")


def test_hooks(build: Path, rounds: int, seed: int, shards: int) -> None:
    # As in the example, the first node hosts no partition and forwards every hook.
    roles = [["door"], ["door", "courier"], ["door", "courier"]]
    with Receiver() as receiver, Cluster(SETTINGS, roles) as cluster:
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        try:
            with running(cluster, build, shards, "examples/hooks/hooks",
                         "--inner", "--tries", "3") as faults:
                hooks = Hooks(cluster, receiver)
                inject_faults(cluster, hooks, faults, rounds, seed)
        finally:
            receiver.shutdown()
        received = len(set(receiver.received))
        summary = (f"{len(hooks.accepted)} hooks accepted: {received} received, {len(hooks.dead)} "
                   f"dead letters, {len(receiver.received) - received} repeated deliveries")
        require(received > 10 * len(hooks.dead), f"too many dead letters; {summary}")
        print(summary)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build directory with the examples")
    parser.add_argument("--rounds", type=int, default=5, help="each round has every kind of fault")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--only", metavar="orders|hooks")
    options = parser.parse_args()
    print(f"--seed {options.seed} repeats this sequence of faults")
    arguments = options.build.resolve(), options.rounds, options.seed, 0
    return run_scenarios({"orders": lambda: test_orders(*arguments),
                          "hooks": lambda: test_hooks(*arguments)}, options.only)


if __name__ == "__main__":
    sys.exit(main())
