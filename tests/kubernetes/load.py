# SPDX-License-Identifier: BSD-3-Clause
"""Load on every part of service.cpp, which is checked by the requests' ids."""
import json
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial

from cluster import require
from support import request, wait_until


class Load:
    """Each client repeats a request until it is acknowledged, so every outcome is known."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.prefix = uuid.uuid4().hex[:6]
        paths = [f"/{kind}/{n}" for kind in ("keyed", "queue") for n in range(6)]
        self.acknowledged: dict[str, list[str]] = {path: [] for path in [*paths, "/singleton/0"]}
        self.leaders: dict[int, str] = {}
        self.longest_seconds = 0.0
        self.stopping = threading.Event()

    def insist(self, path: str, method: str) -> str:
        bodies: list[str] = []

        def attempt() -> bool:
            bodies.append(request(self.address, path, method))
            return True

        wait_until(f"{method} {path} succeeds", attempt, interval=0.2)
        return bodies[0]

    def stored(self, path: str) -> list[str]:
        return list(json.loads(self.insist(path, "GET"))["ids"])

    def write(self, path: str, request_id: str) -> None:
        begin = time.monotonic()
        self.insist(f"{path}/{request_id}", "POST")
        self.longest_seconds = max(self.longest_seconds, time.monotonic() - begin)
        self.acknowledged[path].append(request_id)

    def echo(self, request_id: str) -> None:
        reply = json.loads(self.insist(f"/pool/{request_id}", "POST"))
        require(reply["id"] == request_id, f"the pool answered {request_id} with {reply}")

    def find_leader(self, _: str) -> None:
        reply = json.loads(self.insist("/leader", "GET"))
        first = self.leaders.setdefault(reply["token"], reply["node"])
        require(first == reply["node"], f"{first} had the same fencing token as {reply}")

    def client(self, send: Callable[[str], None]) -> None:
        number = 0
        while not self.stopping.wait(0.8):
            number += 1
            send(f"{self.prefix}-{number}")
        send(f"{self.prefix}-last")

    def verify(self, path: str) -> None:
        expected = self.acknowledged[path]
        if path.startswith("/queue"):
            wait_until(f"{path} has its last message", lambda: expected[-1] in self.stored(path))
        stored = self.stored(path)
        require(stored == expected,
                f"{path} differs in its ids or their order: "
                f"lost {list(Counter(expected) - Counter(stored))}, "
                f"surplus {list(Counter(stored) - Counter(expected))}")


@contextmanager
def checked_load(address: str) -> Iterator[None]:
    """Afterwards, each ledger must have its earlier ids and the acknowledged ones, in order."""
    load = Load(address)
    for path, ids in load.acknowledged.items():
        ids += load.stored(path)
    earlier = sum(map(len, load.acknowledged.values()))
    senders: list[Callable[[str], None]] = [load.echo, load.find_leader]
    for path in load.acknowledged:
        load.write(path, f"{load.prefix}-first")
        senders.append(partial(load.write, path))
    threads = ThreadPoolExecutor(len(senders))
    clients = [threads.submit(load.client, send) for send in senders]
    try:
        yield
    finally:
        load.stopping.set()
        threads.shutdown(wait=False)
    for client in clients:
        client.result()
    for path in load.acknowledged:
        load.verify(path)
    print(f"  {sum(map(len, load.acknowledged.values())) - earlier} writes were each applied once; "
          f"the longest took {load.longest_seconds:.1f} s")
