# SPDX-License-Identifier: BSD-3-Clause
"""The running service, and the loads on it. All requests enter at the first node."""
import contextlib
import itertools
import json
import resource
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

from aged_stores import ACTORS, Store
from cluster import DEADLINE, Cluster, eventually, require

CONNECTIONS = 64
BATCH = 10_000  # operations for one HTTP request, which has a deadline


@dataclass(frozen=True)
class Throughput:
    rates: list[float]  # of each second

    @property
    def median(self) -> float:
        return statistics.median(self.rates)

    @property
    def mean(self) -> float:
        return statistics.mean(self.rates)

    def __str__(self) -> str:
        return (f"median {self.median:,.0f}/s, mean {self.mean:,.0f}/s, "
                f"worst second {min(self.rates):,.0f}/s, of {len(self.rates)} s")


@dataclass(frozen=True)
class Latency:
    p50: float  # milliseconds
    p99: float
    median_p99: float  # of one second
    worst_p99: float
    failed: int
    seconds: float

    def __str__(self) -> str:
        return (f"p50 {self.p50:.1f} ms, p99 {self.p99:.1f} ms, in the median second "
                f"{self.median_p99:.1f} ms, in the worst {self.worst_p99:.1f} ms, "
                f"of {self.seconds:.1f} s"
                + (f"; {self.failed:,} REQUESTS FAILED" if self.failed else ""))


@contextlib.contextmanager
def running(*command: str | Path) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as child:
        try:
            yield child
        finally:
            child.kill()


class Deployment:
    def __init__(self, cluster: Cluster, command: Path) -> None:
        self.nodes = cluster.nodes
        self.entry = cluster.nodes[0]
        self.command = command
        self.url = f"http://127.0.0.1:{self.entry.service_port}"
        self.batches = itertools.count()
        self.initial_sum = self.each("look", "c")  # also activates the counters

    def each(self, work: str, prefix: str, count: int = ACTORS, actors: int = ACTORS) -> int:
        query = urlencode({"work": work, "prefix": prefix, "count": count, "actors": actors})
        return int(self.entry.call("POST", f"/each?{query}"))

    def create_actors(self, work: str, count: int) -> None:
        for first in range(0, count, BATCH):
            self.each(work, f"{next(self.batches):02}", min(BATCH, count - first), BATCH)

    def read(self, path: str, begin: str, end: str) -> list[str]:
        return self.entry.call("GET", f"{path}?{urlencode({'from': begin, 'to': end})}").split()

    def first_row(self, begin: str, end: str) -> list[bytes]:
        """Its key and value, or nothing."""
        return list(map(bytes.fromhex, self.read("/first", begin, end)))

    def size(self, begin: str, end: str) -> tuple[int, int]:
        """Rows and bytes."""
        rows, size = map(int, self.read("/size", begin, end))
        return rows, size

    def increments(self) -> int:
        return int(self.entry.call("GET", "/").split()[0])

    def check_sum(self) -> None:
        succeeded, failed = map(int, self.entry.call("GET", "/").split())
        added = self.each("look", "c") - self.initial_sum
        require(succeeded <= added <= succeeded + failed,
                f"the counters rose by {added}: {succeeded} increments succeeded, {failed} failed")

    def memory(self) -> list[int]:
        """The resident bytes of each node."""
        return [int(Path(f"/proc/{node.process.child.pid}/statm").read_text().split()[1])
                * resource.getpagesize() for node in self.nodes if node.process.child]

    def saturate(self, seconds: int, path: str = "/keyed",
                 until: Callable[[], bool] = lambda: False) -> Throughput:
        """A closed loop. It counts successes, and omits a last second in which `until` held."""
        rates: list[float] = []
        with running("wrk", "-t1", f"-c{CONNECTIONS}", "-d1h", self.url + path) as wrk:
            time.sleep(0.1)
            count, since = self.increments(), time.monotonic()
            for _ in range(seconds):
                time.sleep(max(0, since + 1 - time.monotonic()))
                new_count, now = self.increments(), time.monotonic()
                if until() and rates:
                    break
                rates.append((new_count - count) / (now - since))
                count, since = new_count, now
            require(wrk.poll() is None and any(rates), "wrk has exited, or no request succeeded")
        return Throughput(rates)

    def offer(self, rate: int, seconds: int, until: Callable[[], bool] = lambda: False) -> Latency:
        """An open loop of keyed requests. It calls `until` four times a second."""
        with running(self.command, "load", self.url + "/keyed", "--json", "--rate", str(rate),
                     "--for", f"{seconds}s") as load:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                time.sleep(0.25)
                if until():
                    load.send_signal(signal.SIGINT)
                    break
            output, errors = load.communicate(timeout=DEADLINE)
        lines = list(map(json.loads, output.splitlines()))
        require(lines and "200" in lines[-1]["outcomes"], f"coppice load failed: {output}{errors}")
        total = lines[-1]
        failed = sum(outcome["count"] for name, outcome in total["outcomes"].items()
                     if name not in ("200", "cancelled"))
        each = [line["p99_ms"] for line in lines[:-1] if line["count"]] or [total["p99_ms"]]
        return Latency(total["p50_ms"], total["p99_ms"], statistics.median(each), max(each),
                       failed, total["seconds"])


@contextlib.contextmanager
def deployed(store: Store, database: str, command: Path, service: Path,
             *arguments: str) -> Iterator[Deployment]:
    """Verifies the counters at the end."""
    store.flush(database)
    with Cluster(store.settings(database), [()] * store.nodes) as cluster:
        del cluster.nodes[store.nodes:]
        for node in cluster.nodes:
            cluster.start_node(node, service, *arguments)
        eventually(cluster.check_ready)
        deployment = Deployment(cluster, command)
        yield deployment
        eventually(deployment.check_sum)  # the last requests may still be in flight
        for node in cluster.nodes:
            node.process.stop()  # folds a file's log into its table
