# SPDX-License-Identifier: BSD-3-Clause
"""rows.py COPPICE OLD_SERVICE CURRENT_SERVICE: rolls rows_service.cpp back to release 0.3 and
forward again, and checks what docs/upgrading.md says of rows, calendar reminders and status 401."""
import json
import subprocess
import sys
import time
from pathlib import Path

from cluster import Cluster, Node, eventually, request, require, run_scenarios, shows

COPPICE, OLD, CURRENT = map(Path, sys.argv[1:])
KEYS = [f"m{n:02}" for n in range(40)]


def roll_back_and_forward() -> None:
    with Cluster("") as cluster:
        first, last = cluster.nodes[0], cluster.nodes[-1]

        def coppice(*arguments: str) -> str:
            return subprocess.run([COPPICE, *arguments], cwd=cluster.folder, text=True, timeout=60,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

        def replace(nodes: list[Node], service: Path) -> None:
            for node in nodes:
                node.process.stop()
                cluster.start_node(node, service)
                eventually(cluster.check_ready)

        def increment() -> list[int]:
            """Returns how often each key's reminder has fired."""
            return [json.loads(first.call("POST", f"/meters/{key}"))["minutes"] for key in KEYS]

        def check_index(count: int) -> None:
            pages: list[str] = []
            eventually(lambda: pages.append(last.call("GET", f"/meters?count={count}")))
            require(json.loads(pages[0])["keys"] == KEYS, f"the index is stale: {pages}")

        cluster.start(COPPICE, CURRENT)
        increment()
        check_index(1)

        replace([first], OLD)
        for node, refusal in ((first, 400), (last, 401)):
            statuses = {request(node.service_port, "GET", f"/logins/{key}")[0] for key in KEYS}
            require(statuses == {200, refusal}, f"{node.name} responds with {statuses}")
        eventually(lambda: shows(coppice("status"), "by-count"))
        require(request(last.service_port, "GET", "/meters")[0] == 503, "the index answers")

        replace(cluster.nodes[1:], OLD)
        before = increment()
        time.sleep(130)  # two periods
        after = increment()
        require(all(b - a >= 2 for a, b in zip(before, after)), f"reminders: {before}, then {after}")

        replace(cluster.nodes, CURRENT)
        check_index(3)
        increment()
        for key in KEYS:
            for name, expected in (("counts", [1, 4]), ("squares", [1, 16])):
                rows = coppice("state", "get", f"meters/{name}", key)
                values = [json.loads(row)["value"]["value"] for row in rows.splitlines()]
                require(values == expected, f"the {name} of {key} are {rows}")
        cluster.stop()


sys.exit(run_scenarios({"rows": roll_back_and_forward}, None))
