# SPDX-License-Identifier: BSD-3-Clause
"""The release `shop` of the chart, in a namespace of its own."""
import json
import socket
import ssl
import tempfile
from pathlib import Path

import database
import images
from cluster import Failure, require
from namespace import Namespace, Pod
from support import CHART, run


class Release(Namespace):
    helm_program = "helm"  # or "helm3"

    def helm(self, *arguments: str, stdin: str = "") -> str:
        return run(self.helm_program, "--namespace", self.name, *arguments, stdin=stdin)

    def install(self, **values: object) -> None:
        common = {"image": images.GOOD, "program": images.PROGRAM,
                  "arguments": ["--listen", "0.0.0.0:8080"],
                  "store": {"url": database.create(self.name), "password": database.PASSWORD},
                  "resources": {"requests": {"cpu": "100m"}},
                  "rollout": {"minReadySeconds": 3}}  # see config/Corefile
        self.helm("install", "shop", CHART, "--values", "-", stdin=json.dumps(common | values))

    def upgrade(self, settings: str, *options: str, check: bool = True) -> str:
        return self.helm("upgrade", "shop", CHART, "--reuse-values", "--set", settings,
                         "--set", f"check.enabled={json.dumps(check)}", *options)

    def hand_over(self, *options: str) -> None:
        run("python3", f"{CHART}/hand_over.py", "shop", "--namespace", self.name, *options)

    def uninstall(self) -> None:
        self.helm("uninstall", "shop", "--cascade", "foreground", "--wait")

    def admin_get(self, pod: Pod, path: str) -> tuple[str, str]:
        """Asks the admin API as the PodMonitor does. Returns the response and the certificate."""
        files = self.secret("shop-tls")
        context = ssl.create_default_context(cadata=files["ca.crt"])
        with tempfile.NamedTemporaryFile() as identity:
            Path(identity.name).write_text(files["monitor.crt"] + files["monitor.key"])
            context.load_cert_chain(identity.name)
        try:
            with context.wrap_socket(socket.create_connection((pod.address, 8100), timeout=60),
                                     server_hostname=f"shop-nodes.{self.name}.svc") as stream:
                certificate = ssl.DER_cert_to_PEM_cert(stream.getpeercert(binary_form=True) or b"")
                stream.sendall(f"GET {path} HTTP/1.1\r\nHost: {pod.address}:8100\r\n"
                               "Connection: close\r\n\r\n".encode())
                return stream.makefile().read(), certificate
        except OSError as error:
            raise Failure(f"{pod.name}: {error}") from error

    def metrics(self, pod: Pod) -> str:
        response, _ = self.admin_get(pod, "/metrics")
        require(response.startswith("HTTP/1.1 200"), response)
        return response
