# SPDX-License-Identifier: BSD-3-Clause
"""Isolated replicas and external programs in real nodes."""
import contextlib
import os
import re
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
SERVICE = "tests/examples/workers/crashing_service"


def post(cluster: Launched, path: str) -> str:
    return "%d %s" % request(cluster.door, "POST", path, "{}")


def processes() -> Iterator[tuple[str, str, str]]:
    """The id, the parent and the process group of each one that is alive."""
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            state, parent, group = stat.read_text().rpartition(")")[2].split()[:3]
            if state != "Z":
                yield stat.parent.name, parent, group


def members_of(groups: list[str]) -> list[str]:
    return [pid for pid, _, group in processes() if group in groups]


def open_files(pid: str | int) -> set[str]:
    """Its sockets and regular files."""
    names = set()
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            names.add(os.readlink(descriptor))
    return {name for name in names if not name.startswith(("pipe:", "anon_inode:", "/dev/", "/proc/"))}


def poison_in_a_cluster() -> None:
    with Launched(BUILD, SERVICE, (2, 2), arguments=["--processes"]) as cluster, ThreadPoolExecutor(4) as clients:
        faults = ["none", "abort"] * 8
        replies = clients.map(lambda n: post(cluster, f"/isolated/key-{n}/{faults[n]}"), range(len(faults)))
        for fault, reply in zip(faults, replies):
            shows(reply, "^20" if fault == "none" else "^500")
        post(cluster, "/isolated-queue/ann/abort")
        eventually(lambda: shows(cluster.coppice("queue", "dead", "risky", "--json"), "SIGABRT", r"crashing.cpp:\d+"))
        shows(cluster.coppice("quarantine"), "Nothing is quarantined")
        shows(cluster.coppice("crashes", "--json"), r'"crashes":\[\]')
        children = "/api/dashboard/nodes/node-0/children?path=/crashing"
        eventually(lambda: shows(request(cluster.admin, "GET", children)[1], r'"pid":\d+,"memory_bytes":[1-9]'))


def killed_node() -> None:
    with Launched(BUILD, SERVICE, (1, 1), arguments=["--processes"]) as cluster:
        shows(post(cluster, "/isolated/ann/abort"), "^500")  # its successor starts with the store open
        shows(post(cluster, "/isolated/ann/none"), "^20")
        groups = re.findall(r"pid (\d+), \d+ MiB", cluster.coppice("tree"))
        require(len(groups) == 2 and len(members_of(groups)) == 3, f"the groups are {groups}")
        node = cluster.pid_of("node-0")
        for pid in members_of(groups):
            require(not open_files(pid) & open_files(node), f"{pid} has inherited one of {open_files(pid)}")
            os.kill(int(pid), signal.SIGSTOP)  # so that it cannot end by itself
        post(cluster, "/keyed/ann/fork")
        forked = {pid for pid, parent, _ in processes() if parent == str(node)} - set(groups)
        os.kill(node, signal.SIGKILL)
        try:
            eventually(lambda: require(not members_of(groups), "a process has outlived its node"))
        finally:
            os.kill(int(forked.pop()), signal.SIGKILL)
        eventually(cluster.check_healthy)


def example_with_replaced_files() -> None:
    with tempfile.TemporaryDirectory() as folder:
        program = shutil.copy(BUILD / "examples/decoder/decoder", folder)
        with Launched(BUILD, program, (1, 1)) as cluster:
            os.remove(program)
            shutil.copy("/bin/false", program)
            (cluster.folder / "cluster.toml").write_text("no longer valid")
            for poison in ["900000000a"] * 4 + ["a"]:
                status, body = request(cluster.door, "GET", f"/decode/{poison}")
                require(status == 500, f"{poison} gives {status} instead of 500: {body}")
                require(cluster.get("/decode/3a2b") == {"text": "aaabb"}, "the reply is wrong")
            eventually(lambda: shows(cluster.log(), r"`handler_limit` of 2000 ms.*rle\.h:\d+"))


sys.exit(run_scenarios({each.__name__: each for each in (
    poison_in_a_cluster, killed_node, example_with_replaced_files)},
    sys.argv[2] if len(sys.argv) > 2 else None))
