# SPDX-License-Identifier: BSD-3-Clause
"""Upgrades service.cpp from the previous release on each kind of store. Started by run.sh.

All processes stop while every kind of work waits. This build must then finish that work.
"""
import contextlib
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from builds import Build, installed_builds
from cluster import Cluster, Process, eventually, run_scenarios
from ledger import check_owners
from ports import consecutive_ports
from shard_servers import postgresql_servers, store_table
from waiting_work import WaitingWork


class OnServers(Cluster):
    """Its store has no process that Coppice starts, or one for each member of a replicated store."""

    def __init__(self, members: int = 0) -> None:
        super().__init__("")
        self.members = [self.add_process(f"member-{n + 1}") for n in range(members)]

    def configure(self, table: str) -> None:
        with open(self.folder / "cluster.toml", "a", encoding="utf-8") as file:
            file.write(table)

    def start_store(self, coppice: Path) -> None:
        self.command = coppice
        for number, member in enumerate(self.members, 1):
            member.start(coppice, "store", "serve", "--member", str(number))


@contextlib.contextmanager
def on_postgresql(shards: int, work: Path) -> Iterator[Cluster]:
    with OnServers() as cluster, postgresql_servers(work, cluster.folder, 1, ["fsync=off"]) as (server,):
        cluster.configure(store_table([server.create_database() for _ in range(shards)]))
        yield cluster


def on_replicated_store() -> Cluster:
    cluster = OnServers(members=3)
    cluster.configure(f"[store]\nreplicas = 3\nport = {consecutive_ports(6)}\n")
    return cluster


def stop_everything(cluster: Cluster) -> None:
    """Stops all nodes at the same time, and then the processes of the store."""
    nodes = [node.process for node in cluster.nodes]
    for processes in nodes, [each for each in cluster.processes if each.child and each not in nodes]:
        with ThreadPoolExecutor() as pool:
            list(pool.map(Process.stop, processes))


def upgrade(store: contextlib.AbstractContextManager[Cluster], old: Build, new: Build) -> None:
    with store as cluster:
        cluster.start(old.coppice, old.service)
        eventually(lambda: check_owners(cluster))
        work = WaitingWork.begin(cluster)
        stop_everything(cluster)
        stopped_at = time.monotonic()
        cluster.start(new.coppice, new.service)
        eventually(lambda: check_owners(cluster))
        print(f"The start took {time.monotonic() - stopped_at:.1f} s")
        work.finish(cluster)
        stop_everything(cluster)


def main(work: str, scenario: str | None = None) -> int:
    old, new = installed_builds(Path(work))
    run = partial(upgrade, old=old, new=new)
    return run_scenarios({
        "file": lambda: run(Cluster("")),
        "postgresql": lambda: run(on_postgresql(1, Path(work))),
        "shards": lambda: run(on_postgresql(3, Path(work))),
        "replicated": lambda: run(on_replicated_store()),
    }, scenario)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
