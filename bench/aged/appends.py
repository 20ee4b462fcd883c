# SPDX-License-Identifier: BSD-3-Clause
"""A constant rate of appends to a journal with `max_age`, and the entries that stay stored."""
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from cluster import require
from deployment import Deployment
from jobs import ENTRIES_PER_APPEND, expiring_entries

RATE = 1_000  # entries a second
ACTORS = 4
FLUSH_DELAYS_MS = (0, 20, 100)
HALF_SECONDS = 40  # longer than a pass and the pause after it
LEVEL = 1.1  # of the peaks; steady growth nearly doubles them


@dataclass(frozen=True)
class Growth:
    rate: float
    peaks: list[int]  # the most stored entries in each half

    def __str__(self) -> str:
        return (f"{self.rate:,.0f} appends/s; at most {self.peaks[0]:,} entries in the first "
                f"half, and {self.peaks[1]:,} in the second")


def append(service: Deployment, flush_delay_ms: int) -> float:
    """Makes up for slow requests with larger ones. Returns the rate that it has reached."""
    interval = ACTORS * ENTRIES_PER_APPEND / RATE
    begin, rounds, durations = time.monotonic(), 0, []
    while (now := time.monotonic()) < begin + 2 * HALF_SECONDS:
        due = max(1, int((now - begin) / interval) + 1 - rounds)
        service.each("expiring", "busy", due * ACTORS, ACTORS)
        durations.append(time.monotonic() - now)
        rounds += due
        time.sleep(max(0, begin + rounds * interval - time.monotonic()))
    require(statistics.median(durations) * 1000 >= flush_delay_ms, "the flushes are not delayed")
    return rounds * ACTORS * ENTRIES_PER_APPEND / (time.monotonic() - begin)


def peak_entries(service: Deployment) -> int:
    peak, end = 0, time.monotonic() + HALF_SECONDS
    while time.monotonic() < end:
        time.sleep(0.25)
        peak = max(peak, expiring_entries(service))
    return peak


def measure(service: Deployment, flush_delay_ms: int) -> Growth:
    with ThreadPoolExecutor(1) as pool:
        rate = pool.submit(append, service, flush_delay_ms)
        peaks = [peak_entries(service), peak_entries(service)]
        return Growth(rate.result(), peaks)
