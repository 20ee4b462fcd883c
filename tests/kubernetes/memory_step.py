# SPDX-License-Identifier: BSD-3-Clause
"""The step that reads more keys than fit into the pods' memory."""
from pathlib import Path

from cluster import require
from release import Release
from support import PATIENCE_SECONDS, request, run, wait_until

RATE = 900


def memory(shop: Release, coppice: str, keys: int) -> None:
    """With a limit of 64Mi, no process is killed, and 99 % of the requests succeed."""
    shop.install(resources={"requests": {"cpu": "100m"}, "limits": {"memory": "64Mi"}})
    pods, address, seconds = shop.settle(), shop.address_of("shop"), -(-keys // RATE)
    wait_until("the Service answers", lambda: request(address, "/keyed/first"))
    # With the long timeout, a busy machine delays requests instead of failing them.
    report = run(coppice, "load", f"http://{address}/keyed/k{{n}}", "--allow", address,
                 "--rate", str(RATE), "--for", f"{seconds}s", "--timeout", f"{PATIENCE_SECONDS}s",
                 "--accepted", "accepted.txt", timeout=seconds + 3 * PATIENCE_SECONDS)
    Path("/var/log/memory-load.log").write_text(report)
    require(shop.settle() == pods, "a node was killed")
    peaks = []
    for pod in pods:
        cgroup = pod.file("/sys/fs/cgroup/memory")
        require("oom_kill 0" in (cgroup / "memory.oom_control").read_text(),
                f"a child process of {pod.name} was killed")
        peaks.append(int((cgroup / "memory.max_usage_in_bytes").read_text()) >> 20)
    sent, succeeded = seconds * RATE, len(Path("accepted.txt").read_text().split())
    print(f"  memory: {succeeded} of {sent} requests succeeded; the pods' peaks were {peaks} MiB")
    require(succeeded >= 0.99 * sent, report[-2000:])
    shop.uninstall()
