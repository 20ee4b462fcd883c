# SPDX-License-Identifier: BSD-3-Clause
"""A Kubernetes namespace with one StatefulSet of nodes."""
import base64
import json
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import require
from support import run, wait_until


@dataclass(frozen=True)
class Pod:
    name: str
    uid: str
    image: str
    address: str
    container: str  # changes with each restart
    restarts: int
    ready: bool

    @staticmethod
    def parse(pod: dict[str, Any]) -> "Pod":
        status = pod["status"].get("containerStatuses", [{}])[0]
        return Pod(name=pod["metadata"]["name"], uid=pod["metadata"]["uid"],
                   image=pod["spec"]["containers"][0]["image"],
                   address=pod["status"].get("podIP", ""),
                   container=status.get("containerID", "").rpartition("/")[2],
                   restarts=status.get("restartCount", 0),
                   ready=status.get("ready", False) and "deletionTimestamp" not in pod["metadata"])

    def process(self) -> int:
        """The id of the container's process 1, as the machine sees it."""
        tasks = Path("/run/containerd/io.containerd.runtime.v2.task/k8s.io")
        return int((tasks / self.container / "init.pid").read_text())

    def file(self, path: str) -> Path:
        return Path(f"/proc/{self.process()}/root{path}")


class Namespace:
    """It enforces the Pod Security level `restricted`."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.apply(json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {
            "name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}))

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        return run("kubectl", "--namespace", self.name, *arguments, stdin=stdin)

    def apply(self, manifests: str) -> None:
        self.kubectl("apply", "--filename", "-", stdin=manifests)

    def get(self, *arguments: str) -> Any:
        return json.loads(self.kubectl("get", "--output", "json", *arguments))

    def secret(self, name: str) -> dict[str, str]:
        data = self.get("secret", name)["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def address_of(self, service: str) -> str:
        return str(self.get("service", service)["spec"]["clusterIP"])

    def pods(self) -> list[Pod]:
        found = self.get("pods", "--selector", "statefulset.kubernetes.io/pod-name")
        return [Pod.parse(pod) for pod in found["items"]]

    def pod(self, name: str) -> Pod:
        return Pod.parse(self.get("pod", name))

    def coppice(self, pod: str, *arguments: str) -> str:
        return self.kubectl("exec", pod, "--", "coppice", *arguments)

    def settle(self, count: int = 3) -> list[Pod]:
        """Waits until this many pods are up to date, ready and connected to each other."""
        def is_settled() -> bool:
            pods = self.pods()
            require([pod.ready for pod in pods] == [True] * count, f"the pods are {pods}")
            nodes = self.get("statefulsets")["items"][0]
            require(nodes["status"]["observedGeneration"] == nodes["metadata"]["generation"]
                    and nodes["status"].get("updatedReplicas") == count, "a rollout is under way")
            status = self.coppice(pods[0].name, "status")
            require(len(re.findall(r"-\d+ up\b", status)) == count * count, status)
            return self.pods() == pods

        wait_until(f"{count} pods have settled", is_settled)
        return self.pods()

    def describe(self) -> str:
        """What explains a failure."""
        logs = sorted(Path("/var/log/pods").glob(f"{self.name}_*/*/*.log"))
        return "\n".join([self.kubectl("get", "pods", "--output", "wide"),
                          self.kubectl("events"),
                          *(f"{log}:\n{log.read_text(errors='replace')}" for log in logs)])
