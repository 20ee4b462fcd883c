# SPDX-License-Identifier: BSD-3-Clause
"""Checks that reconnecting devices get every command once, and validates the OpenAPI description."""
import argparse
import asyncio
import contextlib
import itertools
import json
import sys
import threading
from functools import partial
from pathlib import Path

import jsonschema
import websockets

from cluster import eventually, load, request, require, run_scenarios
from launched import Launched

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("--chaos", default="6s", help="for how long")
parser.add_argument("--upgrade", action="store_true", help="begin with the target fleet_1, and migrate")
OPTIONS = parser.parse_args()


class Device:
    def __init__(self, number: int, port: int) -> None:
        self.path = f"/lockers/{number}"
        self.ports = itertools.cycle(port + (number + i) % 3 for i in range(3))
        self.sent = self.connections = 0
        self.received: list[tuple[int, str]] = []
        self.last_id = "0"

    def send_command(self) -> None:
        body = json.dumps({"request": str(self.sent + 1), "text": str(self.sent + 1)})
        eventually(lambda: require(
            request(next(self.ports), "POST", f"{self.path}/commands?token=a", body)[0] == 202, "refused"))
        self.sent += 1

    async def follow(self, finished: threading.Event) -> None:
        url = f"ws://127.0.0.1:{next(self.ports)}{self.path}/socket?after={self.last_id}&token=a"
        with contextlib.suppress(OSError, TimeoutError, websockets.WebSocketException):
            async with websockets.connect(url, close_timeout=1) as socket:
                self.connections += 1
                await socket.send('{"region":"north","firmware":"1","battery":80,"humidity":3}')
                while not finished.is_set():
                    frame = json.loads(await asyncio.wait_for(socket.recv(), 2))
                    require("gone" not in frame, str(frame))
                    self.last_id = frame.get("id", self.last_id)
                    if "event" in frame:
                        self.received.append((int(self.last_id.split("-")[0]), frame["event"]))

    def connect(self, finished: threading.Event) -> None:
        asyncio.run(self.follow(finished))


async def check_presence(cluster: Launched, node: int) -> None:
    async with websockets.connect(f"ws://127.0.0.1:{cluster.door + node}/lockers/x/socket?token=b"):
        page = cluster.get("/lockers/x/history?token=b&newest_first=true")
        require(page["entries"][0]["value"] == "online", str(page))
    eventually(lambda: require(cluster.get("/lockers/x/history?token=b")["entries"][-1]["value"] == "offline",
                               "the disconnect has not arrived"))


def check_description(cluster: Launched) -> None:
    document = cluster.get("/openapi.json")
    rules = Path("/usr/share/openapi-specification/schemas/v3.0/schema.json")
    jsonschema.validate(document, json.loads(rules.read_text()))
    for path in ("/lockers", "/lockers/{id}", "/lockers/{id}/history", "/rollouts/{id}", "/codes/{id}"):
        operation = document["paths"][path]["get"]
        require("tenant" not in json.dumps(operation["parameters"]), f"{path} offers the caller's field")
        schema = {**operation["responses"]["200"]["content"]["application/json"]["schema"], **document}
        eventually(lambda: jsonschema.validate(cluster.get(path.replace("{id}", "0") + "?token=a"), schema))
    body = document["paths"]["/rollouts/{id}"]["put"]["requestBody"]["content"]["application/json"]
    require(body["schema"]["required"] == ["firmware", "fallback", "lockers"], str(body))


def commands_arrive_once() -> None:
    first = "tests/examples/fleet_1/fleet_1" if OPTIONS.upgrade else "examples/fleet/fleet"
    finished = threading.Event()
    with Launched(OPTIONS.build.resolve(), first, (3, 3),
                  settings='allow_faults = true\nprofile = "loopback"') as cluster:
        devices = [Device(number, cluster.door) for number in range(6)]
        with load([partial(device.connect, finished) for device in devices], 0.05):
            try:
                with load([device.send_command for device in devices], 0.05):
                    eventually(lambda: check_description(cluster))
                    for node in range(3):
                        eventually(lambda: [cluster.get(f"/rollouts/{n}?token=a", node) for n in range(9)])
                        asyncio.run(check_presence(cluster, node))
                    faults = [] if OPTIONS.upgrade else ["--faults", "kill"]
                    cluster.coppice("chaos", "--seed", "1", "--every", "2s", "--for", OPTIONS.chaos, *faults)
                    if OPTIONS.upgrade:
                        file = cluster.folder / "cluster.toml"
                        file.write_text(file.read_text().replace(first, "examples/fleet/fleet"))
                        print(cluster.coppice("restart") + cluster.coppice("state", "migrate", "twins"))
                        require("signal" not in cluster.get("/lockers/0?token=a"), "it was not upgraded")
                eventually(lambda: require(all(len(x.received) >= x.sent for x in devices), "commands are missing"))
            finally:
                finished.set()
        for device in devices:
            require(device.received == [(n, str(n)) for n in range(1, device.sent + 1)], str(device.received))
        require("token=" not in cluster.log().replace("/#token=", ""), "a device's token is in the log")
        print(sum(x.sent for x in devices), "commands, each once, over", sum(x.connections for x in devices), "sockets")


sys.exit(run_scenarios({"commands_arrive_once": commands_arrive_once}, None))
