# SPDX-License-Identifier: BSD-3-Clause
"""A memory limit for nodes whose clients stall."""
import os
import re
from pathlib import Path

from cluster import require


class MemoryLimit:
    """Create it before the nodes start. A sanitizer needs more memory, and its peak is not checked."""

    def __init__(self, program: Path) -> None:
        self.is_sanitized = bool(re.search(b"__[at]san_init", program.read_bytes()))
        self.mib = 512 if self.is_sanitized else 128
        self.settings = f"[limits]\nmemory_bytes = {self.mib << 20}"
        # By default, ASan keeps 256 MiB of freed memory.
        os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=4"

    def check_peak(self, pid: int) -> None:
        kib = dict(re.findall(r"(\w+):\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text()))
        peak = (int(kib["VmHWM"]) - int(kib["RssFile"])) >> 10  # the limit leaves out mapped files
        print(f"the node's peak was {peak} of {self.mib} MiB")
        require(self.is_sanitized or peak < self.mib, "the node has exceeded its memory limit")
