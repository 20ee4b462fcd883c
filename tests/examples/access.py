# SPDX-License-Identifier: BSD-3-Clause
"""Tests who may operate real nodes, what is audited, and what keeps probes and the status true."""
import contextlib
import http.client
import itertools
import json
import os
import re
import resource
import shutil
import socket
import ssl
import subprocess
import sys
import time
from pathlib import Path

from cluster import DEADLINE, Process, eventually, load, request, require, run_scenarios, shows
from launched import Launched
from ports import free_ports

BUILD = Path(sys.argv[1]).resolve()
PAGES = Path(__file__).resolve().parents[2] / "docs/operating"
AUCTION, WALLETS = "examples/auction/auction", "tests/command/wallets/wallets"


class Secured(Launched):
    """Has a token. With TLS it also has a revocation list, and the reader carol."""

    def __init__(self, program: str, nodes: int, tls: bool = False, sections: str = "") -> None:
        super().__init__(BUILD, program, (nodes, nodes), tls=tls)
        self.environment["PATH"] = f"{self.command.parent}:{self.environment['PATH']}"
        (self.folder / "token").write_text("first\n")
        file = self.folder / "cluster.toml"
        text = file.read_text() + 'http_token = "file:token"\n' + sections
        file.write_text(text.replace("[tls]", '[tls]\ncrl = "tls/ca.crl"') if tls else text)
        self.reader: ssl.SSLContext | None = None
        if tls:
            self.coppice("cert", "revoke", "tls")
            self.reader = self.issue("carol")

    def issue(self, name: str) -> ssl.SSLContext:
        self.coppice("cert", "issue", "tls", name)
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # the authority changes
        context.load_cert_chain(self.folder / f"tls/{name}.crt", self.folder / f"tls/{name}.key")
        return context

    def open(self, path: str, body: str | None = None, token: str = "first",
             **headers: str) -> http.client.HTTPResponse:
        connection = (http.client.HTTPSConnection("127.0.0.1", self.admin, timeout=DEADLINE, context=self.reader)
                      if self.reader else http.client.HTTPConnection("127.0.0.1", self.admin, DEADLINE))
        headers |= {"Content-Type": "application/json", "Authorization": f"Bearer {token}", "Connection": "close"}
        connection.request("POST" if body else "GET", path, body, headers)
        return connection.getresponse()

    def expect(self, status: int, path: str, body: str | None = None, token: str = "first", **headers: str) -> str:
        """Status 0: there is no response."""
        try:
            with self.open(path, body, token, **headers) as response:
                got, text = response.status, response.read().decode()
        except OSError as error:
            got, text = 0, repr(error)
        require(got == status, f"{path}: {got} instead of {status}: {text}")
        return text

    def shell(self, line: str, **variables: str) -> None:
        done = subprocess.run(["sh", "-c", line], cwd=self.folder, env=self.environment | variables,
                              text=True, capture_output=True, timeout=DEADLINE)
        require(done.returncode == 0, f"{line}: {done.stdout}{done.stderr}")

    def follow_runbook(self, section: str, pause: float = 0) -> None:
        text = (PAGES / "credentials.md").read_text().split(f"## {section}\n")[1]
        for line in text.split("```sh\n")[1].split("```")[0].splitlines():
            self.shell(line)
            time.sleep(pause)

    def shows_problem(self, kind: str, text: str) -> None:
        shows(self.coppice("status", "--strict", code=1), text)
        shows(self.expect(200, "/metrics"), f'coppice_problem{{kind="{kind}".*}} 1')
        shows(self.expect(200, "/api/dashboard/cluster"), f'"kind":"{kind}".*{text}')


def require_end(stream: http.client.HTTPResponse) -> None:
    require(stream.status == 200, "the stream was never open")
    end = time.monotonic() + DEADLINE
    with stream, contextlib.suppress(http.client.IncompleteRead, ConnectionError, ssl.SSLError):
        while stream.read1():
            require(time.monotonic() < end, "the stream is still open")


def create_auction(cluster: Launched, name: str, node: int = 0) -> int:
    body = json.dumps({"id": name, "title": name + "\x7f", "ends": "2099-01-01T00:00:00Z"})
    return request(cluster.door + node, "POST", "/auctions", body)[0]


def token_and_audit() -> None:
    with Secured(AUCTION, 1, sections='[log]\nlevel = "error"') as cluster:
        for _ in range(60):
            cluster.expect(202, "/api/undrain", "{}")
        cluster.expect(400, "/api/state/get", '{"group":"auctions"}')
        eventually(lambda: shows(cluster.log(), "audit: state/get auctions .*needs a group and a key"))
        require(cluster.log().count("audit: undrain") == 60, "a change has no audit record")

        with contextlib.ExitStack() as slow:
            for _ in range(80):
                slow.enter_context(socket.create_connection(("127.0.0.1", cluster.admin))).send(b"G")
                time.sleep(0.002)
            cluster.coppice("health", "node-0", "--live")

        require(create_auction(cluster, "a\x9b2J") == 201, "no auction")
        for output in (cluster.coppice("tree"), cluster.coppice("state", "get", "auctions", "a\x9b2J")):
            require("\\u009b2J" in output and not re.search("[\x7f-\x9f]", output), ascii(output))
        require(request(cluster.door, "GET", "/auctions/" + "k" * 257)[0] == 400, "a long key is no 400")

        stream = cluster.open("/api/tree/follow")
        cluster.follow_runbook("A token")
        require_end(stream)
        for path in ("/metrics", "/api/dashboard/cluster"):
            cluster.expect(401, path)
            cluster.expect(200, path, token=(cluster.folder / "token").read_text().strip())
        (cluster.folder / "token").write_text("")
        cluster.expect(401, "/metrics", token="")
        cluster.coppice("health", "node-0", "--live")


def private_by_default() -> None:
    """Without any setting, other users and the service's own clients get no data, and change nothing."""
    os.umask(0o022)
    cluster = Launched(BUILD, AUCTION, (1, 1), arguments=("--log-file", "node.log"))
    with cluster:
        require(create_auction(cluster, "vase") == 201, "no auction")
        cluster.coppice("store", "backup", "copy.db")
        for name in ("test.db", "test.db-wal", "copy.db", "node.log", "test.token"):
            mode = (cluster.folder / name).stat().st_mode & 0o777
            require(mode == 0o600, f"{name} has the mode {mode:o}")
        key = '{"group":"auctions","key":"vase"}'
        for path, body, status in (("/metrics", None, 200), ("/api/members", None, 200), ("/api/state/get", key, 401),
                                   ("/api/stop", "{}", 401), ("/api/tail?path=/auction", None, 401),
                                   ("/api/letters?queue=to-mail&number=1", None, 401),
                                   ("/api/dashboard/nodes/node-0/state/get", key, 401)):
            got = request(cluster.admin, "POST" if body else "GET", path, body)[0]
            require(got == status, f"without the token, {path} gets {got}")
        file = cluster.folder / "test.token"
        first = {"Authorization": "Bearer " + file.read_text().strip()}
        shows(cluster.log(), f"dashboard at http://127.0.0.1:{cluster.admin}/#token={file.read_text().strip()}")
        require(request(cluster.admin, "POST", "/api/state/get", key, first)[0] == 200, "the token is refused")
        file.unlink()
        shows(cluster.coppice("state", "get", "auctions", "vase"), "vase")
        require(request(cluster.admin, "POST", "/api/state/get", key, first)[0] == 401, "the old token works")
        second = {"Authorization": "Bearer " + file.read_text().strip()}
        for method, path, body in (("POST", "/api/drain?node=other", "{}"), ("GET", "/api/tree?pth=/x", None)):
            require(request(cluster.admin, method, path, body, second)[0] == 400, f"{path} is not refused")
        file.chmod(0o640)
        shows(request(cluster.admin, "GET", "/api/members")[1], '"credentials".*test.token is not private')


def waiting_messages(cluster: Secured) -> None:
    """A certificate suffices to list them. Their payloads and retries also need the token."""
    cluster.coppice("queue", "pause", "wallets.inbox")
    request(cluster.door, "GET", "/pay?eve")
    query = "waiting?queue=wallets.inbox"
    eventually(lambda: shows(cluster.expect(200, "/api/" + query), '"key":"eve"'))
    for prefix in ("/api/", "/api/dashboard/nodes/node-0/"):
        message, = json.loads(cluster.expect(200, prefix + query, token=""))["messages"]
        require("payload" not in message, "a listing has a payload")
        cluster.expect(400, f"{prefix}{query}&number={message['number']}", token="")
        payload = f"{prefix}letters?queue=wallets.inbox&waiting=true&number={message['number']}"
        shows(cluster.expect(200, payload), '"payload".*250')
        cluster.expect(403, payload, token="")
        for route, body in (("waiting/retry", '{"queue":"wallets.inbox","key":"eve"}'),
                            ("state/pending", '{"group":"wallets","key":"eve"}')):
            cluster.expect(200, prefix + route, body)
            cluster.expect(403, prefix + route, body, token="")
    cluster.coppice("queue", "resume", "wallets.inbox")
    eventually(lambda: shows(cluster.log(), "warning.*audit: waiting/retry wallets.inbox key eve .*carol: done"))
    eventually(lambda: shows(cluster.log(), "info.*audit: state/pending wallets eve .*carol: done"))


def payloads() -> None:
    with Secured(WALLETS, 1, tls=True) as cluster:
        for path in ("/freeze?bob", "/pay?bob"):
            request(cluster.door, "GET", path)
        query = "letters?queue=wallets.inbox"
        eventually(lambda: shows(cluster.expect(200, "/api/" + query, token=""), "frozen"))
        number = json.loads(cluster.expect(200, "/api/" + query))["letters"][0]["number"]
        for prefix in ("/api/", "/api/dashboard/nodes/node-0/"):
            shows(cluster.expect(200, f"{prefix}{query}&number={number}"), '"event"')
            cluster.expect(403, f"{prefix}{query}&number={number}", token="")
        waiting_messages(cluster)
        cluster.expect(403, "/api/stop", "{}", Origin="http://other.example")
        eventually(lambda: shows(cluster.log(), "audit: POST /api/stop .*not allowed.*another site"))
        require(len(re.findall("audit: letters/get .*carol: done", cluster.log())) == 4, "a read is not audited")
        for _ in range(5):  # a node that takes over 500 ms to answer is killed without a record
            cluster.coppice("kill", "node-0")
            eventually(cluster.check_healthy)
            if "audit: kill node-0" in cluster.log():
                break
        shows(cluster.log(), "audit: kill node-0")


def peers_without_rights() -> None:
    cluster = Secured(AUCTION, 2, sections='roles = ["app"]\n[[allow]]\nroles = ["app"]\n'
                                           'paths = ["/auction/auctions"]\nevents = ["auction.*"]')
    (cluster.folder / "test.node-1.modes").write_text(f"coppice modes 1\nbasic on {2**63 - 1}\n")
    with cluster:
        shows(cluster.log(), "ignoring the override of mode .basic")
        cluster.coppice("mode", "basic", "off")
        eventually(lambda: shows(cluster.expect(403, "/api/queue", '{"queue":"to-mail","action":"pause"}'),
                                 r"\[\[allow]].*/to-mail.*coppice.queue"))
        cluster.coppice("stop", "node-1")
        eventually(lambda: shows(cluster.log(), r"node node-1#\w+ has left: it announced"))
        eventually(lambda: shows(cluster.expect(200, "/api/dashboard/timeline"), '"has left: it announced'))


def certificates() -> None:
    with Secured(AUCTION, 3, tls=True) as cluster:
        numbers = itertools.count()

        def create() -> None:
            number = next(numbers)
            require(create_auction(cluster, str(number), number % 3) == 201, "a request has failed")

        with load([create] * 3, 0.1):
            for section, successor in (("A certificate", cluster.issue("dave")), ("The authority", None)):
                stream = cluster.open("/api/tree/follow")
                cluster.follow_runbook(section, 0.6)
                require_end(stream)
                cluster.expect(0, "/metrics")
                cluster.reader = successor
            time.sleep(1.5)
        print(f"{next(numbers)} requests, none failed")
        eventually(cluster.check_healthy)

        shows(cluster.coppice("cert", "revoke", "tls", "tls/dave.crt", code=1), "nothing was revoked")
        cluster.shell("mv tls/ca.crl whole && head -c 99 whole > tls/ca.crl")
        cluster.reader = cluster.issue("erin")
        eventually(lambda: cluster.shows_problem("credentials", "ca.crl is damaged"))
        shows(cluster.coppice("restart", "node-2", code=1), "ca.crl is damaged")
        cluster.check_healthy()
        cluster.shell("mv whole tls/ca.crl && coppice cert revoke tls node-0")
        eventually(lambda: shows(cluster.coppice("status", code=1), "node-0 unreachable", "has been revoked"))
        cluster.coppice("cert", "issue", "tls", "node-0", "--replace")
        eventually(cluster.check_healthy)


def no_space() -> None:
    """SQLite reports a limit on the file's size like an exhausted quota, as an I/O error."""
    cluster = Secured(AUCTION, 1)
    command = cluster.folder / "coppice"
    command.write_text(f"#!/bin/sh\ntrap '' XFSZ\nexec '{cluster.command}' \"$@\"\n")
    command.chmod(0o755)
    cluster.command = command
    with cluster:
        shows(cluster.expect(200, "/metrics"), 'coppice_problem{kind="none".*} 0')
        cluster.coppice("status", "--strict")
        pids = [int(line.split()[1]) for line in next((cluster.folder / "run").glob("*.pids")).read_text().splitlines()]
        store = next(pid for pid in pids if "test.db-wal" in {f.resolve().name for f in Path(f"/proc/{pid}/fd").iterdir()})
        limits = resource.prlimit(store, resource.RLIMIT_FSIZE)
        resource.prlimit(store, resource.RLIMIT_FSIZE, (1, limits[1]))
        with load([lambda: create_auction(cluster, "a")], 0.1):
            eventually(lambda: cluster.shows_problem("store", "the store is full"))
            resource.prlimit(store, resource.RLIMIT_FSIZE, limits)
        eventually(lambda: shows(cluster.coppice("status"), "node-0 +ready"))


def pod() -> None:
    """Runs the commands and probes of the Kubernetes manifest, with its volumes in a directory."""
    cluster = Secured(AUCTION, 1)

    def localised(name: str) -> str:
        return re.sub("/etc/coppice|/var/lib/coppice", str(cluster.folder / "pod"), (PAGES / name).read_text())

    manifest = localised("kubernetes/shop.yaml")
    variables = dict(re.findall(r"{name: (\w+), value: (.*)}", manifest), NODE="worker-0")
    copy = re.findall(r"command: \[(cp, .*)]", manifest)[0].replace(",", "")
    probes = re.findall(r"httpGet: {path: (\S+), port: 8090}", manifest)
    health = free_ports(1)[0]

    def check_probes(status: int) -> None:
        statuses = [request(health, "GET", path)[0] for path in probes]
        require(statuses == [status] * 3, f"the probes {probes} get {statuses}")

    config = localised("kubernetes/cluster.toml").split("[store]")[0]
    for pattern, text in ((r"[\w.{}-]+:7100", f"127.0.0.1:{cluster.admin - 1}"), ("min = 2, max = 32", "min = 1, max = 1"),
                          ("0.0.0.0:8100", f"127.0.0.1:{cluster.admin}"), ("/usr/local/bin/shop", str(BUILD / AUCTION)),
                          ("0.0.0.0:8090", f"127.0.0.1:{health}"),
                          ('--listen", "0.0.0.0:8080', f'--listen", "127.0.0.1:{cluster.door}')):
        config = re.sub(pattern, text, config)
    cluster.shell("mkdir -p pod/config pod/secrets && cp token pod/secrets && coppice cert init pod/tls --cluster shop"
                  " && coppice cert issue pod/tls worker-0 && coppice cert revoke pod/tls")
    (cluster.folder / "pod/config/cluster.toml").write_text(config)
    cluster.shell(copy)
    with contextlib.closing(Process("pod", cluster.folder)) as node:
        node.start("env", *(f"{name}={value}" for name, value in variables.items()), cluster.command, "run", "worker-0")
        eventually(lambda: check_probes(200))
        (cluster.folder / "pod/config/cluster.toml").write_text(config + "typo = 1\n")
        cluster.shell("coppice health $NODE && coppice mode basic on && test -s pod/shop.worker-0.modes", **variables)
        cluster.shell("mv pod/tls/ca.crt . && { coppice health $NODE --live; test $? = 2; }", **variables)
        check_probes(200)
    check_probes(0)
    shutil.rmtree(cluster.folder)


sys.exit(run_scenarios({f.__name__: f for f in (token_and_audit, private_by_default, payloads, peers_without_rights,
                                                certificates, no_space, pod)}, sys.argv[2] if sys.argv[2:] else None))
