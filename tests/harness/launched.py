# SPDX-License-Identifier: BSD-3-Clause
"""A range of nodes named node-{n}, under a real `coppice up` on loopback."""
import json
import os
import re
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Self

from cluster import DEADLINE, Fixture, eventually, request, require
from ports import consecutive_ports


class Launched(Fixture):
    """Its `with` block begins when the nodes are healthy, and ends with a graceful stop."""

    def __init__(self, build: Path, program: str, nodes: tuple[int, int], *,
                 arguments: Sequence[str] = (), settings: str = "", tls: bool = False) -> None:
        """`nodes` is the range's min and max. `settings` continues the table [cluster]."""
        super().__init__()
        self.command = build / "runtime/coppice"
        self.environment = dict(os.environ, COPPICE_RUNTIME_DIR=str(self.folder / "run"))
        self.up = self.add_process("up")
        peers = consecutive_ports(3 * nodes[1])
        self.admin, self.door = peers + nodes[1], peers + 2 * nodes[1]
        files = 'ca = "tls/ca.crt"\ncertificate = "tls/{node}.crt"\nkey = "tls/{node}.key"'
        (self.folder / "cluster.toml").write_text(f"""
[cluster]
name = "test"
{settings}
[tls]
{files if tls else "insecure = true"}
[[node]]
name = "node-{{n}}"
count = {{ min = {nodes[0]}, max = {nodes[1]} }}
address = "127.0.0.1:{{{peers}+n}}"
http = "127.0.0.1:{{{self.admin}+n}}"
http_tls = {json.dumps(tls)}
program = "{build / program}"
arguments = {json.dumps(["--listen", f"127.0.0.1:{{{self.door}+n}}", *arguments])}
""")
        if tls:
            self.coppice("cert", "init", "tls", "--cluster", "test")
            self.coppice("cert", "issue", "tls", "node")

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException as failure:
            self.__exit__(type(failure))
            raise
        return self

    def start(self) -> None:
        """Starts `up`, and waits for its nodes. A scenario calls this after it has stopped `up`."""
        self.up.start("env", f"COPPICE_RUNTIME_DIR={self.folder / 'run'}", self.command, "up")
        eventually(self.check_healthy)

    def shut_down(self) -> None:
        self.up.stop(signal.SIGTERM)

    def spawn(self, *arguments: str) -> "subprocess.Popen[str]":
        child = subprocess.Popen([self.command, *arguments], cwd=self.folder, env=self.environment,
                                 text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.children.append(child)
        return child

    def coppice(self, *arguments: str, code: int = 0) -> str:
        """Runs a command, which must exit with `code`. Returns all its output."""
        child = self.spawn(*arguments)
        output = child.communicate(timeout=3 * DEADLINE)[0]
        require(child.returncode == code,
                f"coppice {' '.join(arguments)} exited with {child.returncode}:\n{output}")
        return output

    def coppice_json(self, *arguments: str) -> Any:
        """Runs a command with `--json`, which must succeed. Only its standard output is JSON."""
        done = subprocess.run([self.command, *arguments, "--json"], cwd=self.folder, text=True,
                              env=self.environment, capture_output=True, timeout=3 * DEADLINE,
                              check=False)
        require(done.returncode == 0, f"coppice {' '.join(arguments)} has failed: {done}")
        return json.loads(done.stdout)

    def check_healthy(self) -> None:
        status = self.coppice("status")
        require(not re.search("suspect|unreachable|unknown|left(?! out)", status), status)

    def log(self) -> str:
        return (self.folder / "up.log").read_text(errors="replace")

    def pid_of(self, node: str) -> int:
        lines = next((self.folder / "run").glob("*.pids")).read_text().splitlines()
        pids = [int(line.split()[1]) for line in lines if line.split()[0] == node]
        require(pids, f"{node} is not running")
        return pids[0]

    def urls(self, nodes: Sequence[int], *paths: str) -> list[str]:
        return [f"http://127.0.0.1:{self.door + n}{path}" for n in nodes for path in paths]

    def get(self, path: str, node: int = 0) -> Any:
        status, text = request(self.door + node, "GET", path)
        require(status == 200, f"GET {path}: {status} {text}")
        return json.loads(text)


def load_outcomes(load: "subprocess.Popen[str]") -> dict[str, int]:
    """Waits for a `coppice load --json`. Requests that were never sent are left out."""
    summary = json.loads(load.communicate(timeout=DEADLINE)[0].splitlines()[-1])
    return {name: row["count"] for name, row in summary["outcomes"].items() if name != "cancelled"}
