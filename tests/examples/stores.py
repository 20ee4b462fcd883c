# SPDX-License-Identifier: BSD-3-Clause
"""What examples/orders and the command report when the store is absent, hangs, or is another one."""
import contextlib
import json
import os
import re
import select
import signal
import socket
import sqlite3
import subprocess
import sys
from pathlib import Path

from cluster import DEADLINE, Cluster, Node, Process, eventually, request, require, run_scenarios

BUILD = Path(sys.argv[1]).resolve()
COPPICE, ORDERS = BUILD / "runtime/coppice", BUILD / "examples/orders/orders"


def coppice(cluster: Cluster, *arguments: str, code: int = 0, prints: str = "") -> str:
    """Returns the standard output. `prints` may also be on the standard error."""
    done = subprocess.run([COPPICE, *arguments], cwd=cluster.folder, text=True, timeout=DEADLINE,
                          capture_output=True, check=False)
    require(done.returncode == code and prints in done.stdout + done.stderr,
            f"coppice {arguments} should print '{prints}' and exit with {code}: {done}")
    return done.stdout


def await_store(node: Node, state: str, *, ready: bool) -> None:
    def check() -> None:
        view = node.admin("/api/members")
        require(view.get("store", {}).get("state") == state, f"{node.name}: not {state}: {view}")
        status = request(node.admin_port, "GET", "/health/ready")[0]
        require(status == (200 if ready else 503), f"{node.name}: /health/ready is {status}")
        metric = f"coppice_store_up {int(state == 'available')}"
        require(metric in request(node.admin_port, "GET", "/metrics")[1].splitlines(),
                f"{node.name} lacks {metric}")
    eventually(check)


def order(number: int) -> str:
    return f"/order?id={number}&customer=c{number}&article=tea&quantity=1"


def ship(node: Node, numbers: range) -> None:
    for n in numbers:
        eventually(lambda: node.call("POST", order(n)))
    for n in numbers:
        eventually(lambda: require("shipped" in node.call("GET", f"/order?id={n}"), f"order {n}"))


def set_store(cluster: Cluster, file: str) -> None:
    path = cluster.folder / "cluster.toml"
    path.write_text(path.read_text().split("[store]")[0] + f'[store]\nfile = "{file}"\n')


def restart(node: Node) -> None:
    node.process.stop()
    node.process.start()


def outages() -> None:
    with Cluster("") as cluster:
        for node in cluster.nodes:
            cluster.start_node(node, ORDERS)
        for node in cluster.nodes:
            await_store(node, "unreachable", ready=False)
        coppice(cluster, "status", code=1, prints="no store answers")
        cluster.start_store(COPPICE)
        eventually(cluster.check_ready)
        # `state get` must print valid JSON also while messages wait for the key.
        eventually(lambda: coppice(cluster, "queue", "pause", "reservations"))
        ship(cluster.nodes[0], range(12))
        keys = coppice(cluster, "state", "list", "accounts", "--prefix", "c1")
        require(keys == "c1\nc10\nc11\n", f"wrong keys: {keys}")
        eventually(lambda: coppice(cluster, "state", "get", "stock", "tea", prints="Incoming"))
        state = json.loads(coppice(cluster, "state", "get", "stock", "tea"))
        require(988 in state.values(), f"wrong state: {state}")
        coppice(cluster, "queue", "resume", "reservations")
        coppice(cluster, "state", "get", "stock", "rum", code=1, prints="has no state")
        coppice(cluster, "state", "list", "inbox", code=1, prints="accounts, orders, stock")

        cluster.store.send(signal.SIGSTOP)
        for node in cluster.nodes:
            await_store(node, "unreachable", ready=True)
        coppice(cluster, "status", prints="degraded")
        coppice(cluster, "state", "list", "stock", code=1, prints="unreachable")
        for verb in ("dead", "pause"):
            coppice(cluster, "queue", verb, "inbox", code=1, prints="unreachable")
        cluster.store.send(signal.SIGCONT)
        await_store(cluster.nodes[1], "available", ready=True)
        ship(cluster.nodes[1], range(12, 15))

        cluster.store.stop()
        cluster.store_file.unlink()
        cluster.store.start()
        eventually(lambda: coppice(cluster, "status", prints="deleted or replaced"))


def systemd_readiness() -> None:
    with Cluster("") as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(cluster.folder / "notify"))

        def has_told_ready() -> bool:
            while select.select([systemd], [], [], 0)[0]:
                if b"READY=1" in systemd.recv(4096):
                    return True
            return False

        alpha = cluster.nodes[0]
        alpha.process.start("env", f"NOTIFY_SOCKET={systemd.getsockname()}", ORDERS, "--config",
                            "cluster.toml", "--node", "alpha",
                            "--listen", f"127.0.0.1:{alpha.service_port}")
        await_store(alpha, "unreachable", ready=False)
        require(not has_told_ready(), "systemd was told READY=1 without a store")
        cluster.start_store(COPPICE)
        eventually(lambda: require(has_told_ready(), "systemd was not told READY=1"))


def start_without_store() -> None:
    with Cluster("") as cluster:
        alpha, path = cluster.nodes[0], cluster.folder / "cluster.toml"
        entry = f'program = "{ORDERS}"\narguments = ["--listen", "127.0.0.1:{alpha.service_port}"]\n'
        path.write_text(path.read_text().replace('name = "alpha"\n', f'name = "alpha"\n{entry}')
                        + f'[store]\nurl = "postgresql:///absent?host={cluster.folder}"\n')
        alpha.process.start(COPPICE, "up", "--node", "alpha")
        start = cluster.nodes[1].process
        try:
            await_store(alpha, "unreachable", ready=False)
            start.start(COPPICE, "start", "alpha")
            assert start.child
            with contextlib.suppress(subprocess.TimeoutExpired):
                start.child.wait(3)
            require(start.child.poll() is None, "`start` did not wait for a node that is not ready")
        finally:
            alpha.process.stop()


def many_keys() -> None:
    with Cluster("") as cluster:
        cluster.start(COPPICE, ORDERS)
        ship(cluster.nodes[0], range(1))
        cluster.store.stop()
        keys = [f"k{n:05}" for n in range(10_001)]  # more than two pages
        with contextlib.closing(sqlite3.connect(cluster.store_file)) as db, db:
            db.executemany("INSERT INTO records SELECT ?, version, value FROM records WHERE key = ?",
                           [(f"s/accounts/{key}".encode(), b"s/accounts/c0") for key in keys])
        cluster.store.start()
        eventually(lambda: require(coppice(cluster, "state", "list", "accounts").split()
                                   == ["c0", *keys], "the listing is incomplete"))


def synced_copies() -> None:
    """A copy is synced before it gets its name, and its directory afterwards."""
    with Cluster("") as cluster:
        cluster.start_store(COPPICE)
        eventually(lambda: coppice(cluster, "store", "backup", "first.db"))
        cluster.store.stop()
        folder = re.escape(str(cluster.folder.resolve()))
        for verb, name in (("backup", "copy.db"), ("restore", "test.db")):
            trace = cluster.folder / "trace"
            # The leak check cannot run in a traced process.
            subprocess.run(["strace", "-y", "-o", trace, "-e", "trace=fsync,/^link,/^rename",
                            COPPICE, "store", verb, "copy.db"], cwd=cluster.folder, check=True,
                           env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"}, timeout=DEADLINE)
            order = (rf'fsync\(\d+<{folder}/[#.][^>]*>.* = 0\n'
                     rf'(link|rename).*, "{folder}/{name}"(, \w+)?\) += 0\n'
                     rf'(.*\n)*fsync\(\d+<{folder}>\) += 0\n')
            require(re.search(order, trace.read_text()), f"{verb}: {trace.read_text()}")


def two_stores() -> None:
    with Cluster("") as cluster:
        alpha, _, gamma = cluster.nodes
        cluster.start(COPPICE, ORDERS)
        other = Process("other", cluster.folder)
        try:
            set_store(cluster, "other.db")
            other.start(COPPICE, "store", "serve", "cluster.toml")
            restart(gamma)
            await_store(gamma, "mismatch", ready=False)
            coppice(cluster, "status", code=1, prints="coppice store restore")
            coppice(cluster, "restart", code=1, prints="two stores")
            require(request(gamma.service_port, "POST", order(99))[0] >= 500, "gamma took an order")
            ship(alpha, range(10))
        finally:
            other.close()

        # The same store by another path, which then fails for gamma alone.
        link = cluster.folder / "link.db-socket"
        link.symlink_to("test.db-socket")
        (cluster.folder / "link.db").symlink_to("test.db")
        set_store(cluster, "link.db")
        restart(gamma)
        await_store(gamma, "available", ready=True)
        ship(gamma, range(10, 20))
        link.unlink()
        set_store(cluster, "test.db")
        cluster.store.stop()
        cluster.store.start()
        await_store(gamma, "unreachable", ready=True)
        ship(alpha, range(20, 30))
        link.symlink_to("test.db-socket")
        await_store(gamma, "available", ready=True)
        ship(gamma, range(30, 40))
        left = gamma.call("GET", "/stock?article=tea")
        require(left == "960", f"40 orders leave {left} of 1000")


def renamed_queue() -> None:
    with Cluster("") as cluster:
        alpha = cluster.nodes[0]
        cluster.start_store(COPPICE)
        cluster.start_node(alpha, ORDERS)
        eventually(lambda: coppice(cluster, "queue", "pause", "inbox"))
        eventually(lambda: alpha.call("POST", order(1)))
        alpha.process.stop()
        with open(cluster.folder / "cluster.toml", "a", encoding="utf-8") as file:
            for name in ("hoks", "orders"):
                file.write(f'[[queue]]\nname = "{name}"\n'
                           f'url = "amqp://127.0.0.1:{alpha.peer_port}"\n')
        cluster.start_node(alpha, BUILD / "examples/hooks/hooks")
        for text in ("queue 'inbox', which no running node serves", "entry 'hoks' matches no"):
            eventually(lambda: coppice(cluster, "queue", prints=text))
            coppice(cluster, "status", "--node", "alpha", prints=text)
            eventually(lambda: require(text in (cluster.folder / "alpha.log").read_text(), text))
        cluster.start_node(cluster.nodes[1], ORDERS)
        eventually(lambda: require("'inbox'" not in coppice(cluster, "queue"), "still unserved"))
        eventually(lambda: coppice(cluster, "queue", prints="inbox IS PAUSED"))
        for node in ("alpha", "beta"):  # `orders` is a keyed group
            eventually(lambda: coppice(cluster, "status", "--node", node,
                                       prints="entry 'orders' matches no"))
        cluster.store.send(signal.SIGSTOP)  # before the nodes have noticed it
        coppice(cluster, "queue", "dead", "hooks", code=1)


if __name__ == "__main__":
    scenarios = (outages, systemd_readiness, start_without_store, many_keys, synced_copies,
                 two_stores, renamed_queue)
    sys.exit(run_scenarios({f.__name__: f for f in scenarios},
                           sys.argv[2] if len(sys.argv) > 2 else None))
