# SPDX-License-Identifier: BSD-3-Clause
"""Edits the cluster file of running examples and applies it with `coppice restart`.

Adding, moving and removing nodes must fail no request. A refused change must touch no node.
"""
import argparse
import contextlib
import functools
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import DEADLINE, Fixture, Node, eventually, load, request, require, run_scenarios
from faults import Order, Orders
from ports import free_ports


class Site(Fixture):
    """A cluster file that can be edited."""

    def __init__(self, build: Path, example: str, *names: str) -> None:
        super().__init__()
        os.environ["COPPICE_RUNTIME_DIR"] = str(self.folder / "run")
        self.command = build / "runtime/coppice"
        self.program = build / "examples" / example / example
        self.ports = iter(free_ports(80))
        self.header = '[cluster]\nname = "test"\n[tls]\ninsecure = true\n'
        self.entries: dict[str, dict[str, Any]] = {}
        self.nodes: list[Node] = []
        self.up = self.add_process("up")
        for name in names:
            self.add(name)

    def add(self, name: str) -> Node:
        node = Node(name, self.add_process(name), *(next(self.ports) for _ in range(3)))
        self.nodes.append(node)
        self.entries[name] = {
            "program": str(self.program),
            "roles": ["door" if name == "door" else "counter"],
            "arguments": ["--listen", f"127.0.0.1:{node.service_port}"]
            if self.program.name == "orders" else ["--visitors", "8"]}
        return node

    def write(self) -> None:
        lines = [self.header]
        for node in self.nodes:
            keys = {"name": node.name, "address": f"127.0.0.1:{node.peer_port}",
                    "http": f"127.0.0.1:{node.admin_port}", **self.entries[node.name]}
            lines += ["[[node]]"] + [f"{key} = {json.dumps(keys[key])}" for key in keys]
        (self.folder / "cluster.toml").write_text("\n".join(lines) + "\n")

    def start(self, command: Path | None = None) -> None:
        self.write()
        self.up.start(command or self.command, "up")
        eventually(self.check_members)

    def coppice(self, *arguments: str, fails: str = "") -> None:
        """Writes the file and runs the command. `fails` is part of the expected error."""
        self.write()
        done = subprocess.run([self.command, *arguments], cwd=self.folder, text=True, check=False,
                              capture_output=True, timeout=5 * DEADLINE)
        require(bool(done.returncode) == bool(fails) and fails in done.stderr,
                f"coppice {' '.join(arguments)}: expected {fails or 'success'}, but got exit code "
                f"{done.returncode}:\n{done.stdout}{done.stderr}")

    def check_members(self) -> None:
        expected = {(n.name, f"127.0.0.1:{n.peer_port}", "up") for n in self.nodes}
        for node in self.nodes:
            view = node.admin("/api/members")
            members = {(m["name"], m["address"], m["opinion"]) for m in view["members"]}
            require(view["ready"] and members == expected, f"{node.name} reports {view}")

    def log(self) -> str:
        return (self.folder / "up.log").read_text()


def incarnations(nodes: list[Node]) -> list[str]:
    return [node.admin("/api/members")["incarnation"] for node in nodes]


@contextlib.contextmanager
def harmless_edit(site: Site) -> Iterator[None]:
    """Checks that no node was restarted, and undoes the edit."""
    saved = site.header, list(site.nodes), {k: dict(v) for k, v in site.entries.items()}
    before = incarnations(site.nodes)
    yield
    site.header, site.nodes, site.entries = saved
    site.write()
    require(incarnations(site.nodes) == before, "a refused change has restarted a node")


def change_members(site: Site, rounds: int) -> None:
    for number in range(rounds):
        site.add(f"new{number}")
        site.coppice("restart")
        eventually(site.check_members)
        site.nodes[1].peer_port, site.nodes[1].admin_port = next(site.ports), next(site.ports)
        site.coppice("restart")
        eventually(site.check_members)
        removed = site.nodes.pop(1)
        site.coppice("restart")
        require(request(removed.admin_port, "GET", "/api/members")[0] == 0,
                f"{removed.name} still runs")
        require(re.search(rf"{removed.name} *\| has stopped", site.log()), "no graceful stop")
        eventually(site.check_members)


def test_idempotent(build: Path, rounds: int) -> None:
    with Site(build, "tickets", "door", "alpha", "beta") as site:
        site.start()
        begin = len(site.log())
        change_members(site, rounds)
        with harmless_edit(site):
            del site.nodes[1:]
            site.add("gamma")
            site.coppice("restart", fails="--yes")
        site.coppice("stop", "door")
        eventually(lambda: require(re.search(r"door *\| has stopped", site.log()), "door runs"))
        site.up.stop()
        log = site.log()[begin:]
        failures = re.findall(r"no price.*|[1-9]\d* in doubt", log)
        require(not failures, f"{len(failures)} requests failed: {failures[:3]}")
        runs = re.split(r"door *\| is started again", log)
        answered = sum(max(map(int, re.findall(r"(\d+) answered", run)), default=0) for run in runs)
        require(answered > 100, f"only {answered} requests were made")
        print(f"{answered} idempotent requests, none failed")


def balanced(site: Site, first: int, method: str, path: str) -> None:
    """Like a load balancer, tries another node only if a connection is refused or closed."""
    nodes = list(site.nodes)
    for offset in range(2 * len(nodes)):
        node = nodes[(first + offset) % len(nodes)]
        status, text = request(node.service_port, method, path)
        if status:
            break
    require(200 <= status < 300, f"{node.name}: {method} {path}: {status} {text}")


def test_durable(build: Path, rounds: int) -> None:
    with Site(build, "orders", "alpha", "beta", "gamma") as site:
        site.start()
        orders = Orders(site)  # type: ignore[arg-type]

        def client() -> None:
            number = next(orders.numbers)
            order = Order.numbered(number)
            balanced(site, number, "POST", f"/order?id={number}&customer={order.customer}"
                                           f"&article={order.article}&quantity={order.quantity}")
            orders.accepted.add(number)
            orders.unverified.add(number)
            balanced(site, number, "GET", f"/stock?article={order.article}")

        with load([client] * 8, interval=0.03):
            eventually(lambda: require(len(orders.accepted) > 20, "no order is accepted"))
            change_members(site, rounds)
        orders.verify()
        site.up.stop()
        print(f"{len(orders.accepted)} orders and as many durable reads, none failed or lost")


def test_mistakes(build: Path) -> None:
    with Site(build, "orders", "alpha", "beta") as site:
        site.start()
        alpha, beta = site.nodes
        for key, value, message in (("program", "./none", "not found"),
                                    ("program", "no-such-program", "PATH"),
                                    ("directory", "cluster.toml/below", "cannot be entered"),
                                    ("argumnets", [], "argumnets")):
            with harmless_edit(site):
                site.entries["beta"][key] = value
                site.coppice("restart", fails=message)
        for old, new, message in (('"test"', '"other"', "is named 'test'"),
                                  ("[tls]", '[store]\nfile = "other.db"\n[tls]', "two stores")):
            with harmless_edit(site):
                site.header = site.header.replace(old, new)
                site.coppice("start", "beta", fails=message)
                site.coppice("restart", fails=message)
        with harmless_edit(site):
            site.nodes.pop()
            site.coppice("restart", "--yes", fails="from 2 to 1")
        with harmless_edit(site):
            site.add("gamma")
            site.coppice("start", "gamma", fails="`coppice restart alpha beta gamma`")

        untouched = incarnations([beta])
        site.entries["alpha"]["arguments"] = ["--no-such-option"]
        site.coppice("restart", fails="alpha failed to start: exit code 2")
        alpha.call("GET", "/stock?article=a")  # it was rolled back
        site.coppice("stop", "alpha")
        site.coppice("start", "alpha", fails="failed to start: exit code 2")
        require(incarnations([beta]) == untouched, "the restart continued after a failure")
        for command in (["start", "alpha"], ["restart"]):
            alpha.service_port = next(site.ports)
            site.entries["alpha"]["arguments"] = ["--listen", f"127.0.0.1:{alpha.service_port}"]
            site.coppice(*command)
            alpha.call("GET", "/stock?article=a")

        site.entries["beta"]["program"] = "./none"
        site.coppice("kill", "beta")
        eventually(site.check_members)
        beta.call("GET", "/stock?article=a")


def test_single_node(build: Path) -> None:
    with Site(build, "orders", "alpha") as site:
        site.start()
        with harmless_edit(site):
            site.add("beta")
            site.coppice("restart", "--yes", fails="from 1 to 2")
            site.coppice("start", "beta", fails="from 1 to 2")
        site.coppice("restart", "--yes")
        text = (site.folder / "cluster.toml").read_text()
        for old, new in (("--listen", "--gate"), ("orders/orders", "hooks/hooks")):
            (site.folder / "copy.toml").write_text(text.replace(old, new))
            site.coppice("restart", "--yes", "--config", "copy.toml", fails="differs from")
        site.up.stop()


def test_store_typo(build: Path) -> None:
    with Site(build, "orders", "alpha", "beta") as site:
        correct = site.header
        site.header += f'[store]\nurl = "etcd://127.0.0.1:{next(site.ports)}"\n'
        site.write()
        site.up.start(site.command, "up")
        eventually(lambda: incarnations(site.nodes))
        site.header = correct
        site.coppice("restart", fails="does not serve the store file")
        store = site.add_process("store")
        store.start(site.command, "store", "serve")
        eventually(lambda: require((site.folder / "test.db-socket").exists(), "no store runs"))
        site.coppice("restart")
        site.check_members()


def test_last_host(build: Path) -> None:
    with Site(build, "tickets", "door", "alpha", "beta") as site:
        site.entries["alpha"]["roles"] = []
        site.start()
        with harmless_edit(site):
            site.nodes.pop()
            site.coppice("restart", fails="no running node serves /tickets/counters")


def test_service_manager(build: Path) -> None:
    def restart_on_failure() -> None:
        for process in list(site.processes):
            if process.child and process.child.poll():
                process.start()

    with Site(build, "tickets", "alpha", "beta") as site, load([restart_on_failure], 0.1):
        site.write()
        for node in site.nodes:
            node.process.start(site.command, "run", node.name)
        eventually(site.check_members)
        with harmless_edit(site):
            site.entries["beta"]["program"] = "./none"
            site.coppice("restart", fails="not found")
        gamma = site.add("gamma")
        site.coppice("restart", fails="systemctl start coppice@gamma")
        site.coppice("start", "gamma", fails="systemctl start coppice@gamma")
        gamma.process.start(site.command, "run", "gamma")
        eventually(site.check_members)
        with harmless_edit(site):
            site.nodes.pop()
            site.coppice("restart", fails="systemctl disable --now coppice@gamma")
        site.nodes.pop().process.stop(signal.SIGTERM)
        eventually(lambda: site.coppice("restart"))
        eventually(site.check_members)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build directory with the examples")
    parser.add_argument("--rounds", type=int, default=2, choices=range(1, 11), metavar="1..10",
                        help="each round adds, moves and removes a node")
    parser.add_argument("--only", metavar="SCENARIO")
    options = parser.parse_args()
    tests = {test_idempotent: [options.rounds], test_durable: [options.rounds], test_mistakes: [],
             test_single_node: [], test_store_typo: [], test_last_host: [],
             test_service_manager: []}
    return run_scenarios({
        test.__name__.removeprefix("test_"): functools.partial(test, options.build.resolve(), *more)
        for test, more in tests.items()}, options.only)


if __name__ == "__main__":
    sys.exit(main())
