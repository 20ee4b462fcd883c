#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-3-Clause
"""Summarises which lines of the modules that keep stored data were executed.

Usage: coverage.py MISSED < LCOV

Prints a line for each file and module, and writes the lines that never ran to the file MISSED.
"""

import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MODULES = ("durable", "queue", "store", "single", "catalog", "crash")

Counts = dict[int, int]


def read_counts(lcov: Iterable[str]) -> dict[Path, Counts]:
    """Adds up the counts of a header that was included by several paths."""
    files: dict[Path, Counts] = defaultdict(lambda: defaultdict(int))
    current: Counts = {}
    for line in lcov:
        kind, _, value = line.strip().partition(":")
        if kind == "SF":
            current = files[Path(value).resolve()]
        elif kind == "DA":
            number, count = value.split(",")[:2]
            current[int(number)] += int(count)
    return files


def summary(name: str, counts: list[int]) -> str:
    executed = sum(count > 0 for count in counts)
    return f"{100 * executed // len(counts):4} % {executed:6} of {len(counts):6}  {name}"


def main() -> int:
    files = read_counts(sys.stdin)
    totals: list[str] = []
    missed: list[str] = []
    for module in MODULES:
        folder = ROOT / "runtime" / module
        in_module: list[int] = []
        for path in sorted(folder.rglob("*.[ch]pp")):
            name = str(path.relative_to(ROOT))
            counts = files.get(path, {})
            if counts:
                print(summary(name, list(counts.values())))
            elif path.suffix == ".cpp":
                print(f"{'not linked':>24}  {name}")
            in_module += counts.values()
            source = path.read_text(encoding="utf-8").splitlines()
            missed += (f"{name}:{n}: {source[n - 1]}\n" for n in sorted(counts) if counts[n] == 0)
        if not any(in_module):
            print(f"error: no line of runtime/{module} was executed", file=sys.stderr)
            return 1
        totals.append(summary(f"runtime/{module}", in_module))
    Path(sys.argv[1]).write_text("".join(missed), encoding="utf-8")
    print("", *totals, f"\nThe lines that never ran are in {sys.argv[1]}.", sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
