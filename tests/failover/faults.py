# SPDX-License-Identifier: BSD-3-Clause
"""Injects faults into the runbook's servers under load, one at a time and after full recovery.

Exits with 1 after a lost write or a stale read, or if the store cannot be read at all. Exits with
77 if nothing was lost, but not all faults could be injected. Everything else is only reported.
"""
import argparse
import contextlib
import functools
import random
import statistics
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import DEADLINE, Failure, load, require, within
from formation import STANDBYS, STUCK_SECONDS, Formation
from history import longest_gap, lost_writes, stale_reads, write_times
from injector import FAULTS, Injector
from machines import Machine, network
from workload import Workload

LONG_GAP_SECONDS = 15

# Polls within the server, because starting psql takes longer than the delay to be measured.
AWAIT_STANDBY = f"""
SET statement_timeout = '2s';
DO $$ BEGIN
  WHILE pg_is_in_recovery() OR NOT EXISTS (SELECT FROM {STANDBYS}) LOOP
    PERFORM pg_sleep(0.02), pg_stat_clear_snapshot();
  END LOOP;
END $$;
SELECT extract(epoch FROM clock_timestamp())"""


@dataclass
class Outcome:
    kind: str
    gap: float
    delay: float | None  # from a new primary's first synchronous standby to the next write
    singleton: str
    needed_restart: bool


@contextlib.contextmanager
def watch_promotion(formation: Formation, former: Machine) -> Iterator[list[float]]:
    """The list gets the time at which a new primary first has a synchronous standby."""
    times: list[float] = []

    def watch(server: Machine) -> None:
        if not times and (wall_time := formation.query(server, AWAIT_STANDBY)):
            times.append(float(wall_time) - time.time() + time.monotonic())

    with load([functools.partial(watch, s) for s in formation.others(former)], interval=0.1):
        yield times


def play(kind: str, formation: Formation, workload: Workload, chance: random.Random) -> Outcome:
    injector = Injector(formation, workload, chance)
    token, begin = workload.singleton_token(), time.monotonic()
    fails_over = "standby" not in kind and "monitor" not in kind
    with (watch_promotion(formation, injector.primary) if fails_over
          else contextlib.nullcontext([])) as promoted:
        FAULTS[kind](injector)
        formation.recover()
    needed_restart = not workload.serves_within(STUCK_SECONDS)
    if needed_restart:
        workload.restart()
        require(workload.serves_within(STUCK_SECONDS), "the nodes do not serve after a restart")
    singleton = "MISSING"
    if within(STUCK_SECONDS, workload.singleton_token):
        singleton = "kept running" if workload.singleton_token() == token else "came back"
    end = time.monotonic()
    writes = write_times(workload.replies, promoted[0], end) if promoted else []
    delay = writes[0] - promoted[0] if writes else None
    return Outcome(kind, longest_gap(workload.replies, begin, end), delay, singleton,
                   needed_restart)


def play_all(options: argparse.Namespace, formation: Formation, workload: Workload,
             deadline: float) -> list[Outcome]:
    """Every kind occurs once before any is repeated."""
    chance = random.Random(options.seed)
    kinds: list[str] = []
    outcomes: list[Outcome] = []
    try:
        for number in range(1, options.faults + 1):
            require(time.monotonic() < deadline, "the time is up; see --minutes")
            kinds = kinds or chance.sample(options.only, len(options.only))
            print(f"{number:2} {time.strftime('%T')} {kinds[-1]:24}", end="")
            repairs, exits = len(formation.repairs), len(workload.exits)
            outcomes.append(outcome := play(kinds.pop(), formation, workload, chance))
            delay = "" if outcome.delay is None else f", standby to write {outcome.delay:.2f} s"
            print(f" gap {outcome.gap:4.1f} s, singleton {outcome.singleton}{delay}",
                  *(f"repair: {repair}" for repair in formation.repairs[repairs:]),
                  *(f"exit: {node}" for node in workload.exits[exits:]), sep="\n     ")
    except Failure as failure:
        print(f"\nno further faults: {failure}")
    return outcomes


def report(outcomes: list[Outcome], formation: Formation, workload: Workload) -> None:
    def listed(title: str, items: list[str]) -> None:
        print(f"{title}: {len(items)}", *items, sep="\n     ")

    listed(f"\ngaps over {LONG_GAP_SECONDS} s",
           [f"{o.kind}: {o.gap:.1f} s" for o in outcomes if o.gap > LONG_GAP_SECONDS])
    listed("repairs of a stuck manager", formation.repairs)
    listed("node exits", workload.exits)
    listed("restarts of stuck nodes", [o.kind for o in outcomes if o.needed_restart])
    listed("singletons that did not come back",
           [o.kind for o in outcomes if o.singleton == "MISSING"])
    for title, times in (("gap", [o.gap for o in outcomes if o.delay is not None]),
                         ("standby to write", [o.delay for o in outcomes if o.delay is not None])):
        if times:
            print(f"{title} in {len(times)} failovers: median {statistics.median(times):.2f} s, "
                  f"maximum {max(times):.2f} s")


def verify(workload: Workload) -> None:
    replies, stored = workload.replies, workload.stored()
    lost, stale = lost_writes(replies, stored), stale_reads(replies)
    writes = sum(reply.is_write for reply in replies)
    print(f"{writes} writes and {len(replies) - writes} reads: "
          f"{len({reply.last for reply in lost})} lost writes, {len(stale)} stale reads, "
          f"{sum(len(ids) - len(set(ids)) for ids in stored.values())} writes applied twice")
    for title, found in ("lost", lost), ("stale", stale):
        for reply in found[:10]:
            at = time.localtime(reply.received - time.monotonic() + time.time())
            print(f"{title}: {time.strftime('%T', at)} {reply}")
    require(not lost and not stale, "writes were lost, or reads were stale")


def check(options: argparse.Namespace) -> None:
    deadline = time.monotonic() + 60 * options.minutes
    program = options.build / "tests/failover/failover_service"
    require(program.exists(), f"{program} is missing; build the target failover_service")
    with network() as folder:
        formation = Formation(folder)
        formation.set_up()
        store = formation.store_table()
        if options.unsafe:
            store = store.replace("[store]\n", "[store]\nrequire_standby = false\n")
        workload = Workload(program, folder, store, options.seed)
        with workload.running():
            require(workload.serves_within(DEADLINE) and within(DEADLINE, workload.singleton_token),
                    "the nodes have not started")
            outcomes = play_all(options, formation, workload, deadline)
        report(outcomes, formation, workload)
        verify(workload)
        if len(outcomes) < options.faults:
            print(f"INCOMPLETE seed {options.seed}: {len(outcomes)} of {options.faults} faults")
            sys.exit(77)
        print(f"PASSED seed {options.seed}")
        if options.keep_logs:
            sys.exit(0)


def main() -> None:
    parser = argparse.ArgumentParser("run.sh faults", description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--seed", type=int, default=random.randrange(1, 1_000_000),
                        help="chooses the faults' order, victims and durations")
    parser.add_argument("--faults", type=int, default=30, help="their number; default: 30")
    parser.add_argument("--minutes", type=float, default=27,
                        help="no fault begins after this time; default: 27")
    parser.add_argument("--only", nargs="+", choices=FAULTS, default=list(FAULTS), metavar="KIND",
                        help=", ".join(FAULTS))
    parser.add_argument("--unsafe", action="store_true",
                        help="turn require_standby off, to see this check fail")
    parser.add_argument("--keep-logs", action="store_true", help="even if the run passes")
    options = parser.parse_args()
    print(f"seed {options.seed}, {options.faults} faults")
    try:
        check(options)
    except Failure as failure:
        sys.exit(f"FAILED seed {options.seed}: {failure}")


if __name__ == "__main__":
    main()
