# SPDX-License-Identifier: BSD-3-Clause
"""Runs examples/stock on two nodes through a kill, a rebuild, an erase and a restore."""
import argparse
import contextlib
import json
import os
import signal
import sys
import tempfile
from functools import partial
from pathlib import Path

from cluster import eventually, load, request, require, run_scenarios, shows
from launched import Launched
from servers import Servers

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("store", nargs="?", default="file", choices=["file", "etcd", "postgresql"])
OPTIONS = parser.parse_args()


class Stock(Launched):
    def __init__(self) -> None:
        super().__init__(OPTIONS.build.resolve(), "examples/stock/stock", (2, 2), listen_flag="--listen")
        self.moves = [0, 0]

    def move(self, depot: int) -> None:
        number = self.moves[depot] + 1
        body = json.dumps({"request": str(number), "region": f"r{depot}", "article": str(number), "units": 1})

        def send() -> None:
            reply = request(self.door + depot, "POST", f"/depots/d{depot}/moves", body)
            require(reply == (200, f'{{"sequence":{number}}}'), f"move {number}: {reply}")

        eventually(send)
        self.moves[depot] = number
        status, text = request(self.door, "GET", f"/depots?region=r{depot}&units={number}")
        require(status in (503, 504) or f'["d{depot}"]' in text, f"the index is stale: {text}")

    def column(self, collection: str, depot: int, name: str) -> list[object]:
        lines = self.coppice("state", "get", collection, f"d{depot}").splitlines()
        return [json.loads(line)[name] for line in lines]

    def check_rows(self) -> None:
        for depot, count in enumerate(self.moves):
            require(self.column("depots/moves", depot, "sequence") == list(range(1, count + 1)), "wrong journal")
            require(self.column("totals/articles", depot, "value") == [{"value": 1}] * count, "wrong projection")
            page = self.get(f"/depots/d{depot}/moves?newest_first=true&limit=1")
            require(page["entries"][0]["value"]["article"] == str(count), str(page))
        require(self.coppice("state", "list", "depots/by-region") == "d0\nd1\n", "wrong index")


def event_sourcing() -> None:
    cluster = Stock()
    with contextlib.ExitStack() as stack:
        if OPTIONS.store != "file":
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            servers = Servers(OPTIONS.build.resolve(), OPTIONS.store, folder / "servers")
            stack.callback(servers.close)
            with open(cluster.folder / "cluster.toml", "a") as file:
                file.write(f'[store]\nurl = "{servers.read_line()}"\n')
        stack.enter_context(cluster)
        with load([partial(cluster.move, depot) for depot in range(2)], 0):
            eventually(lambda: require(min(cluster.moves) > 50, "no progress"))
            os.kill(cluster.pid_of("node-1"), signal.SIGKILL)
            for goal in (100, 150, 210):  # more than a page of `coppice state get`
                eventually(lambda: require(min(cluster.moves) > goal, "no progress"))
            eventually(lambda: require(request(cluster.door, "POST", "/depots/d0/rebuild")[0] == 202, "refused"))
        eventually(cluster.check_rows)
        shows(cluster.coppice("state", "migrate", "depots"), f"depots/moves: {sum(cluster.moves)} examined")

        cluster.coppice("store", "backup", "all.db")
        cluster.coppice("state", "erase", "depots", "d0", "--yes")
        require(cluster.get("/depots/d0/moves")["entries"] == [], "the journal is not erased")
        eventually(lambda: require(cluster.get("/depot-count")["count"] == 1, "the index has the key"))
        cluster.up.stop()
        if OPTIONS.store == "etcd":  # it restores only into an empty prefix
            config = cluster.folder / "cluster.toml"
            config.write_text(config.read_text().replace('name = "test"', 'name = "restored"'))
        cluster.coppice("store", "restore", "all.db")
        cluster.__enter__()
        cluster.move(0)
        eventually(cluster.check_rows)


sys.exit(run_scenarios({"event_sourcing": event_sourcing}, None))
