# SPDX-License-Identifier: BSD-3-Clause
"""Three nodes of the service on one kind of store, and the loads on them."""
import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import time
import uuid
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster import DEADLINE, Cluster, Process, eventually, request, require
from ports import consecutive_ports
from shard_servers import Programs, Server

HERE = Path(__file__).resolve().parent


@dataclass(frozen=True)
class Build:
    name: str
    command: Path
    service: Path


@dataclass(frozen=True)
class Load:
    pattern: str  # see load.lua
    method: str = "POST"
    actors: int = 1_000
    callers: int = 64
    credits: int = 0  # the messages that each request causes, and that the measurement awaits
    body: str = ""


@dataclass(frozen=True)
class Sample:
    count: int
    rate: float
    node_us: float = 0  # CPU time for each request
    store_us: float = 0


def family(pid: int) -> list[int]:
    found = [pid]
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            found += [each for child in children.read_text().split() for each in family(int(child))]
    return found


def cpu_seconds(processes: Sequence[Process]) -> float:
    ticks = 0
    for pid in (pid for each in processes if each.child for pid in family(each.child.pid)):
        with contextlib.suppress(OSError):
            fields = Path(f"/proc/{pid}/stat").read_text().split(")")[-1].split()
            ticks += sum(map(int, fields[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


class Deployment:
    def __init__(self, cluster: Cluster, build: Build, servers: list[Process],
                 primary: Server | None) -> None:
        self.cluster, self.build, self.servers, self.primary = cluster, build, servers, primary
        self.port = cluster.nodes[0].service_port

    def start_nodes(self) -> None:
        for node in self.cluster.nodes:
            self.cluster.start_node(node, self.build.service, "--log-level", "warning")
        eventually(self.cluster.check_ready)

    def post(self, path: str, key: str = "") -> int:
        headers = {"Idempotency-Key": key} if key else {}
        status, text = request(self.port, "POST", path, None, headers)
        require(status == 200, f"{path}: {status} {text}")
        return int(json.loads(text)["value"])

    def summed(self, path: str) -> int:
        return sum(json.loads(node.call("GET", path))["value"] for node in self.cluster.nodes)

    def run(self, load: Load, seconds: int) -> Sample:
        """A closed loop through the first node."""
        body = self.cluster.folder / "body.json"
        body.write_text(load.body)
        nodes = [node.process for node in self.cluster.nodes]
        credits = self.summed("/credits")
        before = cpu_seconds(nodes), cpu_seconds(self.servers), time.monotonic()
        output = subprocess.check_output(
            ["wrk", "-t1", f"-c{load.callers}", f"-d{seconds}", "--timeout", "30s", "-s",
             HERE / "load.lua", f"http://127.0.0.1:{self.port}", "--", load.method, load.pattern,
             str(load.actors), *([body] if load.body else [])], text=True)
        count, elapsed, errors = map(float, output.split("summary:")[-1].split())
        require(count and not errors, f"{load.pattern}: {errors:.0f} of {count:.0f} failed")
        if load.credits:
            eventually(lambda: require(self.summed("/credits") >= credits + load.credits * count,
                                       "messages are missing"), interval=0.02)
            elapsed = time.monotonic() - before[2]
        return Sample(int(count), count / elapsed, (cpu_seconds(nodes) - before[0]) / count * 1e6,
                      (cpu_seconds(self.servers) - before[1]) / count * 1e6)

    def activations(self, actor: str, count: int = 25) -> Sample:
        """The median of requests that each find the actor passivated."""
        durations = []
        for _ in range(count):
            time.sleep(0.3)
            began = time.monotonic()
            self.post(f"/once-sleeper/{actor}", str(uuid.uuid4()))
            durations.append(time.monotonic() - began)
        return Sample(count, 1 / statistics.median(durations))

    def pgbench(self, load: Load, seconds: int) -> Sample:
        """Clients that do the idempotent increment in SQL themselves, without HTTP."""
        assert self.primary
        url, script = self.primary.url("postgres"), self.cluster.folder / "once.sql"
        self.primary.query(url, f"""
          CREATE TABLE counters (id int PRIMARY KEY, value int8);
          INSERT INTO counters SELECT generate_series(0, {load.actors - 1}), 0;
          CREATE TABLE replies (id int, request uuid, value int8, expiry timestamptz,
                                PRIMARY KEY (id, request));
          CREATE INDEX ON replies (expiry)""")
        script.write_text(f"""\\set id random(0, {load.actors - 1})
          WITH c AS (UPDATE counters SET value = value + 1 WHERE id = :id RETURNING id, value)
          INSERT INTO replies SELECT id, gen_random_uuid(), value, now() + '1 day' FROM c
          RETURNING value;\n""")
        output = self.primary.programs.run("pgbench", "-nMprepared", f"-c{load.callers}",
                                           f"-t{3_000 * seconds // load.callers + 1}", "-f", script,
                                           url)  # -T would include the time to connect
        return Sample(0, float(re.findall(r"^tps = (\S+)", output, re.MULTILINE)[0]))

    @contextlib.contextmanager
    def checked_repeat(self) -> Iterator[None]:
        """Sends a key before the block, and repeats it after the block and a kill of all nodes."""
        first = self.post("/once/o1", "repeated")
        yield
        for node in self.cluster.nodes:
            node.process.stop(signal.SIGKILL)
        self.start_nodes()
        require(self.post("/once/o1", "repeated") == first and self.summed("/runs") == 0,
                "after a kill, a repeat has run the handler or got another reply")


def start_postgresql(servers_in: Path, folder: Path, stack: contextlib.ExitStack) -> list[Server]:
    """A primary with two standbys, one of which confirms each commit."""
    programs, servers = Programs(servers_in), list[Server]()
    for number in range(3):
        data = folder / f"pg{number}"
        if servers:
            programs.run("pg_basebackup", "-d", servers[0].url("postgres"), "-D", data, "-RN",
                         "-cfast")
        else:
            programs.run("initdb", "-D", data, "-A", "trust", "-U", "shop", "--locale=C", "-N")
        servers.append(Server(programs, data, [f"cluster_name=pg{number}", "max_connections=450",
                                               "synchronous_standby_names=ANY 1 (pg1, pg2)"]))
        stack.callback(servers[-1].crash)
        servers[-1].start()
    eventually(lambda: require("2" == servers[0].query(
        servers[0].url("postgres"),
        "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"), "no standbys"))
    subprocess.check_call(["sync", "-f", folder])
    return servers


def kill_family(process: Process) -> None:
    for pid in family(process.child.pid) if process.child else []:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    if process.child:
        process.child.wait(DEADLINE)


@contextlib.contextmanager
def deployed(store: str, build: Build, servers_in: Path) -> Iterator[Deployment]:
    with Cluster("") as cluster, contextlib.ExitStack() as stack:
        servers, primary, table = [cluster.store], None, ""
        if store == "postgresql":
            database = start_postgresql(servers_in, cluster.folder, stack)
            servers, primary = [each.process for each in database], database[0]
            hosts = ",".join(f"127.0.0.1:{each.port}" for each in database)
            table = f'[store]\nurl = "postgresql://shop@{hosts}/postgres"\nrequire_standby = true\n'
        elif store == "replicated":
            table = f"[store]\nreplicas = 3\nport = {consecutive_ports(6)}\n"
        with open(cluster.folder / "cluster.toml", "a", encoding="utf-8") as config:
            config.write(table)
        if store == "file":
            cluster.start_store(build.command)
        elif store == "replicated":
            etcd = Programs(servers_in, "etcd-server", "usr/bin/etcd").folder
            servers = [cluster.add_process(f"member-{number}") for number in (1, 2, 3)]
            for number, member in enumerate(servers, 1):
                member.start("env", f"PATH={etcd}:{os.environ['PATH']}", build.command, "store",
                             "serve", "cluster.toml", "--member", str(number))
                stack.callback(kill_family, member)
        deployment = Deployment(cluster, build, servers, primary)
        deployment.start_nodes()
        yield deployment
