# SPDX-License-Identifier: BSD-3-Clause
"""Runs `store restore` and `store move` with a cluster file that omits the running nodes."""
import argparse
import contextlib
import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path

from cluster import eventually, load, require, run_scenarios, shows
from command_site import Site
from ports import free_ports
from shard_servers import Server, pgbouncer, postgresql_servers, store_table

# The manual's privileges, which do not show what the backends of other roles do.
OPERATOR_RIGHTS = """
GRANT SELECT, INSERT, UPDATE, DELETE ON coppice_records TO operator;
GRANT SELECT, INSERT, UPDATE ON coppice_stores TO operator"""


class Production(Site):
    """Its nodes reach the server at `port`. A single node writes nothing while it is idle."""

    def __init__(self, build: Path, server: Server, port: int, shards: int) -> None:
        super().__init__(build, server, has_replicas=False)
        self.shards = self.shards[:shards]
        self.urls = [url.replace(f":{server.port}/", f":{port}/") for url in self.shards]
        self.name_shards(self.urls)
        self.edit("min = 2, max = 2", "min = 1, max = 1")

    def write(self) -> None:
        """Changes keys on all shards. Fails if one of their earlier changes is missing."""
        self.rounds += 1
        self.reports += 1
        found = {self.report(str(key), 0)["reports"] for key in range(12)}
        require(found == {self.reports}, f"the keys have {found} of {self.reports} reports")

    def as_operator(self, url: str) -> str:
        self.server.query(url, OPERATOR_RIGHTS)
        return url.replace("//shop@", "//operator@")

    def from_staging(self, urls: Sequence[str], *arguments: str, code: int = 0,
                     name: str = "test") -> str:
        (self.folder / "staging.toml").write_text(f"""[cluster]
name = "{name}"
{store_table(urls)}
[tls]
insecure = true
[[node]]
name = "staging"
address = "127.0.0.1:{free_ports(1)[0]}"
""")
        return self.coppice("store", *arguments, "--config", "staging.toml", code=code)

    def refused(self, urls: Sequence[str], *flags: str) -> str:
        return self.from_staging(urls, "restore", "copy.db", *flags, code=2)

    def restored(self, urls: Sequence[str], *flags: str, name: str = "test") -> str:
        return self.from_staging(urls, "restore", "copy.db", *flags, name=name)

    def start_from_backup(self) -> None:
        self.reports = 1
        self.start()
        self.write()


@contextlib.contextmanager
def production(build: Path, server: Server, shards: int = 1,
               pooler: str | None = None) -> Iterator[Production]:
    """A running cluster that is ahead of its backup. `pooler` has settings for a PgBouncer."""
    route = (contextlib.nullcontext(server.port) if pooler is None
             else pgbouncer(build, server, ["shop", "operator"], pooler))
    with route as port, Production(build, server, port, shards) as site:
        site.write()
        site.coppice("store", "backup", "copy.db")
        site.write()
        yield site


def forgotten_shard(build: Path, server: Server) -> None:
    """The node is idle, has another role, and is behind a pooler."""
    with production(build, server, shards=2, pooler="") as site:
        urls = [site.spare, site.as_operator(site.urls[1])]
        shows(site.refused(urls, "--yes"), "is in use", urls[1].rpartition("@")[2], "role shop")
        require(not server.query(site.spare, "SELECT to_regclass('coppice_stores')"),
                "the refused restore has created tables")
        site.write()
        site.up.stop()
        site.restored(site.urls)  # the pooler still has the node's backends
        site.start_from_backup()


def idle_and_busy_nodes(build: Path, server: Server) -> None:
    with production(build, server) as site:
        urls = [site.as_operator(site.urls[0])]
        shows(site.refused(urls), "is sending requests")
        with load([site.write], 0):
            shows(site.refused(urls, "--yes"), "is in use")
        site.coppice("stop", "node-0")
        site.restored(urls)
        eventually(lambda: require(site.up.child and site.up.child.poll() is not None, "up runs"))
        site.start_from_backup()


def other_stores(build: Path, server: Server) -> None:
    """Only the second restore of each pair has a store to replace."""
    for pooler in None, "":
        with production(build, server, pooler=pooler) as site:
            for _ in range(2):
                site.restored(site.urls, name="staging")
            site.write()
    with production(build, server) as site:
        server.query(site.urls[0], "CREATE SCHEMA other")
        for _ in range(2):
            site.restored([site.spare, site.urls[0] + "?options=-csearch_path%3Dother"])
        site.write()


def lost_home(build: Path, server: Server) -> None:
    with production(build, server, shards=2) as site:
        node = site.pid_of("node-0")
        os.kill(node, signal.SIGSTOP)  # it must not shut down cleanly
        site.up.stop(signal.SIGKILL)
        with contextlib.suppress(ProcessLookupError):
            os.kill(node, signal.SIGKILL)
        site.drop(site.shards[0])
        site.name_shards([site.spare, site.shards[1]])
        site.coppice("store", "restore", "copy.db")
        site.start_from_backup()


def paused_node(build: Path, server: Server) -> None:
    """To the server, a machine that has lost power looks the same."""
    with production(build, server) as site:
        urls, node = [site.as_operator(site.urls[0])], site.pid_of("node-0")
        site.up.send(signal.SIGSTOP)  # it would replace the node
        os.kill(node, signal.SIGSTOP)
        try:
            before = site.records()
            shows(site.refused(urls), "role shop.*paused or dead", "--yes")
            require(site.records() == before, "the refused restore has changed records")
            shows(site.restored(urls, "--yes"), "warning", "paused or dead")
        finally:
            site.up.stop(signal.SIGKILL)
            with contextlib.suppress(ProcessLookupError):
                os.kill(node, signal.SIGKILL)
        site.start_from_backup()


def exhausted_pool(build: Path, server: Server) -> None:
    """The check itself keeps the node away from the server."""
    with production(build, server, pooler="default_pool_size = 1") as site:
        shows(site.refused(site.urls), "pool_size", "--yes")
        site.write()


def stalled_commit(build: Path, server: Server) -> None:
    with production(build, server, pooler="") as site:
        with contextlib.ExitStack() as writer, site.stalled_commits(site.shards[0]) as await_commit:
            writer.enter_context(load([site.write], 0))
            await_commit()
            shows(site.refused(site.urls, "--yes"), "has a transaction open")
        site.write()


def cancelled_move(build: Path, server: Server) -> None:
    """The home has lost the last step of a move, which the node has followed."""
    with production(build, server, shards=2) as site:
        home, the_list = partial(server.query, site.shards[0]), "key = 'test/store/shards'"
        site.copy_tables(site.shards[1], site.spare, "--schema-only")
        with site.stalled_commits(site.spare) as await_commit:
            move = site.spawn("store", "move", "--shard", "1", "--to", site.spare)
            await_commit()
            unfinished = home(f"SELECT value FROM coppice_records WHERE {the_list}")
        require(site.finish(move) == 0, "the move has failed")
        home(f"UPDATE coppice_records SET value = '{unfinished}' WHERE {the_list}")
        cancel = partial(site.from_staging, site.urls, "move", "--shard", "1", "--cancel", "--yes")
        shows(cancel(code=2), "the target is in use")
        site.write()
        site.up.stop()
        shows(cancel(), "the move is cancelled")
        site.start()


CASES: list[Callable[[Path, Server], None]] = [
    forgotten_shard, idle_and_busy_nodes, other_stores, lost_home, paused_node, exhausted_pool,
    stalled_commit, cancelled_move]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="it needs the targets coppice_command and lockers")
    parser.add_argument("--match", default="", metavar="PATTERN", help="selects cases by name")
    options = parser.parse_args()
    build = options.build.resolve()
    cases = [case for case in CASES if re.search(options.match, case.__name__)]
    if not cases:
        parser.error("--match selects no case")
    with (tempfile.TemporaryDirectory() as folder,
          postgresql_servers(build, Path(folder), 1, ["fsync=off"]) as (server,)):
        server.query(server.url("postgres"), "CREATE ROLE operator LOGIN")
        return run_scenarios({case.__name__: partial(case, build, server) for case in cases}, None)


if __name__ == "__main__":
    sys.exit(main())
