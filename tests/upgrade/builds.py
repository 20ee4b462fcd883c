# SPDX-License-Identifier: BSD-3-Clause
"""The programs that run.sh has built."""
from pathlib import Path
from typing import NamedTuple


class Build(NamedTuple):
    coppice: Path
    service: Path


def installed_builds(work: Path) -> list[Build]:
    """Those of the previous release, and those of the current tree."""
    return [Build(work / name / "bin/coppice", work / f"service-{name}") for name in ("released", "current")]
