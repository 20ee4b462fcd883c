# SPDX-License-Identifier: BSD-3-Clause
"""Scales a range out and in. The scenario `figures` only measures, and runs only if it is named."""
import functools
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from cluster import eventually, request, require, run_scenarios, shows
from launched import Launched, load_outcomes
from ports import consecutive_ports

BUILD = Path(sys.argv[1]).resolve()
SERVICE = "tests/examples/workers/workers_service"
KEYS = range(16)


Loads = dict[str, "subprocess.Popen[str]"]


def start_loads(cluster: Launched) -> Loads:
    options = ("--rate", "50", "--for", "1h", "--timeout", "60s", "--json")
    loads = {kind: cluster.spawn("load", *cluster.urls((0, 1), *(f"/{kind}/{k}" for k in KEYS)),
                                 "--post", "", *options) for kind in ("counters", "jobs")}
    loads["work"] = cluster.spawn("load", *cluster.urls((0, 1), "/work"), *options)
    return loads


def check_loads(cluster: Launched, loads: Loads) -> None:
    """Ends the loads. Every request must have succeeded, and have been counted once."""
    for kind, load in loads.items():
        load.terminate()
        outcomes = load_outcomes(load)
        require(list(outcomes) == ["200"], f"requests to /{kind} have failed: {outcomes}")

        def check_total(kind: str = kind, expected: int = outcomes["200"]) -> None:
            found = sum(cluster.get(f"/{kind}/{k}")["value"] for k in KEYS)
            require(found == expected, f"/{kind}: {found} counted, {expected} accepted")
        if kind != "work":
            eventually(check_total)


def check_share(cluster: Launched, n: int) -> None:
    tree = cluster.coppice("tree", f"node-{n}:/workers/jobs")
    require(tree.count("running") > 1, f"node-{n} has no partition of the queue")


def out_and_in() -> None:
    """From 2 nodes to 8 and back, under a load that retries nothing."""
    with Launched(BUILD, SERVICE, (2, 10)) as cluster:
        loads = start_loads(cluster)
        print(cluster.coppice("scale", "node", "8"), end="")
        for n in range(8):
            eventually(functools.partial(check_share, cluster, n))
        require("range node: 8 running, min 2, max 10" in cluster.coppice("status"), "no range line")
        print(cluster.coppice("scale", "node", "2"), end="")
        check_loads(cluster, loads)


def killed_under_load() -> None:
    """An optional node is killed and started again, under a load that retries nothing."""
    with Launched(BUILD, SERVICE, (2, 4)) as cluster:
        loads = start_loads(cluster)
        cluster.coppice("scale", "node", "3")
        eventually(lambda: check_share(cluster, 2))
        killed = cluster.pid_of("node-2")
        # Until it is suspected, the others keep sending to it: the kill finds requests in flight.
        os.kill(killed, signal.SIGSTOP)
        try:
            eventually(lambda: require(
                re.search("node-2 (suspect|unreachable)", cluster.coppice("status", "--node", "node-0")),
                "node-2 is not suspected"))
        finally:
            os.kill(killed, signal.SIGKILL)
        eventually(lambda: require(cluster.pid_of("node-2") != killed, "no restart"))
        eventually(cluster.check_healthy)
        eventually(lambda: check_share(cluster, 2))
        check_loads(cluster, loads)


def absent_and_lost() -> None:
    with Launched(BUILD, SERVICE, (1, 6)) as cluster:
        require("store" in cluster.coppice_json("status"), "the store is not used")
        require("the store" in cluster.log(), "one node of a range must share its store")
        require("1 to 6 nodes, not 7" in cluster.coppice("scale", "node", "7", code=2), "no limit")
        require("it has node" in cluster.coppice("scale", "nod", "2", code=2), "no hint")
        require("--yes" in cluster.coppice("restart", code=2), "the only node was restarted")
        cluster.coppice("scale", "node", "2")
        restarted = re.findall(r"(\S+): is back", cluster.coppice("restart", "--watch", "0"))
        require(restarted == ["node-0", "node-1"], f"restart has touched {restarted}")
        eventually(cluster.check_healthy)
        for command in ("status", "groups", "tree", "queue", "topic", "mode"):
            require("node-5" not in cluster.coppice(command), f"{command} names an absent node")
        require("node-5" not in cluster.log(), "the log names an absent node")
        require("node-5" not in request(cluster.admin, "GET", "/api/dashboard/timeline")[1]
                and len(json.loads(request(cluster.admin, "GET", "/api/dashboard/cluster")[1])["nodes"]) == 2,
                "the dashboard shows absent nodes")
        metrics = request(cluster.admin, "GET", "/metrics")[1]
        require('coppice_member_absent{member="node-5"} 1' in metrics
                and 'coppice_member_opinion{member="node-5"' not in metrics, metrics)

        stray = cluster.spawn("run", "node-4")
        eventually(lambda: require("node-4 up" in cluster.coppice("status"), "node-4 has not joined"))
        require("not under this" in cluster.coppice("scale", "node", "2", code=1), "node-4 ignored")
        shows(cluster.coppice("restart", "node-4", code=1), "no launcher runs it", "No node was touched")
        stray.send_signal(signal.SIGKILL)
        eventually(lambda: require(re.search(r"node-4 +lost", cluster.coppice("status", code=1)),
                                   "node-4 is not reported as lost"))
        cluster.coppice("restart", "--watch", "0")


def clients() -> None:
    """One client runs and one is absent. Neither has `http` or a `program`."""
    cluster = Launched(BUILD, SERVICE, (2, 3))
    with open(cluster.folder / "cluster.toml", "a") as file:
        file.write('[[node]]\nname = "ctl-{n}"\ncount = { min = 0, max = 2 }\n'
                   f'address = "127.0.0.1:{{{consecutive_ports(2)}+n}}"\n')
    with cluster:
        client = subprocess.Popen(
            [BUILD / SERVICE, "--config", "cluster.toml", "--node", "ctl-0", "--listen", f"127.0.0.1:{cluster.door + 2}"],
            cwd=cluster.folder, env=cluster.environment, text=True, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT)
        cluster.children.append(client)
        eventually(lambda: shows(cluster.coppice("status"), "ctl-0 up"))
        for command in ("groups", "tree", "queue", "topic", "mode", "crashes"):
            require("no HTTP address" not in cluster.coppice(command), f"{command} asks the client")
        cluster.coppice("restart", "--check", "--program", str(BUILD / SERVICE))
        shows(cluster.coppice("restart", "--watch", "0"), "ctl-1: not running, skipped", "ctl-0: skipped",
              "node-0: is back", "node-1: is back")
        shows(cluster.coppice("restart", "ctl-1", code=1), "nothing to restart")
        shows(cluster.coppice("restart", "--watch", "0", "ctl-0", "node-1", code=1),
              "node-1: is back", "ctl-0: was named")
        require(client.poll() is None, "the client has ended")


def raised_min() -> None:
    with Launched(BUILD, SERVICE, (2, 4)) as cluster:
        cluster.coppice("scale", "node", "3")
        cluster.coppice("scale", "node", "2")
        require("node-2 left" not in cluster.coppice("status", "--node", "node-0")
                or "node-2 left" not in cluster.coppice("status", "--node", "node-1"),
                "scale has returned before any peer saw the node as absent")
        file = cluster.folder / "cluster.toml"
        file.write_text(file.read_text().replace("min = 2", "min = 4"))
        joined = re.findall(r"(\S+): has joined", cluster.coppice("restart", "--watch", "0"))
        require(joined == ["node-2", "node-3"], f"restart has started {joined}")


def tls() -> None:
    """Certificates for a range, and probes that work with http_tls."""
    cluster = Launched(BUILD, SERVICE, (1, 3), tls=True)
    with open(cluster.folder / "cluster.toml", "a") as file:
        file.write('roles = ["admin"]\n')
    with cluster:
        require(cluster.coppice("cert", "issue", "tls", "node").count("is kept") == 3, "replaced")
        cluster.coppice("health", "node-2", "--live", code=1)
        cluster.coppice("scale", "node", "3")
        cluster.coppice("health", "node-2")
        cluster.coppice("drain", "node-2")
        require("drained" in cluster.coppice("health", "node-2", code=1), "no reason")
        cluster.coppice("health", "node-2", "--live")
        pods = Path(__file__).parents[2] / "docs/operating/kubernetes/cluster.toml"
        (cluster.folder / "pods.toml").write_text(pods.read_text())
        require("of 32 nodes" in cluster.coppice("config", "check", "pods.toml"), "the page's file")


def cpu_nanoseconds(pid: int) -> int:
    return sum(int(task.read_text().split()[0]) for task in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def verdict(met: bool) -> str:
    return "" if met else "  MISSED"


def figures() -> None:
    with Launched(BUILD, SERVICE, (2, 8)) as cluster:
        def completed_per_second() -> float:
            output = cluster.coppice("load", *cluster.urls((0, 1), "/work"), "--rate", "3000", "--for",
                                     "5s", "--connections", "128", "--timeout", "1s", "--json")
            seconds = [json.loads(line) for line in output.splitlines() if '"second"' in line]
            return sum(int(s["outcomes"]["200"]["count"]) for s in seconds[1:5]) / 4
        few, joins = completed_per_second(), []
        for n in range(2, 8):
            begin = time.monotonic()
            cluster.coppice("scale", "node", str(n + 1))
            cluster.get("/counters/0", n)
            joins.append(time.monotonic() - begin)
        many = completed_per_second()
        print(f"2 nodes: {few:.0f}/s; 8 nodes: {many:.0f}/s; ratio {many / few:.2f}, target 3.2"
              + verdict(many / few >= 3.2))
        print(f"a new node has served a durable request after at most {max(joins):.2f} s, target 2"
              + verdict(max(joins) <= 2))
    seconds = 20
    with Launched(BUILD, SERVICE, (2, 2)) as fixed, Launched(BUILD, SERVICE, (2, 32)) as elastic:
        time.sleep(3)
        pids = [each.pid_of("node-0") for each in (fixed, elastic)]
        before = [cpu_nanoseconds(pid) for pid in pids]
        time.sleep(seconds)
        used = [(cpu_nanoseconds(pid) - then) / seconds / 1e7 for pid, then in zip(pids, before)]
        print(f"an idle node uses {used[0]:.2f} % of a core, and {used[1]:.2f} % with 30 absent peers: "
              f"{used[1] - used[0]:+.2f}, target 0.2" + verdict(used[1] - used[0] <= 0.2))


if __name__ == "__main__":
    ONLY = sys.argv[2] if len(sys.argv) > 2 else None
    TESTS = {"out_and_in": out_and_in, "killed_under_load": killed_under_load,
             "absent_and_lost": absent_and_lost, "clients": clients, "raised_min": raised_min, "tls": tls}
    sys.exit(run_scenarios({**TESTS, "figures": figures} if ONLY else TESTS, ONLY))
