# SPDX-License-Identifier: BSD-3-Clause
"""Runs examples/bank on three nodes, and kills all of them after a transfer."""
import signal
import sys
from pathlib import Path

from cluster import Cluster, Node, eventually, request, require, run_scenarios
from faults import SETTINGS

BUILD = Path(sys.argv[1]).resolve()
COPPICE, BANK = BUILD / "runtime/coppice", BUILD / "examples/bank/bank"
TRANSFER = "/transfer?id=7&from=ann&to=bo&cents=250"


def await_reply(node: Node, method: str, path: str, expected: str) -> None:
    def check() -> None:
        found = node.call(method, path)
        require(found == expected, f"{method} {path} returns {found} instead of {expected}")
    eventually(check)


def bank() -> None:
    with Cluster(SETTINGS) as cluster:
        alpha, beta, gamma = cluster.nodes
        cluster.start(COPPICE, BANK)
        await_reply(alpha, "POST", TRANSFER, "9750")
        cluster.stop(signal.SIGKILL)
        cluster.start(COPPICE, BANK)
        await_reply(beta, "POST", TRANSFER, "9750")
        await_reply(gamma, "GET", "/balance?account=bo", "10250")
        await_reply(gamma, "GET", "/spending?account=ann", "250")
        for query in ("id=8&from=ann&to=bo&cents=9751", "id=9&from=ann&to=bo&cents=-1"):
            eventually(lambda: require(request(beta.service_port, "POST", f"/transfer?{query}")[0]
                                       == 400, f"{query} is not refused"))
        await_reply(alpha, "POST", "/transfer?id=10&from=bo&to=cy&cents=1", "10249")
        eventually(lambda: require(any("to=cy" in log.read_text()
                                       for log in cluster.folder.glob("*.log")), "no ticker line"))

        cluster.stop()
        cluster.start(COPPICE, BANK, "--fee-ms", "10")
        eventually(lambda: require(int(alpha.call("GET", "/balance?account=ann")) <= 9550,
                                   "the fee is not charged repeatedly"))


if __name__ == "__main__":
    sys.exit(run_scenarios({"bank": bank}, None))
