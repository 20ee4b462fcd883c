# SPDX-License-Identifier: BSD-3-Clause
"""Three nodes of service.cpp, each on its own host, and the clients that record their replies."""
import contextlib
import functools
import http.client
import itertools
import json
import os
import random
import threading
import time
from pathlib import Path
from typing import Any

from cluster import DEADLINE, Process, load, require, within
from history import Reply
from machines import Host, run

KEYS = [f"list-{n}" for n in range(32)]
CLUSTER = """
[cluster]
name = "failover"
[tls]
ca = "tls/ca.crt"
certificate = "tls/{node}.crt"
key = "tls/{node}.key"
"""


def call(node: Host, method: str, path: str) -> Any:
    """Returns the reply, or None after any failure."""
    with contextlib.closing(http.client.HTTPConnection(node.address, 8080, 5)) as connection:
        try:
            connection.request(method, path)
            response = connection.getresponse()
            return json.load(response) if 200 <= response.status < 300 else None
        except (OSError, http.client.HTTPException):
            return None


class Workload:
    def __init__(self, program: Path, folder: Path, store_table: str, seed: int) -> None:
        self.nodes = [Host(f"node{n}", f"10.0.0.{10 + n}") for n in (1, 2, 3)]
        # A waiting commit holds up its node's reads, which would hide stale ones. The last node
        # therefore gets no writes from clients, and takes no lease.
        *self.writers, self.reader = self.nodes
        self.processes = [Process(node.name, folder) for node in self.nodes]
        self.replies: list[Reply] = []
        self.exits: list[str] = []
        self.ids = itertools.count(1)
        self.random = random.Random(seed)
        self.restarting = threading.Lock()

        os.environ["COPPICE_RUNTIME_DIR"] = str(folder / "run")
        run("coppice", "cert", "init", "tls", "--cluster", "failover", cwd=folder)
        run("coppice", "cert", "issue", "tls", *(node.name for node in self.nodes), cwd=folder)
        (folder / "cluster.toml").write_text(CLUSTER + store_table + "".join(
            f'[[node]]\nname = "{node.name}"\naddress = "{node.address}:7101"\n'
            f'roles = {json.dumps(["writer"] if node in self.writers else [])}\n'
            for node in self.nodes))
        for node, process in zip(self.nodes, self.processes):
            node.connect()
            process.start(*node.prefix, program, "--config", "cluster.toml", "--node", node.name,
                          "--listen", f"{node.address}:8080")

    def running(self) -> contextlib.AbstractContextManager[None]:
        """Sends up to 20 writes and 30 reads a second, and restarts nodes that exit."""
        clients = [functools.partial(self.request, node, is_write=True) for node in self.writers]
        clients += [functools.partial(self.request, node, is_write=False) for node in self.nodes]
        return load([*clients, self.restart_exited], interval=0.1)

    def request(self, node: Host, is_write: bool) -> None:
        key, number, sent = self.random.choice(KEYS), next(self.ids), time.monotonic()
        tail = (call(node, "POST", f"/lists/{key}/ids/{number}") if is_write
                else call(node, "GET", f"/lists/{key}/tail"))
        if tail:
            self.replies.append(Reply(is_write, key, tail["length"],
                                      number if is_write else tail["last"],
                                      sent, time.monotonic(), node.name))

    def restart_exited(self) -> None:
        with self.restarting:
            for process in self.processes:
                if process.child and (code := process.child.poll()) is not None:
                    self.exits.append(f"{process.name} with code {code}")
                    process.start()

    def restart(self) -> None:
        with self.restarting:
            for process in self.processes:
                process.close()
            for process in self.processes:
                process.start()

    def writes_within(self, seconds: float) -> bool:
        begin, first = time.monotonic(), len(self.replies)
        return within(seconds,
                      lambda: any(r.is_write and r.sent > begin for r in self.replies[first:]))

    def serves_within(self, seconds: float) -> bool:
        """Whether each client gets enough replies to have involved every node."""
        first = len(self.replies)
        clients = [(n.name, True) for n in self.writers] + [(n.name, False) for n in self.nodes]

        def serves() -> bool:
            served = [(r.node, r.is_write) for r in self.replies[first:]]
            return all(served.count(client) >= 20 for client in clients)

        return within(seconds, serves)

    def singleton_token(self) -> int | None:
        return (call(self.reader, "GET", "/token") or {}).get("value")

    def stored(self) -> dict[str, list[int]]:
        """Reads all lists through new processes, which have nothing in memory."""
        self.restart()
        lists: dict[str, list[int]] = {}

        def has_read_all() -> bool:
            for key in KEYS[len(lists):]:
                if not (contents := call(self.reader, "GET", f"/lists/{key}")):
                    return False
                lists[key] = contents["ids"]
            return True

        require(within(DEADLINE, has_read_all), "the acknowledged writes cannot be read back")
        return lists
