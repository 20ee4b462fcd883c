# SPDX-License-Identifier: BSD-3-Clause
"""The gateway loses nothing under faults, moves devices in a drain, and outlives a faulty device."""
import contextlib
import itertools
import json
import socket
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from cluster import DEADLINE, eventually, request, require, run_scenarios, shows
from device import Device, Kind, packet
from launched import Launched
from ports import consecutive_ports

BUILD = Path(sys.argv[1]).resolve()


class Site:
    """Three nodes with two devices each. A command's text begins with its device's name."""

    def __init__(self, cluster: Launched, port: int) -> None:
        self.cluster, self.port = cluster, port
        self.seen: dict[str, list[str]] = {f"d{i}": [] for i in range(6)}
        self.sent: dict[str, list[str]] = {name: [] for name in self.seen}
        self.devices = [Device(name, "north", [port + (i + n) % 3 for n in range(3)], lines.append)
                        for i, (name, lines) in enumerate(self.seen.items())]
        self.nodes = itertools.cycle(range(3))

    def post(self, path: str, text: str) -> None:
        def attempt() -> None:
            status, body = request(self.cluster.door + next(self.nodes), "POST", path,
                                   json.dumps({"text": text}), {"Idempotency-Key": text})
            require(200 <= status < 300, f"POST {path}: {status} {body}")
        eventually(attempt)

    def send_commands(self) -> None:
        for name, sent in self.sent.items():
            sent.append(f"{name}-{len(sent)}")
            self.post(f"/devices/{name}/commands", sent[-1])

    def await_readings(self, devices: list[Device]) -> None:
        """A lost reading would leave a gap, after which the gateway acknowledges no other."""
        wanted = {device: device.stored + 2 for device in devices}
        eventually(lambda: require(all(d.stored >= n for d, n in wanted.items()),
                                   f"readings have stopped: {[d.stored - n for d, n in wanted.items()]}"))

    def check_nothing_is_lost(self) -> None:
        for device in self.devices:
            acknowledged, name = device.stored, device.name
            state = self.cluster.get(f"/devices/{name}")
            require(state["readings"] >= acknowledged and state["online"] and not state["pending"],
                    f"{name} has {acknowledged} acknowledgements: {state}")
            require(device.commands == self.sent[name], f"{name} has applied {device.commands}")
            require({line for line in self.seen[name] if line.startswith("command")}
                    == {f"command {text}" for text in self.sent[name]}, f"{name}: {self.seen[name]}")


@contextlib.contextmanager
def running(*arguments: str) -> Iterator[Site]:
    port = consecutive_ports(3)
    with Launched(BUILD, "examples/gateway/gateway", (3, 3),
                  settings="allow_faults = true",
                  arguments=["--devices", f"127.0.0.1:{{{port}+n}}", *arguments]) as cluster:
        site = Site(cluster, port)
        try:
            for device in site.devices:
                threading.Thread(target=device.run, daemon=True).start()
            site.await_readings(site.devices)
            yield site
        finally:
            for device in site.devices:
                device.is_stopping.set()


def drain(site: Site) -> None:
    port = int(site.seen["d0"][-1].split()[-1])
    node = f"node-{port - site.port}"
    site.cluster.coppice("drain", node)
    shows(request(site.cluster.admin + port - site.port, "GET", "/metrics")[1],
          r"coppice_tcp_connections\{.*\} 0\n")
    with socket.socket() as late:
        require(late.connect_ex(("127.0.0.1", port)) != 0, "a drained node accepts")
    site.await_readings(site.devices)
    site.cluster.coppice("undrain", node)

    def accepts() -> None:
        with socket.socket() as again:
            require(again.connect_ex(("127.0.0.1", port)) == 0, "an undrained node refuses")
    eventually(accepts)

    def gets_notices() -> None:
        site.post("/zones/north/notices", "noon")
        require(all("notice noon" in lines for lines in site.seen.values()), f"{site.seen}")
    eventually(gets_notices)


def under_chaos(*plan: str) -> None:
    with running() as site:
        drain(site)
        chaos = site.cluster.spawn("chaos", "--seed", "3", "--every", "1s", "--recovery", f"{DEADLINE:.0f}s", *plan)
        while chaos.poll() is None:
            site.send_commands()
            time.sleep(0.2)
        output = chaos.communicate()[0]
        require(chaos.returncode == 0, output)
        site.await_readings(site.devices)
        eventually(site.check_nothing_is_lost)
        print(f"{output.splitlines()[-1]}; {sum(d.stored for d in site.devices)} readings, "
              f"{sum(len(sent) for sent in site.sent.values())} commands")


def short_chaos() -> None:
    under_chaos("--for", "2s", "--faults", "kill,restart")


def long_chaos() -> None:
    under_chaos("--for", "30s")


def poison() -> None:
    """A device keeps sending a valid hello and then a new fatal packet to two of the nodes."""
    with running("--planted-bug") as site:
        survivors = [d for d in site.devices if site.seen[d.name] == [f"welcome at port {site.port + 2}"]]
        require(survivors, f"no device is at the third node: {site.seen}")
        was_degraded, end = False, time.monotonic() + 100
        for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(1)):
            with (contextlib.suppress(OSError),
                  socket.create_connection(("127.0.0.1", site.port + number % 2), 5) as faulty):
                faulty.sendall(packet(Kind.HELLO, text="bad south key-bad") + packet(Kind.READING, number, "boom"))
                while faulty.recv(100):
                    pass
            status = site.cluster.spawn("status").communicate(timeout=DEADLINE)[0]
            was_degraded |= "degraded" in status and "refuses messages of the type" in status
            site.await_readings(survivors)
        crashes = site.cluster.log().count("killed by SIGABRT")
        print(f"{crashes} crashes from {number} attempts")
        require(was_degraded and 0 < crashes <= 8, f"{crashes} crashes; last status:\n{status}")
        require(all(len(site.seen[d.name]) == 1 for d in survivors), f"{site.seen}")
        site.cluster.coppice("quarantine", "release", "--all")
        site.await_readings(site.devices)
        eventually(site.check_nothing_is_lost)


if __name__ == "__main__":
    sys.exit(run_scenarios({each.__name__: each for each in (short_chaos, long_chaos, poison)}, sys.argv[2]))
