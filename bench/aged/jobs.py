# SPDX-License-Identifier: BSD-3-Clause
"""Work for the background jobs. Their progress is read from the store, not from their metrics."""
import time
from collections.abc import Callable
from dataclasses import dataclass

from aged_stores import DAY, Keys
from cluster import eventually, require
from deployment import BATCH, Deployment

ENTRIES_PER_APPEND = 100  # as in service.cpp


@dataclass(frozen=True)
class Job:
    unit: str
    total: int
    done: Callable[[], int]  # cheap enough to call during a measurement
    start: Callable[[], object] = lambda: None
    verify: Callable[[], object] = lambda: None
    count_done: Callable[[], int] | None = None  # where `done` is only a lower bound

    def has_ended(self) -> bool:
        return self.done() >= self.total

    def await_progress(self) -> None:
        eventually(lambda: require(self.done() > 0, f"no {self.unit}"))


class Progress:
    """Of a job, from now on."""

    def __init__(self, job: Job) -> None:
        self.job, self.count = job, job.count_done or job.done
        self.before, self.since = self.count(), time.monotonic()

    def report(self) -> str:
        done = self.count() - self.before
        require(done > 0, f"no {self.job.unit} during the measurement, and {self.before} of "
                          f"{self.job.total} before it")
        return f"{done:,} {self.job.unit}, {done / (time.monotonic() - self.since):,.0f}/s"


def deleted_in_order(service: Deployment, prefix: str, width: int, end: str, total: int,
                     rows_before: Callable[[str], int]) -> Callable[[], int]:
    """Counts deletions by the `width` digits after the prefix of the first remaining key."""
    digits = ""

    def done() -> int:
        nonlocal digits
        row = service.first_row(prefix + digits, end)
        if not row:
            return total
        digits = row[0][len(prefix):][:width].decode()
        return rows_before(digits)
    return done


def overdue_keys(service: Deployment, keys: Keys) -> Job:
    return Job("keys deleted", keys.count, deleted_in_order(
        service, "x/", 12, f"x/{keys.first_ms + keys.span_ms:012x}", keys.count,
        lambda expiry: (int(expiry, 16) - keys.first_ms) * keys.count // keys.span_ms))


def tombstones(service: Deployment, count: int) -> Job:
    return Job("tombstones deleted", count,
               deleted_in_order(service, "s/devices/t", 7, "s/devices/u", count, int))


def fill_journal(service: Deployment, journal: str, entries: int) -> Callable[[], int]:
    actors = entries // ENTRIES_PER_APPEND
    service.each(journal, journal, actors, actors)
    prefix = f"m/devices%2F{journal}/{journal}"
    return deleted_in_order(service, prefix, 7, prefix + "~", entries,
                            lambda actor: int(actor) * ENTRIES_PER_APPEND)


def expiring_entries(service: Deployment) -> int:
    prefix = "m/devices%2Fexpiring/"
    return service.size(prefix, prefix + "~")[0]


def journals(service: Deployment, entries: int) -> Job:
    """A pass does not delete in the order of keys."""
    return Job("journal entries trimmed", entries, fill_journal(service, "expiring", entries),
               count_done=lambda: entries - expiring_entries(service))


def erased(service: Deployment, entries: int) -> Job:
    actors = entries // ENTRIES_PER_APPEND
    return Job("rows of erased actors deleted", entries, fill_journal(service, "kept", entries),
               lambda: service.each("erase", "kept", actors, actors))


def enqueue_paused(service: Deployment, messages: int) -> None:
    eventually(lambda: service.entry.admin("/api/queue", queue="credits", action="pause"))
    for first in range(0, messages, BATCH):
        service.each("enqueue", "q", min(BATCH, messages - first))


def backlog(service: Deployment, messages: int) -> Job:
    def done() -> int:
        queues = service.entry.admin("/api/queues")["queues"]
        return messages - int(sum(queue["waiting"] + queue["in_hand"] for queue in queues))

    def verify() -> None:
        eventually(lambda: service.entry.check_queue("credits", pending=0, dead=0))
        applied = service.each("look", "q")
        require(applied == messages, f"{applied} of {messages} messages were applied")

    enqueue_paused(service, messages)
    return Job("messages delivered", messages, done,
               lambda: service.entry.admin("/api/queue", queue="credits", action="resume"), verify)


class Turnover:
    """Watches the sweep of the keys that requests add from now on."""

    def __init__(self, service: Deployment) -> None:
        self.service = service
        self.end = f"x/{int(time.time() + DAY) * 1000:012x}"  # the prepared keys expire later
        self.oldest = service.first_row("x/", self.end)
        self.increments = service.increments()

    def finish(self) -> tuple[float, str]:
        """Returns for how many seconds the oldest row has been expired, and a description."""
        oldest = self.service.first_row("x/", self.end)
        overdue = max(0, time.time() - int(oldest[0][2:14], 16) / 1000) if oldest else 0
        require(oldest != self.oldest, "no keys deleted during the measurement")
        added = self.service.increments() - self.increments
        return overdue, f"{added:,} keys added; the oldest row is {overdue:.1f} s overdue"
