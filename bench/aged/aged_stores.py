# SPDX-License-Identifier: BSD-3-Clause
"""A prepared store and its working copies, which SQL fills while no node runs."""
import contextlib
import os
import shutil
import signal
import sqlite3
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from shard_servers import Programs, Server, store_table

ACTORS = 1_000  # `counter_count` in service.cpp
DAY = 86_400


@dataclass(frozen=True)
class Keys:
    """Random idempotency keys whose rows have the values of a real key's."""
    count: int
    first_ms: int  # the expiries are spread evenly from here
    span_ms: int
    reply: bytes
    marker: bytes


class FileStore:
    name = "file"
    nodes = 1

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def path(self, database: str) -> Path:
        return self.folder / f"{database}.db"

    def settings(self, database: str) -> str:
        return f'[store]\nfile = "{self.path(database)}"\n'

    def drop(self, database: str) -> None:
        for path in self.folder.glob(f"{database}.db*"):
            path.unlink()

    def create(self, database: str, source: str | None = None) -> None:
        self.drop(database)
        if source:
            shutil.copyfile(self.path(source), self.path(database))

    @contextlib.contextmanager
    def transaction(self, database: str) -> Iterator[sqlite3.Connection]:
        with contextlib.closing(sqlite3.connect(self.path(database))) as db, db:
            db.executescript("PRAGMA journal_mode = OFF; PRAGMA cache_size = -1000000")
            yield db

    def add_keys(self, database: str, keys: Keys) -> None:
        def rows(version: int) -> Iterator[tuple[bytes, int, bytes]]:
            for n in range(keys.count):
                path = f"/counters/c{n % ACTORS:07}/{uuid.uuid4()}/"
                expiry = f"{keys.first_ms + n * keys.span_ms // keys.count:012x}"
                yield f"i{path}{expiry}".encode(), version, keys.reply
                yield f"x/{expiry}{path}".encode(), version, keys.marker

        with self.transaction(database) as db:
            version, = db.execute("SELECT version FROM store").fetchone()
            db.executemany("INSERT INTO records VALUES (?, ?, ?)", rows(version))

    def add_tombstones(self, database: str, count: int, expiry: float) -> None:
        version = int((expiry - DAY) * 1e6)
        rows = [(f"s/devices/t{n:07}".encode(), version, b"\3" + bytes(30)) for n in range(count)]
        rows.append((b"store/tombstones", version, f"{version + 1} 0 0".encode()))
        with self.transaction(database) as db:
            db.executemany("REPLACE INTO records VALUES (?, ?, ?)", rows)

    def flush(self, database: str) -> None:
        with contextlib.suppress(FileNotFoundError), open(self.path(database), "rb") as file:
            os.fsync(file)

    def stored_bytes(self, database: str) -> int:
        """Includes indexes and the gaps in pages."""
        with self.transaction(database) as db:
            return int(db.execute("SELECT (page_count - freelist_count) * page_size FROM "
                                  "pragma_page_count, pragma_freelist_count, pragma_page_size")
                       .fetchone()[0])


class PostgresqlStore:
    name = "postgresql"
    nodes = 3

    def __init__(self, folder: Path, build: Path, stack: contextlib.ExitStack,
                 *settings: str) -> None:
        self.folder = folder
        programs, data = Programs(build), folder / "postgresql"
        if not data.exists():
            programs.run("initdb", "-D", data, "-A", "trust", "-U", "shop", "--locale=C")
        self.server = Server(programs, data, settings)
        stack.callback(self.server.crash)
        self.server.start()
        stack.callback(self.server.process.stop, signal.SIGINT)  # a crash would reset statistics

    def query(self, database: str, statement: str) -> str:
        return self.server.query(self.server.url(database), statement)

    def settings(self, database: str) -> str:
        return store_table([self.server.url(database)])

    def drop(self, database: str) -> None:
        self.query("postgres", f"DROP DATABASE IF EXISTS {database} (FORCE)")

    def create(self, database: str, source: str | None = None) -> None:
        self.drop(database)
        self.query("postgres", f"CREATE DATABASE {database} TEMPLATE {source or 'template1'} "
                               "STRATEGY FILE_COPY")

    def add_keys(self, database: str, keys: Keys) -> None:
        step = 250_000  # a statement has a deadline
        for first in range(0, keys.count, step):
            self.query(database, f"""
              INSERT INTO coppice_records
              SELECT convert_to('test/' || key, 'UTF8'), 1, decode(value, 'hex') FROM (
                SELECT format('/counters/c%s/%s/', to_char(n % {ACTORS}, 'FM0000000'),
                              gen_random_uuid()) AS path,
                  lpad(to_hex({keys.first_ms} + n * {keys.span_ms} / {keys.count}), 12, '0') AS at
                FROM generate_series({first}::int8, {min(first + step, keys.count) - 1}) n) k,
              LATERAL (VALUES ('i' || path || at, '{keys.reply.hex()}'),
                              ('x/' || at || path, '{keys.marker.hex()}')) r (key, value)""")
        self.query(database, "VACUUM ANALYZE coppice_records")

    def flush(self, database: str) -> None:
        self.query(database, "CHECKPOINT")

    def stored_bytes(self, database: str) -> int:
        """Includes indexes and the gaps in pages."""
        return int(self.query(database, "SELECT pg_total_relation_size('coppice_records')"))


Store = FileStore | PostgresqlStore
