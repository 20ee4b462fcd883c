# SPDX-License-Identifier: BSD-3-Clause
"""Steps about what Helm does to a release's objects.

No machine matches the pods' selector, so a release can have many pods. Without metrics, the
autoscaler only enforces its limits, and `kubectl scale` makes its other decisions.
"""
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import images
from cluster import Failure, require
from release import Release
from support import CHART, require_refusal, run, wait_until

COMMON = (f"image={images.GOOD},program={images.PROGRAM},store.url=postgresql://database/shop,"
          "nodes.max=12,nodeSelector.machine=none,check.enabled=false")


def install(shop: Release, settings: str) -> None:
    shop.helm("install", "shop", CHART, "--set", f"{COMMON},{settings}")


def scale(shop: Release, count: int) -> None:
    shop.kubectl("scale", "statefulset/shop", f"--replicas={count}")


def require_state(shop: Release, count: int, image: str) -> None:
    spec = shop.get("statefulset", "shop")["spec"]
    found = spec["replicas"], spec["template"]["spec"]["containers"][0]["image"]
    require(found == (count, image), f"expected {count} pods of {image}, but found {found}")


def follow_instructions(upgrade: Callable[[], object]) -> None:
    """Requires a refusal, runs the command that it names, and repeats the upgrade."""
    try:
        upgrade()
    except Failure as failure:
        command = re.search("run `(.*)`", str(failure))
        if not command:
            raise
        run("env", "--chdir", CHART, *command[1].split())
        upgrade()
    else:
        raise Failure("the upgrade was not refused")


def autoscaled(shop: Release) -> None:
    """Upgrades and rollbacks keep the autoscaler's choice, even one made during the check."""
    def check_pod() -> str:
        return shop.kubectl("get", "pods", "--selector=job-name=shop-check", "--output=name")

    install(shop, "autoscaling.cpu=70")
    scale(shop, 4)
    with ThreadPoolExecutor() as executor:
        upgrade = executor.submit(shop.upgrade, f"image={images.NEXT}")
        wait_until("the check has a pod", check_pod)
        scale(shop, 8)
        try:
            require_refusal(shop.hand_over, "still working on revision 2")
        finally:
            shop.kubectl("patch", check_pod().strip(), "--subresource=status",
                         '--patch={"status": {"phase": "Succeeded"}}')
        upgrade.result()
    require_state(shop, 8, images.NEXT)
    scale(shop, 10)
    shop.helm("rollback", "shop", "1")
    require_state(shop, 10, images.GOOD)
    scale(shop, 0)
    notes = shop.upgrade(f"image={images.NEXT}", check=False)
    require("has no pods" in notes, notes)
    shop.uninstall()


def switch_scaling(shop: Release) -> None:
    """A fixed number needs no handover. Autoscaling can be turned on, off, and on by a rollback."""
    install(shop, "replicas=5")
    shop.upgrade(f"image={images.NEXT}", check=False)
    require_state(shop, 5, images.NEXT)
    require_refusal(lambda: shop.hand_over("--history-namespace=default"), "no Secret")
    follow_instructions(lambda: shop.upgrade("replicas=2,autoscaling.cpu=70", check=False))
    require_state(shop, 5, images.NEXT)

    shop.upgrade("replicas=4,autoscaling.cpu=0", check=False)
    require_state(shop, 4, images.NEXT)
    require_refusal(lambda: shop.upgrade("autoscaling.cpu=70", check=False), "hand_over.py")
    for _ in range(2):
        shop.hand_over()
    shop.helm("rollback", "shop", "3")
    require_state(shop, 4, images.NEXT)
    shop.uninstall()


def external_scaler(shop: Release) -> None:
    """Upgrades and rollbacks keep a number that another tool has set."""
    install(shop, "replicas=3")
    scale(shop, 10)
    follow_instructions(lambda: shop.upgrade("autoscaling.external=true", check=False))
    shop.upgrade(f"image={images.NEXT}", check=False)
    require_state(shop, 10, images.NEXT)
    shop.helm("rollback", "shop", "1")
    require_state(shop, 10, images.GOOD)
    shop.uninstall()


def newer_helm(shop: Release) -> None:
    """Helm 4 keeps the pods when it moves a release of Helm 3 to server-side apply."""
    shop.helm_program = "helm3"
    install(shop, "replicas=5")
    shop.helm_program = "helm"
    settings = f"replicas=2,autoscaling.cpu=70,image={images.NEXT}"
    follow_instructions(lambda: shop.upgrade(settings, "--server-side=true", check=False))
    require_state(shop, 5, images.NEXT)
    shop.helm("rollback", "shop", "1")
    require_state(shop, 5, images.GOOD)
    shop.uninstall()


def rendered(shop: Release) -> None:
    """The handover also serves tools that apply the output of `helm template`."""
    def apply(settings: str, option: str) -> None:
        text = shop.helm("template", "shop", CHART, "--set", f"{COMMON},{settings}",
                         "--show-only", "templates/statefulset.yaml")
        shop.kubectl("apply", option, "--filename=-", stdin=text)

    for option in ("--server-side=false", "--server-side=true"):
        apply("replicas=3", option)
        shop.hand_over()
        apply(f"autoscaling.cpu=70,image={images.NEXT}", option)
        require_state(shop, 3, images.NEXT)
        shop.kubectl("delete", "statefulset/shop", "--cascade=foreground")


def keep_secrets(shop: Release) -> None:
    """Generated Secrets survive when they become the operator's own."""
    names = [f"shop-{suffix}" for suffix in ("authorities", "store", "tls", "token")]
    changes = ["tls.existingSecret=shop-tls", "token.existingSecret=shop-token",
               "store.password=,store.existingSecret=shop-store"]
    mounted = "store.password=,volumes[0].name=own,volumes[0].secret.secretName=shop-store"
    install(shop, "store.password=sesame")
    before = list(map(shop.secret, names))
    for change in (*changes, mounted):
        require_refusal(lambda: shop.upgrade(change, check=False), "would delete")
    follow_instructions(lambda: shop.upgrade(",".join(changes), check=False))
    require(list(map(shop.secret, names)) == before, "the upgrade has changed a Secret")
    shop.upgrade("tls.existingSecret=,token.existingSecret=", check=False)
    shop.upgrade(",".join(changes), check=False)
    shop.uninstall()
    require(list(map(shop.secret, names)) == before, "a kept Secret has changed")
    shop.kubectl("delete", "secret", *names)
