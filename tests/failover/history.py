# SPDX-License-Identifier: BSD-3-Clause
"""Checks the replies of service.cpp against the lists that the store has in the end. No I/O."""
import itertools
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Reply:
    """A successful request. The last id in a write's reply is the one that it has appended."""
    is_write: bool
    key: str
    length: int
    last: int
    sent: float
    received: float
    node: str = ""


def lost_writes(replies: Iterable[Reply], stored: Mapping[str, Sequence[int]]) -> list[Reply]:
    """The replies, also of reads, whose id is not stored at the position that they reported."""
    return [r for r in replies if r.length and r.last not in stored[r.key][r.length - 1:r.length]]


def stale_reads(replies: Sequence[Reply]) -> list[Reply]:
    """The reads that lack an id which any client had seen before they were sent."""
    pending = sorted(replies, key=lambda r: r.received, reverse=True)
    known: dict[str, int] = {}
    stale = []
    for read in sorted((r for r in replies if not r.is_write), key=lambda r: r.sent):
        while pending and pending[-1].received < read.sent:
            earlier = pending.pop()
            known[earlier.key] = max(known.get(earlier.key, 0), earlier.length)
        if read.length < known.get(read.key, 0):
            stale.append(read)
    return stale


def write_times(replies: Iterable[Reply], begin: float, end: float) -> list[float]:
    return sorted(r.received for r in replies if r.is_write and begin <= r.received <= end)


def longest_gap(replies: Iterable[Reply], begin: float, end: float) -> float:
    """The longest part of the interval in which no write was acknowledged."""
    times = [begin, *write_times(replies, begin, end), end]
    return max(later - earlier for earlier, later in itertools.pairwise(times))
