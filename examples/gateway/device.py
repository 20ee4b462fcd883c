# SPDX-License-Identifier: BSD-3-Clause
"""A simulated device. Usage: device.py NAME ZONE PORT..."""
import contextlib
import enum
import random
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable, Sequence

Kind = enum.IntEnum("Kind", "HELLO WELCOME READING STORED COMMAND APPLIED NOTICE GOODBYE")


def packet(kind: Kind, number: int = 0, text: str = "") -> bytes:
    data = text.encode()
    return struct.pack("!HBI", 5 + len(data), kind, number) + data


class Device:
    """Sends numbered readings, and applies each command once and in order."""

    def __init__(self, name: str, zone: str, ports: Sequence[int],
                 report: Callable[[str], object] = print) -> None:
        self.name, self.zone, self.ports, self.report = name, zone, ports, report
        self.stored = 0  # the last reading that was acknowledged
        self.commands: list[str] = []
        self.is_stopping = threading.Event()

    def run(self) -> None:
        """Reconnects to a random port, so that the devices of a lost node spread over the others."""
        port = self.ports[0]
        while True:
            with (contextlib.suppress(OSError, struct.error),
                  socket.create_connection(("127.0.0.1", port), timeout=10) as connection):
                self.talk(connection)
            if self.is_stopping.wait(0.1):
                return
            port = random.choice(self.ports)

    def talk(self, connection: socket.socket) -> None:
        connection.sendall(packet(Kind.HELLO, text=f"{self.name} {self.zone} key-{self.name}"))
        with connection.makefile("rb") as stream:
            answered_at = time.monotonic()
            while not self.is_stopping.is_set() and time.monotonic() < answered_at + 10:
                length, kind, number = struct.unpack("!HBI", stream.read(7))
                text = struct.unpack(f"{length - 5}s", stream.read(length - 5))[0].decode()
                if kind == Kind.WELCOME:
                    text = f"at port {connection.getpeername()[1]}"
                if kind != Kind.STORED:
                    self.report(f"{Kind(kind).name.lower()} {text}".strip())
                if kind == Kind.COMMAND:
                    if number == len(self.commands) + 1:
                        self.commands.append(text)
                    connection.sendall(packet(Kind.APPLIED, len(self.commands)))
                elif kind in (Kind.WELCOME, Kind.STORED):
                    self.stored, answered_at = max(self.stored, number), time.monotonic()
                    time.sleep(0.1)
                    connection.sendall(packet(Kind.READING, self.stored + 1, "21.5"))


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    with contextlib.suppress(KeyboardInterrupt):
        Device(sys.argv[1], sys.argv[2], [int(port) for port in sys.argv[3:]]).run()
