# SPDX-License-Identifier: BSD-3-Clause
"""Runs nodes and their store as real processes on loopback."""
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from ports import free_ports

# Seconds. Only ends a test that hangs: it is far longer than any step needs.
DEADLINE = float(os.environ.get("COPPICE_TEST_DEADLINE", "120"))
PRINTED_LOG_LINES = 20


class Failure(Exception):
    """A check failed."""


def require(condition: object, message: str) -> None:
    if not condition:
        raise Failure(message)


def within(seconds: float, condition: Callable[[], object], interval: float = 0.5) -> bool:
    """Whether the condition becomes true in time. A Failure that it raises ends the wait.

    A long wait checks less often, because many conditions start a process.
    """
    begin = time.monotonic()
    while not condition():
        waited = time.monotonic() - begin
        if waited > seconds:
            return False
        time.sleep(max(interval, min(waited / 10, 0.3)))
    return True


def eventually(check: Callable[[], object], *, seconds: float = DEADLINE,
               interval: float = 0.1) -> None:
    """Repeats `check` until it passes. At the deadline, raises its last failure."""
    last_failure = ""

    def passes() -> bool:
        nonlocal last_failure
        try:
            check()
        except Failure as failure:
            last_failure = str(failure)
            return False
        return True

    if not within(seconds, passes, interval):
        raise Failure(f"after {seconds:.0f} s: {last_failure}")


def shows(text: str, *patterns: str) -> None:
    for pattern in patterns:
        require(re.search(pattern, text), f"'{pattern}' is missing in:\n{text}")


def request(port: int, method: str, path: str, body: str | None = None,
            headers: dict[str, str] | None = None) -> tuple[int, str]:
    """Returns status and body. Status 0 means that no response arrived."""
    headers = ({"Content-Type": "application/json"} if body else {}) | (headers or {})
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE)) as connection:
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, response.read().decode().strip()
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)


def admin_request(port: int, path: str, body: str | None = None) -> tuple[int, str]:
    """Like `request`, with the token that the node has generated, and with POST if there is a body."""
    status, identity = request(port, "GET", "/health/identity")
    file = json.loads(identity).get("token_file") if status == 200 else None
    headers = {"Authorization": f"Bearer {Path(file).read_text().strip()}"} if file else None
    return request(port, "POST" if body else "GET", path, body, headers)


class Process:
    """A child process that can be restarted, with one log file for all its runs."""

    def __init__(self, name: str, folder: Path) -> None:
        self.name = name
        self.folder = folder
        self.command: Sequence[str | Path] = ()
        self.child: subprocess.Popen[bytes] | None = None

    def start(self, *command: str | Path) -> None:
        """Without arguments, repeats the previous command."""
        self.command = command or self.command
        with open(self.folder / f"{self.name}.log", "ab") as log:
            self.child = subprocess.Popen(
                self.command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def send(self, number: signal.Signals) -> None:
        assert self.child
        code = self.child.poll()
        require(code is None, f"{self.name} exited unexpectedly with code {code}")
        self.child.send_signal(number)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        assert self.child
        self.send(number)
        code = self.child.wait(DEADLINE)
        require(code == 0 or number == signal.SIGKILL, f"{self.name} stopped with code {code}")

    def close(self) -> None:
        if self.child:
            self.child.kill()
            self.child.wait()


class Fixture:
    """Owns the temporary folder and the processes of a scenario.

    Leaving its `with` block kills the processes. If the scenario has passed, the folder is deleted.
    Otherwise the folder is kept, and the end of each log in it is printed.
    """

    def __init__(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="coppice-test-"))
        self.processes: list[Process] = []
        self.children: list[subprocess.Popen[str]] = []  # commands and clients, which end first

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failed: object, *_: object) -> None:
        passed = False
        try:
            for child in self.children:
                child.kill()
                child.wait()
            if not failed:
                self.shut_down()
                passed = True
        finally:
            for process in reversed(self.processes):
                process.close()
            if passed:
                shutil.rmtree(self.folder)
            else:
                self.print_logs()

    def add_process(self, name: str) -> Process:
        """Returns a process that is not started yet, and that logs to NAME.log in the folder."""
        process = Process(name, self.folder)
        self.processes.append(process)
        return process

    def shut_down(self) -> None:
        """A subclass can check a graceful stop here. Runs only if the scenario has not failed."""

    def print_logs(self) -> None:
        for path in sorted(filter(Path.is_file, self.folder.glob("*.log"))):
            with path.open(errors="replace") as log:
                lines = deque(log, PRINTED_LOG_LINES)
            print(f"-- the end of {path.name}\n{''.join(lines).rstrip()}")
        print(f"The logs and the store are in {self.folder}")


@dataclass(eq=False)
class Node:
    name: str
    process: Process
    peer_port: int
    admin_port: int
    service_port: int

    def call(self, method: str, path: str) -> str:
        """Sends one request to the service, which must succeed."""
        status, text = request(self.service_port, method, path)
        require(200 <= status < 300, f"{self.name}: {method} {path}: {status} {text}")
        return text

    def admin(self, path: str, **body: str) -> Any:
        """Calls the admin API, with POST if there is a body."""
        status, text = admin_request(self.admin_port, path, json.dumps(body) if body else None)
        require(status == 200, f"{self.name}: {path}: {status} {text}")
        return json.loads(text)

    def check_queue(self, name: str, *, pending: int, dead: int | None) -> None:
        """Checks that this node reaches every partition, and the number of messages in them."""
        queue = next((q for q in self.admin("/api/queues")["queues"] if q["queue"] == name), None)
        require(queue and queue["missing_lanes"] == 0 and dead in (None, queue["dead"])
                and queue["waiting"] + queue["in_hand"] == pending,
                f"{self.name} expects all partitions of {name}, with {pending} pending messages "
                f"and {'any' if dead is None else dead} dead letters, but reports {queue}")


class Cluster(Fixture):
    """Three nodes and an SQLite store."""

    def __init__(self, settings: str, roles: Sequence[Sequence[str]] = ((), (), ())) -> None:
        """`settings` is TOML that continues the table [cluster]."""
        super().__init__()
        os.environ["COPPICE_RUNTIME_DIR"] = str(self.folder / "run")
        self.store = self.add_process("store")
        self.store_file = self.folder / "test.db"
        self.command = Path("coppice")  # that of the running store process
        ports = free_ports(9)
        self.nodes = [Node(name, self.add_process(name), *ports[i::3])
                      for i, name in enumerate(("alpha", "beta", "gamma"))]
        lines = ["[cluster]", 'name = "test"', settings, "[tls]", "insecure = true"]
        for node, own_roles in zip(self.nodes, roles):
            lines += ["[[node]]", f'name = "{node.name}"', f"roles = {json.dumps(own_roles)}",
                      f'address = "127.0.0.1:{node.peer_port}"',
                      f'http = "127.0.0.1:{node.admin_port}"']
        (self.folder / "cluster.toml").write_text("\n".join(lines) + "\n")

    def start_store(self, coppice: Path) -> None:
        self.command = coppice
        self.store.start(coppice, "store", "serve", "cluster.toml")

    def start_node(self, node: Node, program: Path, *arguments: str) -> None:
        node.process.start(program, "--config", "cluster.toml", "--node", node.name,
                           "--listen", f"127.0.0.1:{node.service_port}", *arguments)

    def start(self, coppice: Path, program: Path, *arguments: str) -> None:
        self.start_store(coppice)
        for node in self.nodes:
            self.start_node(node, program, *arguments)
        eventually(self.check_ready)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        for node in self.nodes:
            node.process.stop(number)
        self.store.stop(number)

    def check_ready(self) -> None:
        for node in self.nodes:
            view = node.admin("/api/members")
            require(view["ready"] and all(m["opinion"] == "up" for m in view["members"]),
                    f"{node.name} is not ready or misses a peer: {view}")


@contextlib.contextmanager
def load(clients: Sequence[Callable[[], object]], interval: float) -> Iterator[None]:
    """Calls each client repeatedly, in a thread of its own. Raises a client's error on exit."""
    finished = threading.Event()

    def repeat(client: Callable[[], object]) -> None:
        while not finished.wait(interval):
            client()

    with ThreadPoolExecutor(len(clients)) as pool:
        threads = [pool.submit(repeat, client) for client in clients]
        try:
            yield
        finally:
            finished.set()
            for thread in threads:
                thread.result()


def run_scenarios(scenarios: dict[str, Callable[[], None]], only: str | None) -> int:
    """Runs all scenarios, or the named one, and returns the exit code."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # unwinding ends the child processes
    if only and only not in scenarios:
        print(f"unknown scenario {only}; choose one of {', '.join(scenarios)}")
        return 2
    code = 0
    for name in [only] if only else list(scenarios):
        begin = time.monotonic()
        try:
            scenarios[name]()
            print(f"PASSED {name} ({time.monotonic() - begin:.0f} s)")
        except (Failure, subprocess.TimeoutExpired) as failure:
            print(f"FAILED {name}: {failure}")
            code = 1
    return code
