# SPDX-License-Identifier: BSD-3-Clause
"""Four shards against one store, on three nodes with 1,024 callers.

The shards are databases of one PostgreSQL server, so both sides have the same processors and disk.
The `limited` rows give each database a link of its own with a fixed capacity. A sample ends when
every accepted operation is committed at its receiver.
"""
import argparse
import contextlib
import statistics
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import DEADLINE, Cluster, eventually, require, run_scenarios
from shard_link import Link
from shard_servers import Server, postgresql_servers, store_table

CALLERS = (342, 341, 341)  # by node
SHARDS = 4
LIMITED_TARGETS = {"increments": 3.4, "queued": 3.0, "transfers": 2.5}
UNLIMITED_TARGET = 0.7


@dataclass(frozen=True)
class Sample:
    operations: int
    seconds: float
    sent: int  # bytes
    received: int


class Deployment:
    def __init__(self, stack: contextlib.ExitStack, service: Path, server: Server, shards: int,
                 limit: int | None) -> None:
        urls = [server.create_database() for _ in range(shards)]
        self.links = [Link(server.port) for _ in urls] if limit else []
        for number, link in enumerate(self.links):
            urls[number] = urls[number].replace(f":{server.port}/", f":{link.port}/")
        cluster = stack.enter_context(Cluster(store_table(urls)))
        self.nodes = cluster.nodes
        for seed, node in enumerate(self.nodes, 1):
            cluster.start_node(node, service, "--seed", str(seed))
        eventually(cluster.check_ready)
        # A new store is scanned once for its catalog, which would otherwise overlap the samples.
        stamp = "SELECT 1 FROM coppice_records WHERE position('/k/%epoch/catalog' IN key) > 0"
        eventually(lambda: require(server.query(urls[-1], stamp) == "1", "the catalog is scanned"))
        self.nodes[0].call("POST", "/activate?callers=256&ms=0")
        self.await_applied()
        for work in ("queued", "transfers"):  # activates the partitions
            self.sample(work, 0.1)
        for link in self.links:
            link.bytes_per_second = limit

    def await_applied(self) -> int:
        """Returns the number of all operations so far."""
        end = time.monotonic() + DEADLINE
        while True:
            counts = [map(int, node.call("GET", "/").split()) for node in self.nodes]
            running, accepted, applied = map(sum, zip(*counts))
            if running == 0 and applied == accepted:
                return applied
            require(time.monotonic() < end, f"{applied} of {accepted} operations are applied")
            time.sleep(0.04)

    def carried(self, direction: str) -> int:
        return sum(link.carried[direction] for link in self.links)

    def check_drained(self) -> None:
        for queue in self.nodes[0].admin("/api/queues")["queues"]:
            require(queue["waiting"] + queue["in_hand"] == 0, f"a queue is not empty: {queue}")

    def sample(self, work: str, seconds: float) -> Sample:
        before = self.await_applied()
        begin, sent, received = time.monotonic(), self.carried("sent"), self.carried("received")
        for node, callers in zip(self.nodes, CALLERS):
            node.call("POST", f"/{work}?callers={callers}&ms={seconds * 1000:.0f}")
        time.sleep(seconds)
        sample = Sample(self.await_applied() - before, time.monotonic() - begin,
                        self.carried("sent") - sent, self.carried("received") - received)
        eventually(self.check_drained)
        return sample


def link_use(samples: list[Sample], capacity: int) -> str:
    operations, seconds = sum(s.operations for s in samples), sum(s.seconds for s in samples)
    sent, received = sum(s.sent for s in samples), sum(s.received for s in samples)
    busy = (sent + received) / seconds / capacity
    return (f"{sent / operations:.0f} + {received / operations:.0f} bytes, {busy:.0%} busy"
            f"{' (NOT THE BOTTLENECK)' if busy < 0.9 else ''}")


def compare(options: argparse.Namespace, limit: int | None) -> None:
    seconds = options.seconds or (4 if limit else 2)
    build = options.build.resolve()
    with contextlib.ExitStack() as stack:
        # /tmp may not be a disk.
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="shards-", dir=build))
        server, = stack.enter_context(postgresql_servers(build, Path(folder), 1))
        sides = [Deployment(stack, build / "bench/bench_shard_service", server, shards, limit)
                 for shards in (1, SHARDS)]
        print(f"{limit:,} bytes/s for each shard" if limit else "No limit")
        for work in options.rows:
            one, four = map(list, zip(*([side.sample(work, seconds) for side in sides]
                                        for _ in range(options.rounds))))
            base, rate = (statistics.median(s.operations / s.seconds for s in samples)
                          for samples in (one, four))
            target = LIMITED_TARGETS[work] if limit else UNLIMITED_TARGET
            print(f"{work:<11}{base:7.0f}/s one store {rate:7.0f}/s four shards  "
                  f"ratio {rate / base:.2f}  target {target:.2f}"
                  f"{'  BELOW TARGET' if rate / base < target else ''}")
            if limit:
                print(f"  sent + received per operation: one store {link_use(one, limit)}; "
                      f"four shards {link_use(four, SHARDS * limit)}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build directory with bench_shard_service")
    parser.add_argument("--only", choices=("limited", "unlimited"))
    parser.add_argument("--rows", nargs="+", choices=LIMITED_TARGETS, default=LIMITED_TARGETS)
    parser.add_argument("--limit", type=int, default=250_000, help="bytes/s for each shard")
    parser.add_argument("--seconds", type=float, help="how long the callers of a sample run")
    parser.add_argument("--rounds", type=int, default=3, help="each figure is their median")
    options = parser.parse_args()
    if any(n is not None and n <= 0 for n in (options.limit, options.seconds, options.rounds)):
        parser.error("--limit, --seconds and --rounds must be positive")
    return run_scenarios({"limited": lambda: compare(options, options.limit),
                          "unlimited": lambda: compare(options, None)}, options.only)


if __name__ == "__main__":
    sys.exit(main())
