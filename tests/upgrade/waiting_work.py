# SPDX-License-Identifier: BSD-3-Clause
"""Leaves every kind of work waiting in the store of service.cpp, and later checks that it finishes."""
import dataclasses
import json
from collections.abc import Sequence
from typing import Any, Self

from cluster import Cluster
from ledger import Ledger
from meters import Meters
from payments import Payments
from workflow import Workflow

PARTS = {part.__name__: part for part in (Ledger, Payments, Meters, Workflow)}


class WaitingWork:
    """The models of the service's parts."""

    def __init__(self, parts: Sequence[Any]) -> None:
        self.parts = parts

    @classmethod
    def begin(cls, cluster: Cluster) -> Self:
        """The outage that holds up the work continues."""
        work = cls([part() for part in PARTS.values()])
        (cluster.folder / "outage").touch()
        for part in work.parts:
            part.begin(cluster)
        work.check_held(cluster)
        return work

    def check_held(self, cluster: Cluster) -> None:
        for part in self.parts:
            part.check_held(cluster)

    def finish(self, cluster: Cluster) -> None:
        """Checks that everything is still there, ends the outage, and checks the results."""
        self.check_held(cluster)
        (cluster.folder / "outage").unlink()
        for part in self.parts:
            part.finish(cluster)

    def to_json(self) -> str:
        return json.dumps({type(part).__name__: dataclasses.asdict(part) for part in self.parts})

    @classmethod
    def from_json(cls, text: str) -> Self:
        return cls([PARTS[name](**fields) for name, fields in json.loads(text).items()])
