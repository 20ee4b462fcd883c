# SPDX-License-Identifier: BSD-3-Clause
"""A Kafka cluster, and three nodes of service.cpp whose queues are on it."""
import json
import os
import re
import shutil
import signal
import subprocess
import uuid
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from cluster import DEADLINE, Cluster, Failure, Node, eventually, request, require

REAL_BOOTSTRAP = os.environ.get("KAFKA_BOOTSTRAP", "")


class Skipped(Exception):
    """The scenario cannot run here."""


def need_mock() -> None:
    if REAL_BOOTSTRAP:
        raise Skipped("it needs the commands of the mock cluster")


def need_program(name: str) -> None:
    if not shutil.which(name):
        raise Skipped(f"{name} is not installed")


class Kafka:
    """A kafka_mock process; see mock_cluster.cpp for its commands."""

    def __init__(self, build: Path, brokers: int = 3) -> None:
        arguments = ["--real", REAL_BOOTSTRAP] if REAL_BOOTSTRAP else [str(brokers)]
        self.process = subprocess.Popen([build / "tests/kafka/kafka_mock", *arguments], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.process.stdout
        self.bootstrap = self.process.stdout.readline().strip()

    def __enter__(self) -> "Kafka":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.communicate(timeout=DEADLINE)

    def command(self, *lines: str) -> None:
        assert self.process.stdin and self.process.stdout
        for line in lines:
            print(line, file=self.process.stdin, flush=True)
            answer = self.process.stdout.readline().strip()
            require(answer == "ok", f"kafka_mock: {line}: {answer}")

    def kcat(self, *arguments: str, data: bytes = b"") -> str:
        done = subprocess.run(["kcat", "-b", self.bootstrap, *arguments], input=data,
                              capture_output=True, timeout=DEADLINE, check=False)
        require(done.returncode == 0, f"kcat {arguments}: {done.stderr!r}")
        return done.stdout.decode(errors="replace")


class Site(Cluster):
    """The nodes. Queues that `add_queue` has not moved to Kafka stay in the store."""

    def __init__(self, build: Path, kafka: Kafka,
                 roles: Sequence[Sequence[str]] = (["lines"],) * 3) -> None:
        super().__init__("", roles)
        self.build = build
        self.kafka = kafka
        self.partitions: dict[str, int] = {}

    def add_queue(self, name: str, partitions: int, properties: Sequence[str] = (),
                  **keys: str) -> str:
        """Creates a topic for the queue, and returns its name."""
        topic = f"coppice-test-{name}-{uuid.uuid4().hex[:8]}"
        self.kafka.command(f"topic {topic} {partitions}")
        self.partitions[name] = partitions
        # The mock's rebalances take almost a session timeout. Kafka accepts none below 6 s.
        timing = [f"session.timeout.ms={6000 if REAL_BOOTSTRAP else 4000}",
                  "heartbeat.interval.ms=300"]
        entry = {"name": name, "url": f"kafka://{self.kafka.bootstrap}", "topic": topic,
                 "group": topic, "properties": [*timing, *properties], **keys}
        with open(self.folder / "cluster.toml", "a", encoding="utf-8") as file:
            file.write("[[queue]]\n")
            file.writelines(f"{key} = {json.dumps(value)}\n" for key, value in entry.items())
        return topic

    def launch(self, *arguments: str) -> None:
        self.start(self.build / "runtime/coppice", self.build / "tests/kafka/kafka_service",
                   *arguments)

    def restart(self, node: Node, how: signal.Signals) -> None:
        node.process.stop(how)
        node.process.start()
        eventually(self.check_ready)

    def coppice(self, *arguments: str) -> str:
        done = subprocess.run([self.build / "runtime/coppice", *arguments], cwd=self.folder,
                              capture_output=True, text=True, timeout=DEADLINE, check=False)
        require(done.returncode == 0, f"coppice {arguments}: {done.stdout} {done.stderr}")
        return done.stdout

    def try_put(self, node: Node, kind: str, lines: Sequence[str],
                timeout_ms: int = 20_000) -> list[str]:
        """The outcome of each line: "ok" or an error."""
        status, text = request(node.service_port, "POST", f"/{kind}?timeout_ms={timeout_ms}",
                               "\n".join(lines))
        return text.split("\n") if status == 200 else [f"{status} {text}"] * len(lines)

    def put(self, kind: str, lines: Iterable[str], node: Node | None = None) -> None:
        outcomes = set(self.try_put(node or self.nodes[0], kind, list(lines)))
        require(outcomes == {"ok"}, f"{kind}: {outcomes}")

    def journal(self, *kinds: str) -> list[tuple[int, str]]:
        """The process id and the text of these kinds of entries, in the order of their writes."""
        path = self.folder / "journal"
        lines = path.read_text(errors="replace").split("\n")[:-1] if path.exists() else []
        entries = (line.split(" ", 2) for line in lines)
        return [(int(pid), text) for pid, kind, text in entries if kind in kinds]

    def texts(self, *kinds: str) -> list[str]:
        return [text for _, text in self.journal(*kinds)]

    def await_entries(self, kind: str, expected: Iterable[str]) -> None:
        wanted = set(expected)

        def check() -> None:
            missing = wanted - set(self.texts(kind))
            require(not missing, f"{len(missing)} are not {kind}, such as {sorted(missing)[:5]}")
        eventually(check)

    def metric(self, node: Node, name: str, queue: str) -> float:
        status, text = request(node.admin_port, "GET", "/metrics")
        found = re.search(rf'^coppice_queue_{name}{{.*queue="{queue}".*}} (\S+)', text, re.M)
        if status != 200 or not found:
            raise Failure(f"{node.name} has no metric {name} for {queue}")
        return float(found[1])

    def await_shares(self, queue: str, members: Sequence[Node] | None = None) -> None:
        """Waits until exactly these nodes, by default all, share the queue's partitions."""
        def check() -> None:
            shares = [self.metric(n, "assigned_partitions", queue) for n in members or self.nodes]
            require(all(shares) and sum(shares) == self.partitions[queue], f"shares: {shares}")
        eventually(check)

    def queue(self, name: str) -> Any:
        return next(q for q in self.nodes[0].admin("/api/queues")["queues"] if q["queue"] == name)

    def await_lag(self, name: str, lag: int) -> None:
        eventually(lambda: require(self.queue(name).get("lag") == lag, f"{self.queue(name)}"))

    def await_health(self, queue: str, state: str, reason: str = "") -> None:
        def check() -> None:
            for node in self.nodes:
                view = next(b for b in node.admin("/api/members")["brokers"] if b["queue"] == queue)
                require(view["state"] == state and reason in view.get("reason", ""),
                        f"{node.name} reports {view} instead of {state}: {reason}")
        eventually(check)

    def logs(self) -> str:
        return "".join((self.folder / f"{n.name}.log").read_text(errors="replace")
                       for n in self.nodes)


def pid_of(node: Node) -> int:
    assert node.process.child
    return node.process.child.pid


def check_first_deliveries(entries: Iterable[str]) -> None:
    """Each key's numbers must first appear as 1, 2, 3 and so on. Repeats are allowed."""
    highest: dict[str, int] = {}
    for entry in entries:
        key, number = entry.split()
        before = highest.get(key, 0)
        require(int(number) <= before + 1, f"key {key}: {number} is delivered after {before}")
        highest[key] = max(before, int(number))
