# SPDX-License-Identifier: BSD-3-Clause
"""The kernel discards the signals that would end any other process than the first of a PID namespace."""
import contextlib
import shutil
import signal
import sys
from pathlib import Path

from cluster import DEADLINE, Process, eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()


def fatal_signals() -> None:
    for fault, number in (("raise", signal.SIGABRT), ("trap", signal.SIGTRAP), ("abort", signal.SIGABRT)):
        cluster = Launched(BUILD, "tests/examples/workers/crashing_service", (1, 1))
        with contextlib.closing(Process("node", cluster.folder)) as node:
            node.start("unshare", "--user", "--map-root-user", "--pid", "--kill-child",
                       "env", f"COPPICE_RUNTIME_DIR={cluster.folder / 'run'}", cluster.command, "run", "node-0")
            eventually(lambda: shows("%d %s" % request(cluster.door, "POST", "/keyed/ann/none", "{}"), "^20"))
            status = request(cluster.door, "POST", f"/keyed/ann/{fault}", "{}")[0]
            require(status == 0, f"the node has answered {status} after its crash")
            assert node.child
            code = node.child.wait(DEADLINE)
            require(code == 128 + number, f"after {fault}, the node has ended with {code}")
            shows((cluster.folder / "node.log").read_text(), f"crashed with {number.name}")
        shutil.rmtree(cluster.folder)


sys.exit(run_scenarios({"fatal_signals": fatal_signals}, None))
