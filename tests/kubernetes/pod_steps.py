# SPDX-License-Identifier: BSD-3-Clause
"""Steps that remove and add pods."""
import os
import signal
from functools import partial

from cluster import Failure, require
from release import Release
from support import request, wait_until


def delete(shop: Release) -> None:
    """Deleted pods return, even if all are deleted together."""
    for names in (["shop-1"], ["shop-0", "shop-1", "shop-2"]):
        shop.kubectl("delete", "pod", *names)
        shop.settle()


def kill(shop: Release) -> None:
    """Each node is killed in turn, and with it any singleton that it runs."""
    for pod in shop.pods():
        os.kill(pod.process(), signal.SIGKILL)
        wait_until(f"{pod.name} restarts", lambda: shop.pod(pod.name).restarts > pod.restarts)
        shop.settle()


def orphans(shop: Release) -> None:
    """As process 1, a node survives its isolated replicas, and reaps their orphans."""
    pods = shop.pods()

    def count_processes() -> list[int]:
        return [sum(name.isdigit() for name in os.listdir(pod.file("/proc"))) for pod in pods]

    def crashes(address: str) -> bool:
        try:
            request(address, "/pool/crash", "POST")
        except Failure as failure:
            return "status 500" in str(failure)
        return False

    before = count_processes()
    for pod in pods * 2:
        wait_until("a replica crashes", partial(crashes, f"{pod.address}:8080"))
    wait_until("the orphans are reaped", lambda: count_processes() == before)
    require(shop.settle() == pods, "a node has restarted")


def scale(shop: Release) -> None:
    """Scaling restarts no pod and changes no credential. An upgrade keeps the autoscaler's count."""
    def credentials() -> list[dict[str, str]]:
        return [shop.secret(f"shop-{name}") for name in ("authorities", "tls", "token")]

    pods, before = shop.pods(), credentials()
    shop.upgrade("replicas=4")
    shop.settle(4)
    shop.hand_over()
    shop.upgrade("replicas=5,autoscaling.cpu=70,autoscaling.queue=jobs")
    shop.settle(5)  # even without metrics, the autoscaler enforces its minimum
    shop.upgrade("replicas=3")
    require(shop.get("statefulset", "shop")["spec"]["replicas"] == 5, "the upgrade has scaled")
    shop.upgrade("replicas=2,autoscaling.cpu=0,autoscaling.queue=", "--force-conflicts")
    shop.settle(2)
    shop.upgrade("replicas=3")
    require(shop.settle()[:2] == pods[:2], "scaling has restarted a pod")
    require(credentials() == before, "scaling has changed a credential")
