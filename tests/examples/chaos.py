# SPDX-License-Identifier: BSD-3-Clause
"""`coppice chaos` passes a sound service, fails a lossy one, and leaves no fault behind."""
import json
import re
import shlex
import signal
import sys
from pathlib import Path

from cluster import admin_request, DEADLINE, eventually, request, require, run_scenarios
from launched import Launched, load_outcomes

BUILD = Path(sys.argv[1]).resolve()
SERVICE = "tests/examples/workers/workers_service"
SETTINGS = 'profile = "loopback"\nallow_faults = true'
PATIENT = ("--recovery", f"{DEADLINE:.0f}s")  # timings never fail a test


def count_under_chaos(cluster: Launched, faults: str, steps: int, code: int) -> str:
    """The check ends the load, and compares the counters with the requests that were accepted."""
    paths = [f"/counters/{k}" for k in range(6)]
    load = cluster.spawn("load", *cluster.urls(range(3), *paths), "--post", "", "--header",
                         "Idempotency-Key: {n}", "--rate", "60", "--for", "1h", "--retry",
                         "--timeout", "2m", "--accepted", "accepted.txt", "--json")
    check = (f"kill {load.pid}; until grep -q ') Z' /proc/{load.pid}/stat; do sleep 0.1; done; sleep 1.5; "
             f"curl -s {' '.join(cluster.urls([0], *paths))} | "
             "awk -F '[:}]' -v n=$(wc -l <accepted.txt) '{sum += $2} END {print sum, n; exit sum != n}'")
    probe = " || ".join(f"curl -fsS -m 1 {url}" for url in cluster.urls(range(3), "/work"))
    output = cluster.coppice("chaos", "--seed", "7", "--for", f"{steps}s", "--every", "1s", "--faults",
                             faults, "--probe", probe, "--gap", "1m", "--check", check, *PATIENT,
                             code=code)
    print(output, end="")
    require(list(load_outcomes(load)) == ["200"], "requests have failed despite their retries")
    return output


def sound_service() -> None:
    with Launched(BUILD, SERVICE, (3, 4), settings=SETTINGS) as cluster:
        require("allow_faults is on" in cluster.coppice("status"), "status does not show the setting")
        output = count_under_chaos(cluster, "kill,pause,cut,restart,actor,store", 6, code=0)
        require(output.count("recovered after") == 6, output)
        require(re.search(r"pause node-.*; the longest wait was \d", output), output)
        # `up` delays the restart of a node that has run for less than a second, and says so.
        restarted = r"node-0 *\| (is started again, as requested|exit code 75: .*; again in)"
        for effect in (r"node-. *\| killed by SIGKILL", r"the store *\| killed by SIGKILL",
                       "audit: cut", restarted, "audit: kill /"):
            require(re.search(effect, cluster.log()), f"the nodes' log lacks '{effect}'")
        require(cluster.coppice("chaos", "--for", "1s", "--at-once", "2", "--faults", "kill", *PATIENT)
                .count("kill node-") == 2, "--at-once")


def planted_loss() -> None:
    with Launched(BUILD, SERVICE, (3, 3), settings=SETTINGS, arguments=["--lossy"]) as cluster:
        output = count_under_chaos(cluster, "kill", 3, code=1)
        require("FAILED after 3 faults: the check has failed" in output, output)
        repeat = shlex.split(output.split("To repeat the run: ")[1])
        planned = re.findall(r"kill node-\d", cluster.coppice(*repeat[1:], "--plan"))
        require(planned == re.findall(r"kill node-\d", output), f"the repeat plans {planned}")


def failed_recovery() -> None:
    with Launched(BUILD, SERVICE, (2, 2), settings=SETTINGS) as cluster:
        kill = ("chaos", "--for", "1s", "--faults", "kill", "--node", "node-1")
        alive = f"kill -0 {cluster.pid_of('node-1')}"
        output = cluster.coppice(*kill, "--probe", alive, "--gap", "1s", *PATIENT, code=1)
        require("the probe has failed for more than 1.0 s (exit code 1: " in output, output)
        eventually(cluster.check_healthy)
        output = cluster.coppice(*kill, "--probe", "sleep 60", "--gap", "200ms", "--recovery", "1s", code=1)
        require("FAILED after 0 faults: before the first fault" in output, output)
        output = cluster.coppice(*kill, "--recovery", "50ms", code=1)
        require("not healthy after" in output, output)


def state_of(pid: int) -> str:
    return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]


def undone() -> None:
    with Launched(BUILD, SERVICE, (2, 2), settings=SETTINGS) as cluster:
        pid = cluster.pid_of("node-1")

        def is_paused() -> bool:
            return state_of(pid) == "T"

        def is_cut() -> bool:
            return bool(json.loads(request(cluster.admin, "GET", "/api/members")[1])["faults"]["cut_from"])

        for fault, in_effect in (("pause", is_paused), ("cut", is_cut)):
            for number in (signal.SIGTERM, signal.SIGKILL):
                run = cluster.spawn("chaos", "--seed", "1", "--faults", fault, "--node", "node-1",
                                    "--every", "1s", *PATIENT)
                eventually(lambda: require(in_effect(), f"no {fault}"))
                run.send_signal(number)
                run.communicate(timeout=DEADLINE)
                if number == signal.SIGTERM:
                    require(run.returncode == 143 and not in_effect(), f"the {fault} has remained")
                eventually(lambda: require(not in_effect(), f"the {fault} has remained"))
                eventually(cluster.check_healthy)
        require(cluster.pid_of("node-1") == pid, "the node did not survive")


def wrong_usage() -> None:
    cluster = Launched(BUILD, SERVICE, (2, 3))
    require("no `coppice up` runs" in cluster.coppice("chaos", code=2), "it ran without `up`")
    plan = cluster.coppice("chaos", "--seed", "7", "--plan")
    with cluster:
        require(cluster.coppice("chaos", "--seed", "7", "--plan") == plan, "the plan has changed")
        for names in ("node", "node-0,node"):  # a range means its running nodes, each once
            require(cluster.coppice("chaos", "--seed", "7", "--node", names, "--plan") == plan, names)
        for arguments, expected in ((("--faults", "cut"), "allow_faults = true"),
                                    (("--faults", "fire"), "choose from kill"),
                                    (("--node", "node-2"), "does not run node-2"),
                                    (("--node", "nod"), "has no node"),
                                    (("--seed", "-1"), "give a whole number"),
                                    (("--for", "2"), "not a duration"),
                                    (("--check", ""), "the command is empty")):
            require(expected in cluster.coppice("chaos", *arguments, code=2), f"{arguments}")
        status, text = admin_request(cluster.admin, "/api/cut", '{"from":"node-1","ms":"1000"}')
        require(status == 403, f"a cut without allow_faults got {status} {text}")
        require("SIGKILL" not in cluster.log(), "a fault was injected")


if __name__ == "__main__":
    SCENARIOS = (sound_service, planted_loss, failed_recovery, undone, wrong_usage)
    sys.exit(run_scenarios({each.__name__: each for each in SCENARIOS},
                           sys.argv[2] if len(sys.argv) > 2 else None))
