# SPDX-License-Identifier: BSD-3-Clause
"""examples/pubsub serves the real redis-cli on two nodes, without gaps and within its memory limit."""
import contextlib
import itertools
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

from cluster import DEADLINE, eventually, request, require, run_scenarios, shows
from launched import Launched
from memory_limit import MemoryLimit

BUILD = Path(sys.argv[1]).resolve()
PROGRAM = "examples/pubsub/pubsub"
LIMIT = MemoryLimit(BUILD / PROGRAM)


def redis_cli(cluster: Launched, node: int) -> list[str]:
    return ["redis-cli", "-h", "127.0.0.1", "-p", str(cluster.door + node)]


def call(cluster: Launched, node: int, *words: str, piped: str = "") -> str:
    return subprocess.run([*redis_cli(cluster, node), *words], input=piped, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=3 * DEADLINE).stdout.strip()


def array(*words: str) -> str:
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


def publish(cluster: Launched, node: int, subject: str, texts: list[str]) -> None:
    shows(call(cluster, node, "--pipe", piped="".join(array("PUBLISH", subject, text) for text in texts)),
          f"errors: 0, replies: {len(texts)}$")


def connect(cluster: Launched, first: str) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", cluster.door), DEADLINE)
    client.sendall(first.encode())
    return client


def read_to_end(client: socket.socket) -> str:
    with client, client.makefile("rb") as replies:
        return replies.read().decode()


def closes(cluster: Launched, reason: str) -> float:
    metrics = request(cluster.admin, "GET", "/metrics")[1]
    return sum(map(float, re.findall(rf'^coppice_tcp_.*reason="{reason}".* (\S+)$', metrics, re.MULTILINE)))


class Subscriber:
    """A redis-cli that writes to a file, with three lines for each message."""
    numbers = itertools.count()

    def __init__(self, cluster: Launched, node: int, subject: str) -> None:
        self.output = cluster.folder / f"subscriber-{next(self.numbers)}"
        with self.output.open("w") as file:
            self.process = subprocess.Popen([*redis_cli(cluster, node), "subscribe", subject], text=True,
                                            stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        cluster.children.append(self.process)
        eventually(lambda: shows(self.output.read_text(), f"^subscribe\n{subject}\n1\n"))

    def expect(self, texts: list[str]) -> None:
        def check() -> None:
            output = self.output.read_text()
            got = output.splitlines()[5::3]
            require(got == texts, f"{self.output} has {len(got)} of {len(texts)} messages: {output[-100:]}")
        eventually(check)


def commands(cluster: Launched) -> None:
    long_name = "k" * 300
    for node, (words, reply) in zip(itertools.cycle((0, 1)), [
            (["ping"], "^PONG$"), (["echo", "a\nb"], "^a\nb$"), (["get", "n"], "^$"),
            (["set", "n", "41"], "^OK$"), (["incr", "n"], "^42$"), (["get", "n"], "^42$"),
            (["set", "n", str(2**63 - 1)], "^OK$"), (["incr", "n"], "^ERR .*not an integer"),
            (["get", long_name], "^ERR "), (["get"], "^ERR unknown command"),
            (["a\r\nb"], "^ERR unknown command 'A  B'"), (["publish", "unheard", "x"], "^0$")]):
        shows(call(cluster, node, *words), reply)
    session = f"subscribe a b {long_name}\r\nget n\r\nping\r\nunsubscribe\r\nping\r\nquit\r\n"
    shows(re.sub(r"([*$]\d+\r\n)|\r", "", read_to_end(connect(cluster, session))),
          "^subscribe\na\n:1\nsubscribe\nb\n:2\n-ERR .*256.*\n-ERR a subscriber .*\npong\n\n"
          "unsubscribe\na\n:1\nunsubscribe\nb\n:0\n[+]PONG\n[+]OK\n$")
    shows(read_to_end(connect(cluster, "ping\r\n*1\r\n$-1\r\n")), "^[+]PONG\r\n$")
    eventually(lambda: require(closes(cluster, "invalid_frame") == 1, "no invalid frame is counted"))


def across_nodes(cluster: Launched) -> None:
    texts = [str(number) for number in range(100)]
    for node in (0, 1):
        subscribers = [Subscriber(cluster, at, f"news-{node}") for at in (0, 1)]
        publish(cluster, node, "other", ["unwanted"])
        publish(cluster, node, f"news-{node}", texts)
        for subscriber in subscribers:
            subscriber.expect(texts)


def pipeline(cluster: Launched) -> None:
    subscribers = [Subscriber(cluster, 0, "ticks") for _ in range(10)]
    texts = [f"{number:05}" for number in range(30_000)]
    publish(cluster, 0, "ticks", texts)
    for subscriber in subscribers:
        subscriber.expect(texts)


def stalled_subscribers(cluster: Launched) -> None:
    """Each stays below its own limit of 4 MiB, but together they exceed the node's memory."""
    healthy = Subscriber(cluster, 0, "bulk")
    texts = [f"{number:030000}" for number in range(120)]
    with contextlib.ExitStack() as stalled:
        for _ in range(100):
            require(stalled.enter_context(connect(cluster, "subscribe bulk\r\n")).recv(100), "no confirmation")
        for first in range(0, len(texts), 8):  # in steps, or a loaded machine could stall redis-cli too
            publish(cluster, 0, "bulk", texts[first:first + 8])
            healthy.expect(texts[:first + 8])
        eventually(lambda: require(closes(cluster, "buffer_limit") > 0, "no subscriber is closed"))
        LIMIT.check_peak(cluster.pid_of("node-0"))


def lost_node(cluster: Launched) -> None:
    subscriber = connect(cluster, "subscribe news\r\n")
    require(subscriber.recv(100), "no confirmation")
    os.kill(cluster.pid_of("node-1"), signal.SIGKILL)
    shows(read_to_end(subscriber), "^-ERR messages may have been missed")
    eventually(cluster.check_healthy)


def two_nodes() -> None:
    with Launched(BUILD, PROGRAM, (2, 2)) as cluster:
        commands(cluster)
        across_nodes(cluster)
        lost_node(cluster)


def under_load() -> None:
    with Launched(BUILD, PROGRAM, (2, 2), settings=LIMIT.settings,
                  arguments=["--idle-timeout", "5s"]) as cluster:
        silent = Subscriber(cluster, 0, "rare")
        idle = connect(cluster, "subscribe a\r\nunsubscribe a\r\n")
        pipeline(cluster)
        stalled_subscribers(cluster)
        shows(read_to_end(idle), "unsubscribe")
        publish(cluster, 0, "rare", ["still here"])
        silent.expect(["still here"])


if __name__ == "__main__":
    sys.exit(run_scenarios({"two_nodes": two_nodes, "under_load": under_load},
                           sys.argv[2] if len(sys.argv) > 2 else None))
