# SPDX-License-Identifier: BSD-3-Clause
"""Real etcd, PostgreSQL or RabbitMQ servers on loopback, and a proxy that records their output."""
import contextlib
import select
import socket
import socketserver
import subprocess
import threading
from pathlib import Path

from cluster import DEADLINE, require

SCRIPT = Path(__file__).resolve().parents[1] / "examples/transfers/servers.sh"


class Servers:
    def __init__(self, build: Path, kind: str, folder: Path) -> None:
        folder.mkdir()
        with open(folder / "servers.log", "ab") as log:
            self.script = subprocess.Popen(
                [SCRIPT, build, kind], cwd=folder,
                text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def read_line(self) -> str:
        """The first line is the servers' URL."""
        assert self.script.stdout
        line = self.script.stdout.readline().strip()
        require(line, "the servers did not start; see servers/servers.log")
        return line

    def kill_and_restart_one(self) -> None:
        print(file=self.script.stdin, flush=True)
        self.read_line()

    def close(self) -> None:
        self.script.terminate()
        self.script.wait(DEADLINE)


class RecordingProxy(socketserver.ThreadingTCPServer):
    """Forwards connections to a loopback port, and keeps what the server sends on each."""

    daemon_threads = True

    def __init__(self, target_port: int) -> None:
        super().__init__(("127.0.0.1", 0), ProxyHandler)
        self.port = self.server_address[1]
        self.target_port = target_port
        self.recordings: list[bytearray] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class ProxyHandler(socketserver.BaseRequestHandler):
    server: RecordingProxy

    def handle(self) -> None:
        recording = bytearray()
        self.server.recordings.append(recording)
        target = ("127.0.0.1", self.server.target_port)
        with contextlib.suppress(OSError), socket.create_connection(target) as upstream:
            other_end = {self.request: upstream, upstream: self.request}
            for end in other_end:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                for source in select.select(list(other_end), [], [])[0]:
                    data = source.recv(65536)
                    if not data:
                        return
                    if source is upstream:
                        recording += data
                    other_end[source].sendall(data)
