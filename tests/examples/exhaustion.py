# SPDX-License-Identifier: BSD-3-Clause
"""Nodes that lack memory for over five minutes. Usage: exhaustion.py BUILD_DIRECTORY [SCENARIO]"""
import json
import os
import re
import signal
import sys
import time
from pathlib import Path

from cluster import eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
PROGRAM = "tests/examples/workers/filling_service"
MIB = 1 << 20
EXHAUSTED_AFTER_S = 300


def post(cluster: Launched, path: str, status: int, **fields: int) -> None:
    shows("%d %s" % request(cluster.door, "POST", path, json.dumps(fields)), f"^{status}")


def metric(cluster: Launched, name: str) -> int:
    values = re.findall(rf"^{name}(?:\{{.*\}})? (\S+)", request(cluster.admin, "GET", "/metrics")[1], re.M)
    return int(sum(map(float, values)))


def await_metric(cluster: Launched, name: str, wanted: int) -> None:
    eventually(lambda: require((now := metric(cluster, name)) == wanted, f"{name} is {now}, not {wanted}"))


def leak() -> None:
    with Launched(BUILD, PROGRAM, (1, 1), settings=f"[limits]\nmemory_bytes = {128 * MIB}") as cluster:
        post(cluster, "/leak", 200, bytes=122 * MIB)
        eventually(lambda: post(cluster, "/jobs", 503, count=0))
        shows("%d %s" % request(cluster.admin, "GET", "/health/ready"), "^200")
        time.sleep(EXHAUSTED_AFTER_S)
        eventually(lambda: post(cluster, "/jobs", 200, count=0))
        shows(cluster.log(), "lack of memory for five minutes, and exits", "exit code 1")


def backlog() -> None:
    if re.search(b"__[at]san_init", (BUILD / PROGRAM).read_bytes()):
        print("SKIPPED: a sanitizer takes far more memory than the backlog; pass build/release")
        sys.exit(77)
    jobs, per_request = 250_000, 500
    with Launched(BUILD, PROGRAM, (1, 1), settings="[limits]\nmemory_bytes = 0") as cluster:
        cluster.coppice("queue", "pause", "jobs")
        for added in range(per_request, jobs + 1, per_request):
            post(cluster, "/jobs", 200, count=per_request)
            if added % 5_000 == 0:
                await_metric(cluster, "coppice_queue_waiting", added)
        file = cluster.folder / "cluster.toml"
        file.write_text(file.read_text().replace("memory_bytes = 0", f"memory_bytes = {32 * MIB}"))
        os.kill(cluster.pid_of("node-0"), signal.SIGKILL)
        await_metric(cluster, "coppice_memory_pressure", 3)
        await_metric(cluster, "coppice_queue_waiting", jobs)
        restarted = cluster.pid_of("node-0")

        time.sleep(EXHAUSTED_AFTER_S + 15)
        post(cluster, "/jobs", 503, count=0)
        shows("%d %s" % request(cluster.admin, "GET", "/health/live"), "^200")
        shows(cluster.coppice("status", "--strict", code=1), "a backlog of stored messages")

        cluster.coppice("queue", "resume", "jobs")
        await_metric(cluster, "coppice_queue_handled_total", jobs)
        eventually(lambda: post(cluster, "/jobs", 200, count=0))
        eventually(cluster.check_healthy)
        require(cluster.pid_of("node-0") == restarted, "the node has restarted again")


sys.exit(run_scenarios({f.__name__: f for f in (leak, backlog)}, sys.argv[2] if len(sys.argv) > 2 else None))
