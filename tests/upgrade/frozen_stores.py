# SPDX-License-Identifier: BSD-3-Clause
"""Opens the store file of each release with this build, and sees its waiting work finish.

stores/RELEASE.db.xz is the file that three nodes of service.cpp have left after a graceful stop, and
stores/RELEASE.json is the model of its contents. With --freeze, the given programs write both.
Earlier releases have used only those parts of the service that they supported.
"""
import argparse
import lzma
import sys
from functools import partial
from pathlib import Path

from cluster import Cluster, eventually, run_scenarios
from ledger import check_owners
from waiting_work import WaitingWork

STORES = Path(__file__).parent / "stores"


def freeze(coppice: Path, service: Path, release: str) -> None:
    with Cluster("") as cluster:
        cluster.start(coppice, service)
        eventually(lambda: check_owners(cluster))
        work = WaitingWork.begin(cluster)
        cluster.stop()
        (STORES / f"{release}.db.xz").write_bytes(lzma.compress(cluster.store_file.read_bytes()))
        (STORES / f"{release}.json").write_text(work.to_json() + "\n")


def open_frozen(coppice: Path, service: Path, release: str) -> None:
    with Cluster("") as cluster:
        cluster.store_file.write_bytes(lzma.decompress((STORES / f"{release}.db.xz").read_bytes()))
        (cluster.folder / "outage").touch()
        cluster.start(coppice, service)
        WaitingWork.from_json((STORES / f"{release}.json").read_text()).finish(cluster)
        cluster.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("coppice", type=Path, help="the command")
    parser.add_argument("service", type=Path, help="service.cpp, built with the same release")
    parser.add_argument("release", nargs="?", help="such as 0.8; by default, all frozen ones")
    parser.add_argument("--freeze", action="store_true")
    options = parser.parse_args()
    programs = options.coppice.resolve(), options.service.resolve()
    if options.freeze:
        if not options.release:
            parser.error("--freeze needs the programs' release")
        return run_scenarios({"freeze": partial(freeze, *programs, options.release)}, None)
    releases = sorted(file.stem for file in STORES.glob("*.json"))
    if not releases:
        parser.error(f"{STORES} has no stores")
    return run_scenarios({name: partial(open_frozen, *programs, name) for name in releases},
                         options.release)


if __name__ == "__main__":
    sys.exit(main())
