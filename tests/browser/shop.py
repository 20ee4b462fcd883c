# SPDX-License-Identifier: BSD-3-Clause
"""service.cpp on three nodes that need a token. Only alpha has the admin role."""
import contextlib
import secrets
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote, urlencode

from cluster import DEADLINE, Cluster, Node, eventually, request, require


class Shop(Cluster):
    def __init__(self) -> None:
        super().__init__('profile = "loopback"', (["admin"], ["data"], ["data"]))
        self.token = secrets.token_hex(16)
        (self.folder / "token").touch(0o600)
        (self.folder / "token").write_text(self.token)
        config = self.folder / "cluster.toml"
        text = config.read_text().replace("[[node]]", '[[node]]\nhttp_token = "file:token"')
        text = text.replace('name = "test"', 'name = "shop"')
        config.write_text(text + "[trace]\nsample = 1.0\n")

    def check_ready(self) -> None:
        for node in self.nodes:
            status, text = request(node.admin_port, "GET", "/health/ready")
            require(status == 200, f"{node.name} is not ready: {text}")

    def open(self, coppice: Path, service: Path, worker_id: str) -> None:
        self.start(coppice, service, "--worker-id", worker_id)
        eventually(lambda: call(self.nodes[0], "/price"))


def call(node: Node, path: str, **query: str) -> None:
    node.call("GET", f"{quote(path)}?{urlencode(query, quote_via=quote)}")


def call_in_trace(node: Node, path: str, trace: str) -> None:
    with contextlib.closing(HTTPConnection("127.0.0.1", node.service_port, DEADLINE)) as connection:
        connection.request(
            "GET", quote(path), headers={"traceparent": f"00-{trace}-00f067aa0ba902b7-01"})
        require(connection.getresponse().status == 200, f"{node.name}: {path} failed")


def dashboard_of(node: Node) -> str:
    return f"http://127.0.0.1:{node.admin_port}/"
