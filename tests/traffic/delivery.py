# SPDX-License-Identifier: BSD-3-Clause
"""Large, slow and bursty traffic with default options. Each case has its own node.

Usage: delivery.py BUILD_DIRECTORY
"""
import contextlib
import signal
import socket
import sys
import time
from collections.abc import Callable
from pathlib import Path

from clients import MIB, PROGRAM, UPGRADE, Service, at_once, receives, status_of
from cluster import request, require, run_scenarios, within

Case = Callable[[Service], bool]


def writes(size: int, count: int) -> Case:
    return lambda node: receives(node.connect(node.lines, f"send {size} {count}\n"), size * count)


def last_reply(rate: int, pause: float) -> Case:
    def case(node: Service) -> bool:
        link = node.connect(node.lines, "last 2000000\n")
        time.sleep(pause)
        return receives(link, 2_000_000, rate=rate)
    return case


def batch_before_reading(node: Service) -> bool:
    line = "echo " + "x" * 9_994 + "\n"
    link = node.connect(node.lines, "")
    with contextlib.suppress(OSError):
        link.sendall(line.encode() * 600)
    return receives(link, len(line) * 600)


def download(rate: int, pause: float) -> Case:
    """Slow or paused for longer than the 30 s of release 0.7."""
    def case(node: Service) -> bool:
        link = node.get("/file?size=1000000", is_device=rate > 0)
        is_accepted = status_of(link) == 200
        time.sleep(pause)
        return is_accepted and receives(link, 1_000_000, rate=rate, seconds=33)
    return case


def burst(path: str, headers: str = "") -> Case:
    def case(node: Service) -> bool:
        link = node.get(path, headers)
        is_open = status_of(link) in (101, 200)
        for _ in range(100):
            node.post("/publish/a", count=1, size=20_000)
        return is_open and receives(link, 2_000_000)
    return case


def many_large_replies(node: Service) -> bool:
    """Their sum exceeds the default `max_buffered_bytes`."""
    links = [node.connect(node.lines, "send 2000000\n") for _ in range(180)]
    return all(at_once(lambda link: receives(link, 2_000_000, rate=12_000, seconds=6), links))


def downloads_from_full_node(node: Service) -> bool:
    def fetch(link: socket.socket) -> bool:
        return status_of(link) == 200 and receives(link, 1_000_000, rate=400_000)
    node.fill(0.72)
    return all(at_once(fetch, [node.get("/file?size=1000000") for _ in range(24)]))


def download_across_stop(node: Service) -> bool:
    link, line = node.get("/file?size=1500000"), node.connect(node.lines, "last 1500000\n")
    is_accepted = status_of(link) == 200 and receives(line, 1)
    node.node.stop(signal.SIGTERM)
    return is_accepted and receives(link, 1_500_000) and receives(line, 1_499_999)


def frames_across_stop(node: Service) -> bool:
    link = node.get("/socket/a", UPGRADE)
    is_open = status_of(link) == 101
    for _ in range(100):
        node.post("/publish/a", count=1, size=20_000)
    time.sleep(1)  # a channel's reply does not wait for its streams
    node.node.send(signal.SIGTERM)
    return is_open and receives(link, 2_000_000, rate=500_000)


def readings_before_resets(node: Service) -> bool:
    for _ in range(20):
        link = node.connect(node.lines, "reading\n")
        link.recv(1, socket.MSG_PEEK)  # closing with unread input resets the connection
        link.close()
    return within(30, lambda: request(node.web, "GET", "/records")[1] == '{"records":20}', 0.1)


CASES: dict[str, Case] = {
    "one write of 5 MiB": writes(5 * MIB, 1),
    "one write of 40 MiB": writes(40 * MIB, 1),
    "six writes of 1 MiB": writes(MIB, 6),
    "a last reply at 200 KB/s": last_reply(200_000, 0),
    "a last reply after a pause": last_reply(0, 8),
    "a batch before reading": batch_before_reading,
    "many large replies": many_large_replies,
    "a download at 3 KB/s": download(3_000, 0),
    "a paused download": download(0, 33),
    "a burst of events": burst("/events/a"),
    "a burst of frames": burst("/socket/a", UPGRADE),
    "downloads from a full node": downloads_from_full_node,
    "downloads across a stop": download_across_stop,
    "frames across a stop": frames_across_stop,
    "readings before resets": readings_before_resets,
}


def failures_of(program: Path) -> list[str]:
    def succeeds(name: str) -> bool:
        memory = 256 * MIB if CASES[name] is downloads_from_full_node else 0
        with Service(program, memory=memory) as node:
            return CASES[name](node)
    return [name for name, success in zip(CASES, at_once(succeeds, list(CASES))) if not success]


def check(program: Path) -> None:
    failed = failures_of(program)
    require(not failed, f"these fail: {', '.join(failed)}")


def main(build: str) -> int:
    return run_scenarios({"traffic-delivery": lambda: check(Path(build, PROGRAM))}, None)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
