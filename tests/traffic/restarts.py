# SPDX-License-Identifier: BSD-3-Clause
"""Rolling restarts behind the manual's configurations of nginx and HAProxy fail no POST.

Usage: restarts.py BUILD_DIRECTORY [nginx | haproxy]
"""
import contextlib
import http.client
import subprocess
import sys
import threading
from collections import Counter
from pathlib import Path

from clients import PROGRAM
from cluster import DEADLINE, eventually, load, request, require, run_scenarios, within
from launched import Launched
from ports import free_ports

ROOT = Path(__file__).resolve().parents[2]
CLIENTS, REQUESTS, RESTARTS = 32, 30_000, 3


def from_manual(language: str, replacements: dict[str, str]) -> str:
    text = (ROOT / "docs/concepts/http.md").read_text().split(f"```{language}\n")[1].split("```")[0]
    for old, new in replacements.items():
        require(text.count(old) == 1, f"the manual's example must contain '{old}' once")
        text = text.replace(old, new)
    return text


def start_proxy(build: Path, name: str, nodes: Launched, port: int) -> None:
    unpacked = subprocess.run(
        [ROOT / "cmake/unpacked.sh", build / "servers", f"/usr/sbin/{name}", name],
        stdout=subprocess.PIPE, text=True, check=False)
    if unpacked.returncode != 0:
        print(f"SKIPPED: {name} is not installed, and its Debian package cannot be downloaded")
        sys.exit(77)
    prefix, file = unpacked.stdout.strip(), nodes.folder / "proxy.conf"
    addresses = {f"127.0.0.1:808{n}": f"127.0.0.1:{nodes.door + n}" for n in (0, 1)}
    if name == "nginx":
        example = from_manual(name, addresses | {
            "listen 443 ssl": f"listen 127.0.0.1:{port}", "ssl_certificate shop.pem;": "",
            "ssl_certificate_key shop.key;": ""})
        paths = "".join(f"{kind}_temp_path {kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "scgi", "uwsgi"))
        file.write_text("daemon off; master_process off; pid nginx.pid; error_log stderr; events {}"
                        f" http {{ access_log off; {paths}\n{example} }}")
        arguments = ["-e", "stderr", "-p", str(nodes.folder), "-c", str(file)]
    else:
        checks = {f"port 810{n}": f"port {nodes.admin + n}" for n in (0, 1)}
        file.write_text(from_manual(name, addresses | checks | {"bind :80": f"bind 127.0.0.1:{port}"}))
        arguments = ["-db", "-n", "400", "-f", str(file)]
    nodes.add_process(name).start("env", f"LD_LIBRARY_PATH={prefix}/libraries",
                                  f"{prefix}/usr/sbin/{name}", *arguments)
    eventually(lambda: require(request(port, "GET", "/records")[0] == 200, f"{name} does not serve"))


def restart_behind(build: Path, proxy: str) -> None:
    outcomes: Counter[str] = Counter()
    lock = threading.Lock()

    def post(client: http.client.HTTPConnection) -> None:
        try:
            client.request("POST", "/records", b"{}", {"Content-Type": "application/json"})
            response = client.getresponse()
            text = response.read()
            outcome = "served" if response.status < 300 else f"{response.status} {text[:80]!r}"
        except (OSError, http.client.HTTPException) as error:
            outcome = repr(error)
            client.close()
        with lock:
            outcomes[outcome] += 1

    with Launched(build, PROGRAM, (2, 2)) as nodes, contextlib.ExitStack() as stack:
        port = free_ports(1)[0]
        start_proxy(build, proxy, nodes, port)
        clients = [stack.enter_context(contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", port, DEADLINE))) for _ in range(CLIENTS)]
        with load([lambda client=client: post(client) for client in clients], 0.001):
            for _ in range(RESTARTS):
                nodes.coppice("restart", "--watch", "0")
            within(5 * DEADLINE, lambda: outcomes.total() >= REQUESTS, 0.1)
        print(dict(outcomes))
        require(outcomes["served"] == outcomes.total() >= REQUESTS, "requests have failed")
        require("did not stop within" not in nodes.log(), "a stop has exceeded its time")
        require("dead letter" not in nodes.log(), "a node has reported a dead letter")


def main(folder: str, scenario: str | None = None) -> int:
    build = Path(folder).resolve()
    return run_scenarios({"nginx": lambda: restart_behind(build, "nginx"),
                          "haproxy": lambda: restart_behind(build, "haproxy")}, scenario)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
