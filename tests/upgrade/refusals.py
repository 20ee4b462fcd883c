# SPDX-License-Identifier: BSD-3-Clause
"""Mixes real processes of the previous release with those of this build. Started by run.sh.

Each must be refused with a message that says what to do, and the running service must not suffer.
"""
import os
import shutil
import signal
import sys
from pathlib import Path

from builds import Build, installed_builds
from cluster import Cluster, Node, eventually, request, require, run_scenarios, shows
from launched import Launched
from ledger import KEYS, Ledger, check_owners

ADVICE = "stop all nodes before you start the new release"


def log_of(cluster: Cluster, node: Node) -> str:
    return (cluster.folder / f"{node.name}.log").read_text(errors="replace")


def warnings_of(node: Node) -> str:
    return "\n".join(node.admin("/api/members").get("warnings", []))


def one_node_changes(running: Build, other: Build, is_other_newer: bool) -> None:
    """A rolling update or rollback by hand halts at its first node."""
    with Cluster("") as cluster:
        cluster.start(running.coppice, running.service)
        eventually(lambda: check_owners(cluster))
        alpha, beta, gamma = cluster.nodes
        gamma.process.stop()
        cluster.start_node(gamma, other.service)
        new, old = (gamma, alpha) if is_other_newer else (alpha, gamma)
        eventually(lambda: shows(log_of(cluster, old), f"speaks protocol 1, .* speaks 2; {ADVICE}"))
        eventually(lambda: shows(warnings_of(new), ADVICE))
        eventually(lambda: shows(log_of(cluster, gamma), "store process .* another protocol"))
        status, text = request(gamma.admin_port, "GET", "/health/ready")
        require(status == 503, f"the changed node is ready: {status} {text}")
        if is_other_newer:
            shows(text, "runs no keyed actor", ADVICE)

        ledger = Ledger()
        for i in range(KEYS):
            ledger.write(alpha, "accounts", f"direct-{i}")
            ledger.check_key(beta, f"direct-{i}")
        gamma.process.stop()
        cluster.start_node(gamma, running.service)
        eventually(cluster.check_ready)
        eventually(lambda: require(ADVICE not in warnings_of(alpha), "the warning stays"))
        cluster.stop()


def restart_is_refused(running: Build, command: Path, program: Path, *patterns: str) -> None:
    """`command` is asked to replace the program of a running `up`."""
    launched = Launched(Path(), "service", (2, 3))
    service = launched.folder / "service"
    config = launched.folder / "cluster.toml"
    config.write_text(config.read_text().replace('"service"', f'"{service}"'))
    shutil.copy(running.service, service)
    launched.command = running.coppice
    with launched:
        before = [launched.pid_of(f"node-{n}") for n in range(2)]
        service.unlink()
        shutil.copy(program, service)
        launched.command = command
        for flag in ("--check", "--yes"):
            shows(launched.coppice("restart", flag, code=1), *patterns)
        if command != running.coppice:
            shows(launched.coppice("scale", "node", "3", code=1), *patterns)
        require([launched.pid_of(f"node-{n}") for n in range(2)] == before, "a node was restarted")
        launched.command = running.coppice
        os.kill(before[0], signal.SIGKILL)  # it must return with the build that it ran
        eventually(lambda: require(launched.pid_of("node-0") != before[0], "node-0 is not restarted"))
        eventually(launched.check_healthy)


def main(work: str, scenario: str | None = None) -> int:
    old, new = installed_builds(Path(work))
    return run_scenarios({
        "newer-node": lambda: one_node_changes(old, new, is_other_newer=True),
        "older-node": lambda: one_node_changes(new, old, is_other_newer=False),
        "older-up": lambda: restart_is_refused(
            old, new.coppice, new.service, "speaks protocol 1, and this command speaks 2"),
        "older-command": lambda: restart_is_refused(
            old, old.coppice, new.service, "the new program speaks 2", ADVICE),
        "older-program": lambda: restart_is_refused(
            new, new.coppice, old.service, "service speaks protocol 1", ADVICE),
    }, scenario)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
