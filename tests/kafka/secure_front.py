# SPDX-License-Identifier: BSD-3-Clause
"""Adds TLS and SASL to a mock cluster of one broker, which has neither.

It answers Kafka's SaslHandshake and SaslAuthenticate requests itself, with PLAIN (RFC 4616) or
SCRAM (RFC 5802), and forwards all other requests.
"""
import base64
import contextlib
import hashlib
import hmac
import os
import socket
import socketserver
import ssl
import struct
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE = 17, 18, 36
AUTHENTICATION_FAILED = 58


def make_certificate(folder: Path, name: str, host: str) -> Path:
    """A self-signed certificate, which is its own CA. The key is beside it."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-days", "1", "-subj", f"/CN={name}",
                    "-addext", f"subjectAltName=DNS:{host}", "-keyout", f"{name}.key",
                    "-out", f"{name}.crt"], cwd=folder, check=True, capture_output=True)
    return folder / f"{name}.crt"


def server_context(certificate: Path, client_ca: Path | None = None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, certificate.with_suffix(".key"))
    if client_ca:
        context.load_verify_locations(client_ca)
        context.verify_mode = ssl.CERT_REQUIRED
    return context


def read_frame(connection: socket.socket) -> bytes:
    def exactly(count: int) -> bytes:
        data = b""
        while len(data) < count:
            if not (more := connection.recv(count - len(data))):
                raise ConnectionError("closed")
            data += more
        return data
    return exactly(int.from_bytes(exactly(4), "big"))


def sized(data: bytes, width: int = 4) -> bytes:
    return len(data).to_bytes(width, "big") + data


class Login:
    """The server's side of one SASL exchange."""

    def __init__(self, mechanism: str, user: str, password: str) -> None:
        self.mechanism = mechanism
        self.user, self.password = user.encode(), password.encode()
        self.salt = os.urandom(16)
        self.transcript = b""
        self.succeeded = False

    def answer(self, message: bytes) -> bytes | None:
        """None: the credentials are wrong."""
        if self.mechanism == "PLAIN":
            self.succeeded = message.split(b"\0")[1:] == [self.user, self.password]
            return b"" if self.succeeded else None
        if not self.transcript:
            _, _, user, nonce = message.split(b",", 3)
            challenge = nonce + b"server,s=" + base64.b64encode(self.salt) + b",i=4096"
            self.transcript = b",".join([user, nonce, challenge])
            return challenge if user == b"n=" + self.user else None
        digest = self.mechanism.removeprefix("SCRAM-").replace("-", "").lower()
        rest, proof = message.rsplit(b",p=", 1)
        signed = self.transcript + b"," + rest
        salted = hashlib.pbkdf2_hmac(digest, self.password, self.salt, 4096)
        key = hmac.digest(salted, b"Client Key", digest)
        signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
        self.succeeded = base64.b64decode(proof) == bytes(a ^ b for a, b in zip(key, signature))
        verifier = hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest)
        return b"v=" + base64.b64encode(verifier) if self.succeeded else None


class Front(socketserver.ThreadingTCPServer):
    """`tls` and `credentials` (mechanism, user, password) apply to new connections."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, broker: str, tls: ssl.SSLContext | None,
                 credentials: tuple[str, str, str] | None) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.broker_port = int(broker.rsplit(":", 1)[1])
        self.port = self.server_address[1]
        self.tls, self.credentials = tls, credentials

    def finish_request(self, request: socket.socket, _: object) -> None:  # type: ignore[override]
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            if self.tls:
                request = stack.enter_context(self.tls.wrap_socket(request, server_side=True))
            broker = stack.enter_context(socket.create_connection(("127.0.0.1", self.broker_port)))
            login = Login(*self.credentials) if self.credentials else None
            while True:
                request.sendall(sized(self.respond(read_frame(request), broker, login)))

    def respond(self, frame: bytes, broker: socket.socket, login: Login | None) -> bytes:
        api, version, correlation, id_length = struct.unpack(">hh4sh", frame[:10])
        body = frame[10 + max(id_length, 0):]
        if login and api == SASL_HANDSHAKE:
            unsupported = body[2:] != login.mechanism.encode()
            return (correlation + struct.pack(">hi", 33 if unsupported else 0, 1)
                    + sized(login.mechanism.encode(), 2))
        if login and api == SASL_AUTHENTICATE:
            reply = login.answer(body[4:])
            code, text = (AUTHENTICATION_FAILED, b"Invalid login") if reply is None else (0, b"")
            return correlation + struct.pack(">h", code) + sized(text, 2) + sized(reply or b"")
        if login and not login.succeeded and api != API_VERSIONS:
            raise ConnectionError("a request before the login")
        broker.sendall(sized(frame))
        response = read_frame(broker)
        if api == API_VERSIONS and version == 0:  # the mock refuses the later, flexible format
            count = int.from_bytes(response[6:10], "big")
            added = struct.pack(">i6h", count + 2, SASL_HANDSHAKE, 0, 1, SASL_AUTHENTICATE, 0, 0)
            return response[:6] + added + response[10:]
        # The broker advertises this server's address instead of its own.
        return response.replace(b"127.0.0.1" + struct.pack(">i", self.broker_port),
                                b"localhost" + struct.pack(">i", self.port))


@contextlib.contextmanager
def secure_front(broker: str, tls: ssl.SSLContext | None = None,
                 credentials: tuple[str, str, str] | None = None) -> Iterator[Front]:
    with Front(broker, tls, credentials) as front:
        threading.Thread(target=front.serve_forever, daemon=True).start()
        try:
            yield front
        finally:
            front.shutdown()
