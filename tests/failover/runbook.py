# SPDX-License-Identifier: BSD-3-Clause
"""Executes every block of docs/operating/pg-auto-failover.md while examples/hits counts visits."""
import re
import sys
from pathlib import Path

from cluster import Failure, Process, eventually, require, run_scenarios, shows
from formation import PROFILE, Formation
from machines import network

CLUSTER = """
[cluster]
name = "hits"
[tls]
insecure = true
[[node]]
name = "alpha"
address = "127.0.0.1:7101"
"""


def require_refusal(formation: Formation, script: str, reason: str) -> None:
    try:
        formation.primary().shell(PROFILE + script)
    except Failure as refusal:
        shows(str(refusal), reason)
    else:
        raise Failure(f"this was not refused: {script}")


def check_refusals(formation: Formation) -> None:
    connect = 'psql -w -c "" "host=$here dbname=coppice'
    require_refusal(formation, f'{connect} user=coppice sslmode=disable"', "no pg_hba.conf entry")
    require_refusal(formation, f'{connect} user=coppice"', "requires a valid client certificate")
    files = formation.folder / "postgresql/nodes"
    require_refusal(formation, f'{connect} user=postgres sslcert={files}.crt sslkey={files}.key"',
                    "certificate authentication failed")


def check_service(formation: Formation, after: str) -> None:
    def counts() -> list[int]:
        log = (formation.folder / "hits.log").read_text()
        return [int(count) for count in re.findall(r"/home: (\d+) visits", log)]

    formation.recover()
    eventually(lambda: formation.execute("check", formation.servers[0]))
    before = len(counts())
    eventually(lambda: require(len(counts()) > before, f"no visit is counted after {after}"))
    seen = counts()
    require(seen == sorted(set(seen)), f"visits were lost after {after}: {seen}")
    print(f"healthy after {after}", *formation.repairs, sep="; ")
    formation.repairs.clear()


def follow_page() -> None:
    with network() as folder:
        formation = Formation(folder)
        formation.set_up()
        check_refusals(formation)
        (folder / "cluster.toml").write_text(CLUSTER + formation.store_table())
        hits = Process("hits", folder)
        hits.start(Path(sys.argv[1]) / "examples/hits/hits", "--config", "cluster.toml",
                   "--node", "alpha")
        check_service(formation, "the set-up")

        for machine in formation.primary(), formation.monitor:
            machine.kill()
            formation.replace(machine)
            check_service(formation, f"replacing the machine {machine.name}")
        formation.replace_monitor()
        check_service(formation, "erasing the monitor")
        formation.rebuild_standby(formation.others(formation.primary())[0])
        check_service(formation, "rebuilding a standby")
        formation.restart()
        check_service(formation, "restarting the servers")

        hits.stop()
        require(not formation.page.unused, f"not executed: {formation.page.unused}")


if __name__ == "__main__":
    sys.exit(run_scenarios({"runbook": follow_page}, None))
