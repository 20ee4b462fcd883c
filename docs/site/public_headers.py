# SPDX-License-Identifier: BSD-3-Clause
"""The public headers, as the table in docs/compatibility.md lists them."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HEADER = re.compile(r"`([a-z][a-z_/]*\.hpp)`")


def public_headers() -> dict[str, Path]:
    """Maps each path below coppice/ to its source. Omits headers that the C++ build generates."""
    page = (ROOT / "docs/compatibility.md").read_text()
    section = page.partition("\n## Headers\n")[2].partition("\n## ")[0]
    rows = [line for line in section.splitlines() if line.startswith("|")]
    sources: dict[str, Path] = {}
    for name in HEADER.findall("\n".join(rows)):
        # A header at the top, such as coppice.hpp, has its source in one of the layers.
        layers = [""] if "/" in name else ["actors", "supervision", "runtime"]
        candidates = [ROOT / layer / name for layer in layers]
        sources |= {name: source for source in candidates if source.is_file()}
    if not sources:
        raise SystemExit("docs/compatibility.md has no table of public headers under 'Headers'")
    return sources


def old_headers() -> set[str]:
    """Returns the headers whose types need no description of their own."""
    lines = (ROOT / "docs/site/old_headers.txt").read_text().splitlines()
    return {line for line in lines if line and not line.startswith("#")}
