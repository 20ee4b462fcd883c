# SPDX-License-Identifier: BSD-3-Clause
"""Hosts in network namespaces, joined by a router in this process that can drop packets.

Only for use within the namespaces of run.sh. Routing in user space needs no netem or firewall.
"""
import contextlib
import fcntl
import os
import random
import select
import socket
import struct
import subprocess
import threading
from collections.abc import Iterable, Iterator

from cluster import require

TUNSETIFF, TUN_WITHOUT_PACKET_INFO = 0x400454CA, 0x1001


def ip(arguments: str) -> None:
    subprocess.run(["ip", *arguments.split()], check=True)


class Network:
    """The host "outside" is the namespace of this process.

    The host "launcher" is not connected, but has all addresses. `coppice up` runs there, because it
    serves a store file only for nodes on its own machine.
    """

    def __init__(self, hosts: Iterable[str]) -> None:
        require("AVAILABILITY_IN_NAMESPACES" in os.environ, "start this with run.sh")
        self.addresses = {name: f"10.0.0.{i + 1}" for i, name in enumerate(["outside", *hosts])}
        self.devices: dict[bytes, int] = {}
        self.losses: dict[bytes, float] = {}  # by source and destination
        for name, address in self.addresses.items():
            device = os.open("/dev/net/tun", os.O_RDWR)
            fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), TUN_WITHOUT_PACKET_INFO))
            self.devices[socket.inet_aton(address)] = device
            inside = "" if name == "outside" else f"-n {name}"
            if inside:
                ip(f"netns add {name}")
                ip(f"link set dev {name} netns {name}")
            ip(f"{inside} address add {address}/24 dev {name}")
            ip(f"{inside} link set dev {name} up txqueuelen 10000")
            ip(f"{inside} link set dev lo up")
        ip("netns add launcher")
        ip("-n launcher link set dev lo up")
        for address in self.addresses.values():
            ip(f"-n launcher address add {address}/32 dev lo")
        threading.Thread(target=self.route, daemon=True).start()

    @staticmethod
    def prefix(host: str) -> list[str]:
        """Runs the command that follows on that host."""
        return ["nsenter", f"--net=/run/netns/{host}"]

    def route(self) -> None:
        chance = random.Random(1)
        while True:
            for source in select.select(list(self.devices.values()), [], [])[0]:
                packet = os.read(source, 2048)
                device = self.devices.get(packet[16:20])
                if device is not None and chance.random() >= self.losses.get(packet[12:20], 0):
                    os.write(device, packet)

    @contextlib.contextmanager
    def dropping(self, directions: Iterable[tuple[str, str]], share: float = 1) -> Iterator[None]:
        self.losses = {b"".join(socket.inet_aton(self.addresses[host]) for host in direction): share
                       for direction in directions}
        try:
            yield
        finally:
            self.losses = {}
