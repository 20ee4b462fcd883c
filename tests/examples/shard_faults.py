# SPDX-License-Identifier: BSD-3-Clause
"""Runs transfers.py and faults.py on three PostgreSQL shards that fail independently.

Shards are moved and backed up under load. Each backup is restored into another layout. It must
contain every transfer that was acknowledged before it began, and apply each of its transfers once.
"""
import argparse
import contextlib
import dataclasses
import itertools
import random
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

from cluster import Cluster, eventually, load, request, require, run_scenarios, shows
from faults import test_hooks, test_orders
from shard_outages import Shards, coppice
from shard_servers import store_table
from transfers import (ACCOUNTS, CLIENTS, Auditor, Clients, Site, Transfer, await_arrival,
                       inject_faults)

SHARDS = 3
RESTORED_SHARDS = (2, 0, 5, 1)  # 0: a store file
ALL_ACCOUNTS = [f"a{number}" for number in range(ACCOUNTS)]

Outage = Callable[[int], contextlib.AbstractContextManager[None]]


def inbox_partition(account: str) -> str:
    """FNV-1a, as in runtime/durable/outbox_buffer.cpp."""
    value = 0xcbf29ce484222325
    for byte in account.encode():
        value = (value ^ byte) * 0x100000001b3 % 2**64
    return str(1 + value % 7)


class ProbingClients(Clients):
    """Also makes transfers between chosen accounts, which need no permit."""

    probes = 0

    def probe(self, source: str, target: str) -> int:
        self.probes += 1
        transfer = dataclasses.replace(Transfer.numbered(-self.probes), source=source,
                                       target=target)
        receipt = self.until_success(transfer, self.probes)
        self.receipts.append((transfer, receipt))
        return receipt

    def await_receipts(self, count: int) -> None:
        super().await_receipts(count + self.probes)


@dataclasses.dataclass(frozen=True)
class Backup:
    file: Path
    acknowledged: int  # the number of receipts when it began


class ShardedSite(Site):
    def __init__(self, options: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        super().__init__(options, stack)
        self.clients = ProbingClients(self.nodes)
        self.auditor = Auditor(self.nodes, self.clients.receipts)
        self.backups: list[Backup] = []
        for account in ALL_ACCOUNTS:  # creates the records, which shows where they are
            self.clients.probe(account, account)
        await_arrival(self, self.auditor)
        self.accounts = [self.shards.keys_of("accounts", n) for n in range(SHARDS)]
        self.partitions = [self.shards.keys_of("accounts.inbox", n) for n in range(SHARDS)]
        require(sorted(itertools.chain(*self.accounts)) == sorted(ALL_ACCOUNTS)
                and all(self.accounts) and sum(map(len, self.partitions)) == 8,
                f"each record should be on one shard: {self.accounts}, {self.partitions}")

    def start_servers(self, kind: str, stack: contextlib.ExitStack) -> None:
        self.shards = Shards(stack, self.build, self.cluster, SHARDS)

    def faults(self) -> dict[str, Callable[[], None]]:
        def other() -> int:
            return self.choose.randrange(1, SHARDS)

        crashed, frozen = self.shards.crashed, self.shards.frozen
        return super().faults() | {
            "crash a shard": lambda: self.serve_during(crashed, other()),
            "freeze a shard": lambda: self.serve_during(frozen, other()),
            "crash the home": lambda: self.serve_during(crashed, 0),
            "freeze the home": lambda: self.serve_during(frozen, 0),
            "crash two shards":
                lambda: self.serve_during(crashed, *self.choose.sample(range(SHARDS), 2)),
            "kill nodes while a shard is down": lambda: self.restart_without(other()),
            "back up": self.back_up,
            "move a shard": lambda: self.shards.move(other()),
            "kill a move": lambda: self.serve_during(self.shards.half_moved, other()),
        }

    def check_mode(self, is_on: bool) -> None:
        for node in self.nodes:
            mode, = node.admin("/api/members")["modes"]
            require(mode["on"] == is_on, f"the mode of {node.name} is wrong: {mode}")

    def transfer_without(self, *down: int) -> None:
        """Every account on a healthy shard pays, and is paid if its inbox partition is healthy."""
        sources = [a for a in ALL_ACCOUNTS if all(a not in self.accounts[n] for n in down)]
        targets = [a for a in sources
                   if all(inbox_partition(a) not in self.partitions[n] for n in down)]
        require(targets, f"no account can be paid without the shards {down}")
        self.choose.shuffle(targets)
        made = [(source, target, self.clients.probe(source, target))
                for source, target in zip(sources, itertools.cycle(targets))]
        for node, (source, target, receipt) in zip(itertools.cycle(self.nodes), made):
            eventually(lambda: require(
                int(node.call("GET", f"/last-credit?from={source}&to={target}")) >= receipt,
                f"a transfer from {source} to {target} waits for the shards {down}"))

    def serve_during(self, outage: Outage, *down: int) -> None:
        with contextlib.ExitStack() as outages:
            for shard in down:
                outages.enter_context(outage(shard))
            eventually(lambda: self.check_mode(True))
            self.transfer_without(*down)
        eventually(self.shards.check_reports)
        eventually(lambda: self.check_mode(False))

    def restart_without(self, shard: int) -> None:
        with self.shards.crashed(shard):
            nodes = self.choose.sample(self.nodes, self.choose.randint(1, 3))
            self.kill([node.process for node in nodes])
            eventually(self.shards.check_reports)
            self.transfer_without(shard)
        eventually(self.shards.check_reports)

    def back_up(self) -> None:
        backup = Backup(self.folder / f"backup-{len(self.backups)}", len(self.clients.receipts))

        def attempt() -> None:  # on a busy machine, the nodes may resume writing too early
            print(f"writing {backup.file.name}")
            coppice(self.build, self.cluster, "store", "backup", backup.file)
        eventually(attempt)
        self.backups.append(backup)

    def finish(self) -> None:
        await_arrival(self, self.auditor)
        for node in self.nodes:
            node.process.stop()
        for backup, count in zip(self.backups, itertools.cycle(RESTORED_SHARDS)):
            self.check_restored(backup, count)

    def check_restored(self, backup: Backup, count: int) -> None:
        urls = [self.shards.spare.create_database() for _ in range(count)]
        with Cluster(store_table(urls) if urls else "") as cluster:
            coppice(self.build, cluster, "store", "restore", backup.file)
            if not urls:
                cluster.start_store(self.build / "runtime/coppice")
            for node in cluster.nodes:
                cluster.start_node(node, self.build / "tests/examples/transfers/transfers_service")
            eventually(cluster.check_ready)
            # An account numbers its transfers, so its count says which of them the backup has.
            books = {}
            for key in ALL_ACCOUNTS:
                eventually(lambda: books.update(
                    {key: cluster.nodes[0].admin("/api/state/get", group="accounts", key=key)}))
            included = [(transfer, receipt) for transfer, receipt in self.clients.receipts
                        if receipt <= books[transfer.source]["debited"]["count"]]
            lost = set(self.clients.receipts[:backup.acknowledged]).difference(included)
            require(not lost, f"{backup.file.name} lacks {len(lost)} acknowledged transfers")
            await_arrival(self, Auditor(cluster.nodes, included))
        print(f"{backup.file.name}: {len(included)} transfers are exact in "
              f"{f'{count} databases' if urls else 'a file'}")


def test_smoke(options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        site = ShardedSite(options, stack)
        clients = site.clients
        with load([clients.run_one] * 8, interval=0):
            for step in (site.back_up, lambda: site.serve_during(site.shards.crashed, 1),
                         lambda: site.shards.move(2)):
                clients.permit(60, clients.permitted + 60)
                clients.await_receipts(clients.permitted - 50)
                step()
            clients.await_receipts(clients.permitted)
        site.finish()


def test_transfers(options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        site = ShardedSite(options, stack)
        with load([site.clients.run_one] * CLIENTS, interval=0):
            inject_faults(site, site.clients, site.auditor, options.transfers, options.faults)
        site.finish()


def test_moves(options: argparse.Namespace) -> None:
    """The load never pauses here, and the kills are spread over the duration of a move."""
    with contextlib.ExitStack() as stack:
        site = ShardedSite(options, stack)
        clients = site.clients

        def transfer() -> None:
            clients.permits.release()
            clients.run_one()

        with load([transfer] * 8, interval=0.1):
            site.shards.move(1)
            site.serve_during(site.shards.half_moved, 2)
            for step in range(8):
                site.shards.move(1 + step % 2, kill_at=(step + site.choose.random()) / 8)
                if step % 2:
                    site.back_up()
        site.finish()


def test_reports(options: argparse.Namespace) -> None:
    """A shard that is full, and one that has lost commits, are named. Later transfers arrive."""
    with contextlib.ExitStack() as stack:
        site = ShardedSite(options, stack)
        clients, shards = site.clients, site.shards
        with load([clients.run_one] * CLIENTS, interval=0):
            with shards.full(1):
                clients.permit(200, 200)
                with shards.reported(1, "full"):
                    eventually(lambda: site.check_mode(True))
                    site.transfer_without(1)
            clients.await_receipts(200)
        await_arrival(site, site.auditor)

        server, older = shards.servers[2], site.folder / "older"
        with shards.crashed(2):
            shutil.copytree(server.data, older)
        site.transfer_without()
        with shards.crashed(2):
            shutil.rmtree(server.data)
            older.rename(server.data)
        eventually(lambda: shows(
            request(site.nodes[0].admin_port, "GET", "/metrics")[1],
            "store_rewinds_total 1", 'rewinds_total{shard="2"} 1', 'rewinds_total{shard="0"} 0'))
        shows(coppice(site.build, site.cluster, "status", "--strict", code=1),
              "shard 2 of the store went back in time")
        site.kill([node.process for node in site.nodes])  # they remember the numbers they used
        site.transfer_without()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path,
                        help="a build directory with transfers_service and the examples")
    parser.add_argument("--transfers", type=int, default=32_000)
    parser.add_argument("--faults", type=int, default=64, help="there are 16 kinds")
    parser.add_argument("--rounds", type=int, default=2, help="of orders and hooks")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--only", metavar="smoke|moves|reports|transfers|orders|hooks")
    parser.add_argument("--send", action="store_true",
                        help="credit with `send` instead of `deliver`; `transfers` must then fail")
    parser.set_defaults(server="shards")
    options = parser.parse_args()
    if not 0 < options.faults <= options.transfers:
        parser.error("--faults must be from 1 to the number of transfers")
    print(f"--seed {options.seed} repeats this sequence of faults")
    examples = options.build.resolve(), options.rounds, options.seed, SHARDS
    return run_scenarios({"smoke": lambda: test_smoke(options),
                          "moves": lambda: test_moves(options),
                          "reports": lambda: test_reports(options),
                          "transfers": lambda: test_transfers(options),
                          "orders": lambda: test_orders(*examples),
                          "hooks": lambda: test_hooks(*examples)}, options.only)


if __name__ == "__main__":
    sys.exit(main())
