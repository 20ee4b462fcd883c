# SPDX-License-Identifier: BSD-3-Clause
"""Clients cannot take a node's memory or its last descriptors.

Usage: limits.py BUILD_DIRECTORY [SCENARIO]
"""
import contextlib
import functools
import resource
import socket
import sys
from collections.abc import Callable
from pathlib import Path

from clients import MIB, PROGRAM, UPGRADE, Service, at_once, receives, status_of
from cluster import eventually, request, require, run_scenarios


def stall_downloads(node: Service) -> None:
    for link in [node.get("/file?size=2000000") for _ in range(300)]:
        status_of(link)


def stall_replies(node: Service) -> None:
    for link in [node.connect(node.lines, "last 1000000 3\n") for _ in range(300)]:
        receives(link, 1)


def stall_subscribers(node: Service) -> None:
    for link in [node.get(*opening) for opening in [("/events/a",), ("/socket/a", UPGRADE)] * 100]:
        status_of(link)
    node.post("/publish/a", count=200, size=20_000)


def stall_uploads(node: Service) -> None:
    head = "POST /records HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n"
    for _ in range(300):
        with contextlib.suppress(OSError):
            node.connect(node.web, head + " " * 900_000)


def stalled(program: Path, stall: Callable[[Service], None]) -> None:
    """The peers ask for several times the node's memory."""
    with Service(program, memory=128 * MIB) as node:
        stall(node)
        eventually(lambda: require(request(node.web, "GET", "/file?size=2000000")[0] == 200,
                                   "a healthy client is refused"))
        peak = node.peak_bytes()
        print(f"a peak of {peak // MIB} of 128 MiB")
        require(peak < node.memory, "the node has exceeded its limit")


def crowded_downloads(program: Path) -> None:
    """More healthy downloads than fit: each is refused or completed, but none is reset."""
    def fetch(link: socket.socket) -> str:
        status = status_of(link)
        if status != 200:
            return str(status)
        return "complete" if receives(link, 2_000_000, rate=1_000_000) else "reset"
    with Service(program, memory=256 * MIB) as node:
        node.fill(0.72)
        outcomes = at_once(fetch, [node.get("/file?size=2000000") for _ in range(40)])
        require("complete" in outcomes and set(outcomes) <= {"complete", "503"}, f"{outcomes}")


def receive_queues(program: Path) -> None:
    """Linux enlarges the buffers during an upload, and the clients fill them afterwards."""
    line = b"skip " + b"x" * 65_530 + b"\n"
    with Service(program, memory=64 * MIB) as node:
        for link in [node.connect(node.lines, "") for _ in range(60)]:
            with contextlib.suppress(TimeoutError, ConnectionError):
                link.sendall(line * 512 + b"rest\n")
                link.settimeout(0.1)
                while True:
                    link.sendall(line)
        rows = [row.split() for row in Path("/proc/net/tcp").read_text().splitlines()]
        queued = sum(int(row[4].split(":")[1], 16) for row in rows
                     if row[1].endswith(f":{node.lines:04X}"))
        print(f"the kernel holds {queued // MIB} MiB")
        require(0 < queued < 48 * MIB, "that exceeds the buffers' share of the memory limit")


def descriptors(program: Path, files: str, served: int) -> None:
    with Service(program, files=files) as node:
        statuses = [status_of(node.get("/file?size=1")) for _ in range(1100)]
        require(statuses[:served] == [200] * served and set(statuses) <= {200, 503},
                f"{statuses.count(200)} clients were served, and {statuses.count(0)} got nothing")
        require(request(node.admin, "GET", "/health/live")[0] == 200, "the node seems dead")
        eventually(lambda: require(status_of(node.get("/file?size=1")) == 200,
                                   "no idle connection is replaced"))


def closed_sockets(program: Path) -> None:
    """Peers that do not read their last reply keep few descriptors, and get it later."""
    with Service(program, files="256:256") as node:
        links: list[socket.socket] = []
        for _ in range(4):
            for _ in range(75):
                links.append(node.connect(node.lines, "last 600000\n"))
                require(receives(links[-1], 1), f"client {len(links)} was refused")
            eventually(lambda: require(node.metric("tcp_connections") == 0, "they keep their places"))
        require(all(receives(link, 599_999) for link in links), "a reply is incomplete")


def main(build: str, scenario: str | None = None) -> int:
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard < 4096:
        print("SKIPPED: this needs `ulimit -Hn` of 4096")
        return 77
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    program = Path(build, PROGRAM)
    stalls = (stall_downloads, stall_replies, stall_subscribers, stall_uploads)
    return run_scenarios({
        **{stall.__name__: functools.partial(stalled, program, stall) for stall in stalls},
        "crowded_downloads": lambda: crowded_downloads(program),
        "receive_queues": lambda: receive_queues(program),
        "closed_sockets": lambda: closed_sockets(program),
        "soft_limit": lambda: descriptors(program, "1024:4096", 1000),
        "hard_limit": lambda: descriptors(program, "1024:1024", 985),
    }, scenario)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
