# SPDX-License-Identifier: BSD-3-Clause
"""Measures how long callers wait for silent faults of node c, among three nodes with TLS.

A run fails if a request fails, or if a durable change is lost, repeated or reordered. A wait above
its target is marked, but fails nothing, because it depends on the machine's load.
"""
import argparse
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import DEADLINE, Fixture, eventually, require, run_scenarios
from network import Network

NODES = ("a", "b", "c")
KINDS = ("replicas", "keys", "singleton", "enqueue", "consumer")
Fault = Callable[["Site"], contextlib.AbstractContextManager[None]]


@dataclass(frozen=True)
class Row:
    name: str
    fault: Fault
    seconds: float
    targets: tuple[int, int] | None  # milliseconds, for requests and for queues
    callers: tuple[str, ...] = ("a", "b")


def both_ways(host: str, *others: str) -> list[tuple[str, str]]:
    return [pair for other in others for pair in ((host, other), (other, host))]


def now_ms() -> int:
    return int(time.monotonic() * 1000)


class Site(Fixture):
    """Three nodes under `coppice up`, each on a host of its own."""

    def __init__(self, uses_postgresql: bool, *arguments: str) -> None:
        super().__init__()
        os.environ["COPPICE_RUNTIME_DIR"] = str(self.folder / "run")
        lines = ["[cluster]", 'name = "test"', "[tls]", 'ca = "keys/ca.crt"',
                 'certificate = "keys/{node}.crt"', 'key = "keys/{node}.key"']
        lines += ["[store]", f'url = "{self.start_postgresql()}"' if uses_postgresql else 'file = "test.db"']
        for name in NODES:
            wrapper = self.folder / f"on-{name}"
            delay = "sleep 1\n" if name == "b" else ""  # so that c gets the singleton
            wrapper.write_text(f'#!/bin/sh\n{delay}exec {" ".join(NETWORK.prefix(name))} '
                               f'"{BUILD}/tests/availability/availability_service" "$@"\n')
            wrapper.chmod(0o755)
            lines += ["[[node]]", f'name = "{name}"', f'address = "{NETWORK.addresses[name]}:7100"',
                      f'program = "./on-{name}"', f"roles = {json.dumps([] if name == 'a' else ['finder'])}",
                      f"arguments = {json.dumps(['--name', name, *arguments])}"]
        (self.folder / "cluster.toml").write_text("\n".join(lines) + "\n")
        for command in (["init", "keys", "--cluster", "test"], ["issue", "keys", *NODES]):
            subprocess.run([BUILD / "runtime/coppice", "cert", *command], cwd=self.folder, check=True,
                           stdout=subprocess.DEVNULL)
        self.up = self.add_process("up")

    def start_postgresql(self) -> str:
        programs = sorted(Path("/usr/lib/postgresql").glob("*/bin"))
        require(programs, "PostgreSQL is not installed")
        as_user = ["unshare", "--map-user=1000"]  # it refuses to run as root
        subprocess.run([*as_user, programs[-1] / "initdb", "-D", "data", "-A", "trust", "-U", "test"],
                       cwd=self.folder, check=True, stdout=subprocess.DEVNULL)
        (self.folder / "data/pg_hba.conf").write_text("host all test 10.0.0.0/24 trust\n")
        address = NETWORK.addresses["outside"]
        self.add_process("postgresql").start(*as_user, programs[-1] / "postgres", "-D", "data", "-c",
                                             f"listen_addresses={address}", "-c", "unix_socket_directories=")
        ready = [programs[-1] / "pg_isready", "-q", "-h", address]
        eventually(lambda: require(subprocess.run(ready, check=False).returncode == 0, "no server"))
        return f"postgresql://test@{address}/postgres"

    def start(self) -> None:
        self.up.start(*NETWORK.prefix("launcher"), BUILD / "runtime/coppice", "up")
        eventually(lambda: require(all((self.folder / f"{n}.waits").exists() for n in NODES), "no nodes"))
        time.sleep(3)
        (self.folder / "load").touch()
        time.sleep(2)
        require(re.search(r"(?m)^c .*the singleton has started", self.log()), "c lacks the singleton")

    def shut_down(self) -> None:
        (self.folder / "load").unlink()
        self.up.stop()
        for process in self.processes:
            if process is not self.up:
                process.stop(signal.SIGINT)

    def log(self) -> str:
        return (self.folder / "up.log").read_text()

    def pid_of(self, name: str) -> int:
        run = self.folder / "run"
        if name == "store":
            return int(json.loads(next(run.glob("*.state")).read_text())["store"]["pid"])
        lines = next(run.glob("*.pids")).read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.split()[0] == name)

    @contextlib.contextmanager
    def paused(self, name: str) -> Iterator[None]:
        pid = self.pid_of(name)
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):  # `up` replaces a frozen store
                os.kill(pid, signal.SIGCONT)

    @contextlib.contextmanager
    def pausing_repeatedly(self) -> Iterator[None]:
        for _ in range(12):
            with self.paused("c"):
                time.sleep(0.76)
            time.sleep(0.04)
        yield

    @contextlib.contextmanager
    def stuck(self) -> Iterator[None]:
        (self.folder / "c.stuck").touch()
        yield
        (self.folder / "c.stuck").unlink()

    @contextlib.contextmanager
    def busy_cores(self) -> Iterator[None]:
        loops = [subprocess.Popen(["sh", "-c", "while :; do :; done"], text=True)
                 for _ in range(4 * len(os.sched_getaffinity(0)))]
        self.children += loops
        yield
        for each in loops:
            each.kill()

    @contextlib.contextmanager
    def killed(self) -> Iterator[None]:
        os.kill(self.pid_of("c"), signal.SIGKILL)
        yield

    def records(self, begin: int, callers: tuple[str, ...]) -> Iterator[tuple[str, int, int, int]]:
        """Kind, longest wait, replies and failures. A consumer's line is about one message."""
        first_deliveries: dict[str, tuple[int, int]] = {}
        for node in NODES:
            for line in (self.folder / f"{node}.waits").read_text().split("\n")[:-1]:
                at, kind, wait, replies, failures = line.split()
                if kind.startswith("consumer:"):
                    delivery = int(wait), int(at)
                    first_deliveries[kind] = min(first_deliveries.get(kind, delivery), delivery)
                elif int(at) >= begin and node in callers:
                    yield kind, int(wait), int(replies), int(failures)
        for message, (waited, delivered_at) in first_deliveries.items():
            if delivered_at >= begin and message.split(":")[1] in callers:
                yield "consumer", waited, 1, 0

    def await_calm(self, callers: tuple[str, ...]) -> None:
        def check() -> None:
            recent = list(self.records(now_ms() - 2000, callers))
            require({kind for kind, *_ in recent} == set(KINDS) and
                    max(wait for _, wait, *_ in recent) < 500, "the waits are still long")
        eventually(check, interval=1)

    def measure(self, row: Row) -> None:
        begin, bypasses = now_ms(), self.log().count("is bypassed")
        with row.fault(self):
            time.sleep(row.seconds)
        time.sleep(5)  # the recovery counts too
        self.await_calm(row.callers)
        records = list(self.records(begin, row.callers))
        cells = []
        for i, kind in enumerate(KINDS):
            longest = max(wait for each, wait, *_ in records if each == kind)
            cells.append(f"{longest}{'!' if row.targets and longest > row.targets[i >= 3] else ' '}")
        print_row(row.name, *cells, str(self.log().count("is bypassed") - bypasses))
        require(not any(failures for *_, failures in records), "requests have failed")


def print_row(name: str, *cells: str) -> None:
    print(f"{name:<28}" + "".join(f"{cell:>11}" for cell in cells))


def dropping(directions: list[tuple[str, str]], share: float = 1) -> Fault:
    return lambda _: NETWORK.dropping(directions, share)


def paused(name: str) -> Fault:
    return lambda site: site.paused(name)


NO_FAULT = Row("no fault", lambda _: contextlib.nullcontext(), 5, None, NODES)


def matrix(uses_postgresql: bool) -> None:
    rows = [
        NO_FAULT,
        Row("kill", Site.killed, 0, (10, 100)),
        Row("pause, 2 s", paused("c"), 2, (1000, 1200)),
        Row("pause, 8 s", paused("c"), 8, (1000, 1200)),
        Row("c runs for 40 ms in 800", Site.pausing_repeatedly, 5, (1500, 1500)),
        Row("c is cut off", dropping(both_ways("c", "a", "b")), 8, (1000, 3000), NODES),
        Row("link a-c is cut", dropping(both_ways("a", "c")), 8, (1000, 3000), NODES),
        Row("from a to c only", dropping([("a", "c")]), 8, (1000, 3000), NODES),
        Row("5 % loss at c", dropping(both_ways("c", "a", "b"), 0.05), 20, None, NODES),
        Row("stuck workers", Site.stuck, 8, (3000, 4000)),
        Row("c loses the store", dropping(both_ways("c", "outside")), 20, None) if uses_postgresql
        else Row("frozen store", paused("store"), 3, (2000, 2000), NODES)]
    for row in rows:
        if not OPTIONS.row or OPTIONS.row in row.name:
            with Site(uses_postgresql) as site:  # a long fault moves the singleton for good
                site.start()
                site.measure(row)


def many_keys() -> None:
    with Site(False, "--keys", "300000", "--key-rate", "3000") as site:
        site.start()
        eventually(lambda: require(sum(replies for kind, _, replies, _ in site.records(0, ("a",))
                                       if kind == "keys") >= 300_000, "not all keys are active"),
                   seconds=3 * DEADLINE, interval=2)
        site.measure(NO_FAULT)
        site.measure(Row("pause with 100,000 keys", paused("c"), 3, (1000, 1200)))


def busy_cores() -> None:
    with Site(False) as site:
        site.start()
        site.measure(Row("busy cores", Site.busy_cores, OPTIONS.busy_seconds, None, NODES))


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("scenario", nargs="?", help="file, postgresql, many_keys or busy_cores")
parser.add_argument("--row", help="only the rows whose name contains this")
parser.add_argument("--busy-seconds", type=float, default=600)
OPTIONS = parser.parse_args()
BUILD = OPTIONS.build.resolve()
NETWORK = Network(NODES)
print_row("longest wait in ms", *KINDS, "bypasses")
sys.exit(run_scenarios({"file": lambda: matrix(False), "postgresql": lambda: matrix(True),
                        "many_keys": many_keys, "busy_cores": busy_cores}, OPTIONS.scenario))
