# SPDX-License-Identifier: BSD-3-Clause
"""PostgreSQL servers on loopback that fail independently, for the shards of a store."""
import contextlib
import itertools
import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from cluster import DEADLINE, Process, eventually, require
from ports import free_ports


def store_table(urls: Sequence[str]) -> str:
    """The table [store] of a cluster file."""
    if len(urls) == 1:
        return f'[store]\nurl = "{urls[0]}"\n'
    return f"[store]\nshards = {json.dumps(urls)}\n"


class Programs:
    def __init__(self, build: Path, package: str = "postgresql",
                 pattern: str = "usr/lib/postgresql/*/bin/postgres") -> None:
        root = subprocess.check_output(
            [Path(__file__).resolve().parents[2] / "cmake/unpacked.sh", build / "servers",
             f"/{pattern}", package], text=True).strip()
        self.folder = max(Path(root or "/").glob(pattern)).parent
        self.prefix = ["env", f"LD_LIBRARY_PATH={root}/libraries"] if root else []
        if os.getuid() == 0:  # PostgreSQL refuses to run as root
            self.prefix += ["unshare", "--map-user=1000"]

    def command(self, program: str, *arguments: str | Path) -> list[str | Path]:
        return [*self.prefix, self.folder / program, *arguments]

    def run(self, program: str, *arguments: str | Path) -> str:
        ran = subprocess.run(self.command(program, *arguments), text=True, capture_output=True,
                             timeout=DEADLINE, check=False)
        require(ran.returncode == 0, f"{program} has failed: {ran.stdout}{ran.stderr}")
        return ran.stdout.strip()


class Server:
    def __init__(self, programs: Programs, data: Path, settings: Sequence[str]) -> None:
        self.programs = programs
        self.data = data
        self.port = free_ports(1)[0]
        self.process = Process(data.name, data.parent)
        self.process.command = programs.command(
            "postgres", "-D", data, f"--port={self.port}", "--listen_addresses=127.0.0.1",
            "--unix_socket_directories=", *(f"--{setting}" for setting in settings))
        self.numbers = itertools.count()
        self.frozen: list[int] = []

    def url(self, database: str) -> str:
        return f"postgresql://shop@127.0.0.1:{self.port}/{database}"

    def query(self, url: str, statement: str) -> str:
        return self.programs.run("psql", "-XAt", "-c", statement, url)

    def create_database(self) -> str:
        """Returns its URL."""
        name = f"shop_{next(self.numbers)}"
        self.query(self.url("postgres"), f"CREATE DATABASE {name} STRATEGY FILE_COPY")
        return self.url(name)

    def start(self) -> None:
        self.process.start()
        eventually(lambda: self.query(self.url("postgres"), "SELECT"))

    def crash(self) -> None:
        """An immediate shutdown, after which the next start replays the log."""
        self.thaw()
        if self.process.child:
            self.process.child.send_signal(signal.SIGQUIT)
            self.process.child.wait(DEADLINE)

    def freeze(self) -> None:
        """Connections stay open, and get no answer."""
        assert self.process.child
        parent = self.process.child.pid
        self.process.send(signal.SIGSTOP)
        os.waitid(os.P_PID, parent, os.WSTOPPED)  # from now on, it starts and reaps no child
        children = subprocess.check_output(["pgrep", "--parent", str(parent)]).split()
        self.frozen = [*map(int, children), parent]
        for pid in self.frozen:
            os.kill(pid, signal.SIGSTOP)

    def thaw(self) -> None:
        for pid in self.frozen:
            os.kill(pid, signal.SIGCONT)
        self.frozen = []


@contextlib.contextmanager
def postgresql_servers(build: Path, folder: Path, count: int,
                       settings: Sequence[str] = ()) -> Iterator[list[Server]]:
    programs = Programs(build)
    folders = [folder / f"postgresql-{number}" for number in range(count)]
    programs.run("initdb", "-D", folders[0], "-A", "trust", "-U", "shop", "--no-sync")
    for other in folders[1:]:
        shutil.copytree(folders[0], other)
    servers = [Server(programs, data, settings) for data in folders]
    with contextlib.ExitStack() as stack:
        for server in servers:
            stack.callback(server.crash)
            server.start()
        yield servers


@contextlib.contextmanager
def pgbouncer(build: Path, server: Server, roles: Sequence[str],
              settings: str = "") -> Iterator[int]:
    """Pools the transactions of all the server's databases. Yields the port."""
    port = free_ports(1)[0]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "users").write_text("".join(f'"{role}" ""\n' for role in roles))
        (folder / "pgbouncer.ini").write_text(f"""[databases]
* = host=127.0.0.1 port={server.port}
[pgbouncer]
pool_mode = transaction
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = users
{settings}
""")
        programs = Programs(build, "pgbouncer", "usr/sbin/pgbouncer")
        with contextlib.closing(Process("pgbouncer", folder)) as process:
            process.start(*programs.command("pgbouncer", "pgbouncer.ini"))
            url = f"postgresql://{roles[0]}@127.0.0.1:{port}/postgres"
            eventually(lambda: server.query(url, "SELECT"))
            yield port
