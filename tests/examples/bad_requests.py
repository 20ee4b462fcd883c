# SPDX-License-Identifier: BSD-3-Clause
"""Sends malformed and repeated requests to each example that serves HTTP. No node may end."""
import functools
import json
import random
import socket
import sys
from pathlib import Path
from urllib.parse import quote

from cluster import DEADLINE, eventually, request, require, run_scenarios
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()
TEXTS = ["", " ", "0", "-1", "1.5", "1e99", "9223372036854775807", "-9223372036854775808",
         "4294967295", "9" * 40, "x" * 256, "x" * 257, "x" * 5000, "\0", "a\r\nb", "\"'\\", "é😀", "/",
         "0000-01-01T00:00:00Z", "9999-12-31T23:59:59Z"]
BODIES = ["", "{", "[]", "null", "\"", "[" * 3000, "{\"a\":" * 500, "x" * 100_000, "{}{}"]
# For each example, valid requests as method, path and fields. A path's fields go into the JSON body.
EXAMPLES = {
    "auction": [("POST", "/auctions", {"id": "a", "title": "t", "ends": "2999-01-01T00:00:00Z"}),
                ("POST", "/auctions/a/bids", {"bidder": "b", "cents": 1, "request": "r"}),
                ("GET", "/auctions", {"after": "a", "limit": 1, "prefix": ""}),
                ("GET", "/auctions/a", {}), ("GET", "/accounts/b", {})],
    "starter": [("POST", "/counters/a", {"amount": 1, "request": "r"}), ("GET", "/counters/a", {})],
    "orders": [("POST", "/order", {"id": "1", "customer": "c", "article": "a", "quantity": 1}),
               ("GET", "/order", {"id": "1"}), ("GET", "/stock", {"article": "a"})],
    "bank": [("POST", "/transfer", {"id": "1", "from": "a", "to": "b", "cents": 1}),
             ("GET", "/balance", {"account": "a"})],
    # The URL is never valid, so the service connects to nothing.
    "hooks": [("POST", "/", {"id": "1", "url": "none:"})],
    "catalog": [("GET", "/a", {})],
}
ROLES = {"hooks": ["door", "courier"], "catalog": ["door", "data"]}


def send(port: int, method: str, target: str, body: str) -> int:
    data = body.encode()
    head = f"{method} {target} HTTP/1.0\r\nContent-Length: {len(data)}\r\n\r\n"
    with socket.create_connection(("127.0.0.1", port), DEADLINE) as connection:
        connection.sendall(head.encode() + data)
        return int(connection.makefile("rb").readline().split()[1])


def check_example(name: str) -> None:
    chance = random.Random(1)
    cluster = Launched(BUILD, f"examples/{name}/{name}", (1, 1))
    with open(cluster.folder / "cluster.toml", "a") as file:
        file.write(f"roles = {json.dumps(ROLES.get(name, []))}\n")
    with cluster:
        pid, statuses = cluster.pid_of("node-0"), set()
        for number in range(60 if name == "catalog" else 600):
            method, path, valid = chance.choice(EXAMPLES[name])
            fields = {key: f"{value}{number}" if key in ("id", "request") and number % 2 else value
                      for key, value in valid.items()}
            change, text = chance.randrange(6), chance.choice(TEXTS)
            if change <= 1 and fields:
                key = chance.choice(list(fields))
                fields[key] = "none:" + text if key == "url" else text
            elif change == 2:
                path = path.replace("/a", "/" + quote(text, safe=""), 1)
            elif change == 4 and fields:
                del fields[chance.choice(list(fields))]
            is_json = name in ("auction", "starter") and method == "POST"
            query = "" if is_json else "?" + "&".join(f"{k}={quote(str(v))}" for k, v in fields.items())
            body = chance.choice(BODIES) if change == 3 else json.dumps(fields) if is_json else ""
            for _ in range(5 if number % 20 == 0 else 1):
                status = send(cluster.door, method, path + query, body)
                require(status != 500, f"{method} {path}{query} {body[:200]} has crashed a handler")
                statuses.add(status // 100)
        require({2, 4} <= statuses, f"only the status classes {statuses} have occurred")

        def check_queues_are_done() -> None:
            queues = json.loads(request(cluster.admin, "GET", "/api/queues")[1])["queues"]
            require(name == "hooks" or not any(q["waiting"] or q["dead"] for q in queues), str(queues))
        eventually(check_queues_are_done)
        cluster.check_healthy()
        require(cluster.pid_of("node-0") == pid, "the node has ended")
        # The tills of the orders crash on purpose.
        require(name == "orders" or "crash report" not in cluster.log(), "an actor has crashed")


if __name__ == "__main__":
    sys.exit(run_scenarios({name: functools.partial(check_example, name) for name in EXAMPLES},
                           sys.argv[2] if len(sys.argv) > 2 else None))
