# SPDX-License-Identifier: BSD-3-Clause
"""Runs examples/stock on two nodes through a kill, a rebuild, an erase, a restore and full stops."""
import argparse
import contextlib
import http.client
import json
import os
import re
import signal
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from cluster import DEADLINE, eventually, load, request, require, run_scenarios, shows
from launched import Launched
from servers import Servers

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("store", nargs="?", default="file", choices=["file", "etcd", "postgresql"])
parser.add_argument("--only", metavar="SCENARIO")
OPTIONS = parser.parse_args()


class Stock(Launched):
    def __init__(self) -> None:
        super().__init__(OPTIONS.build.resolve(), "examples/stock/stock", (2, 2))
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
            require(self.column("totals/articles", depot, "value") == [1] * count, "wrong projection")
            page = self.get(f"/depots/d{depot}/moves?newest_first=true&limit=1")
            require(page["entries"][0]["value"]["article"] == str(count), str(page))
        require(self.coppice("state", "list", "depots/by-region") == "d0\nd1\n", "wrong index")

    def check_catalog_is_complete(self) -> None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.admin, DEADLINE)) as admin:
            admin.request("GET", "/api/catalog?store=true")
            flag = re.search(rb"\x80\xc3[\x80-\x8f]", admin.getresponse().read())
            require(flag is not None, "the catalog is incomplete")

    def kill_everything(self) -> None:
        assert self.up.child
        lines = next((self.folder / "run").glob("*.pids")).read_text().splitlines()
        pids = {int(line.split()[1]) for line in lines} - {self.up.child.pid}
        self.up.stop(signal.SIGKILL)
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


@contextlib.contextmanager
def running() -> Iterator[Stock]:
    cluster = Stock()
    with contextlib.ExitStack() as stack:
        if OPTIONS.store != "file":
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            servers = Servers(OPTIONS.build.resolve(), OPTIONS.store, folder / "servers")
            stack.callback(servers.close)
            with open(cluster.folder / "cluster.toml", "a") as file:
                file.write(f'[store]\nurl = "{servers.read_line()}"\n')
        yield stack.enter_context(cluster)


def event_sourcing() -> None:
    with running() as cluster:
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
        cluster.start()
        cluster.move(0)
        eventually(cluster.check_rows)


def full_stops() -> None:
    depots = 600  # more than a check reads without the catalog

    def create(depot: int) -> None:
        body = json.dumps({"request": "1", "region": "r", "article": "a", "units": 1})
        eventually(lambda: require(request(cluster.door, "POST", f"/depots/d{depot}/moves", body)[0] == 200, "refused"))

    def check_index() -> None:
        for node in range(2):
            require(cluster.get("/depot-count", node)["count"] == depots, "the index lacks keys")

    def scans_at_start() -> bool:
        logged = len(cluster.log())
        cluster.start()
        check = cluster.coppice("restart", "--check")
        eventually(check_index)
        scans = "compared with the records" in cluster.log()[logged:]
        require(scans or "scanning" not in check, check)
        return scans

    with running() as cluster:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(create, range(depots)))
        eventually(cluster.check_catalog_is_complete)
        eventually(check_index)
        cluster.kill_everything()
        require(not scans_at_start(), "the index was scanned")

        shows(cluster.coppice("restart", "--check", "--scan"), "scanning the whole store, because --scan")
        shows(cluster.coppice("state", "reindex", "depots/moves", code=1), "is not an index")
        cluster.coppice("state", "reindex", "depots/none", code=1)
        cluster.coppice("state", "reindex", "depots/by-region")
        eventually(check_index)

        cluster.coppice("store", "backup", "all.db")
        cluster.up.stop()
        restores = OPTIONS.store != "etcd"  # a restore into etcd needs an empty prefix
        if restores:
            cluster.coppice("store", "restore", "all.db")
        require(scans_at_start() == restores, "only a restore may cause a scan, and it must")


sys.exit(run_scenarios({"event_sourcing": event_sourcing, "full_stops": full_stops}, OPTIONS.only))
