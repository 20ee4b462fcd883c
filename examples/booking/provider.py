#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""A payment provider on loopback that is slow, fails, and sometimes responds only after a timeout.

The card "declined" is declined, "silent" never gets its webhook, and "faulty" gets random faults. Any other card
works. `GET /charges` lists all charges.
"""
import argparse
import contextlib
import hmac
import http.client
import json
import random
import threading
import time
from dataclasses import asdict, dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--port", type=int, default=8090)
parser.add_argument("--nodes", type=int, nargs="+", default=[8080, 8081, 8082], help="the ports for webhooks")
OPTIONS = parser.parse_args()


@dataclass
class Charge:
    customer: str
    id: str
    card: str
    cents: int
    refunds: int = 0

    def suffers(self, percent: int) -> bool:
        return self.card == "faulty" and random.randrange(100) < percent


Response = tuple[int, object]
lock = threading.Lock()
charges: dict[str, Charge] = {}
responses: dict[str, Response] = {}  # by idempotency key


def send_webhook(charge: Charge) -> None:
    time.sleep(12 if charge.suffers(5) else random.choice([0, 0.2, 1]))
    outcome = "failed" if charge.suffers(5) else "settled"
    body = json.dumps({"customer": charge.customer, "id": charge.id, "outcome": outcome})
    signature = hmac.new(b"demo-provider", body.encode(), "sha256").hexdigest()
    for _ in range(10):
        node = http.client.HTTPConnection("127.0.0.1", random.choice(OPTIONS.nodes), timeout=3)
        with contextlib.closing(node), contextlib.suppress(OSError, http.client.HTTPException):
            node.request("POST", "/webhook", body, {"Signature": signature})
            sends_twice = charge.suffers(10)
            if node.getresponse().status == 200 and not sends_twice:
                return
        time.sleep(0.5)


def make_charge(charge: Charge) -> Response:
    if charge.card == "declined" or charge.suffers(8):
        return 402, {"error": "declined"}
    name = f"ch{len(charges)}"
    charges[name] = charge
    if charge.card != "silent" and not charge.suffers(5):
        threading.Thread(target=send_webhook, args=[charge], daemon=True).start()
    return 200, {"charge": name, "currency": "EUR"}


def make_refund(charge: Charge) -> Response:
    charge.refunds += 1
    return 200, {}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        with lock:
            ledger = [asdict(charge) for charge in charges.values()]
        self.respond(200, ledger)

    def do_POST(self) -> None:
        """Serves /charges and /charges/ID/refund."""
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_refund = self.path.endswith("/refund")
        charge = charges[self.path.split("/")[2]] if is_refund else Charge(**body)
        if charge.suffers(12):
            return self.respond(503, {})
        time.sleep(3 if charge.suffers(4) else random.random() * 0.3)  # the caller may have left by then
        key = self.headers["Idempotency-Key"]
        with lock:
            if key not in responses:
                responses[key] = make_refund(charge) if is_refund else make_charge(charge)
        if charge.suffers(10):
            time.sleep(3)
        self.respond(*responses[key])

    def respond(self, status: int, value: object) -> None:
        data = json.dumps(value).encode()
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)


ThreadingHTTPServer.request_queue_size = 256
ThreadingHTTPServer(("127.0.0.1", OPTIONS.port), Handler).serve_forever()
