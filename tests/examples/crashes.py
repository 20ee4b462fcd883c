# SPDX-License-Identifier: BSD-3-Clause
"""Crash reports, the quarantine and overdue handlers, with real signals."""
import os
import re
import signal
import sys
from pathlib import Path
from typing import Any

from cluster import DEADLINE, eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
SERVICE = "tests/examples/workers/crashing_service"
FRAME = r"misbehave.* at \S*crashing.cpp:\d+"


def post(cluster: Launched, path: str, node: int = 0) -> str:
    return "%d %s" % request(cluster.door + node, "POST", path, "{}")


def reports(cluster: Launched, count: int) -> Any:
    """Waits until so many processes have crashed, and all nodes are back."""
    def listed() -> Any:
        return cluster.coppice_json("crashes")["crashes"]
    eventually(lambda: require(len(re.findall("killed by SIG|exit code", cluster.log())) >= count, "it lives"))
    eventually(cluster.check_healthy)
    eventually(lambda: require([r["resolved"] for r in listed()] == [True] * count, str(listed())))
    return listed()


def kinds_of_crash() -> None:
    with Launched(BUILD, SERVICE, (1, 1)) as cluster:
        kinds = {"segv": "SIGSEGV", "overflow": "SIGSEGV", "terminate": "SIGABRT", "thread": "SIGSEGV"}
        if os.uname().machine == "x86_64":
            kinds["call"] = "SIGSEGV"
        for count, (fault, name) in enumerate(kinds.items(), 1):
            post(cluster, f"/keyed/ann/{fault}")
            report = reports(cluster, count)[-1]
            blamed = ["", "", ""] if fault == "thread" else ["/crashing/workers/ann", "ann", "crashing.job"]
            require([report[key] for key in ("signal", "actor", "key", "event")] == [name, *blamed], str(report))
            shows("\n".join(report["stack"]), "descend" if fault == "overflow" else FRAME)
            require(re.findall(r"killed by (\w+)", cluster.log())[-1] == name, "the exit status has changed")
        shows(cluster.log(), r"crash report \w+: node node-0 crashed with SIGSEGV .*" + FRAME)
        shows(cluster.coppice("status"), "crashed with SIGSEGV", FRAME)
        eventually(lambda: shows(request(cluster.admin, "GET", "/api/dashboard/timeline")[1], "process_crash", FRAME))
        shows(request(cluster.admin, "GET", "/metrics")[1], r'coppice_last_crash_timestamp_seconds\S+ [1-9]')
        require(b"overflow" not in (cluster.folder / "test.node-0.crashes").read_bytes(), "it has a payload")


def own_handlers() -> None:
    for kind, end in (("exits", "exit code 42"), ("resets", "killed by SIGSEGV")):
        with Launched(BUILD, SERVICE, (1, 1), arguments=["--own-handler", kind]) as cluster:
            post(cluster, "/keyed/ann/segv")
            require(reports(cluster, 1)[0]["key"] == "ann", "the report has no key")
            shows(cluster.log(), end)
    with Launched(BUILD, SERVICE, (1, 1), arguments=["--own-handler", "recovers"]) as cluster:
        shows(post(cluster, "/keyed/ann/segv"), "^20")
        require(not list(cluster.folder.glob("*crash*")), "a fault without a crash has left a report")


def poison_message() -> None:
    with Launched(BUILD, SERVICE, (3, 3)) as cluster:
        cluster.coppice("chaos", "--for", "1s", "--faults", "segv", "--recovery", f"{DEADLINE:.0f}s")
        shows(reports(cluster, 1)[0]["text"], "sent by another process")
        shows(cluster.coppice("quarantine"), "Nothing is quarantined")

        post(cluster, "/queue/ann/abort")
        eventually(lambda: shows(cluster.coppice("queue", "dead", "jobs", "--json"), "SIGABRT", FRAME))
        last = reports(cluster, 3)[-1]["id"]
        eventually(lambda: shows(post(cluster, "/keyed/ann/none"), "^20"))
        for pid in [cluster.pid_of(f"node-{n}") for n in range(3)]:
            os.kill(pid, signal.SIGKILL)
        eventually(lambda: require(cluster.log().count("killed by SIGKILL") == 3, "a node lives"))
        eventually(lambda: shows(post(cluster, "/keyed/ann/abort"), f"^503 .*crash report {last}"))
        reports(cluster, 3)
        cluster.coppice("quarantine", "release", code=2)
        shows(cluster.coppice("quarantine", "release", "nothing", code=1), "there is no crash report")
        shows(cluster.coppice("quarantine", "release", last), "released: 1")
        shows(cluster.coppice("quarantine"), "Nothing is quarantined")


def blocked_replica() -> None:
    # A node takes the stack trace of a sleeping handler only on x86-64, and without ThreadSanitizer.
    traces_sleep = os.uname().machine == "x86_64" and b"__tsan_init" not in (BUILD / SERVICE).read_bytes()
    blocking = "/pool/ann/block" if traces_sleep else "/pool/ann/join"
    with Launched(BUILD, SERVICE, (2, 2)) as cluster:
        shows(post(cluster, blocking), "^504")
        eventually(lambda: shows(cluster.coppice("status"), "/crashing/pool/1 .* is overdue", FRAME))
        for node in (0, 1) * 3:
            shows(post(cluster, blocking, node), "^503 .*blocks a replica")
            shows(post(cluster, "/pool/ann/none", node), "^20")
        eventually(lambda: shows(request(cluster.admin, "GET", "/api/dashboard/cluster")[1], "is overdue", FRAME))
        (cluster.folder / "unblocked").touch()
        eventually(lambda: require("overdue" not in cluster.coppice("status"), "it is still shown"))
        eventually(lambda: shows(post(cluster, blocking), "^20"))
        require(not (cluster.folder / "interrupted").exists(),
                "taking the stack trace has ended the handler's sleep")


def blocked_transfer() -> None:
    for side in ("send", "receive"):
        with Launched(BUILD, SERVICE, (1, 1)) as cluster:
            shows(post(cluster, f"/pool/ann/{side}"), "^504")
            eventually(lambda: shows(cluster.coppice("status"), "is overdue"))
            (cluster.folder / "unblocked").touch()
            eventually(lambda: require("overdue" not in cluster.coppice("status"), "it is still shown"))
            shows((cluster.folder / "transferred").read_text(), "^4194304 4194304$")


def timer_loop() -> None:
    with Launched(BUILD, SERVICE, (2, 2)) as cluster:
        (cluster.folder / "crash-poll").touch()
        require(reports(cluster, 1)[0]["event"].endswith("poll_due"), "the timer is not blamed")
        eventually(lambda: shows(cluster.log(), "a timer waits for the end of a quarantine"))
        before = [cluster.get("/polls", node)["polls"] for node in (0, 1)]
        eventually(lambda: require(all(cluster.get("/polls", node)["polls"] > before[node] + 2 for node in (0, 1)),
                                   "a node does not poll any more"))


def killed_during_stall() -> None:
    with Launched(BUILD, SERVICE, (1, 1)) as cluster:
        post(cluster, "/queue/ann/block")
        note = cluster.folder / "test.node-0.last-stall"
        for deaths in range(1, 5):
            eventually(lambda: require(note.exists() and b"workers/ann" in note.read_bytes(), "no stall is noted"))
            os.kill(cluster.pid_of("node-0"), signal.SIGKILL)
            eventually(lambda: require(cluster.log().count("killed by SIGKILL") == deaths, "it lives"))
            eventually(cluster.check_healthy)
        eventually(lambda: shows(cluster.coppice("queue", "dead", "jobs", "--json"),
                                 "stalled in /crashing/workers/ann"))
        shows(cluster.coppice("quarantine"), "Nothing is quarantined")


sys.exit(run_scenarios({each.__name__: each for each in (
    kinds_of_crash, own_handlers, poison_message, blocked_replica, blocked_transfer, timer_loop,
    killed_during_stall)},
    sys.argv[2] if len(sys.argv) > 2 else None))
