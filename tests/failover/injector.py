# SPDX-License-Identifier: BSD-3-Clause
"""The kinds of fault. Each is injected into a healthy formation, held, and then ended."""
import random
import signal
import time
from collections.abc import Callable

from cluster import within
from formation import PROFILE, STUCK_SECONDS, Formation
from machines import Host, Machine, partition
from workload import Workload

COMMIT_ALONE = """
pg psql -c "ALTER SYSTEM SET synchronous_standby_names = ''"
pg psql -c "SELECT pg_reload_conf()"
"""


class Injector:
    """Injects one fault."""

    def __init__(self, formation: Formation, workload: Workload, chance: random.Random) -> None:
        self.formation = formation
        self.workload = workload
        self.primary = formation.primary()
        self.standby = chance.choice(formation.others(self.primary))
        self.writer = chance.choice(workload.writers)
        self.seconds = chance.uniform(3, 8)

    def hold(self, victim: Machine) -> None:
        """A primary's fault outlasts the failover, so that the old and new primary overlap."""
        if victim is self.primary:
            if within(STUCK_SECONDS, lambda: self.formation.successor(victim)):
                self.workload.writes_within(STUCK_SECONDS)
            else:
                self.formation.repairs.append(
                    f"ended the fault without a failover in {self.formation.states()}")
        time.sleep(self.seconds)

    def kill(self, victim: Machine) -> None:
        victim.kill()
        self.hold(victim)
        victim.boot()

    def freeze(self, victim: Machine) -> None:
        victim.send(signal.SIGSTOP)
        self.hold(victim)
        victim.send(signal.SIGCONT)

    def wipe(self, victim: Machine) -> None:
        victim.kill()
        self.hold(victim)
        self.formation.replace(victim)

    def cut(self, victim: Machine, *nodes: Host) -> None:
        """The given nodes stay with the victim, and lose their peers too."""
        rest = [self.formation.monitor, *self.formation.others(victim),
                *(n for n in self.workload.nodes if n not in nodes)]
        with partition([victim, *nodes], rest):
            self.hold(victim)

    def cut_replication(self, unsynchronised: bool = False) -> None:
        """All nodes still reach the primary. An operator may then let it commit alone."""
        rest = [self.formation.monitor, *self.formation.others(self.primary)]
        with partition([self.primary], rest):
            if unsynchronised:
                self.primary.shell(PROFILE + COMMIT_ALONE)
            self.hold(self.primary)

    def kill_with_lag(self) -> None:
        """Only one of the standbys has the latest commits."""
        with partition([self.primary], [self.standby]):
            self.workload.serves_within(5)
            self.primary.kill()
        self.hold(self.primary)
        self.primary.boot()


FAULTS: dict[str, Callable[[Injector], None]] = {
    "kill-primary": lambda i: i.kill(i.primary),
    "kill-primary-with-lag": Injector.kill_with_lag,
    "kill-standby": lambda i: i.kill(i.standby),
    "kill-monitor": lambda i: i.kill(i.formation.monitor),
    "freeze-primary": lambda i: i.freeze(i.primary),
    "freeze-standby": lambda i: i.freeze(i.standby),
    "cut-primary": lambda i: i.cut(i.primary),
    "cut-primary-with-reader": lambda i: i.cut(i.primary, i.workload.reader),
    "cut-primary-with-writer": lambda i: i.cut(i.primary, i.writer),
    "cut-replication": Injector.cut_replication,
    "cut-and-commit-alone": lambda i: i.cut_replication(unsynchronised=True),
    "cut-standby": lambda i: i.cut(i.standby),
    "wipe-primary": lambda i: i.wipe(i.primary),
    "wipe-standby": lambda i: i.wipe(i.standby),
    "wipe-monitor": lambda i: i.wipe(i.formation.monitor),
}
