# SPDX-License-Identifier: BSD-3-Clause
"""wrappers.py BUILD [SCENARIO]: `coppice up` with nodes behind scripts that forward no signals."""
import sys
import tempfile
from pathlib import Path

from cluster import eventually, require, run_scenarios, shows
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
PROGRAM = BUILD / "tests/examples/workers/settings_service"
# The last node is in another process group than its script.
SCRIPT = f"""#!/bin/sh
case "$*" in
  *node-0) '{PROGRAM}' "$@" ;;
  *node-1) trap : TERM; '{PROGRAM}' "$@"; echo "cleanup after $?" ;;
  *node-2) '{PROGRAM}' "$@" --tree | (cat; sleep 0.5; echo "all is read") ;;
  *node-3) timeout 600 '{PROGRAM}' "$@" ;;
esac
"""


def program_of(pid: int) -> Path | None:
    try:
        return Path(f"/proc/{pid}/exe").readlink()
    except OSError:  # the process has ended
        return None


def node_process(cluster: Launched, node: str) -> Path:
    """Waits until `up` publishes the node itself, which `kill` and `chaos` then signal."""
    eventually(lambda: require(program_of(cluster.pid_of(node)) == PROGRAM,
                               f"the published process of {node} is not the node"))
    return Path(f"/proc/{cluster.pid_of(node)}")


def stop(cluster: Launched, node: str) -> None:
    process = node_process(cluster, node)
    cluster.coppice("stop", node)
    eventually(lambda: shows(cluster.log(), rf"{node} \| has stopped"))
    require(not process.exists(), f"{node} runs after its stop was reported")


def wrapped_nodes() -> None:
    with tempfile.TemporaryDirectory() as folder:
        script = Path(folder, "run.sh")
        script.write_text(SCRIPT)
        script.chmod(0o700)
        with Launched(BUILD, str(script), (4, 4)) as cluster:
            killed = node_process(cluster, "node-0")
            cluster.coppice("kill", "node-0")
            last = node_process(cluster, "node-0")
            require(last != killed, "node-0 was not replaced")
            eventually(cluster.check_healthy)
            for node in "node-3", "node-2", "node-1":
                stop(cluster, node)
            # `--tree` prints during a graceful stop.
            shows(cluster.log(), "cleanup after 0", "all is read", r"node-2 \|.*local.*running")
        require(not last.exists(), "node-0 has outlived `up`")


sys.exit(run_scenarios({"wrapped_nodes": wrapped_nodes},
                       sys.argv[2] if len(sys.argv) > 2 else None))
