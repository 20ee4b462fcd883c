# SPDX-License-Identifier: BSD-3-Clause
"""Books more seats than there are during faults, and compares the bookings with the flights and the provider."""
import argparse
import contextlib
import hmac
import itertools
import json
import random
import sys
from collections import Counter
from pathlib import Path
from typing import Any

from cluster import Process, eventually, load, request, require, run_scenarios
from launched import Launched
from ports import free_ports

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build", type=Path)
parser.add_argument("--chaos", type=int, default=6, help="for how many seconds")
parser.add_argument("--faults", default="kill")
parser.add_argument("--seed", default="3")
OPTIONS = parser.parse_args()

PROVIDER = Path(__file__).resolve().parents[2] / "examples/booking/provider.py"
FLIGHTS = [f"f{n}" for n in range(5)]
CUSTOMERS = [f"c{n}" for n in range(20)]


class Agency:
    def __init__(self, cluster: Launched, provider_port: int) -> None:
        self.cluster = cluster
        self.provider_port = provider_port
        self.numbers = itertools.count()
        self.accepted: set[str] = set()

    def call(self, who: str, method: str, path: str, body: object = None) -> Any:
        secret = b"demo-staff" if who == "eve" else b"demo-customers"
        token = f"Bearer {who}.{hmac.new(secret, who.encode(), 'sha256').hexdigest()}"
        status, text = request(self.cluster.door + random.randrange(3), method, path,
                               json.dumps(body) if body else None, {"Authorization": token})
        require(status in (200, 202), f"{method} {path}: {status} {text}")
        return json.loads(text)

    def book(self) -> None:
        number, who = next(self.numbers), random.choice(CUSTOMERS)
        body = {"flight": random.choice(FLIGHTS), "card": "faulty"}
        eventually(lambda: self.call(who, "PUT", f"/bookings/{number}", body))
        self.accepted.add(f"{who}:{number}")

    def bookings(self) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for who in CUSTOMERS:
            page = self.call(who, "GET", "/bookings?limit=1000")
            require(all(state["customer"] == who for state in page["states"]), f"{who} sees {page}")
            found.update(zip(page["keys"], page["states"]))
        return found

    def held_seats(self) -> dict[str, int]:
        held: dict[str, int] = {}
        for name in FLIGHTS:
            flight = self.cluster.coppice_json("state", "get", "flights", name)["state"]
            seats = list(flight["held"].values())
            assert len(set(seats)) == len(seats) <= flight["seats"], f"a seat is sold twice: {flight}"
            held.update(flight["held"])
        return held

    def audit(self) -> None:
        """A failed `require` can still heal, and a failed `assert` cannot."""
        # A refund that has failed several times waits for minutes.
        self.cluster.coppice("queue", "retry", "refunds", "--waiting")
        bookings = self.bookings()
        require(bookings.keys() == self.accepted, f"lost or invented: {bookings.keys() ^ self.accepted}")
        stuck = [x for x in bookings.values() if x["status"] not in ("confirmed", "cancelled")]
        require(not stuck, f"stuck: {stuck}")

        ledger = json.loads(request(self.provider_port, "GET", "/charges")[1])
        charges = {f"{x['customer']}:{x['id']}": x for x in ledger}
        assert len(charges) == len(ledger), "a booking was charged twice"
        assert all(x["refunds"] <= 1 for x in ledger), "a charge was refunded twice"
        confirmed = {key: x for key, x in bookings.items() if x["status"] == "confirmed"}
        assert confirmed, "no booking was confirmed"
        paid = {key: x["cents"] for key, x in charges.items() if x["refunds"] == 0}
        assert paid == {key: x["cents"] for key, x in confirmed.items()}, paid.keys() ^ confirmed.keys()
        require(self.held_seats() == {key: x["seat"] for key, x in confirmed.items()}, "the seats differ")
        print(len(bookings), "bookings,", len(ledger), "charges,", len(ledger) - len(paid), "refunds:",
              dict(Counter(x["reason"] or x["status"] for x in bookings.values())))


def books_agree() -> None:
    port = free_ports(1)[0]
    with (Launched(OPTIONS.build.resolve(), "examples/booking/booking", (3, 3),
                   arguments=["--provider", f"http://127.0.0.1:{port}"],
                   settings='allow_faults = true\nprofile = "loopback"') as cluster,
          contextlib.closing(Process("provider", cluster.folder)) as provider):
        provider.start(sys.executable, PROVIDER, "--port", str(port),
                       "--nodes", *(str(cluster.door + n) for n in range(3)))
        eventually(lambda: require(request(port, "GET", "/charges")[0] == 200, "the provider is not up"))
        agency = Agency(cluster, port)
        flight = {"seats": min(3 * OPTIONS.chaos, 1000), "cents": 100}
        for name in FLIGHTS:
            eventually(lambda: agency.call("eve", "PUT", f"/flights/{name}", flight))
        with load([agency.book] * 8, 0.25):
            print(cluster.coppice("chaos", "--seed", OPTIONS.seed, "--every", "2s",
                                  "--for", f"{OPTIONS.chaos}s", "--faults", OPTIONS.faults))
        eventually(agency.audit)


sys.exit(run_scenarios({"books_agree": books_agree}, None))
