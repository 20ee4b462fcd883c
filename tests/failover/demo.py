# SPDX-License-Identifier: BSD-3-Clause
"""Runs examples/auction/demo.sh on the runbook's servers. It calls back to kill the primary."""
import os
import shlex
import subprocess
import sys
import time
from pathlib import Path

from cluster import Failure
from formation import Formation
from machines import network


def kill_primary(formation: Formation) -> None:
    old = formation.primary()
    begin = time.monotonic()
    old.kill()
    formation.wait_for("the failover", lambda: formation.successor(old))
    print(f"{old.name} is down. After {time.monotonic() - begin:.0f} s, "
          f"{formation.primary().name} is the primary and has a standby.")
    old.boot()
    formation.recover()
    print(f"{old.name} has restarted, and the primary has two standbys again.",
          *(f"Repair: {repair}" for repair in formation.repairs), sep="\n")


def run_demo(build: str) -> int:
    print("Setting up the servers of docs/operating/pg-auto-failover.md in a private network.")
    with network() as folder:
        formation = Formation(folder)
        formation.set_up()
        print()
        callback = shlex.join([sys.executable, "-B", __file__, "--kill-primary", str(folder)])
        return subprocess.call(
            [Path(__file__).parents[2] / "examples/auction/demo.sh", build],
            env=dict(os.environ, COPPICE_SERVERS="failover", FAILOVER_KILL_PRIMARY=callback,
                     FAILOVER_STORE_TABLE=formation.store_table()))


if __name__ == "__main__":
    try:
        if sys.argv[1] == "--kill-primary":
            kill_primary(Formation(Path(sys.argv[2])))
        else:
            sys.exit(run_demo(sys.argv[1]))
    except Failure as failure:
        sys.exit(f"DEMO FAILED: {failure}")
