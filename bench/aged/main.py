# SPDX-License-Identifier: BSD-3-Clause
"""A service on a store that has been in use for a long time; see bench/aged/README.md."""
import argparse
import contextlib
import sys
import tempfile
from pathlib import Path

from aged_stores import FileStore, PostgresqlStore, Store
from cluster import run_scenarios
from releases import build_commit
from rows import Rows

RELEASE = "e50c3cf91"  # 0.5
STORES = ("file", "postgresql")
ROWS = ("expiry", "release", "pgbench", "keys", "overdue", "journals", "erased", "backlog",
        "tombstones", "index", "together", "level", "appends", "new")
SIZING_ROWS = ("sizes", "rising")


def parse_options() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("build", type=path, help="a build directory with bench_aged_service")
    add("--stores", nargs="+", choices=STORES, default=STORES)
    add("--rows", nargs="+", choices=ROWS + SIZING_ROWS, default=ROWS, metavar="ROW",
        help=f"default: {' '.join(ROWS)}; on request: {' '.join(SIZING_ROWS)}")
    add("--keep", type=path, metavar="FOLDER", help="keep and reuse the prepared stores there")
    add("--baseline", nargs=3, type=float, metavar=("RATE", "P99_MS", "MEDIAN_SECOND_P99_MS"),
        help="one store's figures without a job, from an earlier run")
    add("--keys", type=int, default=2_000_000, help="in the prepared store")
    add("--work", type=int, default=200_000, help="rows or messages for each job")
    add("--period", type=int, default=10, help="the lifetime of a key that expires, in seconds")
    add("--interval", type=int, default=0, help="shorten the pauses of jobs to so many seconds")
    add("--release", type=path, metavar="PROGRAM", help="service.cpp, built against release 0.5")
    options = parser.parse_args()
    if not 2 <= options.period <= 30 or not 1_000 <= options.work <= 500_000:
        parser.error("--period must be 2 to 30, and --work 1000 to 500000")
    if options.keys < 1 or options.interval < 0:
        parser.error("--keys must be positive, and --interval must not be negative")
    if options.baseline and (len(options.stores) > 1 or min(options.baseline) <= 0):
        parser.error("--baseline takes positive numbers, and needs --stores with one store")
    return options


def main() -> int:
    options = parse_options()
    if not options.release and {"release", "new"} & set(options.rows):
        options.release = build_commit(RELEASE, "against_aged_service") / "against_aged_service"
    code, verdicts = 0, []
    for name in options.stores:
        with contextlib.ExitStack() as stack:
            folder = options.keep or Path(stack.enter_context(  # /tmp may not be a disk
                tempfile.TemporaryDirectory(prefix="aged-", dir=options.build)))
            folder.mkdir(parents=True, exist_ok=True)
            store: Store = (FileStore(folder) if name == "file"
                            else PostgresqlStore(folder, options.build, stack))
            rows = Rows(store, options)
            known = rows.by_name()
            for row in options.rows:
                if row in known:
                    code |= run_scenarios({f"the checks of {row} on {name}": known[row]}, None)
                else:
                    print(f"SKIPPED {row}, which does not apply to {name}")
            verdicts += rows.verdicts
    print("", *verdicts, sep="\n")
    if code:
        print("A check has FAILED; see above.")
    return code


if __name__ == "__main__":
    sys.exit(main())
