# SPDX-License-Identifier: BSD-3-Clause
"""In-memory actors on real nodes: the steps of examples/match, and deployments of bad builds."""
import json
import signal
import sys
from pathlib import Path
from typing import Any

from cluster import eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
ROOMS = 30


def post(cluster: Launched, path: str, body: str | None = None) -> Any:
    status, text = request(cluster.door, "POST", path, body)
    require(status == 200, f"POST {path}: {status} {text}")
    return json.loads(text)


def match_readme() -> None:
    with Launched(BUILD, "examples/match/match", (3, 5), settings='profile = "loopback"') as game:
        eventually(lambda: post(game, "/players/ada"))
        match = post(game, "/players/ada")["match"]
        path = f"/matches/{match}"
        status, text = request(game.door, "PUT", f"{path}/players/ada", '{"x":20,"y":7}')
        require(status == 200, text)
        require(request(game.door, "GET", "/matches/none")[0] == 404, "a match from nowhere")

        def check_continues(since: Any, recoveries: int, node: int = 0) -> None:
            now = game.get(path, node)
            require(now["tick"] > since["tick"] and now["recoveries"] == recoveries, str(now))
            require(now["players"]["ada"]["at"] == {"x": 20, "y": 7}, str(now))
            require(now["players"]["bot.1"]["score"] + now["players"]["bot.2"]["score"] > 0, str(now))

        for step in (["restart", "--watch", "0"], ["scale", "node", "4"]):
            before = game.get(path)
            game.coppice(*step)
            eventually(lambda: check_continues(before, 0))
        eventually(lambda: shows(game.coppice("state", "get", "matches", match), r'"y": *7'))
        before = game.get(path)
        game.coppice("kill", before["node"])
        eventually(lambda: check_continues(before, 1, (int(before["node"][-1]) + 1) % 3))
        eventually(game.check_healthy)
        before = game.get(path)
        game.up.stop(signal.SIGTERM)
        game.start()
        eventually(lambda: check_continues(before, 2))


class Rooms(Launched):
    def __init__(self, checkpoint_ms: int = 0, settings: str = "") -> None:
        super().__init__(BUILD, "tests/examples/workers/rooms_service", (3, 3), settings=settings,
                         arguments=["--release", "first", "--checkpoint-ms", str(checkpoint_ms)])

    def install(self, release: str) -> None:
        file = self.folder / "cluster.toml"
        file.write_text(file.read_text().replace('"first"', json.dumps(release)))

    def add_to_all(self, amount: int) -> set[int]:
        body = json.dumps({"amount": amount})
        return {post(self, f"/rooms/r{n}", body)["count"] for n in range(ROOMS)}


def incompatible_build() -> None:
    with Rooms() as rooms:
        rooms.add_to_all(1)
        rooms.coppice("restart", "--watch", "1s")
        rooms.install("incompatible")
        shows(rooms.coppice("restart", "--check", code=1),
              "the new build cannot read the in-memory state of /rooms/rooms, which would be lost: "
              "the field `filler`")
        require(rooms.add_to_all(1) == {2}, "a count was lost")


def extended_build() -> None:
    with Rooms() as rooms:
        rooms.add_to_all(1)
        rooms.install("extended")
        shows(rooms.coppice("restart", "--watch", "0"),
              "warning: no rollback .* the in-memory state of /rooms/rooms.* a field with a ref")
        require(rooms.add_to_all(1) == {2}, "a count was lost")


def failing_migration() -> None:
    with Rooms() as rooms:
        rooms.add_to_all(1)
        rooms.install("failing")
        shows(rooms.coppice("restart", code=1), "in-memory state could not move to node-0")
        shows(rooms.log(), r"node-0 .* cannot move to this node key=r\d+ .*has thrown: a bug")
        require(rooms.add_to_all(1) == {2}, "a count was lost")


def oversized_state() -> None:
    with Rooms(settings="stop_deadline_ms = 4000\n[limits]\nmessage_bytes = 1048576") as rooms:
        for n in range(9):
            post(rooms, f"/rooms/r{n}", '{"bytes": 2000000}')
        shows(rooms.coppice("restart", code=1),
              "node-0 is not stopped, because that would lose state: .*too large")
        require({post(rooms, f"/rooms/r{n}")["count"] for n in range(9)} == {2}, "a count was lost")
        shows(rooms.coppice("state", "list", "rooms", code=1), "without a `checkpoint`")
        rooms.coppice("restart", "--accept-unreadable", "--watch", "0", "node-0")
        shows(rooms.log(), r"a key has to leave this node without its state key=r\d .*too large")


def failing_checkpoint() -> None:
    with Rooms(checkpoint_ms=100) as rooms:
        post(rooms, "/rooms/large", '{"bytes": 2000000}')
        eventually(lambda: shows(rooms.spawn("status").communicate()[0],
                                 "cannot write or read the checkpoint of the key 'large'"))
        post(rooms, "/rooms/large", '{"bytes": 0}')
        eventually(lambda: rooms.coppice("status", "--strict"))
        shows(rooms.coppice("state", "list", "rooms"), "large")
        require("warning" not in rooms.coppice("state", "get", "rooms", "large"), "it has warned")
        rooms.coppice("state", "erase", "rooms", "large", "--yes")
        eventually(lambda: require(post(rooms, "/rooms/large", '{"amount": 0}')["count"] == 0,
                                   "the actor has kept its erased state"))


def restored_backup() -> None:
    with Rooms(checkpoint_ms=100) as rooms:
        rooms.add_to_all(1)
        rooms.up.stop(signal.SIGTERM)
        rooms.coppice("store", "backup", "copy.db")
        rooms.start()
        require(rooms.add_to_all(1) == {2}, "a count was lost")
        rooms.up.stop(signal.SIGTERM)
        rooms.coppice("store", "restore", "copy.db")
        rooms.start()
        require(rooms.add_to_all(0) == {1}, "the backup's counts have not returned")


if __name__ == "__main__":
    sys.exit(run_scenarios({each.__name__: each for each in (
        match_readme, incompatible_build, extended_build, failing_migration, oversized_state,
        failing_checkpoint, restored_backup)},
        sys.argv[2] if len(sys.argv) > 2 else None))
