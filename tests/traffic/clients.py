# SPDX-License-Identifier: BSD-3-Clause
"""One node of service.cpp, and clients that control their pace."""
import contextlib
import json
import re
import socket
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Self, TypeVar

from cluster import DEADLINE, Fixture, eventually, request, require
from ports import free_ports

MIB = 1 << 20
PROGRAM = "tests/traffic/traffic_service"
UPGRADE = ("Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
           "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n")
Item = TypeVar("Item")
Outcome = TypeVar("Outcome")


class Service(Fixture):
    """Its `with` block begins when the node is ready."""

    def __init__(self, program: Path, *arguments: str, memory: int = 0, files: str = "") -> None:
        """`memory` is the configured limit, if any. `files` is the limit on descriptors, as SOFT:HARD."""
        super().__init__()
        peers, self.admin, self.web, self.lines = free_ports(4)
        self.memory = memory
        self.sockets: list[socket.socket] = []
        limits = f"[limits]\nmemory_bytes = {memory}\n" if memory else ""
        (self.folder / "cluster.toml").write_text(
            f'[cluster]\nname = "test"\n[tls]\ninsecure = true\n{limits}'
            f'[[node]]\nname = "only"\naddress = "127.0.0.1:{peers}"\n'
            f'http = "127.0.0.1:{self.admin}"\n')
        self.node = self.add_process("node")
        self.node.command = [
            *(["prlimit", f"--nofile={files}"] if files else []), program.resolve(), *arguments,
            "--config", "cluster.toml", "--node", "only",
            "--listen", f"127.0.0.1:{self.web}", "--lines", f"127.0.0.1:{self.lines}"]

    def __enter__(self) -> Self:
        self.node.start()
        try:
            eventually(lambda: require(request(self.admin, "GET", "/health/ready")[0] == 200,
                                       "the node is not ready"))
        except BaseException as failure:
            self.__exit__(type(failure))
            raise
        return self

    def __exit__(self, failed: object, *rest: object) -> None:
        for link in self.sockets:
            link.close()
        super().__exit__(failed, *rest)

    def connect(self, port: int, text: str, *, is_device: bool = False) -> socket.socket:
        """A device has a small receive buffer, and the segments of an ordinary network."""
        link = socket.socket()
        self.sockets.append(link)
        if is_device:
            link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        link.settimeout(DEADLINE)
        link.connect(("127.0.0.1", port))
        link.sendall(text.encode())
        return link

    def get(self, path: str, headers: str = "", *, is_device: bool = False) -> socket.socket:
        return self.connect(self.web, f"GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n",
                            is_device=is_device)

    def post(self, path: str, **fields: int) -> None:
        status, text = request(self.web, "POST", path, json.dumps(fields))
        require(200 <= status < 300, f"POST {path}: {status} {text}")

    def metric(self, name: str) -> float:
        text = request(self.admin, "GET", "/metrics")[1]
        return sum(map(float, re.findall(rf"^coppice_{name}\b.* (\S+)$", text, re.M)))

    def peak_bytes(self) -> int:
        """Without the program's code, which the limit does not count."""
        assert self.node.child
        status = Path(f"/proc/{self.node.child.pid}/status").read_text()
        kib = {name: int(value) for name, value in re.findall(r"(\w+):\s+(\d+) kB", status)}
        return (kib["VmHWM"] - kib["RssFile"]) * 1024

    def fill(self, share: float) -> None:
        eventually(lambda: require(self.metric("memory_used_bytes") > 0, "no reading yet"))
        self.post("/ballast", bytes=int(share * self.memory - self.metric("memory_used_bytes")))
        eventually(lambda: require(self.metric("memory_pressure") > 0, "the node is not full"))


def status_of(link: socket.socket) -> int:
    """Reads a response's head. 0: the connection has ended before that."""
    head = b""
    with contextlib.suppress(OSError):
        while not head.endswith(b"\r\n\r\n") and (byte := link.recv(1)):
            head += byte
    return int(head[9:12]) if head.endswith(b"\r\n\r\n") else 0


def receives(link: socket.socket, size: int, *, rate: int = 0, seconds: float = DEADLINE) -> bool:
    """Whether `size` bytes arrive. With a `rate` in bytes a second, the first `seconds` are slow."""
    count, begin = 0, time.monotonic()
    with contextlib.suppress(OSError):
        while count < size:
            is_slow = rate > 0 and time.monotonic() < begin + seconds
            part = link.recv(min(size - count, rate // 10 if is_slow else MIB))
            if not part:
                break
            count += len(part)
            if is_slow:
                time.sleep(max(0, begin + count / rate - time.monotonic()))
    return count == size


def at_once(work: Callable[[Item], Outcome], items: Sequence[Item]) -> list[Outcome]:
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))
