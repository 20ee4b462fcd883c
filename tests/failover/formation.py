# SPDX-License-Identifier: BSD-3-Clause
"""The runbook's three servers and monitor. Every set-up and repair executes the page's commands."""
import os
import shutil
from collections.abc import Callable
from pathlib import Path

from cluster import DEADLINE, Failure, within
from machines import Machine, run
from page import Page

VERSION = os.environ["POSTGRESQL_VERSION"]
PSQL = f"/usr/lib/postgresql/{VERSION}/bin/psql"
PROFILE = ". /etc/pgautofailover/profile\n"
STANDBYS = "pg_stat_replication WHERE sync_state IN ('quorum', 'sync') AND state = 'streaming'"
STUCK_SECONDS = 45


class Formation:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.page = Page()
        self.servers = [Machine(f"db{n}", f"10.0.0.{n}", folder) for n in (1, 2, 3)]
        self.monitor = Machine("monitor", "10.0.0.4", folder)
        self.repairs: list[str] = []

    def execute(self, step: str, server: Machine, **values: object) -> None:
        self.page.check_output(step, server.shell(PROFILE + self.page.step(step, **values)))

    def query(self, server: Machine, sql: str, database: str = "dbname=postgres") -> str:
        """Returns nothing if the server does not answer."""
        sockets = server.disk / "run/postgresql"
        try:
            return run(PSQL, "-XqAt", f"host={sockets} user=postgres connect_timeout=2 {database}",
                       "-c", sql, cwd=Path("/"), timeout=10, user=sockets.stat().st_uid)
        except Failure:
            return ""

    def states(self) -> dict[str, str]:
        """The monitor's view. A server in transition has the state REPORTED>ASSIGNED."""
        rows = self.query(self.monitor,
                          "SELECT nodename, concat_ws('>', reportedstate, nullif(goalstate, "
                          "reportedstate)) FROM pgautofailover.node ORDER BY 1",
                          "port=5433 dbname=pg_auto_failover")
        return dict(row.split("|") for row in rows.splitlines())

    def find_primary(self) -> Machine | None:
        states = self.states()
        return next((s for s in self.servers if states.get(s.name) == "primary"), None)

    def primary(self) -> Machine:
        found = None

        def is_found() -> bool:
            nonlocal found
            return (found := self.find_primary()) is not None

        self.wait_for("a primary", is_found)
        assert found
        return found

    def successor(self, former: Machine) -> Machine | None:
        """Another server that has a synchronous standby, if there is one yet."""
        return next((s for s in self.others(former) if self.standbys_of(s)), None)

    def others(self, server: Machine) -> list[Machine]:
        return [s for s in self.servers if s is not server]

    def standbys_of(self, server: Machine) -> list[Machine]:
        addresses = self.query(server, f"SELECT client_addr FROM {STANDBYS}").split()
        return [s for s in self.servers if s.address in addresses]

    def is_healthy(self) -> bool:
        """The monitor's states lag, so the primary must confirm them."""
        return (sorted(self.states().values()) == ["primary", "secondary", "secondary"]
                and any(len(self.standbys_of(server)) == 2 for server in self.servers))

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        if not within(DEADLINE, condition):
            raise Failure(f"waited {DEADLINE:.0f} s for {what}; the states are {self.states()}")

    def store_table(self) -> str:
        """The [store] of a cluster file."""
        return self.page.step("store").replace("/etc/coppice/", f"{self.folder}/")

    def set_up(self) -> None:
        run("bash", "-ec", self.page.step("certificates"), cwd=self.folder)
        for machine in self.monitor, *self.servers:
            machine.connect()
            self.install(machine)
        self.execute("monitor", self.monitor)
        self.execute("first-server", self.servers[0])
        for server in self.servers[1:]:
            self.execute("standby", server)
        self.wait_for("two standbys", self.is_healthy)

    def install(self, server: Machine) -> None:
        server.format_disk()
        for name in "ca.crt", f"{server.name}.crt", f"{server.name}.key":
            shutil.copy(self.folder / "postgresql" / name, server.home)
        server.shell(self.page.step("install", me=server.name, here=server.address,
                                    version=VERSION))

    def replace(self, machine: Machine) -> None:
        """Puts an empty machine in the place of a killed one."""
        self.install(machine)
        if machine is self.monitor:
            self.replace_monitor()
        else:
            self.wait_for("the failover", lambda: self.find_primary() in self.others(machine))
            self.execute("drop-server", machine)
            self.execute("standby", machine)

    def replace_monitor(self) -> None:
        primary = next((s for s in self.servers if self.standbys_of(s)), None)
        if not primary:
            raise Failure("the monitor cannot be replaced, because no primary has a standby")
        standbys = self.others(primary)
        self.execute("erase-monitor", self.monitor)
        for server in *standbys, primary:
            self.execute("disable-monitor", server)
        self.execute("monitor", self.monitor)
        for server in primary, *standbys:
            self.execute("enable-monitor", server)

    def rebuild_standby(self, server: Machine) -> None:
        for step in "erase-server", "drop-server", "standby":
            self.execute(step, server)

    def restart(self) -> None:
        for server in self.servers:
            self.execute("restart", server)

    def recover(self) -> None:
        """Waits for full health. If the manager is stuck, repairs it and adds that to `repairs`."""
        for attempt in range(3):
            if within(STUCK_SECONDS, self.is_healthy):
                return
            states, primary = self.states(), self.find_primary()
            if primary and len(standbys := self.standbys_of(primary)) == 1:
                missing = next(s for s in self.others(primary) if s not in standbys)
                self.repairs.append(f"rebuilt {missing.name} in {states}")
                self.rebuild_standby(missing)
            elif attempt > 0 and any(len(self.standbys_of(s)) == 2 for s in self.servers):
                self.repairs.append(f"replaced the monitor in {states}")
                self.replace_monitor()
            else:
                self.repairs.append(f"restarted the servers in {states}")
                self.restart()
        self.wait_for("the repairs to take effect", self.is_healthy)
