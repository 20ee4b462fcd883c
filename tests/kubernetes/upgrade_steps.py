# SPDX-License-Identifier: BSD-3-Clause
"""Steps that deploy good and bad builds."""
import json
import re

import images
from cluster import require
from release import Release
from support import request, require_refusal, require_throughout, wait_until


def good_build(shop: Release) -> None:
    """A compatible build passes the check. A partition confines it, even if a pod is replaced."""
    shop.upgrade(f"image={images.NEXT},rollout.partition=2,nodes.max=33")
    require("shop-32.crt" in shop.secret("shop-tls"), "the larger range lacks a certificate")
    report = shop.kubectl("logs", "job/shop-check")
    require("can read all stored data" in report and "No node answers" not in report, report)
    expected = [images.GOOD, images.GOOD, images.NEXT]

    def is_partitioned() -> bool:
        return [pod.image for pod in shop.pods() if pod.ready] == expected

    wait_until("only the last pod has the new build", is_partitioned)
    shop.kubectl("delete", "pod", "shop-0")
    wait_until("the deleted pod returns with the old build", is_partitioned)
    shop.upgrade("rollout.partition=0")
    for pod in shop.settle():
        wait_until(f"{pod.name} answers with the new build", lambda: json.loads(
            request(f"{pod.address}:8080", "/pool/build", "POST"))["build"] == 2)


def bad_build(shop: Release) -> None:
    """The check refuses an incompatible build or a mistake in the values before any pod changes."""
    pods = shop.pods()
    for settings, reason in ((f"image={images.UNREADABLE}", "cannot read the state of 'ledgers'"),
                             ("config.log.levle=info", "levle"),
                             ("program=/no such/$(POD_NAME)", "/no such/$(POD_NAME)")):
        require_refusal(lambda: shop.upgrade(settings), "pre-upgrade hooks failed")
        report = shop.kubectl("logs", "job/shop-check")
        require(reason in report, report)
    require_refusal(lambda: shop.upgrade("clusterName=other"), 'clusterName must stay "shop"')
    require(shop.settle() == pods, "a refused upgrade has changed a pod")


def wait_until_held_back(shop: Release, name: str) -> None:
    def is_held_back() -> bool:
        pod = shop.pod(name)
        require(pod.image == images.UNREADABLE and pod.address, f"the pod is {pod}")
        readiness, _ = shop.admin_get(pod, "/health/ready")
        require("--accept-unreadable" in readiness, readiness)
        return True

    wait_until(f"{name} is held back", is_held_back)


def stopped_rollout(shop: Release) -> None:
    """Without the check, an incompatible build stops at one pod. A checked upgrade repairs that."""
    pods = shop.pods()
    shop.upgrade(f"image={images.UNREADABLE}", check=False)
    wait_until_held_back(shop, "shop-2")
    shop.upgrade(f"image={pods[0].image}")
    require(shop.settle()[:2] == pods[:2], "the rollout has reached a second pod")


def held_back(shop: Release) -> None:
    """A held-back build stays unready without good peers, and the check lets the repair through."""
    good_image = shop.pod("shop-0").image
    shop.upgrade(f"image={images.UNREADABLE}", check=False)
    wait_until_held_back(shop, "shop-2")
    names = ["shop-0", "shop-1", "shop-2"]
    shop.kubectl("delete", "pod", *names)
    for name in names:
        wait_until_held_back(shop, name)
    require_throughout(20, "no pod is ready", lambda: not any(pod.ready for pod in shop.pods()))

    shop.upgrade(f"image={good_image}")
    shop.settle()


def repair(shop: Release) -> None:
    """The check does not block an upgrade if no node runs."""
    shop.install(arguments=["--no-such-option"])
    wait_until("all pods have crashed", lambda: sum(pod.restarts > 0 for pod in shop.pods()) == 3)
    shop.upgrade("arguments={--listen,0.0.0.0:8080}")
    shop.settle()
    shop.uninstall()


def accept(shop: Release) -> None:
    """An operator can accept a build that is held back."""
    shop.install()
    shop.settle()
    address = shop.address_of("shop")
    wait_until("a record is stored", lambda: request(address, "/keyed/old/1", "POST") is not None)
    shop.upgrade(f"image={images.UNREADABLE}", check=False)
    wait_until_held_back(shop, "shop-2")
    shop.helm("rollback", "shop", "1")
    require(shop.settle()[2].image == images.GOOD, "the rollback has kept the new build")
    shop.upgrade(f"image={images.UNREADABLE},acceptUnreadable={images.UNREADABLE}")
    require(all(pod.image == images.UNREADABLE for pod in shop.settle()), "an old build remains")
    shop.uninstall()


def rollback(shop: Release) -> None:
    """The rollback that the notes describe skips an upgrade that the check has refused."""
    shop.install(replicas=1)
    shop.settle(1)
    address = shop.address_of("shop")
    wait_until("a record is stored", lambda: request(address, "/keyed/old/1", "POST") is not None)
    require_refusal(lambda: shop.upgrade(f"image={images.UNREADABLE}"), "pre-upgrade hooks failed")
    notes = shop.upgrade(f"image={images.NEXT},arguments={{--no-such-option}}", check=False)
    wait_until("the new build crashes", lambda: shop.pod("shop-0").restarts > 0)

    list_revisions, roll_back = re.findall(r"(?m)^  helm (.*)", notes)
    history = json.loads(shop.helm(*list_revisions.split(), "--output=json"))
    good = max(each["revision"] for each in history if each["status"] == "superseded")
    shop.helm(*roll_back.replace("REVISION", str(good)).split())
    require(shop.settle(1)[0].image == images.GOOD, "the rollback has deployed another build")
    shop.uninstall()
