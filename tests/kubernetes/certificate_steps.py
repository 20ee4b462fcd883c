# SPDX-License-Identifier: BSD-3-Clause
"""Steps that change the TLS Secret."""
import json
import re

from cluster import require
from namespace import Pod
from release import Release
from support import require_refusal, require_throughout, wait_until


def wait_for_files(shop: Release) -> dict[str, str]:
    """Waits until each node uses the files of the Secret, and returns them."""
    files = shop.secret("shop-tls")
    for pod in shop.pods():
        wait_until(f"{pod.name} trusts the Secret's authorities",
                   lambda: pod.file("/etc/coppice/tls/ca.crt").read_text() == files["ca.crt"])
        wait_until(f"{pod.name} presents the Secret's certificate",
                   lambda: shop.admin_get(pod, "/health/live")[1] == files[f"{pod.name}.crt"])
    return files


def rotate(shop: Release) -> None:
    """The certificates and then the authority are replaced without a restart."""
    pods, first = shop.pods(), shop.secret("shop-tls")
    shop.upgrade("tls.renewal=1")
    renewed = wait_for_files(shop)
    kept = [name for name in first if first[name] == renewed[name]]
    require(kept == ["ca.crt"], f"the renewal has kept {kept}")

    for shortcut in ("{2}", "{2,1}"):
        require_refusal(lambda: shop.upgrade(f"tls.authorities={shortcut}"), "in three upgrades")
    for authorities in ("{1,2}", "{2,1}", "{2}"):
        shop.upgrade(f"tls.authorities={authorities}")
        files = wait_for_files(shop)
    require(first["ca.crt"] not in files["ca.crt"], "the old authority is still trusted")
    require(shop.settle() == pods, "a node has restarted")


def wrong_secret(shop: Release) -> None:
    """Keys that do not match their certificates take no pod out of service."""
    def reports_problem(pod: Pod) -> bool:
        return bool(re.search(r'coppice_problem\{.*"credentials".*\} 1', shop.metrics(pod)))

    pods, other_key = shop.pods(), shop.secret("shop-tls")["monitor.key"]
    shop.kubectl("patch", "secret", "shop-tls", "--patch",
                 json.dumps({"stringData": {f"{pod.name}.key": other_key for pod in pods}}))
    wait_until("all nodes report the problem", lambda: all(map(reports_problem, pods)))
    require_throughout(12, "all pods are ready", lambda: shop.pods() == pods)  # six probes

    shop.upgrade("tls.renewal=2", "--force-conflicts", check=False)
    wait_for_files(shop)
    wait_until("the problem has ended", lambda: not any(map(reports_problem, pods)))
    require(shop.settle() == pods, "a node has restarted")
