# SPDX-License-Identifier: BSD-3-Clause
"""Server-sent events over real sockets: on each of three nodes, and to clients that do not read."""
import contextlib
import http.client
import itertools
import json
import sys
import time
from pathlib import Path
from typing import Any

from cluster import DEADLINE, eventually, request, require, run_scenarios, shows
from launched import Launched
from memory_limit import MemoryLimit

BUILD = Path(sys.argv[1]).resolve()
NOTES = "tests/examples/workers/workers_service"


def follow(port: int, path: str) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection("127.0.0.1", port, DEADLINE)
    connection.request("GET", path)
    response = connection.getresponse()
    require(response.getheader("Content-Type") == "text/event-stream", str(response.getheaders()))
    return response


def next_event(stream: http.client.HTTPResponse) -> Any:
    """Returns None at the end of the stream. Keep-alives would defeat the socket's timeout."""
    end = time.monotonic() + DEADLINE
    while line := stream.readline():
        if line.startswith(b"data: ") and line.endswith(b"\n"):
            return json.loads(line[6:])
        require(time.monotonic() < end, "the stream has neither an event nor an end")
    return None


def feeds() -> None:
    with Launched(BUILD, "examples/auction/auction", (3, 3)) as cluster:
        def check_feeds_are_known() -> None:
            rows = [line for line in cluster.coppice("groups").splitlines() if "bids.feed" in line]
            require(len(rows) == 3 and all(row.count("node-") == 3 for row in rows), str(rows))
        eventually(check_feeds_are_known)
        streams: list[http.client.HTTPResponse] = []
        rounds = itertools.count()

        def check_streams() -> None:
            """A stream ends when a peer learns of its node, or is slow to confirm that it has."""
            number = next(rounds)
            other, followed = f"b{number}", f"a{number}"
            streams[:] = [follow(cluster.door + n, f"/auctions/{followed}/feed") for n in range(3)]
            for auction in (other, followed):
                body = json.dumps({"id": auction, "title": "", "ends": "2999-01-01T00:00:00Z"})
                require(request(cluster.door, "POST", "/auctions", body)[0] == 201, "no auction")
                bid = json.dumps({"bidder": "x\n\ndata: y", "cents": 5})
                require(request(cluster.door, "POST", f"/auctions/{auction}/bids", bid)[0] == 201, "no bid")
            for stream in streams:
                event = next_event(stream)
                require(event == {"id": followed, "bidder": "x\n\ndata: y", "cents": 5, "number": 1},
                        f"the stream has {event}")
        eventually(check_streams)
        cluster.coppice("restart", "--watch", "0")
        for stream in streams:
            try:
                require(b"data" not in stream.read(), "a further event has arrived")
            except http.client.IncompleteRead:
                require(False, "the stream was cut off at shutdown, instead of ending")


def publish_and_read(cluster: Launched, stream: http.client.HTTPResponse, text: str) -> None:
    status, body = request(cluster.door, "POST", "/notes/a", json.dumps({"text": text}))
    require(200 <= status < 300, f"publishing got {status} {body}")
    require(next_event(stream) == {"id": "a", "text": text}, "the stream lacks the note")


def slow_reader() -> None:
    with Launched(BUILD, NOTES, (1, 1), arguments=["--notes"]) as cluster:
        def slow_streams() -> str:
            lines = request(cluster.admin, "GET", "/metrics")[1].splitlines()
            return next(line for line in lines if line.startswith("coppice_http_slow_streams_total")).split()[-1]

        stalled, reading = follow(cluster.door, "/notes/a/feed"), follow(cluster.door, "/notes/a/feed")
        published = 0
        while slow_streams() == "0":  # the kernel's socket buffers fill first
            require(published < 500, "the stalled client has been kept for 100 MB")
            publish_and_read(cluster, reading, f"{published:200000}")
            published += 1
        require(published > 5, "the stalled client was dropped before it was 1 MiB behind")
        received = []
        with contextlib.suppress(http.client.IncompleteRead):  # it may be cut off inside a chunk
            while event := next_event(stalled):
                received.append(int(event["text"]))
        require(received == list(range(len(received))), f"the stalled stream has gaps: {received}")
        publish_and_read(cluster, reading, "still here")
        publish_and_read(cluster, follow(cluster.door, "/notes/a/feed"), "connected again")
        require(slow_streams() == "1", "another stream has been counted as slow")


def stalled_crowd() -> None:
    """Each client stays below its own limit of 1 MiB, but together they exceed the node's memory."""
    limit = MemoryLimit(BUILD / NOTES)
    with Launched(BUILD, NOTES, (1, 1), arguments=["--notes"], settings=limit.settings) as cluster:
        reading, *stalled = [follow(cluster.door, "/notes/a/feed") for _ in range(400)]
        for number in range(50):
            publish_and_read(cluster, reading, f"{number:20000}")
        publish_and_read(cluster, follow(cluster.door, "/notes/a/feed"), "a new client")
        limit.check_peak(cluster.pid_of("node-0"))
        eventually(lambda: shows(cluster.log(), "resets the connections with the largest buffers"))
        for stream in stalled:
            stream.close()


if __name__ == "__main__":
    sys.exit(run_scenarios({"feeds": feeds, "slow_reader": slow_reader, "stalled_crowd": stalled_crowd},
                           sys.argv[2] if len(sys.argv) > 2 else None))
