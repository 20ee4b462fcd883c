# SPDX-License-Identifier: BSD-3-Clause
"""examples/devices on a real node: its API, and the tree, tail, kill and metrics of its children."""
import json
import sys
from pathlib import Path

from cluster import eventually, request, require, run_scenarios, shows
from launched import Launched

DOOR = "/devices/manager/hall/door"


def report(node: Launched, device: str) -> int:
    return request(node.door, "PUT", f"/groups/{device}", '{"celsius": 18}')[0]


def devices_in_hall(node: Launched) -> set[str]:
    """Includes the silent ones, because a value becomes stale on a slow machine."""
    found = node.get("/groups/hall")
    return {*found["celsius"], *found.get("missing", {})}


def owned_children_are_operated_like_others(build: Path) -> None:
    with Launched(build, "examples/devices/devices", (1, 1)) as node:
        eventually(lambda: require(report(node, "hall/door") == 200, "the report was refused"))
        require(report(node, "hall/window") == 200, "the report was refused")
        require(report(node, "hall/" + "x" * 65) == 400, "a long id is the client's mistake")
        shows(node.coppice("tree"), r"\n    hall +running.*\(devices::group\)\n      door +running")

        tail = node.spawn("tail", f"node-0:{DOOR}")
        assert tail.stdout is not None
        shows(tail.stdout.readline(), DOOR)
        require(devices_in_hall(node) == {"door", "window"}, "a device is missing")
        node.coppice("kill", f"node-0:{DOOR}")
        shows(tail.communicate(timeout=60)[0], "killed")
        require(devices_in_hall(node) == {"window"}, "the door has not ended")
        eventually(lambda: shows(node.log(), f"path={DOOR} .*child terminated: killed"))
        metrics = request(node.admin, "GET", "/metrics")[1]
        shows(metrics, r'coppice_failures_total\{kind="crash"\} 1')
        require("/hall" not in metrics, "an owned child has its own metric series")

        def has_no_groups() -> None:
            manager = json.loads(request(node.admin, "GET", "/api/tree?path=/devices/manager")[1])
            require(manager["incarnation"] == 2 and not manager["children"], str(manager))

        node.coppice("kill", "node-0:/devices/manager")
        eventually(has_no_groups)


if __name__ == "__main__":
    sys.exit(run_scenarios(
        {"operated": lambda: owned_children_are_operated_like_others(Path(sys.argv[1]).resolve())},
        None))
