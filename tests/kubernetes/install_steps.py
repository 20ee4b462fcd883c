# SPDX-License-Identifier: BSD-3-Clause
"""Steps that install the service in the ways that the manual describes."""
from pathlib import Path

import database
import images
from cluster import require
from load import checked_load
from namespace import Namespace
from release import Release
from support import CHART, MANUAL, request, require_refusal, run


def install(shop: Release) -> None:
    """Three values give three pods with TLS, and uninstalling leaves nothing."""
    url = database.create(shop.name, role="trusted")
    shop.helm("install", "shop", CHART,
              "--set", f"image={images.GOOD},program={images.PROGRAM},store.url={url}")
    pod = shop.settle()[0]
    require('coppice_queue_waiting{queue="jobs"}' in shop.metrics(pod), "no metric of the backlog")
    require_refusal(lambda: request(f"{pod.address}:8090", "/metrics"), "status 404")
    log = shop.kubectl("logs", pod.name)
    require("chmod" not in log, log)
    shop.coppice(pod.name, "queue", "pause", "jobs")  # needs the token
    shop.uninstall()
    remains = shop.kubectl("get", "all,secrets,poddisruptionbudgets", "--output", "name")
    require(not remains, f"uninstalling has left {remains}")


def create_secrets(space: Namespace, coppice: str, *issue_arguments: str) -> None:
    certificates = f"certificates-{space.name}"
    run(coppice, "cert", "init", certificates, "--cluster", "shop")
    run(coppice, "cert", "issue", certificates, *issue_arguments)
    run(coppice, "cert", "revoke", certificates)
    Path(certificates, "ca.key").unlink()
    space.kubectl("create", "secret", "generic", "shop-tls", f"--from-file={certificates}")
    space.kubectl("create", "secret", "generic", "shop-secrets", f"--from-literal=token={'t' * 32}",
                  f"--from-literal=password={database.PASSWORD}")


def own_secrets(shop: Release, coppice: str) -> None:
    """The pods and the check work with the operator's own Secrets."""
    create_secrets(shop, coppice, "shop-0", "shop-1", "shop-2", "monitor",
                   "--address", f"shop-nodes.{shop.name}.svc")
    shop.install(nodes={"max": 3}, tls={"existingSecret": "shop-tls"},
                 token={"existingSecret": "shop-secrets"},
                 store={"url": database.create("own"), "existingSecret": "shop-secrets"},
                 config={"tls": {"crl": "/etc/coppice/tls/ca.crl"}})
    shop.metrics(shop.settle()[0])
    shop.upgrade("replicas=3")
    shop.uninstall()


def manifests(space: Namespace, coppice: str) -> None:
    """The plain manifests work. Only their namespace, store, image and CPU request are changed."""
    Path("cluster.toml").write_text(
        (MANUAL / "cluster.toml").read_text()
        .replace("postgresql://coppice@database.default.svc.cluster.local/shop",
                 database.create(space.name))
        .replace(".default.svc", f".{space.name}.svc"))
    create_secrets(space, coppice, "worker")
    space.kubectl("create", "configmap", "shop", "--from-file=cluster.toml")
    objects = ((MANUAL / "shop.yaml").read_text()
               .replace("shop:1", images.WITH_UTILITIES).replace('cpu: "1"', "cpu: 100m"))
    space.apply(objects)
    space.settle(2)
    with checked_load(space.address_of("shop-api")):
        space.kubectl("delete", "pod", "worker-0")
        space.settle(2)
    space.kubectl("delete", "--filename", "-", stdin=objects)
