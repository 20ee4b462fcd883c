# SPDX-License-Identifier: BSD-3-Clause
"""The cluster of command_results.py: two nodes on two PostgreSQL shards or three etcd members."""
import contextlib
import json
import re
import subprocess
from collections.abc import Callable, Iterator
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from cluster import DEADLINE, eventually, request, require
from launched import Launched
from ports import consecutive_ports
from shard_servers import Server, store_table

KEYS = 12
BATTERY = 7
# Commits of lockers wait until the sequence is advanced, which no transaction's snapshot hides.
STALL_COMMITS = """
CREATE SEQUENCE gate;
CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  WHILE NOT (SELECT is_called FROM gate) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER stall AFTER INSERT OR UPDATE ON coppice_records INITIALLY DEFERRED
  FOR EACH ROW WHEN (NEW.key LIKE '%s/lockers/%') EXECUTE FUNCTION stall()"""
STALLED = "FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()"


class Site(Launched):
    """`shards` has the URLs that hold the data, whatever the cluster file says."""

    def __init__(self, build: Path, server: Server, has_replicas: bool) -> None:
        self.server = server
        self.shards = [] if has_replicas else [server.create_database() for _ in range(2)]
        self.member_port = consecutive_ports(8) if has_replicas else 0
        super().__init__(build, "tests/command/lockers/lockers", (2, 2),
                         arguments=["--release", "first"],
                         settings=f"[store]\nreplicas = 3\nport = {self.member_port}"
                         if has_replicas else store_table(self.shards))
        self.file = self.folder / "cluster.toml"
        self.reports = 0  # of each key
        self.rounds = 0  # unlike `reports`, a restore does not reset it

    @cached_property
    def spare(self) -> str:
        """An empty database."""
        return self.server.create_database()

    def edit(self, pattern: str, text: str) -> None:
        edited, count = re.subn(pattern, text, self.file.read_text())
        require(count == 1, f"the cluster file has '{pattern}' {count} times")
        self.file.write_text(edited)

    def name_shards(self, urls: list[str]) -> None:
        self.edit("shards = .*", f"shards = {json.dumps(urls)}")

    def finish(self, command: "subprocess.Popen[str]") -> int:
        output = command.communicate(timeout=DEADLINE)[0]
        if command.returncode != 0:
            print(f"  exit code {command.returncode}: {output.strip()}")
        return command.returncode

    def report(self, key: str, node: int, battery: float = BATTERY) -> Any:
        body = json.dumps({"request": str(self.rounds), "battery": battery})
        replies: list[str] = []

        def send() -> None:
            status, text = request(self.door + node, "POST", f"/lockers/{key}", body)
            require(status == 200, f"{key}: {status} {text}")
            replies.append(text)

        eventually(send)
        return json.loads(replies[0])

    def write(self) -> None:
        """Changes every key. Fails if one of its earlier changes is missing."""
        self.rounds += 1
        self.reports += 1
        for key in range(KEYS):
            found = self.report(str(key), key % 2)["reports"]
            require(found == self.reports, f"key {key} has {found} of {self.reports} reports")

    def records(self) -> list[bytes]:
        """The lockers' values, straight from the databases."""
        values = [bytes.fromhex(value) for url in self.shards for value in self.server.query(
            url, "SELECT encode(value, 'hex') FROM coppice_records "
                 "WHERE key LIKE 'test_s/lockers/%'").split()]
        require(len(values) >= KEYS, f"the shards have only {len(values)} records")
        return sorted(values)

    def copy_tables(self, source: str, target: str, *options: str) -> None:
        dump = self.folder / "dump.sql"
        self.server.programs.run("pg_dump", *options, "-f", dump, source)
        self.server.programs.run("psql", "-X", "-f", dump, target)

    def drop(self, url: str) -> None:
        self.server.query(self.server.url("postgres"),
                          f"DROP DATABASE {url.rpartition('/')[2]} WITH (FORCE)")

    def restore_elsewhere(self) -> list[str]:
        """Returns the former shards, which are intact but outdated."""
        former, self.shards = self.shards, [self.server.create_database() for _ in range(2)]
        self.up.stop()
        self.coppice("store", "backup", "former.db")
        self.name_shards(self.shards)
        self.coppice("store", "restore", "former.db")
        self.start()
        self.write()
        return former

    def move_shard(self) -> list[str]:
        """Returns the former URLs. The shard's old database is left empty."""
        former, self.shards = self.shards, [self.shards[0], self.server.create_database()]
        self.coppice("store", "move", "--shard", "1", "--to", self.shards[1])
        self.name_shards(self.shards)
        self.server.query(former[1], "DROP TABLE coppice_records, coppice_stores")
        self.write()
        return former

    @contextlib.contextmanager
    def stalled_commits(self, url: str) -> Iterator[Callable[[], None]]:
        """Yields a function that waits until a commit is stalled."""
        query = partial(self.server.query, url)
        query(STALL_COMMITS)
        yield lambda: eventually(lambda: require(query(f"SELECT pid {STALLED}"), "no commit waits"))
        query("SELECT nextval('gate')")

    def kill_in_commit(self, url: str, *arguments: str) -> None:
        """Kills a command at its first commit of lockers in that database, which is undone."""
        with self.stalled_commits(url) as await_commit:
            command = self.spawn(*arguments)
            await_commit()
            command.kill()
            self.server.query(url, f"SELECT pg_terminate_backend(pid, 60000) {STALLED}")
