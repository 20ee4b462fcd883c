# SPDX-License-Identifier: BSD-3-Clause
"""A node survives loads of many times its memory, in a control group whose limit it has to find.

Usage: memory_cap.py BUILD_DIRECTORY [SCENARIO]
"""
import contextlib
import functools
import os
import re
import resource
import sys
from collections.abc import Callable
from pathlib import Path

from clients import MIB, PROGRAM, Service, status_of
from cluster import eventually, request, require, run_scenarios

CAP = 128 * MIB


def create_control_group() -> Path:
    """Creates it below the group of this script, so that the limits of that one still apply."""
    groups = dict(re.findall(r"^\d+:(memory|):(.*)$", Path("/proc/self/cgroup").read_text(), re.M))
    controller, limit = ("memory", "memory.limit_in_bytes") if "memory" in groups else ("", "memory.max")
    group = Path("/sys/fs/cgroup", controller, groups.get(controller, "").lstrip("/"), f"coppice-{os.getpid()}")
    group.mkdir()
    try:
        with open(group / limit, "r+") as file:
            file.write(str(CAP))
    except OSError:
        group.rmdir()
        raise
    return group


def unread_responses(node: Service, times: int) -> None:
    for link in [node.get("/file?size=8000000") for _ in range(300 * times)]:
        status_of(link)


def large_messages(node: Service, times: int) -> None:
    node.post("/flood", count=3000 * times, size=100_000)


def survives(program: Path, group: Path, load: Callable[[Service, int], None], times: int) -> None:
    node = Service(program)
    node.node.command = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs", *node.node.command]
    with node:
        eventually(lambda: require(node.metric("memory_limit_bytes") == CAP, "the node has not found the limit"))
        load(node, times)
        assert node.node.child
        require(node.node.child.poll() is None, "the kernel has killed the node")
        eventually(lambda: require(request(node.web, "GET", "/records")[0] == 200, "a healthy client is refused"))
        print(f"a peak of {node.peak_bytes() // MIB} of {CAP // MIB} MiB")


def main(build: str, scenario: str | None = None) -> int:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with contextlib.ExitStack() as stack:
        try:
            group = create_control_group()
        except OSError as error:
            print(f"skipped, because this user cannot create a control group with a memory limit: {error}")
            return 77
        stack.callback(group.rmdir)
        return run_scenarios({
            f"{load.__name__}_x{times}": functools.partial(survives, Path(build, PROGRAM), group, load, times)
            for load in (unread_responses, large_messages) for times in (1, 10)}, scenario)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
