# SPDX-License-Identifier: BSD-3-Clause
"""Checks requests, event streams and sockets on a listener with TLS."""
import asyncio
import contextlib
import json
import os
import ssl
import subprocess
import sys
import time
from pathlib import Path

import websockets

from cluster import DEADLINE, eventually, request, require, run_scenarios, shows
from https_site import Site

BUILD = Path(sys.argv[1]).resolve()


def start_post(site: Site, path: str, **fields: object) -> ssl.SSLSocket:
    client, body = site.connect(), json.dumps(fields)
    client.sendall(f"POST {path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    return client


def read_all(client: ssl.SSLSocket) -> str:
    with client, client.makefile() as text:
        return text.read()


def open_socket(site: Site) -> websockets.connect:
    return websockets.connect(f"wss://127.0.0.1:{site.door}/socket", ssl=site.tls, open_timeout=DEADLINE)


async def expect(socket: websockets.WebSocketClientProtocol, **fields: object) -> None:
    frame = await asyncio.wait_for(socket.recv(), DEADLINE)
    require(json.loads(frame) == fields, str(frame[:200]))


async def expect_close(socket: websockets.WebSocketClientProtocol, code: int) -> None:
    await asyncio.wait_for(socket.wait_closed(), DEADLINE)
    require(socket.close_code == code, f"closed with {socket.close_code} instead of {code}")


async def traffic() -> None:
    with Site(BUILD) as site:
        async with open_socket(site) as socket:
            for size in (0, 4_096, *range(16_366, 16_376), 900_000):  # around the size of a TLS record
                text = ("0123456" * size)[:size]
                require(read_all(start_post(site, "/echo", text=text)).strip().endswith(f'"{text}"'), f"size {size}")
                await socket.send(json.dumps({"text": text}))
                await expect(socket, reply=text)
            for number in range(200):
                await socket.send(['{"text":', f'"{number}"}}'])
            for number in range(200):
                await expect(socket, reply=str(number))
            await asyncio.wait_for(await socket.ping(), DEADLINE)
            with site.connect() as stream, stream.makefile() as lines:
                stream.sendall(b"GET /news HTTP/1.0\r\n\r\n")
                shows(lines.readline(), " 200 ")
                shows(read_all(start_post(site, "/news", text="rain")), " 200 ")
                shows(next(line for line in lines if line.startswith("data:")), "rain")
            await expect(socket, event={"text": "rain"})
        await expect_close(socket, 1000)
        async with open_socket(site) as socket:
            await socket.send(b"binary")
            await expect_close(socket, 1003)


async def draining() -> None:
    with Site(BUILD) as site:
        async with open_socket(site) as socket:
            await socket.send('{"text":"frame","delay_ms":1500}')
            client = start_post(site, "/echo", text="request", delay_ms=1500)
            eventually(lambda: shows(site.log(), "delaying frame", "delaying request"))
            site.spawn("restart", "node-0", "--watch", "0", "--yes")
            await expect(socket, reply="frame")
            await expect_close(socket, 1001)
            shows(read_all(client), " 200 ", '"request"')


async def renewal() -> None:
    def served_expiry() -> int:
        with site.connect() as client:
            expiry = ssl.cert_time_to_seconds(str((client.getpeercert() or {})["notAfter"]))
        require(site.metric("coppice_certificate_expiry", '"listener"') == expiry, "the gauge differs")
        return expiry

    with Site(BUILD) as site:
        first = site.metric("coppice_certificate_expiry", '"listener"')
        async with open_socket(site) as socket:
            site.issue("next", 200, "intermediate")
            (site.folder / "next.crt").replace(site.folder / "site.crt")
            require(served_expiry() == first, "a certificate is served without its key")
            eventually(lambda: shows(site.log(), "site.key is not the key of site.crt"))
            (site.folder / "next.key").replace(site.folder / "site.key")
            require(served_expiry() > first, "the old certificate is still served")
            subprocess.run("(openssl x509 -in site.crt && openssl x509 -in intermediate.crt -key intermediate.key "
                           "-days -1) >expired.crt", shell=True, cwd=site.folder, check=True)
            (site.folder / "expired.crt").replace(site.folder / "site.crt")
            require(served_expiry() > first, "an expired intermediate is served")
            await socket.send('{"text":"still open"}')
            await expect(socket, reply="still open")


async def faulty_clients() -> None:
    with Site(BUILD) as site, site.connect_tcp() as stalled:
        stalled.sendall(b"\x16\x03\x01")
        slow = site.connect()
        slow.sendall(b"GET /")
        shows(str(request(site.door, "GET", "/")), "400", "use https")
        require(site.metric("coppice_http_seconds_sum") < DEADLINE, "the refusal has no start time")
        with start_post(site, "/echo", text="abandoned", delay_ms=60_000) as leaving:
            eventually(lambda: shows(site.log(), "delaying abandoned"))
            leaving.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                leaving.unwrap()  # sends the closing alert
        eventually(lambda: require(site.metric("coppice_http_abandoned_total") == 1, "it is still awaited"))
        async with open_socket(site) as socket:
            await socket.send('{"text":"departed","delay_ms":500}')
            eventually(lambda: shows(site.log(), "delaying departed"))
            socket.transport.abort()
            await socket.wait_closed()
        write_timeout = time.monotonic() + 29
        eventually(lambda: require(site.metric("coppice_http_sockets") == 0, "the socket is still open"))
        require(time.monotonic() < write_timeout, "only the write timeout has closed the socket")
        site.tls.maximum_version = ssl.TLSVersion.TLSv1_2
        shows(handshake_error(site), "PROTOCOL_VERSION")
        shows(read_all(slow), " 408 ")
        require(stalled.recv(1) == b"", "an incomplete handshake got an answer")
        require("was refused" not in site.log(), "clients can fill the log")


def handshake_error(site: Site) -> str:
    try:
        site.connect().close()
    except OSError as error:
        return repr(error)
    return ""


async def connection_limit() -> None:
    with Site(BUILD, "--connections", "1") as site:
        async with open_socket(site):
            require(handshake_error(site), "a second connection was accepted")
            require(site.metric("coppice_http_responses_total", '"503"') == 1, "the refusal was not counted")
        eventually(lambda: require(not handshake_error(site), "the connection is still in use"))
    with Site(BUILD, "--connections", "1") as site:
        with site.connect() as idle:
            time.sleep(0.8)
            begin = time.monotonic()
            os.write(idle.fileno(), b"\x17\x03")  # part of a record
            eventually(lambda: require(not handshake_error(site), "an idle connection is kept"))
            require(time.monotonic() - begin >= 1, "a connection was replaced before it was idle for a second")


async def unusable_files() -> None:
    with Site(BUILD) as site:
        for flags, message in {"--certificate site.crt": "set both", "--key site.key": "set both",
                               "--certificate absent.crt --key site.key": "absent.crt",
                               "--certificate site.key --key site.key": "holds no certificate",
                               "--certificate site.crt --key root.key": "is not the key"}.items():
            run = subprocess.run(
                [BUILD / "tests/examples/workers/https_service", "--listen", "127.0.0.1:0", *flags.split()],
                cwd=site.folder, env=site.environment, capture_output=True, text=True, timeout=DEADLINE)
            require(run.returncode > 0, f"{flags}: exit code {run.returncode}")
            shows(run.stdout + run.stderr, message)


SCENARIOS = (traffic, draining, renewal, faulty_clients, connection_limit, unusable_files)
sys.exit(run_scenarios({each.__name__: lambda run=each: asyncio.run(run()) for each in SCENARIOS},
                       sys.argv[2] if len(sys.argv) > 2 else None))
