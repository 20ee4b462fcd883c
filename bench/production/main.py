# SPDX-License-Identifier: BSD-3-Clause
"""Three nodes on a redundant store, against release 0.8; see bench/production/README.md."""
import argparse
import json
import statistics
import sys
import tempfile
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from cluster import run_scenarios
from deployment import Build, Deployment, Load, Sample, deployed
from releases import build_commit

RELEASE = "46e9b949e"  # 0.8
STORES = ("file", "postgresql", "replicated")
UPLOAD = json.dumps({"lines": [{"number": 123456, "text": "t" * 35, "price": 1.5}] * 2000})
LARGE_STATES = 30
LOADS = {
    "plain": Load("/plain/pK"),
    "lone": Load("/plain/pK", callers=1),
    "read": Load("/read/pK", "GET"),
    "once": Load("/once/oK"),
    "once_hot": Load("/once/hK", actors=8),
    "once_new_actor": Load("/once/U"),
    "once_10kb": Load("/once-receipt/rK"),
    "chain": Load("/chain/cK"),
    "transfer": Load("/transfer/tK/tK", credits=1),
    "queue": Load("/queue/qK", credits=1),
    "topic": Load("/topic/nK", credits=2),
    "large_state": Load("/large/dK", actors=LARGE_STATES),
    "upload": Load("/upload", body=UPLOAD),
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("build", type=lambda text: Path(text).resolve(), help="has bench_production_service")
    add("--stores", nargs="+", choices=STORES, default=STORES)
    add("--rows", nargs="+", choices=[*LOADS, "many_keys"], default=list(LOADS), metavar="ROW",
        help=f"default: {' '.join(LOADS)}; on request: many_keys")
    add("--against", default=RELEASE, metavar="COMMIT", help="default: release 0.8; or 'none'")
    add("--rounds", type=int, default=3)
    add("--seconds", type=int, default=3, help="of each measurement, after one of warm-up")
    add("--actors", type=int, help="instead of 1,000")
    add("--callers", type=int, help="instead of 64")
    add("--keys", type=int, default=1_000_000, help="of the larger actor in many_keys")
    options = parser.parse_args()
    if any(number is not None and number < 1 for number in
           (options.rounds, options.seconds, options.actors, options.callers, options.keys)):
        parser.error("all numbers must be positive")
    return options


def resized(load: Load, options: argparse.Namespace) -> Load:
    """Rows that are defined by their actors or callers keep them."""
    if options.actors and load.actors == Load.actors:
        load = replace(load, actors=options.actors)
    if options.callers and load.callers == Load.callers:
        load = replace(load, callers=options.callers)
    return load


def many_keys(service: Deployment, keys: int) -> dict[str, Sample]:
    """The smaller actor gains keys while it is measured."""
    for number in range(1_000):
        service.post("/once-sleeper/few", f"{number:036}")
    stored = 0
    while stored < keys:
        stored += service.run(Load("/once-sleeper/many", callers=256), 2).count
    return {"activation, 1,000 keys": service.activations("few"),
            f"activation, {keys:,} keys": service.activations("many"),
            "1 caller, from 1,000 keys": service.run(Load("/once-sleeper/few", callers=1), 1),
            f"1 caller, {keys:,} keys": service.run(Load("/once-sleeper/many", callers=1), 1),
            "64 callers, from 1,000 keys": service.run(Load("/once-sleeper/few"), 1),
            f"64 callers, {keys:,} keys": service.run(Load("/once-sleeper/many"), 1)}


def measure(service: Deployment, options: argparse.Namespace) -> dict[str, Sample]:
    samples: dict[str, Sample] = {}
    with service.checked_repeat():
        for number in range(LARGE_STATES if "large_state" in options.rows else 0):
            service.post(f"/fill/d{number}/2000")
        for row in options.rows:
            if row == "many_keys":
                samples |= many_keys(service, options.keys)
                continue
            service.run(resized(LOADS[row], options), 1)
            samples[row] = service.run(resized(LOADS[row], options), options.seconds)
        if service.primary and "once" in options.rows:
            samples["pgbench"] = service.pgbench(resized(LOADS["once"], options), options.seconds)
    return samples


def compare(store: str, builds: list[Build], options: argparse.Namespace) -> None:
    runs: dict[str, dict[str, list[Sample]]] = defaultdict(lambda: defaultdict(list))
    for number in range(options.rounds):
        for build in reversed(builds) if number % 2 else builds:
            with deployed(store, build, options.build) as service:
                for row, sample in measure(service, options).items():
                    runs[row][build.name].append(sample)
    headings = "".join(f"{x.name + ' /s':>14}{'node µs':>9}{'store µs':>9}" for x in builds)
    print(f"\n{store:30}{headings}" + ("  ratio (range)" if len(builds) > 1 else ""))
    for row, by_build in runs.items():
        line = f"{row:30}"
        for each in (by_build[build.name] for build in builds):
            line += (f"{statistics.median(x.rate for x in each):14,.0f}"
                     f"{statistics.median(x.node_us for x in each):9.0f}"
                     f"{statistics.median(x.store_us for x in each):9.0f}")
        if len(builds) > 1:
            pairs = zip(*(by_build[build.name] for build in builds))
            ratios = [own.rate / other.rate for own, other in pairs]
            line += f"  {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        print(line)


def main() -> int:
    options = parse_options()
    tempfile.tempdir = str(options.build)  # /tmp may not be a disk
    builds = [Build("this", options.build / "runtime/coppice",
                    options.build / "bench/bench_production_service")]
    if options.against != "none":
        other = build_commit(options.against, "against_production_service", "coppice_command")
        builds.append(Build(options.against, other / "runtime/coppice",
                            other / "against_production_service"))

    def check_all() -> None:
        for store in options.stores:
            compare(store, builds, options)

    return run_scenarios({"the checks of all rows": check_all}, None)


if __name__ == "__main__":
    sys.exit(main())
