# SPDX-License-Identifier: BSD-3-Clause
"""A proxy on loopback that limits the bytes per second between all nodes and one shard."""
import contextlib
import math
import socket
import socketserver
import threading
import time

CHUNK_BYTES = 8192
# Seconds of unused capacity that may be used later, which makes up for sleeping too long.
BURST = 0.01


class Link(socketserver.ThreadingTCPServer):
    """All connections, in both directions, share `bytes_per_second`."""

    daemon_threads = True

    def __init__(self, server_port: int) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.port = self.server_address[1]
        self.server_port = server_port
        self.bytes_per_second = math.inf
        self.carried = {"sent": 0, "received": 0}  # by the nodes
        self.free_at = 0.0
        self.mutex = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def forward(self, source: socket.socket, target: socket.socket, direction: str) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(CHUNK_BYTES):
                with self.mutex:
                    now = time.monotonic()
                    self.carried[direction] += len(data)
                    begin = max(self.free_at, now - BURST)
                    self.free_at = begin + len(data) / self.bytes_per_second
                    delay = self.free_at - now
                if delay > 0:
                    time.sleep(delay)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


class Connection(socketserver.BaseRequestHandler):
    server: Link

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", self.server.server_port)) as shard:
            replies = threading.Thread(target=self.server.forward, daemon=True,
                                       args=(shard, self.request, "received"))
            replies.start()
            self.server.forward(self.request, shard, "sent")
            replies.join()
