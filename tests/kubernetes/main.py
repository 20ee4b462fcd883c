# SPDX-License-Identifier: BSD-3-Clause
"""Runs the steps inside the cluster of run.sh."""
import argparse
import os
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import certificate_steps
import database
import helm_steps
import images
import install_steps
import pod_steps
import upgrade_steps
from cluster import require
from load import checked_load
from memory_step import memory
from release import Release

Step = Callable[[Release], None]

# These share one release under load. Each begins and ends with three healthy pods.
SHARED_STEPS: dict[str, Step] = {
    "delete": pod_steps.delete,
    "kill": pod_steps.kill,
    "orphans": pod_steps.orphans,
    "scale": pod_steps.scale,
    "rotate": certificate_steps.rotate,
    "wrong-secret": certificate_steps.wrong_secret,
    "bad-build": upgrade_steps.bad_build,
    "good-build": upgrade_steps.good_build,
    "stopped-rollout": upgrade_steps.stopped_rollout,
    "held-back": upgrade_steps.held_back,
}

# Each of these also runs with Helm 3, as NAME-helm3.
HELM_STEPS: dict[str, Step] = {
    "rollback": upgrade_steps.rollback,
    "autoscaled": helm_steps.autoscaled,
    "switch-scaling": helm_steps.switch_scaling,
    "external-scaler": helm_steps.external_scaler,
    "keep-secrets": helm_steps.keep_secrets,
}


def with_helm3(step: Step, shop: Release) -> None:
    shop.helm_program = "helm3"
    step(shop)


def separate_steps(coppice: str, keys: int) -> dict[str, Step]:
    """Each of these gets an empty namespace. They run in turn, beside the shared steps."""
    return {"install": install_steps.install,
            "own-secrets": partial(install_steps.own_secrets, coppice=coppice),
            "manifests": partial(install_steps.manifests, coppice=coppice),
            "repair": upgrade_steps.repair,
            "accept": upgrade_steps.accept,
            **HELM_STEPS,
            **{f"{name}-helm3": partial(with_helm3, step) for name, step in HELM_STEPS.items()},
            "newer-helm": helm_steps.newer_helm,
            "rendered": helm_steps.rendered,
            "memory": partial(memory, coppice=coppice, keys=keys)}


def passes(name: str, step: Step, shop: Release) -> bool:
    """Deletes the namespace after a failure, because its state is then unknown."""
    begin = time.monotonic()
    try:
        step(shop)
    except Exception:
        print(f"{name}: FAILED; see build/kubernetes/log/{name}.log\n{traceback.format_exc()}")
        Path(f"/var/log/{name}.log").write_text(shop.describe())
        shop.kubectl("delete", "namespace", shop.name)
        return False
    print(f"{name}: passed in {time.monotonic() - begin:.0f} s")
    return True


def under_load(step: Step, shop: Release) -> None:
    if not shop.pods():
        shop.install(networkPolicy={"enabled": True})
        shop.settle()
    with checked_load(shop.address_of("shop")):
        step(shop)


def run_shared(steps: dict[str, Step]) -> list[str]:
    """Returns the names of the steps that failed."""
    failed: list[str] = []
    for name, step in steps.items():
        if not passes(name, partial(under_load, step), Release(f"shared-{len(failed)}")):
            failed.append(name)
    return failed


def run_separate(steps: dict[str, Step]) -> list[str]:
    return [name for name, step in steps.items() if not passes(name, step, Release(name))]


def describe_steps() -> str:
    def rows(steps: dict[str, Step]) -> str:
        return "".join(f"  {name:17}{(step.func if isinstance(step, partial) else step).__doc__}\n"
                       for name, step in steps.items() if not name.endswith("-helm3"))

    return ("steps under load, in which each acknowledged write must be stored once and in order:\n"
            f"{rows(SHARED_STEPS)}\n"
            f"steps in a namespace of their own:\n{rows(separate_steps('coppice', 0))}\n"
            f"steps that also run with Helm 3, as NAME-helm3:\n  {' '.join(HELM_STEPS)}")


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="run.sh", description="Tests the chart and the manifests on a one-machine cluster.",
        epilog=describe_steps(), formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path)
    parser.add_argument("steps", nargs="*", help="default: all")
    parser.add_argument("--keys", type=int, default=300_000,
                        help="the number of keys in the step memory; default: %(default)s")
    parser.add_argument("--only-parse", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_intermixed_args()
    separate = separate_steps(str(options.build / "runtime/coppice"), options.keys)
    known = [*SHARED_STEPS, *separate]
    names = set(options.steps or known)
    if not names.issubset(known):
        parser.error(f"unknown step; choose from: {' '.join(known)}")
    if options.only_parse:
        return
    require(os.environ.get("KUBECONFIG") == "/run/cluster/kubeconfig", "start this with run.sh")

    def selected(steps: dict[str, Step]) -> dict[str, Step]:
        return {name: step for name, step in steps.items() if name in names}

    images.import_images(options.build)
    database.create_role()
    beside = ThreadPoolExecutor().submit(run_separate, selected(separate))
    failed = run_shared(selected(SHARED_STEPS)) + beside.result()
    print(f"{len(names) - len(failed)} of {len(names)} steps passed")
    if failed:
        print(f"To repeat: tests/kubernetes/run.sh {options.build} {' '.join(failed)}")
    os._exit(1 if failed else 0)  # the clients of a failed step may still be retrying


if __name__ == "__main__":
    main()
