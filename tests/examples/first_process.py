# SPDX-License-Identifier: BSD-3-Clause
"""A node in a container. The first process of a PID namespace inherits orphans, and the kernel discards the signals
that would end any other process."""
import contextlib
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from cluster import DEADLINE, Failure, Process, eventually, request, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
CONTAINER = ("unshare", "--user", "--map-root-user", "--pid", "--kill-child", "--mount-proc")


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


def child_of(parent: int, command: str = "") -> int:
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (int((folder / "stat").read_text().rpartition(")")[2].split()[1]) == parent
                    and (folder / "cmdline").read_text().startswith(command)):
                return int(folder.name)
    raise Failure(f"process {parent} has no child {command}")


def child_processes() -> None:
    cluster = Launched(BUILD, "tests/examples/workers/crashing_service", (1, 1), arguments=["--processes"])
    with contextlib.closing(Process("node", cluster.folder)) as node:
        node.start(*CONTAINER, cluster.command, "run", "node-0")
        eventually(lambda: shows("%d %s" % request(cluster.door, "POST", "/isolated/ann/none", "{}"), "^20"))
        assert node.child
        first = child_of(node.child.pid)
        eventually(lambda: child_of(first, "sleep"))
        helper = child_of(first, "sleep")
        orphan = child_of(helper)
        os.kill(helper, signal.SIGKILL)
        eventually(lambda: require(not Path(f"/proc/{orphan}").exists(), "the orphan remains as a zombie"))
        eventually(lambda: shows((cluster.folder / "node.log").read_text(), "was killed by SIGKILL"))
        os.kill(first, signal.SIGTERM)
        require(node.child.wait(DEADLINE) == 0, "SIGTERM has not stopped the node gracefully")
    shutil.rmtree(cluster.folder)


def mounted_key() -> None:
    for mount, mode, warns in (("ro", 0o440, False), ("ro", 0o444, True), ("rw", 0o440, True)):
        cluster = Launched(BUILD, "tests/examples/workers/crashing_service", (1, 1), tls=True)
        (cluster.folder / "tls/node-0.key").chmod(mode)
        log = cluster.folder / "node.log"
        with contextlib.closing(Process("node", cluster.folder)) as node:
            node.start(*CONTAINER, "sh", "-c", f'mount -o bind,{mount} tls tls && exec "$0" run node-0', cluster.command)
            eventually(lambda: shows(log.read_text(), "listens at"))
            require(("chmod 600" in log.read_text()) == warns, f"{mount}, {mode:o}: {log.read_text()}")
        shutil.rmtree(cluster.folder)


can_mount = subprocess.run([*CONTAINER, "true"]).returncode == 0
scenarios = [fatal_signals, child_processes, mounted_key] if can_mount else [fatal_signals]
if not can_mount:
    print("skipped: child_processes and mounted_key need to mount /proc")
sys.exit(run_scenarios({f.__name__: f for f in scenarios}, None) or (0 if can_mount else 77))
