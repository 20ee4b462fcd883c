# SPDX-License-Identifier: BSD-3-Clause
"""Deploys the builds of tests/command/lockers on three nodes under load."""
import argparse
import asyncio
import contextlib
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import websockets

from cluster import admin_request, eventually, load, request, require, run_scenarios, shows
from launched import Launched
from ports import consecutive_ports
from servers import Servers

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("--only", metavar="SCENARIO")
parser.add_argument("--server", choices=["etcd", "postgresql"], help="instead of a store file")
parser.add_argument("--records", type=int, default=1_500, help="for the scenario many_records")
OPTIONS = parser.parse_args()
BUILD: Path = OPTIONS.build.resolve()
PROGRAM = BUILD / "tests/command/lockers/lockers"


class Lockers(Launched):
    def __init__(self, settings: str = "", nodes: int = 3) -> None:
        super().__init__(BUILD, str(PROGRAM), (nodes, nodes), settings=settings,
                         arguments=["--release", "first", "--bug", "none"])
        self.nodes = range(nodes)
        self.numbers = itertools.count()
        self.accepted: list[str] = []
        self.last_failure = ""
        self.edit("program = .*", 'program = "./lockers"')
        self.install("first")

    def edit(self, pattern: str, text: str) -> None:
        file = self.folder / "cluster.toml"
        file.write_text(re.sub(pattern, text, file.read_text()))

    def install(self, release: str, bug: str = "none", binary: Path | None = None) -> None:
        """Replaces the binary, as a linker or a package does."""
        (self.folder / "lockers").unlink(missing_ok=True)
        shutil.copy(binary or PROGRAM, self.folder / "lockers")
        self.edit('"--release.*]', f'"--release", "{release}", "--bug", "{bug}"]')

    def restart(self, *arguments: str, code: int = 0) -> str:
        return self.coppice("restart", "--watch", "0", *arguments, code=code)

    def deploy(self, release: str) -> None:
        """Restarts node-0 as a service manager does, without a check."""
        self.install(release)
        before = self.members(0)["incarnation"]
        admin_request(self.admin, "/api/restart", '{"confirm":"true"}')
        eventually(lambda: require(self.members(0)["incarnation"] != before, "it is the old process"))

    def members(self, node: int) -> Any:
        status, text = request(self.admin + node, "GET", "/api/members")
        require(status == 200, text)
        return json.loads(text)

    def incarnations(self) -> list[str]:
        return [self.members(node)["incarnation"] for node in self.nodes]

    def report(self, key: str = "", battery: float = 7) -> int:
        """Like a load balancer, tries another node only if this one is stopping or has stopped."""
        number = next(self.numbers)
        body = json.dumps({"request": "" if key else str(number), "battery": battery})
        key = key or f"k{number % 20}"
        for offset in range(6):
            node = (number + offset) % len(self.nodes)
            status, text = request(self.door + node, "POST", f"/lockers/{key}", body)
            if status and not (status == 503 and "is stopping" in text):
                break
        if status == 200:
            self.accepted.append(key)
        else:
            self.last_failure = f"node-{node}: {text}"
        return status

    async def send_frame(self) -> None:
        url = f"ws://127.0.0.1:{self.door}/lockers/k{next(self.numbers) % 20}/socket"
        with contextlib.suppress(OSError, TimeoutError, websockets.WebSocketException):
            async with websockets.connect(url, close_timeout=1) as socket:
                await socket.send('{"request":"","battery":7}')
                await socket.recv()

    def succeed(self, key: str = "", battery: float = 7) -> None:
        status = self.report(key, battery)
        require(status == 200, f"a request has failed with {status}: {self.last_failure}")

    def state(self, key: str) -> Any:
        body = json.dumps({"group": "lockers", "key": key})
        return json.loads(admin_request(self.admin, "/api/state/get", body)[1])

    def check_counts(self) -> None:
        for key, count in Counter(self.accepted).items():
            require(self.state(key)["reports"] == count, f"{key}: {count} accepted, {self.state(key)}")

    def check_first_state_is_registered(self) -> None:
        backup = self.folder / "catalog.db"
        backup.unlink(missing_ok=True)
        self.coppice("store", "backup", backup.name)
        with contextlib.closing(sqlite3.connect(backup)) as db:
            rows = db.execute("SELECT value FROM records WHERE key BETWEEN ? AND ?", [b"k/", b"k0"])
            require(any(b"lockers\0\xa0\xa7{i,i,i}" in value for value, in rows), "the catalog lacks it")

    def check_catalog_is_complete(self) -> None:
        """The report is MessagePack, and has that flag between two maps."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.admin, timeout=30)) as admin:
            admin.request("GET", "/api/catalog?store=true")
            flag = re.search(rb"\x80\xc3[\x80-\x8f]", admin.getresponse().read())
            require(flag is not None, "the catalog is incomplete")

    def fresh_keys(self) -> contextlib.AbstractContextManager[None]:
        """Load that no crashed actor's backoff delays."""
        return load([lambda: self.report(f"n{next(self.numbers)}")] * 4, 0.03)


@contextlib.contextmanager
def store_settings() -> Iterator[str]:
    if not OPTIONS.server:
        yield ""
        return
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        with contextlib.closing(Servers(BUILD, OPTIONS.server, Path(folder) / "servers")) as servers:
            yield f'[store]\nurl = "{servers.read_line()}"'


@contextlib.contextmanager
def running() -> Iterator[Lockers]:
    with store_settings() as settings, Lockers(settings) as cluster:
        cluster.succeed("old")
        yield cluster


def there_and_back() -> None:
    with running() as cluster:
        with load([cluster.succeed] * 3, 0.04):
            before = cluster.incarnations()
            cluster.install("edited")
            shows(cluster.restart("--yes", code=1), "'lockers'.*`battery`.*integer.*real number.*previous_version")
            cluster.install("one-way")
            shows(cluster.restart("--check"), "no rollback .*state of 'lockers'")
            cluster.install("migrating")
            shows(cluster.restart("--check"), "can be rolled back", "version 1 .* still needed")
            require(cluster.incarnations() == before, "a check has restarted a node")
            cluster.restart()
            eventually(cluster.check_first_state_is_registered)
            for key in ("kept", "changed"):
                cluster.succeed(key, 2.5)
            cluster.install("first")
            cluster.restart()
            cluster.succeed("changed", 9)
            cluster.install("migrating")
            cluster.restart()
            shows(cluster.coppice("state", "migrate", "lockers"), "[1-9][0-9]* converted, 0 failed")
        require([cluster.state(key)["battery"] for key in ("kept", "changed")] == [2.5, 9], "a value is wrong")
        cluster.check_counts()
        print(f"{len(cluster.accepted)} requests, none failed or lost")


def bad_builds() -> None:
    with running() as cluster, cluster.fresh_keys():
        untouched = cluster.incarnations()[1:]
        for bug, binary, evidence in (("throws", None, "have failed|have crashed"),
                                      ("exits", None, "has died|failed to start|have failed"),
                                      ("none", Path("/bin/false"), "failed to start")):
            cluster.install("migrating", bug, binary)
            shows(cluster.coppice("restart", code=1), evidence, "node-0: is rolled back")
            require(cluster.incarnations()[1:] == untouched, "a second node was restarted")
            for _ in range(20):
                cluster.succeed()
        cluster.coppice("kill", "node-1")  # the file still holds the bad binary
        eventually(cluster.check_healthy)
        cluster.install("one-way", "writes")
        shows(cluster.coppice("restart", code=1), "not rolled back: the previous build cannot read")
        eventually(lambda: shows(cluster.coppice("status"), "HTTP responses .* 5xx"))
        shows(cluster.coppice("state", "migrate", "lockers", code=1), "different types")
        cluster.install("one-way")  # the outage does not block its fix
        cluster.coppice("restart", "node-0", "--watch", "1s")
        cluster.restart()


def failing_frames_and_starts() -> None:
    """The only traffic is that of one sequential WebSocket client."""
    cluster = Lockers(nodes=2)
    cluster.install("planning")
    with cluster, load([lambda: asyncio.run(cluster.send_frame())], 0.05):
        for bug, evidence in (("postpones", "(?s)WebSocket frames .*have failed.*the depot is closed"),
                              ("singleton", "(?s)planner has failed to start.*no such zone"),
                              ("keys", "(?s)lockers has failed to start.*no such depot")):
            cluster.install("planning", bug)
            shows(cluster.coppice("restart", "--watch", "1s", code=1), evidence, "node-0: is rolled back")
        cluster.install("planning", "singleton")
        cluster.restart()
        eventually(lambda: shows(cluster.coppice("status", "--strict", code=1), "in a row: .*no such zone"))
        cluster.coppice("status")
        cluster.install("planning")  # the problem does not block its fix
        cluster.coppice("restart", "--watch", "1s")
        cluster.coppice("status", "--strict")


def held_back() -> None:
    with running() as cluster:
        cluster.install("edited")
        cluster.restart(code=1)
        cluster.coppice("kill", "node-2")
        eventually(lambda: shows(cluster.log(), "starting with its kept build"))
        eventually(cluster.check_healthy)
        cluster.deploy("edited")
        eventually(lambda: shows(str(cluster.members(0)["reasons"]), "held back.*`battery`"))
        for _ in range(20):
            cluster.succeed()
        shows(cluster.restart("node-0", "--accept-unreadable"), "serves although")
        require(500 in [cluster.report() for _ in range(20)], "no key is unreadable")
        shows(cluster.coppice("status"), "'lockers' has unreadable records", "this build cannot read")
        eventually(lambda: shows(request(cluster.admin + 1, "GET", "/api/dashboard/cluster")[1],
                                 "has unreadable records"))
        for number in range(20):
            cluster.succeed(f"new{number}")
        admin_request(cluster.admin + 1, "/api/restart", '{"confirm":"true"}')
        eventually(lambda: shows(cluster.log(), r"node-1 *\|.*this build cannot read"))
        eventually(cluster.check_healthy)
        cluster.deploy("first")  # node-1 can read the new records, and this build cannot
        eventually(cluster.check_healthy)


def held_without_peers() -> None:
    """Every node gets the bad build, as when Kubernetes replaces the last good pod."""
    with store_settings() as settings, Lockers(settings, nodes=2) as cluster:
        def check_is_held(node: int, cause: str) -> None:
            eventually(lambda: shows(str(cluster.members(node)["reasons"]), f"held back, because {cause}"))

        cluster.succeed("a")
        cluster.deploy("edited")
        check_is_held(0, "node-1")
        cluster.install("first")  # the stopped rollout does not block its repair
        cluster.restart("--check", "--program", "./lockers")
        cluster.install("edited")
        admin_request(cluster.admin + 1, "/api/restart", '{"confirm":"true"}')
        for node in cluster.nodes:
            check_is_held(node, "the previous build")
        require(cluster.report("new") == 503, "a held-back node has executed a request")
        admin_request(cluster.admin, "/api/accept", "{}")
        eventually(cluster.check_healthy)
        cluster.succeed("new")


def held_beside_drained_peer() -> None:
    """Erasing the unreadable record ends the hold."""
    with store_settings() as settings, Lockers(settings, nodes=2) as cluster:
        cluster.succeed("a")
        cluster.coppice("drain", "node-1", "--yes")
        cluster.deploy("edited")
        eventually(lambda: shows(str(cluster.members(0)["reasons"]), "held back, because node-1"))
        cluster.coppice("state", "erase", "lockers", "a", "--yes")
        eventually(lambda: require(not cluster.members(0)["reasons"], "node-0 is not ready"))
        cluster.succeed("a")


def held_reminders() -> None:
    """Held-back nodes run no partition of an inbox, so they deliver no reminder."""
    cluster = Lockers(nodes=2)
    cluster.install("repairs")

    def running_actors() -> int:
        views = [json.loads(request(cluster.admin + node, "GET", "/api/groups")[1]) for node in cluster.nodes]
        return sum(group["running"] for view in views for group in view["groups"] if "inbox" in group["path"])

    with cluster:
        cluster.succeed("a", battery=0)
        eventually(lambda: require(running_actors() > 0, "the inbox does not run"))
        cluster.deploy("inspections")
        eventually(lambda: shows(str(cluster.members(0)["reasons"]), "held back"))
        admin_request(cluster.admin + 1, "/api/restart", '{"confirm":"true"}')
        eventually(lambda: shows(str(cluster.members(1)["reasons"]), "held back"))
        eventually(lambda: require(running_actors() == 0, "a held-back node runs the inbox"))
        cluster.deploy("repairs")
        eventually(lambda: require(running_actors() > 0, "the inbox has not resumed"))


def seemingly_down() -> None:
    """--allow-down excuses neither a rejected token nor a store file that exists."""
    cluster = Lockers(nodes=1)
    cluster.edit("http_tls", 'http_token = "env:TOKEN"\nhttp_tls')
    cluster.edit('"--listen"', '"--data", "real.db", "--listen"')
    cluster.environment["TOKEN"] = "a" * 40

    def check_fails(cause: str) -> None:
        shows(cluster.restart("--check", "--program", str(PROGRAM), "--allow-down", code=1), cause)

    with mock.patch.dict(os.environ, TOKEN="a" * 40), cluster:
        cluster.succeed("a")
        with mock.patch.dict(cluster.environment, TOKEN="b" * 40):
            check_fails("rejected the request")
        cluster.up.stop(signal.SIGTERM)
        cluster.install("edited")
        check_fails("cannot read .*`battery`")
        cluster.install("first")
        (cluster.folder / "real.db").write_text("damaged" * 1000)
        check_fails("not checked: the store")
        for file in cluster.folder.glob("real.db*"):
            file.unlink()
        cluster.start()


def local_program() -> None:
    """The cluster file names a program that this machine lacks."""
    with Lockers(nodes=2) as cluster:
        def check(*arguments: str, code: int = 0) -> str:
            return cluster.restart("--check", "--program", str(PROGRAM), *arguments, code=code)

        cluster.succeed("a")
        cluster.install("first", binary=Path("/bin/true"))
        shows(cluster.restart("--check", code=1), "no program was checked")
        shows(cluster.restart("--check", "--program", "./missing", code=2), "missing is not found")
        shows(cluster.restart("--program", "./lockers", code=2), "requires --check")
        cluster.edit("program = .*", 'program = "/missing/lockers"')
        shows(check(), "can read all stored data")
        cluster.install("leasing")
        shows(check(), "can read all stored data")
        cluster.install("edited")
        shows(check("--allow-down", code=1), "cannot read .*`battery`")

        cluster.up.stop(signal.SIGTERM)
        shows(check("--allow-down", code=1), "No node answers", "cannot read .*`battery`")
        cluster.install("first")
        shows(check(), "No node answers", "can read all stored data")
        for file in cluster.folder.glob("test.db*"):
            file.unlink()
        shows(check(code=1), "Nothing was checked")
        check("--allow-down")
        cluster.restart("--check", "--program", "/bin/true", "--allow-down", code=1)
        cluster.edit("program = .*", 'program = "./lockers"')
        cluster.start()


def dropped_event() -> None:
    """The catalog lists the event throughout, and its only reminder lies beyond the sample."""
    with store_settings() as settings:
        cluster = Lockers(settings, nodes=2)
        cluster.install("repairs")
        with cluster:
            cluster.succeed("a", battery=0)
            cluster.deploy("inspections")
            eventually(lambda: shows(str(cluster.members(0)["reasons"]), "held back.*reminders 'lockers.repair'"))
            shows(cluster.restart("--check", code=1), "new build cannot read the reminders 'lockers.repair'")
            cluster.deploy("repairs")
            eventually(cluster.check_healthy)
            cluster.succeed("a")
            cluster.install("inspections")
            eventually(cluster.check_catalog_is_complete)
            shows(cluster.restart("--check"), "can read all stored data")
            cluster.deploy("inspections")
            eventually(cluster.check_healthy)


def moved_link() -> None:
    cluster = Lockers('[store]\nfile = "current/test.db"', nodes=2)
    link = cluster.folder / "current"
    for name in ("1", "2"):
        (cluster.folder / name).mkdir()
    link.symlink_to("1")
    with cluster:
        cluster.restart("--check")
        cluster.succeed("a")
        link.unlink()
        link.symlink_to("2")
        shows(cluster.restart(code=1), "now leads to .*/2/test.db", "No node was touched")
        cluster.succeed("a")
        state = json.loads(next((cluster.folder / "run").glob("*.pids.state")).read_text())
        os.kill(state["store"]["pid"], signal.SIGKILL)
        cluster.succeed("a")
        cluster.check_counts()
        require(not list((cluster.folder / "2").glob("test.db*")), "a second store was created")


@contextlib.contextmanager
def moved_to_second_release(cluster: Lockers) -> Iterator[Lockers]:
    """Runs `up current/cluster.toml` in the release r1, and then links `current` to r2."""
    for release in ("r1", "r2"):
        (cluster.folder / release).mkdir()
        for name in ("cluster.toml", "lockers"):
            os.link(cluster.folder / name, cluster.folder / release / name)
    link = cluster.folder / "current"
    link.symlink_to("r1")
    config = {"COPPICE_CONFIG": "current/cluster.toml"}
    cluster.environment |= config
    with mock.patch.dict(os.environ, config), cluster:
        cluster.succeed("a")
        link.with_name("next").symlink_to("r2")
        link.with_name("next").replace(link)
        cluster.succeed("a")
        yield cluster
        cluster.succeed("a")
        cluster.check_counts()


def moved_release() -> None:
    """The store lies in the first release's directory, also for nodes that crash later."""
    for nodes in (1, 2):
        with moved_to_second_release(Lockers(nodes=nodes)) as cluster:
            shows(cluster.restart("--yes", code=1), "now leads to .*/r2/test.db", "No node was touched")
            for _ in range(2):
                shows(cluster.coppice("kill", "node-0"), "process [0-9]+ has been killed")
                eventually(cluster.check_healthy)
            shows(cluster.log(), "no longer leads to its store .*/r1/test.db")
            require(not list((cluster.folder / "r2").glob("test.db*")), "a second store was created")


def moved_members() -> None:
    """A replicated store stays in the first release's directory, also for a member that crashes."""
    script = Path(__file__).resolve().parents[2] / "cmake/unpacked.sh"
    etcd = subprocess.run([script, BUILD / "servers", "/usr/bin/etcd", "etcd-server"],
                          stdout=subprocess.PIPE, text=True)
    if etcd.returncode != 0:
        sys.exit(etcd.returncode)
    with mock.patch.dict(os.environ, PATH=f"{etcd.stdout.strip()}/usr/bin:{os.environ['PATH']}"):
        cluster = Lockers(f"[store]\nreplicas = 3\nport = {consecutive_ports(6)}")
        with moved_to_second_release(cluster):
            serves = "serves at .*, with its data in .*/r1/test.store/member-1"
            eventually(lambda: shows(cluster.log(), serves))
            member = (cluster.folder / "r1/test.store/member-1.lock").read_text().split()[0]
            parent = Path(f"/proc/{member}/stat").read_text().rpartition(")")[2].split()[1]
            os.kill(int(parent), signal.SIGKILL)
            eventually(lambda: shows(cluster.log(), f"(?s){serves}.*{serves}"))
            require(not (cluster.folder / "r2/test.store").exists(), "a second store was created")


def release_by_link() -> None:
    """With the store elsewhere, moving the link and `restart` deploy the second release."""
    cluster = Lockers('[store]\nfile = "STORE"', nodes=2)
    cluster.edit("STORE", str(cluster.folder / "test.db"))
    with moved_to_second_release(cluster):
        cluster.restart()
        for node in cluster.nodes:
            shows(os.readlink(f"/proc/{cluster.pid_of(f'node-{node}')}/exe"), "/r2/lockers")
        shutil.rmtree(cluster.folder / "r1")


def copy_record(backup: Path) -> None:
    """Leaves a store as an earlier release would: many records, and no catalog."""
    with contextlib.closing(sqlite3.connect(backup)) as db, db:
        version, value = db.execute("SELECT version, value FROM records WHERE key = ?", [b"s/lockers/old"]).fetchone()
        db.execute("DELETE FROM records WHERE key >= ? AND key < ?", [b"k/", b"k0"])
        db.executemany("INSERT INTO records (key, version, value) VALUES (?, ?, ?)",
                       ((b"s/lockers/r%07d" % n, version, value) for n in range(OPTIONS.records)))


def p99_during(cluster: Lockers, work: Callable[[], object]) -> float:
    times: list[float] = []

    def timed() -> None:
        since = time.monotonic()
        cluster.succeed(f"k{len(times) % 20}")
        times.append(1_000 * (time.monotonic() - since))

    with load([timed] * 4, 0.02):
        work()
        eventually(lambda: require(times, "no request was made"))
    return sorted(times)[len(times) * 99 // 100]


def many_records() -> None:
    with running() as cluster:
        cluster.succeed("unconvertible", -1)
        cluster.coppice("store", "backup", "copy.db")
        cluster.up.stop(signal.SIGTERM)
        copy_record(cluster.folder / "copy.db")
        cluster.coppice("store", "restore", "copy.db")
        cluster.install("one-way")
        cluster.start()
        shows(cluster.restart("--check"), "state of 'lockers' is still needed.*state migrate lockers")
        pause = OPTIONS.records / 20_000
        time.sleep(pause)  # for the scan that fills the catalog
        eventually(cluster.check_first_state_is_registered)
        usual = p99_during(cluster, lambda: time.sleep(pause / 2))
        since = time.monotonic()
        migrate = cluster.spawn("state", "migrate", "lockers")
        output: list[str] = []
        loaded = p99_during(cluster, lambda: output.append(migrate.communicate(timeout=3_600)[0]))
        peak = max(int(Path(f"/proc/{cluster.pid_of(f'node-{n}')}/status").read_text().split("VmHWM:")[1].split()[0])
                   for n in cluster.nodes)
        print(f"{OPTIONS.records} records in {time.monotonic() - since:.0f} s; p99 {loaded:.1f} ms, "
              f"{usual:.1f} ms before; the largest node peaked at {peak // 1024} MiB")
        require(migrate.returncode == 1, "a failed conversion is not reported")
        shows(output[0], f" {OPTIONS.records + 1} converted, 1 failed", "unconvertible: unchanged: .*negative")
        shows(cluster.restart("--check"), "state of 'lockers' is still needed")  # only the catalog knows
        cluster.coppice("state", "erase", "lockers", "unconvertible", code=2)
        cluster.coppice("state", "erase", "lockers", "unconvertible", "--yes")
        eventually(lambda: shows(cluster.log(), "audit: state/erase lockers unconvertible"))
        shows(cluster.coppice("state", "migrate", "lockers"), " 0 converted, 0 failed")
        shows(cluster.restart("--check"), "state of 'lockers' can be deleted")


def group_hosts() -> None:
    """Two required nodes have the role `host`, and an optional one has the role `spare`."""
    def configure(role: str, singleton: str = "inspector", roles: str = "host") -> None:
        cluster.edit('"--release.*]', f'"--release", "leasing", "--role", "{role}", "--singleton", "{singleton}"]')
        cluster.edit('roles = .*# required', f'roles = ["{roles}"]  # required')

    def metrics() -> str:
        return request(cluster.admin, "GET", "/metrics")[1]

    cluster = Lockers(nodes=2)
    port = consecutive_ports(2)
    with (cluster.folder / "cluster.toml").open("a") as file:
        file.write(f'roles = []  # required\n[[node]]\nname = "spare-{{n}}"\ncount = {{ min = 0, max = 1 }}\n'
                   f'roles = ["spare"]\naddress = "127.0.0.1:{{{port}+n}}"\nhttp = "127.0.0.1:{{{port + 1}+n}}"\n'
                   'program = "./lockers"\narguments = ["--release"]\n')
    configure("hosts")
    with cluster:
        eventually(lambda: shows(cluster.coppice("status", "--strict", code=1), "role 'hosts'.*service/inspector"))
        shows(cluster.log(), "no node of the cluster file has the role 'hosts'")
        eventually(lambda: shows(metrics(), 'without_host{group="/lockers/service/plans",role="hosts"} 1'))

        configure("spare")
        shows(cluster.restart(), "has no host until a stopped node")
        eventually(lambda: shows(cluster.coppice("status", "--strict"), "spare-0 is optional and stopped"))
        shows(metrics(), 'without_host{group="none",role=""} 0')  # optional nodes that are stopped raise no alert
        cluster.coppice("scale", "spare", "1")
        cluster.coppice("drain", "spare-0", "--yes")  # so that `scale` does not wait for other hosts
        shows(cluster.coppice("scale", "spare", "0", code=1), r"last node that serves .*plans \(role 'spare'\)")
        cluster.coppice("undrain", "spare-0")

        before = cluster.incarnations()
        configure("host")
        shows(cluster.restart("--check"), "can read all stored data")
        configure("Spare")
        shows(cluster.restart(code=1), r"plans \(role 'Spare'\) would lose its last host", "confirm with --yes")
        configure("spare")
        cluster.edit(r'\["spare"\]', '["Spare"]')
        shows(cluster.restart(code=1), r"inspector \(role 'spare'\) would lose its last host")
        configure("host", "auditor")
        renamed = "singleton /lockers/service/inspector, and adds /lockers/service/auditor"
        shows(cluster.restart(code=1), renamed)
        shows(cluster.restart("--check", code=1), renamed, "The check has failed")
        shows(cluster.restart("--check", "--program", "./lockers", code=1), renamed)
        shows(cluster.restart("--check", "--yes"), f"warning: .*{renamed}")
        require(cluster.incarnations() == before, "a refused deployment has restarted a node")


SCENARIOS = (there_and_back, bad_builds, failing_frames_and_starts, held_back, held_without_peers, local_program,
             held_beside_drained_peer, held_reminders, seemingly_down, dropped_event, moved_link, moved_release,
             release_by_link, many_records, moved_members, group_hosts)
sys.exit(run_scenarios({f.__name__: f for f in SCENARIOS}, OPTIONS.only))
