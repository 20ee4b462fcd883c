# SPDX-License-Identifier: BSD-3-Clause
"""In-memory actors on real processes; see bench/README.md."""
import argparse
import contextlib
import json
import os
import re
import signal
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import admin_request, eventually, request, require, run_scenarios
from launched import Launched
from ports import consecutive_ports

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=lambda text: Path(text).resolve())
parser.add_argument("--only", choices=["requests", "restart", "kill", "move"])
parser.add_argument("--rounds", type=int, default=5, help="of the requests")
parser.add_argument("--matches", type=int, default=300)
parser.add_argument("--keys", type=int, default=100_000, help="on the node that stops")
OPTIONS = parser.parse_args()
PROGRAM = OPTIONS.build / "bench/bench_in_memory_service"
CALLERS = 64
MEMORY_LIMIT = 1 << 30


class Service(Launched):
    """The hosts are node-0 and so on. A further node only calls them, unless there is one host."""

    def __init__(self, hosts: int, checkpoint_ms: int = 1_000) -> None:
        super().__init__(OPTIONS.build, str(PROGRAM), (hosts, hosts),
                         settings=f"[limits]\nmemory_bytes = {MEMORY_LIMIT}",
                         arguments=["--checkpoint-ms", str(checkpoint_ms)])
        self.hosts, self.client = hosts, self.door
        with (self.folder / "cluster.toml").open("a") as file:
            file.write('roles = ["host"]\n')
            if hosts > 1:
                self.client = consecutive_ports(3)
                arguments = ["--listen", f"127.0.0.1:{self.client}",
                             "--checkpoint-ms", str(checkpoint_ms)]
                file.write(f'[[node]]\nname = "client"\naddress = "127.0.0.1:{self.client + 1}"\n'
                           f'http = "127.0.0.1:{self.client + 2}"\nprogram = "{PROGRAM}"\n'
                           f'roles = ["client"]\narguments = {json.dumps(arguments)}\n')

    def call(self, method: str, path: str) -> Any:
        status, text = request(self.client, method, path)
        require(status == 200, f"{method} {path}: {status} {text}")
        return json.loads(text)

    def load(self, group: str, keys: int, ms: int = 0, size: int = 0) -> tuple[int, int]:
        """Returns the number of requests, and the sum of the counts in their replies."""
        paths = [f"/load/{group}?first={n}&step={CALLERS}&keys={keys}&ms={ms}&bytes={size}"
                 for n in range(CALLERS)]
        with ThreadPoolExecutor(CALLERS) as pool:
            parts = list(pool.map(self.call, ["GET"] * CALLERS, paths))
        return sum(x["requests"] for x in parts), sum(x["sum"] for x in parts)

    def reports(self) -> list[Any]:
        return [self.call("POST", f"/matches/{n}") for n in range(OPTIONS.matches)]

    def metric(self, port: int, name: str) -> float:
        text = admin_request(port, "/metrics")[1]
        return sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", text, re.MULTILINE)))


def requests() -> None:
    groups = ["plain", "memory", "checkpointed", "durable"]
    for hosts in (1, 3):
        with Service(hosts) as service:
            rates: dict[str, list[float]] = {group: [] for group in groups}
            for turn in range(OPTIONS.rounds + 1):  # the first one warms up
                for group in groups if turn % 2 else reversed(groups):
                    began = time.monotonic()
                    count = service.load(group, 1_024, ms=2_000, size=100)[0]
                    rates[group].append(count / (time.monotonic() - began))
            for group in groups:
                ratios = [a / b for a, b in zip(rates[group][1:], rates["plain"][1:], strict=True)]
                print(f"{hosts} host(s), {group}: {statistics.median(rates[group][1:]):,.0f} "
                      f"requests/s, {statistics.median(ratios):.2f} of plain "
                      f"({min(ratios):.2f} to {max(ratios):.2f})")


def print_waits(label: str, reports: list[Any]) -> None:
    print(f"{label}: a tick waits up to {max(x['longest_gap'] for x in reports) - 50:.0f} ms, "
          f"an input up to {max(x['longest_wait'] for x in reports):.0f} ms")


def restart() -> None:
    for checkpoint_ms in (0, 1_000):
        with Service(3, checkpoint_ms) as service:
            service.reports()
            service.call("POST", f"/players/{OPTIONS.matches}")
            time.sleep(1)
            service.reports()
            time.sleep(5)
            print_waits(f"checkpoint {checkpoint_ms} ms, at rest", service.reports())
            service.coppice("restart", "--watch", "1s", "node-0", "node-1", "node-2")
            sent = service.call("POST", "/players/0")["count"]
            reports = service.reports()
            print_waits(f"checkpoint {checkpoint_ms} ms, rolling restart", reports)
            require(sum(x["inputs"] for x in reports) == sent, "an input was lost")
            require(not any(x["recoveries"] for x in reports), "a match has gone back")


def kill() -> None:
    with Service(3) as service:
        service.reports()
        for node in range(service.hosts):
            time.sleep(3)
            killed_at = time.monotonic() * 1_000
            os.kill(service.pid_of(f"node-{node}"), signal.SIGKILL)
            time.sleep(5)  # no message may start a match
            waits = [x["recovered_at"] - killed_at for x in service.reports()
                     if x["recovered_at"] > killed_at]
            require(waits, "the node had no match")
            print(f"node-{node} killed: {len(waits)} matches tick again within {max(waits):.0f} ms")
            eventually(service.check_healthy)


def usage(pid: int) -> tuple[float, int]:
    """The process's CPU seconds and its peak of resident bytes."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    peak = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), \
        int(peak[1]) << 10 if peak else 0


def stop_with_keys(group: str, keys: int) -> float:
    """Returns the CPU seconds of all nodes."""
    with Service(2) as service:
        service.load(group, 2 * keys, size=1_000)
        time.sleep(3)
        service.load(group, 2 * keys, size=1_000)  # so the last checkpoints are still due
        pids = [service.pid_of(name) for name in ("node-0", "node-1", "client")]
        first = last = [usage(pid) for pid in pids]
        began = time.monotonic()
        service.coppice("stop", "node-0")
        with contextlib.suppress(OSError):
            while (now := [usage(pid) for pid in pids])[0][1] > 0:  # a process that exits has none
                last = now
                time.sleep(0.005)
        took = time.monotonic() - began
        cpu = sum(after[0] - before[0] for before, after in zip(first, last, strict=True))
        require(service.load(group, 2 * keys, size=1_000)[1] == 6 * keys, "a change was lost")
        bypasses = sum(service.metric(port, "coppice_member_bypasses_total")
                       for port in (service.admin + 1, service.client + 2))
        print(f"{keys:,} keys, {group}: stopped in {took:.1f} s, {cpu:.2f} CPU seconds, "
              f"{bypasses:.0f} bypasses, peaks of {last[0][1] >> 20} and {last[1][1] >> 20} MiB "
              f"of {MEMORY_LIMIT >> 20}")
        return cpu


def move() -> None:
    for group in ("memory", "checkpointed"):
        few, many = (stop_with_keys(group, keys) for keys in (OPTIONS.keys // 10, OPTIONS.keys))
        print(f"{group}: ten times the keys take {many / few:.1f} times the CPU time")


if __name__ == "__main__":
    sys.exit(run_scenarios({x.__name__: x for x in (requests, restart, kill, move)}, OPTIONS.only))
