# SPDX-License-Identifier: BSD-3-Clause
"""One node of https_service, with a certificate from an intermediate authority."""
import socket
import ssl
import subprocess
from pathlib import Path

from cluster import DEADLINE, request
from launched import Launched


class Site(Launched):
    def __init__(self, build: Path, *arguments: str) -> None:
        super().__init__(build, "tests/examples/workers/https_service", (1, 1),
                         arguments=["--certificate", "site.crt", "--key", "site.key", *arguments])
        self.issue("root", 900)
        self.issue("intermediate", 800, "root")
        self.issue("site", 100, "intermediate")
        self.tls = ssl.create_default_context(cafile=self.folder / "root.crt")

    def issue(self, name: str, days: int, issuer: str = "") -> None:
        command = (f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN={name} "
                   f"-days {days} -keyout {name}.key -addext subjectAltName=IP:127.0.0.1 "
                   "-addext extendedKeyUsage=serverAuth")
        chain = b""
        if issuer:
            command += f" -CA {issuer}.crt -CAkey {issuer}.key"
            chain = (self.folder / f"{issuer}.crt").read_bytes()
        own = subprocess.run(command.split(), cwd=self.folder, check=True, capture_output=True).stdout
        (self.folder / f"{name}.crt").write_bytes(own + chain)

    def connect_tcp(self) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.door), DEADLINE)

    def connect(self) -> ssl.SSLSocket:
        return self.tls.wrap_socket(self.connect_tcp(), server_hostname="127.0.0.1", suppress_ragged_eofs=False)

    def metric(self, name: str, label: str = "") -> float:
        lines = request(self.admin, "GET", "/metrics")[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name) and label in line)
