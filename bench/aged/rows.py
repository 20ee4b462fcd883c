# SPDX-License-Identifier: BSD-3-Clause
"""The rows of the benchmark on one store. README.md describes them."""
import argparse
import contextlib
import functools
import json
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import msgpack  # type: ignore[import]

import appends
import jobs
import pgbench
from aged_stores import DAY, FileStore, Keys, PostgresqlStore, Store
from cluster import admin_request, DEADLINE, eventually, request, require
from deployment import Deployment, Latency, Throughput, deployed

RELEASE_INTERVAL = 300  # seconds between two sweeps of release 0.5
LEVEL = 1.1  # the most growth that counts as level


@dataclass(frozen=True)
class Baseline:
    """Without any job."""
    capacity: float
    p99: float  # at a quarter of the capacity
    median_p99: float


def show(label: str, *figures: object) -> None:
    print(f"  {label:<26}{'; '.join(map(str, figures))}")


class Rows:
    def __init__(self, store: Store, options: argparse.Namespace) -> None:
        self.store = store
        self.options = options
        self.period: int = options.period
        self.verdicts: list[str] = []

    def judge(self, label: str, ratio: float, *, least: float | None = None,
              most: float | None = None, failed: int = 0) -> None:
        target = f"at least {least}" if least else f"at most {most}" if most else "none"
        missed = failed or not (least or ratio) <= ratio <= (most or ratio)
        line = f"{label:<44}{ratio:7.2f}  target: {target}{'  MISSED' if missed else ''}"
        print(f"  {line}")
        self.verdicts.append(f"{self.store.name:<12}{line}")

    def serve(self, database: str, *arguments: str, expires: bool = False, release: bool = False,
              interval: int = 0) -> contextlib.AbstractContextManager[Deployment]:
        options = self.options
        return deployed(self.store, database, options.build / "runtime/coppice",
                        options.release if release else options.build / "bench/bench_aged_service",
                        f"--ttl={self.period if expires else DAY}",
                        f"--interval={interval or options.interval}", *arguments)

    @functools.cached_property
    def prepared(self) -> list[bytes]:
        """Prepares the database `aged` unless it exists. Returns the values of a key's rows."""
        count, note = self.options.keys, self.store.folder / f"{self.store.name}.json"
        if not note.exists() or json.loads(note.read_text())["keys"] != count:
            print(f"  preparing {count:,} keys")
            note.unlink(missing_ok=True)
            self.store.create("aged")
            with self.serve("aged") as service:
                service.saturate(1, "/plain")
                service.saturate(5)  # until an actor writes a block of replies
                block = msgpack.unpackb(service.first_row("i/", "i0")[1], raw=True)
                values = [block[0][2], service.first_row("x/", "x0")[1]]
            self.store.create("aged")
            with self.serve("aged") as service:
                service.saturate(1, "/plain")
                # Without this stamp, each start would scan the store for its catalog.
                eventually(lambda: require(service.first_row("k/%epoch/catalog", "k/%epoch/d"),
                                           "the catalog is not scanned"))
            expiry = int(time.time() + 365 * DAY)
            self.store.add_keys("aged", Keys(count, expiry * 1000, DAY * 1000, *values))
            note.write_text(json.dumps({"keys": count, "values": [v.hex() for v in values]}))
        return list(map(bytes.fromhex, json.loads(note.read_text())["values"]))

    @contextlib.contextmanager
    def database(self, name: str = "copy", *, aged: bool = True) -> Iterator[str]:
        self.store.create(name, "aged" if aged and self.prepared else None)
        try:
            yield name
        finally:
            self.store.drop(name)

    @contextlib.contextmanager
    def aged(self, *, expires: bool = False) -> Iterator[Deployment]:
        with self.database() as database, self.serve(database, expires=expires) as service:
            yield service

    @contextlib.contextmanager
    def behind(self, *, release: bool) -> Iterator[tuple[Deployment, jobs.Job]]:
        """The store has not been swept for five minutes, and the sweep has just begun."""
        with self.database() as database:
            keys = Keys(self.options.work, int(time.time() - RELEASE_INTERVAL) * 1000,
                        RELEASE_INTERVAL * 1000, *self.prepared)
            self.store.add_keys(database, keys)
            with self.serve(database, release=release, interval=1 if release else 0) as service:
                job = jobs.overdue_keys(service, keys)
                job.await_progress()
                yield service, job

    @functools.cached_property
    def baseline(self) -> Baseline:
        if self.options.baseline:
            return Baseline(*self.options.baseline)
        with self.aged() as service:
            service.saturate(self.period)
            capacity = service.saturate(2 * self.period)
            latency = service.offer(round(capacity.median / 4), 2 * self.period)
        show("without a job", capacity)
        show("at a quarter of that", latency)
        return Baseline(capacity.median, latency.p99, latency.median_p99)

    @property
    def quarter(self) -> int:
        return round(self.baseline.capacity / 4)

    @functools.cached_property
    def expiring(self) -> Throughput:
        with self.aged(expires=True) as service:
            service.saturate(self.period)
            turnover = jobs.Turnover(service)
            rate = service.saturate(2 * self.period)
            overdue, text = turnover.finish()
        show("while keys expire", rate, text)
        self.judge("expiry: seconds overdue at the end", overdue, most=2)
        return rate

    def judge_latency(self, job: str, latency: Latency, work: str) -> None:
        show(job, latency, work)
        self.judge(f"{job}: p99 / without a job", latency.p99 / self.baseline.p99, most=3,
                   failed=latency.failed)
        # A few slow seconds set the baseline's p99, and would hide a job's effect on the others.
        self.judge(f"{job}: the same in the median second",
                   latency.median_p99 / self.baseline.median_p99)

    def expiry(self) -> None:
        capacity = self.baseline.capacity
        self.judge("expiry: median / without expiry", self.expiring.median / capacity, least=0.85)
        # The median alone would hide a sweep that works in bursts.
        self.judge("expiry: mean / without expiry", self.expiring.mean / capacity, least=0.85)
        self.judge("expiry: worst second / without expiry", min(self.expiring.rates) / capacity)

    def release(self) -> None:
        with self.behind(release=True) as (service, job):
            progress = jobs.Progress(job)
            rate = service.saturate(self.period, until=job.has_ended)
            show("release 0.5 in its sweep", rate, progress.report())
        self.judge("expiry: median / release 0.5 in its sweep",
                   self.expiring.median / max(rate.median, 1),
                   least=3 if isinstance(self.store, FileStore) else None)

    def reference(self, store: PostgresqlStore) -> None:
        pgbench.prepare(store, self.options.keys)
        rate, text = pgbench.measure(store, self.period)
        store.drop(pgbench.DATABASE)
        show("pgbench with expiry", rate, text)
        self.judge("expiry: median / pgbench", self.expiring.median / rate.median)

    def keys(self) -> None:
        rate = self.quarter
        with self.aged(expires=True) as service:
            service.offer(rate, self.period)
            turnover = jobs.Turnover(service)
            self.judge_latency("keys", service.offer(rate, 2 * self.period), turnover.finish()[1])

    def during(self, name: str, service: Deployment, job: jobs.Job, rate: int) -> None:
        progress = jobs.Progress(job)
        self.judge_latency(name, service.offer(rate, self.period, job.has_ended), progress.report())
        job.verify()

    def overdue(self) -> None:
        rate = self.quarter
        with self.behind(release=False) as (service, job):
            self.during("overdue", service, job, rate)

    def single(self, make: Callable[[Deployment, int], jobs.Job]) -> None:
        rate = self.quarter
        with self.aged() as service:
            job = make(service, self.options.work)
            job.start()
            job.await_progress()
            self.during(make.__name__, service, job, rate)

    def tombstones(self, store: FileStore) -> None:
        """The job may end within one transaction, so the load must run before it begins."""
        rate = self.quarter
        with self.database() as database:
            store.add_tombstones(database, self.options.work, time.time() + 10)
            with self.serve(database) as service:
                job, end = jobs.tombstones(service, self.options.work), time.monotonic() + DEADLINE
                while True:
                    progress = jobs.Progress(job)
                    latency = service.offer(rate, self.period, job.has_ended)
                    if progress.before > 0 or job.has_ended() or time.monotonic() > end:
                        return self.judge_latency("tombstones", latency, progress.report())

    def index(self) -> None:
        rate, actors = self.quarter, self.options.work // 4
        with self.database() as database:
            with self.serve(database) as service:
                service.create_actors("touch", actors)
            with self.serve(database, "--index") as service:
                def has_ended() -> bool:
                    return admin_request(service.entry.admin_port, "/api/state/list",
                                   '{"group": "devices/by-value", "limit": "1"}')[0] == 200

                eventually(lambda: require(service.first_row("n/", "n0"), "the index has no row"))
                before = service.size("n/", "n0")[0]
                latency = service.offer(rate, self.period, has_ended)
                written = service.size("n/", "n0")[0] - before
                require(written > 0, "no rows of the index written during the measurement")
                self.judge_latency("index", latency, f"{written:,} of {actors:,} rows written")

    def together(self) -> None:
        capacity, work = self.baseline.capacity, self.options.work // 2
        with self.aged(expires=True) as service:
            started = [jobs.backlog(service, work), jobs.erased(service, work)]
            service.saturate(self.period)
            started.append(jobs.journals(service, work))
            service.saturate(int(DEADLINE), until=lambda: started[-1].done() > 0)  # its next pass
            progress = list(map(jobs.Progress, started))
            for job in started:
                job.start()
            turnover = jobs.Turnover(service)
            rate = service.saturate(2 * self.period)
            show("all jobs together", rate, turnover.finish()[1])
            show("", *(each.report() for each in progress))
            for job in started:
                job.verify()
        self.judge("together: median / without a job", rate.median / capacity)

    def level(self) -> None:
        """The store is new, because keys that never expire would hide any growth."""
        rate, samples = self.quarter, 4  # in each period
        data: list[int] = []
        memory: list[int] = []
        with self.database(aged=False) as database, self.serve(database, expires=True) as service:
            service.saturate(2, "/plain")  # allocates the buffers of a busy node
            turnover, begin = jobs.Turnover(service), time.monotonic()

            def sample() -> bool:
                if time.monotonic() - begin >= (len(data) + 1) * self.period / samples:
                    memory.append(max(service.memory()))
                    data.append(service.size("!", "~")[1])
                return len(data) == 5 * samples
            service.offer(rate, 6 * self.period, sample)
            show("five periods", turnover.finish()[1])
        for name, sizes in (("live data", data), ("memory", memory)):
            peaks = [max(sizes[at:at + samples]) for at in range(0, len(sizes), samples)]
            show(f"{name}, MB", *(f"{peak / 1e6:.1f}" for peak in peaks))
            self.judge(f"level: {name}, later periods / second", max(peaks[2:]) / peaks[1],
                       most=LEVEL)

    def serve_slowly(self, flush_delay_ms: int, stack: contextlib.ExitStack) -> Deployment:
        """On a new store. PostgreSQL's databases share their flushes, so it gets a new server."""
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=self.store.folder)))
        store = FileStore(folder) if isinstance(self.store, FileStore) else PostgresqlStore(
            folder, self.options.build, stack, f"commit_delay={flush_delay_ms * 1000}",
            "commit_siblings=0")
        store.create("busy")
        return stack.enter_context(
            Rows(store, self.options).serve("busy", f"--flush-delay={flush_delay_ms}"))

    def appends(self) -> None:
        """The stores mostly wait, so they run side by side."""
        delays = appends.FLUSH_DELAYS_MS
        with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(delays)) as pool:
            services = [self.serve_slowly(delay, stack) for delay in delays]
            results = list(pool.map(appends.measure, services, delays))
        for delay, growth in zip(delays, results):
            show(f"flushes {delay} ms slower", growth)
            self.judge(f"appends, +{delay} ms: rate / {appends.RATE:,}",
                       growth.rate / appends.RATE, least=0.98)
            self.judge(f"appends, +{delay} ms: second peak / first",
                       growth.peaks[1] / growth.peaks[0], most=appends.LEVEL)

    def new(self) -> None:
        with (self.database(aged=False) as one, self.serve(one) as ours,
              self.database("other", aged=False) as two, self.serve(two, release=True) as theirs):
            for name in ("plain", "keyed"):
                pairs = [[side.saturate(1, f"/{name}").median for side in (ours, theirs)]
                         for _ in range(self.period)][1:]
                for label, rates in zip((name, f"{name}, release 0.5"), zip(*pairs)):
                    show(label, Throughput(list(rates)))
                ratios = [own / other for own, other in pairs]
                show("ratios of the pairs", f"{min(ratios):.2f} to {max(ratios):.2f}")
                self.judge(f"new: {name} / release 0.5", statistics.median(ratios), least=1)

    def rising(self) -> None:
        rates = []
        for path in ("/keyed", "/rising"):
            with self.aged() as service:
                service.saturate(self.period, path)
                rates.append(service.saturate(self.period, path))
                show(path, rates[-1])
        self.judge("rising: median / random keys", rates[1].median / rates[0].median)

    def sizes(self) -> None:
        """Memory is the growth in the second half, when buffers and caches have been allocated."""
        def add_actors(service: Deployment, count: int) -> None:
            service.create_actors("add", count)

        with self.database() as database:
            show("key", f"{self.store.stored_bytes(database) / self.options.keys:.0f} bytes stored")
        for name, add, half in (("actor", add_actors, 40_000),
                                ("message", jobs.enqueue_paused, 250_000)):
            with self.database(aged=False) as database:
                with self.serve(database) as service:
                    add(service, half)
                    before = sum(service.memory())
                    add(service, half)
                    grown = sum(service.memory()) - before
                show(name, f"{self.store.stored_bytes(database) / (2 * half):.0f} bytes stored",
                     f"{grown / half:.0f} bytes of memory")

    def by_name(self) -> dict[str, Callable[[], None]]:
        rows: dict[str, Callable[[], None]] = {row.__name__: row for row in (
            self.expiry, self.release, self.keys, self.overdue, self.together, self.level, self.new,
            self.index, self.appends, self.rising, self.sizes)}
        for make in (jobs.journals, jobs.erased, jobs.backlog):
            rows[make.__name__] = functools.partial(self.single, make)
        if isinstance(self.store, FileStore):
            rows["tombstones"] = functools.partial(self.tombstones, self.store)
        else:
            rows["pgbench"] = functools.partial(self.reference, self.store)
        return rows
