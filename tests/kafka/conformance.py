# SPDX-License-Identifier: BSD-3-Clause
"""Runs three nodes against librdkafka's mock cluster, or against the cluster in KAFKA_BOOTSTRAP.

Build the target kafka_service first.
"""
import contextlib
import functools
import os
import re
import signal
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import DEADLINE, eventually, require, run_scenarios
from harness import (REAL_BOOTSTRAP, Kafka, Site, Skipped, check_first_deliveries, need_mock,
                     need_program, pid_of)
from secure_front import make_certificate, secure_front, server_context

IPV4 = ["broker.address.family=v4"]  # the front listens only on 127.0.0.1


def numbers(keys: int, first: int, last: int) -> list[str]:
    return [f"k{key} {number}" for number in range(first, last + 1) for key in range(keys)]


def list_waiting_records(site: Site) -> None:
    site.put("numbers", ["k1 16 wait-for-repair", "k1 17"])

    def check() -> None:
        listing = site.coppice("queue", "waiting", "numbers", "--event-key", "k1")
        expected = r" k1 .*it is not repaired.*\n.* k1 .* queued .*\n.*still on the broker"
        require(re.search(expected, listing) is not None, listing)
    eventually(check)
    outcome = site.coppice("queue", "retry", "numbers", "--waiting", "--event-key", "k1")
    require("1 waiting message is retried" in outcome, outcome)
    (site.folder / "repaired").touch()
    site.await_entries("handled", ["k1 16", "k1 17"])


def basics(build: Path) -> None:
    """Puts and `deliver` reach the consumers in order, also behind a record that has failed."""
    with Kafka(build) as kafka, Site(build, kafka) as site:
        site.add_queue("numbers", 6)
        site.launch()
        site.put("numbers", ["k0 1 fail-once", *numbers(20, 1, 10)[1:]])
        site.put("outbox", numbers(20, 11, 15), site.nodes[1])
        site.await_entries("handled", numbers(20, 1, 15))
        check_first_deliveries(site.texts("handled"))
        require(site.texts("failed") == ["k0 1"], "the first attempt has not failed")
        list_waiting_records(site)
        site.await_lag("numbers", 0)
        site.await_health("numbers", "available")
        site.stop()
        require(not re.search(r"^%\d\|", site.logs(), re.M), "librdkafka has logged to stderr")


def foreign(build: Path) -> None:
    """kcat shares the topics, with null keys, null values and undecodable records."""
    need_program("kcat")
    with Kafka(build) as kafka, Site(build, kafka) as site:
        lines, keyed = site.add_queue("lines", 3), site.add_queue("numbers", 3)
        kafka.kcat("-P", "-t", lines, "-K:", "-Z", data=b"a:keyed\n:null key\nb:\n")
        kafka.kcat("-P", "-t", lines, "-z", "lz4", data=b"compressed\n" * 50)
        kafka.kcat("-P", "-t", keyed, "-K:", "-Z", data=b"k0:not MessagePack\nk0:\n")
        site.launch()
        site.put("lines", ["from a node"])
        site.put("numbers", numbers(10, 1, 1))
        site.await_entries("line", ["keyed", "null key", "", "compressed", "from a node"])
        site.await_entries("handled", numbers(10, 1, 1))
        eventually(lambda: site.nodes[0].check_queue("numbers", pending=0, dead=2))
        require("from a node" in kafka.kcat("-C", "-t", lines, "-e", "-q").split("\n"),
                "kcat does not read a bare message as it was put")
        seen = kafka.kcat("-C", "-t", keyed, "-e", "-q", "-f", "<%k %h>")
        require(all(f"<k{key} coppice-fields=" in seen for key in range(10)), seen)


def slow_handlers(build: Path) -> None:
    """Handlers that outlast max.poll.interval.ms cause no rebalance, which would repeat them."""
    with Kafka(build) as kafka, Site(build, kafka) as site:
        site.add_queue("numbers", 6, ["max.poll.interval.ms=6000"])
        site.launch()
        site.await_shares("numbers")
        # More than the nodes' permits would take a second round of 15 s.
        site.put("numbers", [f"{n} slow" for n in numbers(100, 1, 1)] + numbers(100, 2, 5))
        while len(site.texts("started")) > len(site.texts("handled")) or not site.texts("handled"):
            shares = sum(site.metric(n, "assigned_partitions", "numbers") for n in site.nodes)
            require(shares == 6, "the group has rebalanced")
            time.sleep(0.2)
        site.await_entries("handled", numbers(100, 1, 5))
        require(len(site.texts("started")) == 100, "a slow record was delivered again")
        check_first_deliveries(site.texts("handled"))


def outage(build: Path) -> None:
    """Without brokers, keyed and bare puts fail, and unkeyed ones go through the store."""
    need_mock()
    with Kafka(build) as kafka, Site(build, kafka) as site:
        for queue in ("numbers", "lines", "notes"):
            site.add_queue(queue, 3)
        site.launch()
        site.put("numbers", ["k0 1"])
        kafka.command("down 1", "down 2", "down 3")
        site.put("notes", ["at once"])
        for queue in ("numbers", "lines"):
            site.await_health(queue, "unreachable", "no Kafka broker answers")
            outcome, = site.try_put(site.nodes[0], queue, ["refused 1"], 2_000)
            require("no Kafka broker answers" in outcome, f"{queue}: {outcome}")
        site.put("notes", ["later"])
        site.put("outbox", ["k0 2"])
        site.await_entries("note", ["at once", "later"])
        site.restart(site.nodes[2], signal.SIGTERM)
        require("k0 2" not in site.texts("handled"), "a keyed message has bypassed the broker")
        kafka.command("up 1", "up 2", "up 3")
        site.await_entries("handled", ["k0 1", "k0 2"])
        site.put("lines", ["back"])
        site.await_entries("line", ["back"])
        site.await_lag("numbers", 0)
        require("refused 1" not in site.texts("handled", "line"), "a refused put was delivered")


def durable(build: Path) -> None:
    """A durable consumer applies each record once, although records are read again."""
    with Kafka(build) as kafka, Site(build, kafka) as site:
        site.add_queue("deposits", 6)
        site.launch()
        site.await_shares("deposits")
        if not REAL_BOOTSTRAP:
            kafka.command("fail 8 28 100000")  # no commit succeeds: each owner starts at offset 0
        for step, how in enumerate((signal.SIGKILL, signal.SIGTERM, signal.SIGKILL)):
            site.put("deposits", numbers(20, 100 * step + 1, 100 * step + 100))
            site.restart(site.nodes[1 + step % 2], how)
            site.await_shares("deposits")
        if not REAL_BOOTSTRAP:
            kafka.command("clear 8")
        site.await_lag("deposits", 0)

        def check() -> None:
            site.nodes[0].check_queue("deposits", pending=0, dead=0)
            tallies = {site.nodes[0].call("GET", f"/?account=k{key}") for key in range(20)}
            require(tallies == {"300 0"}, f"applied and out of order: {tallies}")
        eventually(check)


def poison(build: Path) -> None:
    """A record that kills its process becomes a dead letter, and its neighbours are handled."""
    with Kafka(build) as kafka, Site(build, kafka) as site:
        site.add_queue("numbers", 3)
        site.launch()
        site.try_put(site.nodes[0], "numbers", numbers(10, 1, 2))
        site.await_entries("handled", numbers(10, 1, 2))
        site.coppice("queue", "pause", "numbers")
        site.put("numbers", ["k0 3 poison", *numbers(10, 3, 5)[1:]])
        site.coppice("queue", "resume", "numbers")

        def check() -> None:
            for node in site.nodes:
                if node.process.child and node.process.child.poll() is not None:
                    node.process.start()
            site.nodes[0].check_queue("numbers", pending=0, dead=1)
        eventually(check)
        site.await_entries("handled", numbers(10, 3, 5)[1:])
        print(f"the record killed {len(site.texts('killed'))} processes")


def retention(build: Path) -> None:
    """Records that the broker deletes before they are consumed are logged and counted."""
    need_mock()
    need_program("kcat")
    with Kafka(build) as kafka, Site(build, kafka, [["lines"], [], []]) as site:
        topic = site.add_queue("lines", 1)
        site.launch()
        site.put("lines", ["first"])
        site.await_entries("line", ["first"])
        site.await_lag("lines", 0)
        alpha = site.nodes[0]
        alpha.process.stop()
        kafka.kcat("-P", "-t", topic, data=b"".join(b"%-9999d\n" % n for n in range(1_000)))
        alpha.process.start()
        site.await_entries("line", [f"{999:<100}"])
        lost, read = site.metric(alpha, "lost_total", "lines"), len(set(site.texts("line"))) - 1
        require(lost > 0 and lost + read == 1_000, f"{lost} lost and {read} read of 1000")
        require("deleted by the broker" in site.logs(), "the loss is not logged")


def stalled(build: Path) -> None:
    """The nodes that only enqueue report a stopped consumer."""
    with Kafka(build) as kafka, Site(build, kafka, [["lines"], [], []]) as site:
        site.add_queue("lines", 1)
        site.launch()
        site.put("lines", ["first"])
        site.await_entries("line", ["first"])
        site.await_lag("lines", 0)
        alpha, beta = site.nodes[:2]

        def check(kinds: list[str]) -> None:
            problems = beta.admin("/api/members").get("problems", [])
            require([problem["kind"] for problem in problems] == kinds, f"{problems}")

        alpha.process.stop()
        site.put("lines", ["second"], beta)
        eventually(lambda: check(["queue_stalled", "no_host"]))
        require("degraded" in site.coppice("status", "--node", beta.name), "the status hides it")
        require("partition 0 has" in str(beta.admin("/api/members")), "no partition is named")
        alpha.process.start()
        eventually(lambda: check([]))


def pause_and_drain(build: Path) -> None:
    """A paused queue keeps its backlog on the broker, and drained or stopped nodes leave."""
    with Kafka(build) as kafka, Site(build, kafka) as site:
        site.add_queue("numbers", 6)
        site.launch()
        site.await_shares("numbers")
        site.coppice("queue", "pause", "numbers")
        eventually(lambda: require(
            not any(site.metric(n, "assigned_partitions", "numbers") for n in site.nodes),
            "a node still consumes"))
        site.put("numbers", numbers(50, 1, 2))
        site.await_lag("numbers", 100)
        require(not site.texts("handled"), "a paused queue has delivered")
        site.coppice("queue", "resume", "numbers")
        site.await_entries("handled", numbers(50, 1, 2))
        alpha, beta, gamma = site.nodes
        site.coppice("drain", "beta")
        site.await_shares("numbers", [alpha, gamma])
        site.put("numbers", numbers(50, 3, 3))
        site.await_entries("handled", numbers(50, 3, 3))
        require(not any(pid == pid_of(beta) and text.endswith(" 3")
                        for pid, text in site.journal("handled")), "a drained node has delivered")
        site.coppice("undrain", "beta")
        site.await_shares("numbers")
        check_first_deliveries(site.texts("handled"))
        site.put("numbers", ["k0 4 slow"])
        site.await_entries("started", ["k0 4"])
        pid = site.journal("started")[0][0]
        next(node for node in site.nodes if pid_of(node) == pid).process.stop()
        require((pid, "k0 4") in site.journal("handled"), "a stop has interrupted a handler")
        require("poll_broker" not in site.logs(), "a stop has left dead letters")


def fault_schedule(site: Site) -> Iterator[Callable[[], None]]:
    """Broker faults are left out on a real cluster."""
    for turn, node in enumerate(site.nodes * 2):
        broker = turn % 3 + 1
        commands = [] if REAL_BOOTSTRAP else [
            "rotate", f"down {broker}", "fail 0 19 3", f"up {broker}"]
        faults: list[Callable[[], None]] = [
            functools.partial(site.kafka.command, command) for command in commands]
        how = signal.SIGKILL if turn % 2 == 0 else signal.SIGTERM
        faults.insert(2, functools.partial(site.restart, node, how))
        yield from faults
        yield functools.partial(site.await_shares, "numbers")


def put_until_accepted(site: Site, lines: Sequence[str], first_node: int) -> None:
    end = time.monotonic() + DEADLINE
    while lines:
        first_node += 1
        outcomes = site.try_put(site.nodes[first_node % 3], "numbers", lines, 5_000)
        lines = [line for line, outcome in zip(lines, outcomes) if outcome != "ok"]
        require(time.monotonic() < end, f"puts keep failing: {set(outcomes)}")


def faults(build: Path, properties: Sequence[str] = ()) -> None:
    """100,000 numbered messages: none is missing, and no first delivery is out of order."""
    keys, rounds = 250, 400
    with Kafka(build) as kafka, Site(build, kafka) as site, ThreadPoolExecutor(1) as pool:
        # The mock checks no sequence numbers; see mock_cluster.cpp.
        in_flight = [] if REAL_BOOTSTRAP else ["max.in.flight=1"]
        site.add_queue("numbers", 12, [*properties, *in_flight])
        site.launch()
        site.await_shares("numbers")

        def produce(first: int, last: int) -> None:
            # A key's next number is put only after the previous one was accepted.
            for number in range(first, last + 1):
                lines = numbers(keys, number, number)
                if number % 4 == 0:
                    lines[number * 7 % keys] += " fail-once"
                put_until_accepted(site, lines, number)

        schedule = list(fault_schedule(site))
        for i, fault in enumerate(schedule):
            load = pool.submit(produce, rounds * i // len(schedule) + 1,
                               rounds * (i + 1) // len(schedule))
            time.sleep(0.03)  # the fault meets records in flight
            fault()
            load.result()
        site.await_entries("handled", numbers(keys, 1, rounds))
        check_first_deliveries(site.texts("handled"))
        check_first_deliveries(site.texts("handled", "failed"))
        site.await_lag("numbers", 0)
        eventually(lambda: site.nodes[0].check_queue("numbers", pending=0, dead=0))
        print(f"{keys * rounds} messages, none missing or out of order; "
              f"{len(site.texts('handled')) - keys * rounds} were handled again")


def cooperative_faults(build: Path) -> None:
    faults(build, ["partition.assignment.strategy=cooperative-sticky"])


def memory(build: Path) -> None:
    """One node with a stalled consumer owns 128 full partitions, and stays under 200 MiB."""
    need_program("kcat")
    if b"__asan_init" in (build / "tests/kafka/kafka_service").read_bytes():
        raise Skipped("AddressSanitizer changes the use of memory; pass build/release")
    # With one key for each partition, permits stay free and the node fills its own buffers too.
    for size, megabytes, key in ((1_000, 4, ["-k", "same"]), (20, 1, ["-k", "same"]), (20, 1, [])):
        with Kafka(build) as kafka, Site(build, kafka, [["lines"], [], []]) as site:
            topic = site.add_queue("lines", 128)
            data = (b"x" * size + b"\n") * (megabytes * 2**20 // size)
            for partition in range(128):
                kafka.kcat("-P", "-t", topic, "-p", str(partition), *key, data=data)
            site.launch("--stall")
            site.await_shares("lines", site.nodes[:1])
            eventually(lambda: require(len(site.texts("line")) >= 128, "too few deliveries"))
            time.sleep(10)  # the buffers fill within a second or two
            status = Path(f"/proc/{pid_of(site.nodes[0])}/status").read_text(encoding="utf-8")
            peak = int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) // 1024
            print(f"records of {size} bytes {'with' if key else 'without'} a key: {peak} MiB")
            require(peak < 200, f"the node has used {peak} MiB")


def tls(build: Path) -> None:
    """Only `ca` is trusted, the host name is verified, and a client certificate is presented."""
    need_mock()
    need_program("openssl")
    with Kafka(build, 1) as kafka, Site(build, kafka) as site:
        right = make_certificate(site.folder, "right", "localhost")
        stranger = make_certificate(site.folder, "stranger", "localhost")
        other_host = make_certificate(site.folder, "other", "other.example")
        client = make_certificate(site.folder, "client", "client.example")
        (site.folder / "ca.crt").write_bytes(right.read_bytes() + other_host.read_bytes())
        with (secure_front(kafka.bootstrap, server_context(stranger)) as untrusted,
              secure_front(kafka.bootstrap, server_context(other_host)) as misnamed,
              secure_front(kafka.bootstrap, server_context(right, client)) as mutual):
            site.add_queue("numbers", 3, IPV4, url=f"kafka+ssl://localhost:{mutual.port}",
                           ca="ca.crt", certificate="client.crt", key="client.key")
            for queue, front in (("lines", untrusted), ("notes", misnamed), ("deposits", mutual)):
                site.add_queue(queue, 3, IPV4, url=f"kafka+ssl://localhost:{front.port}",
                               ca="ca.crt")
            os.environ["SSL_CERT_FILE"] = str(stranger)  # the system's trust must not count
            try:
                site.launch()
            finally:
                del os.environ["SSL_CERT_FILE"]
            site.put("numbers", ["k0 1"])
            site.await_entries("handled", ["k0 1"])
            for queue in ("lines", "notes"):
                site.await_health(queue, "unreachable", "certificate verify failed")
            site.await_health("deposits", "unreachable", "queue.certificate")
            untrusted.tls = server_context(right)
            site.await_health("lines", "available")


def sasl(build: Path) -> None:
    """Each mechanism logs in, and a corrected password needs no restart."""
    need_mock()
    need_program("openssl")
    with Kafka(build, 1) as kafka, Site(build, kafka) as site, contextlib.ExitStack() as fronts:
        context = server_context(make_certificate(site.folder, "broker", "localhost"))
        password = site.folder / "password"
        password.touch(0o600)
        password.write_text("wrong-secret\n")
        mechanisms = {"numbers": "plain", "lines": "scram-sha-256", "notes": "scram-sha-512"}
        for queue, mechanism in mechanisms.items():
            plaintext = queue == "lines"
            front = fronts.enter_context(secure_front(
                kafka.bootstrap, None if plaintext else context,
                (mechanism.upper(), "shop", "right-secret")))
            site.add_queue(queue, 3, IPV4, sasl=mechanism, password=f"file:{password}",
                           url=f"kafka{'' if plaintext else '+ssl'}://shop@localhost:{front.port}",
                           **({} if plaintext else {"ca": "broker.crt"}))
        site.launch()
        for queue in mechanisms:
            site.await_health(queue, "unreachable", "Kafka authentication failed")
        password.write_text("right-secret\n")
        for queue in mechanisms:
            site.await_health(queue, "available")
        for queue, entry in (("numbers", "handled"), ("lines", "line")):
            eventually(functools.partial(site.put, queue, ["k0 1"]))
            site.await_entries(entry, ["k0 1"])
        require("-secret" not in site.logs(), "a password is in the log")


SCENARIOS: Sequence[Callable[[Path], None]] = (
    basics, foreign, slow_handlers, outage, durable, poison, retention, pause_and_drain, faults,
    cooperative_faults, memory, tls, sasl, stalled)


def main() -> int:
    if len(sys.argv) not in (2, 3):
        print("usage: conformance.py BUILD_DIRECTORY [SCENARIO]")
        return 2
    build = Path(sys.argv[1]).resolve()
    scenarios = {each.__name__: functools.partial(each, build) for each in SCENARIOS}
    codes = set()
    for name in sys.argv[2:] or scenarios:
        try:
            codes.add(run_scenarios(dict(scenarios), name))
        except Skipped as reason:
            print(f"SKIPPED {name}: {reason}")
            codes.add(77)
    return min(codes - {0}, default=0)


if __name__ == "__main__":
    sys.exit(main())
