# SPDX-License-Identifier: BSD-3-Clause
"""Follows the auction's bids as server-sent events, on each of three nodes."""
import http.client
import json
import sys
from pathlib import Path

from cluster import DEADLINE, eventually, request, require, run_scenarios
from launched import Launched

BUILD = Path(sys.argv[1]).resolve()


def follow(port: int, auction: str) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection("127.0.0.1", port, DEADLINE)
    connection.request("GET", f"/auctions/{auction}/feed")
    response = connection.getresponse()
    require(response.getheader("Content-Type") == "text/event-stream", str(response.getheaders()))
    return response


def feeds() -> None:
    with Launched(BUILD, "examples/auction/auction", (3, 3)) as cluster:
        def check_feeds_are_known() -> None:
            rows = [line for line in cluster.coppice("groups").splitlines() if "bids.feed" in line]
            require(len(rows) == 3 and all(row.count("node-") == 3 for row in rows), str(rows))
        eventually(check_feeds_are_known)
        streams = [follow(cluster.door + n, "a") for n in range(3)]
        for auction in ("b", "a"):
            body = json.dumps({"id": auction, "title": "", "ends": "2999-01-01T00:00:00Z"})
            require(request(cluster.door, "POST", "/auctions", body)[0] == 201, "no auction")
            bid = json.dumps({"bidder": "x\n\ndata: y", "cents": 5})
            require(request(cluster.door, "POST", f"/auctions/{auction}/bids", bid)[0] == 201, "no bid")
        for stream in streams:
            line = next(line for line in stream if line.startswith(b"data: "))
            require(json.loads(line[6:]) == {"id": "a", "bidder": "x\n\ndata: y", "cents": 5, "number": 1},
                    f"the stream has {line!r}")
        cluster.coppice("restart")
        for stream in streams:
            try:
                require(b"data" not in stream.read(), "a further event has arrived")
            except http.client.IncompleteRead:
                require(False, "the stream was cut off at shutdown, instead of ending")


if __name__ == "__main__":
    sys.exit(run_scenarios({"feeds": feeds}, None))
