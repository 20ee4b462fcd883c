# SPDX-License-Identifier: BSD-3-Clause
"""chart_test.py COPPICE: tests the rendered chart, without a cluster.

It uses the Helm in PATH, or else the one that `./dev check kubernetes` has fetched.
"""
import base64
import json
import os
import shutil
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path
from typing import Any

from support import CHART, require_refusal, run

try:
    import yaml
except ImportError:
    print("skipped: python3-yaml is not installed")
    sys.exit(77)

COPPICE = sys.argv.pop(1)
HELM = shutil.which("helm") or str(Path(__file__).parents[2] / "build/kubernetes/conda/bin/helm")
URL = "postgresql://shop@database/shop"
TEXTS = ["", "true", "007", "a b", 'a"b\\', "it's", "a\n[log]\n---\nb: c", "#x", "{{ .Values }}",
         "$(POD_NAME)", "<no value>", "\t\x01\u2028", "größe 🌳"]

Objects = dict[str, Any]  # by "KIND/NAME"


def render(*options: str, release: str = "shop", **values: object) -> Objects:
    required = {"image": "shop:1", "program": "/bin/true", "store": {"url": URL}}
    text = run(HELM, "template", release, CHART, "--kubeconfig", os.devnull, "--values", "-",
               *options, stdin=yaml.safe_dump(required | values))
    return {each["kind"] + "/" + each["metadata"]["name"]: each
            for each in yaml.safe_load_all(text) if each}


def pod_template(objects: Objects, owner: str = "StatefulSet/shop") -> Any:
    return objects[owner]["spec"]["template"]


def checked_cluster_file(objects: Objects) -> dict[str, Any]:
    text = pod_template(objects)["metadata"]["annotations"]["coppice/cluster-file"]
    with tempfile.NamedTemporaryFile() as file:
        Path(file.name).write_bytes(text.encode())
        run(COPPICE, "config", "check", file.name)
    return tomllib.loads(text)


class Chart(unittest.TestCase):
    def test_it_has_the_version_of_the_command(self) -> None:
        version = yaml.safe_load(Path(CHART, "Chart.yaml").read_text())["version"]
        self.assertIn(version, run(COPPICE, "--version"))

    def test_addresses_follow_the_namespace(self) -> None:
        objects = render("--namespace", "123")
        self.assertEqual(checked_cluster_file(objects)["node"][0]["address"],
                         "shop-{n}.shop-nodes.123.svc.cluster.local:7100")
        self.assertEqual({each["metadata"]["namespace"] for each in objects.values()}, {"123"})

    def test_pods_do_not_get_the_key_of_the_authority(self) -> None:
        objects = render()
        self.assertNotIn("shop-authorities", json.dumps(pod_template(objects)))
        self.assertNotIn(objects["Secret/shop-authorities"]["data"]["1.key"],
                         objects["Secret/shop-tls"]["data"].values())

    def test_the_store_can_have_shards_and_require_a_standby(self) -> None:
        shards = ["postgresql://b,c/shop?sslmode=require&connect_timeout=2", URL]
        objects = render(store={"shards": shards, "requireStandby": True, "password": "a"})
        self.assertEqual(checked_cluster_file(objects)["store"], {
            "shards": shards, "require_standby": True,
            "password": "file:/etc/coppice/store/password"})
        self.assertEqual(checked_cluster_file(render())["store"], {"url": URL})
        waived = render(store={"url": URL, "requireStandby": False})
        self.assertEqual(checked_cluster_file(waived)["store"],
                         {"url": URL, "require_standby": False})

    def test_scaling_leaves_the_pods_unchanged(self) -> None:
        self.assertEqual(pod_template(render(replicas=2)), pod_template(render(replicas=32)))

    def test_only_a_fixed_number_of_pods_is_in_the_manifest(self) -> None:
        for settings, expected in {"replicas=0": 0, "replicas=5": 5, "replicas=null": "omitted",
                                   "autoscaling.cpu=70": "omitted",
                                   "autoscaling.external=true": "omitted"}.items():
            with self.subTest(settings):
                objects = render("--set", settings)
                self.assertEqual(objects["StatefulSet/shop"]["spec"].get("replicas", "omitted"),
                                 expected)
                self.assertEqual("HorizontalPodAutoscaler/shop" in objects, "cpu" in settings)
                self.assertEqual(checked_cluster_file(objects)["node"][0]["count"]["min"], 2)

    def test_pods_are_spread_over_machines_and_zones(self) -> None:
        pod = pod_template(render())
        constraints = pod["spec"]["topologySpreadConstraints"]
        self.assertEqual([each["topologyKey"] for each in constraints],
                         ["kubernetes.io/hostname", "topology.kubernetes.io/zone"])
        for each in constraints:
            self.assertEqual(each["whenUnsatisfiable"], "ScheduleAnyway")
            self.assertEqual(each["labelSelector"]["matchLabels"], pod["metadata"]["labels"])

    def test_machines_without_a_zone_get_an_anti_affinity_beside_the_given_one(self) -> None:
        pod = pod_template(render(affinity={"nodeAffinity": {"a": ["b"]}}))
        affinity = pod["spec"]["affinity"]
        self.assertEqual(affinity["nodeAffinity"], {"a": ["b"]})
        [rule] = affinity["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
        self.assertEqual(rule["podAffinityTerm"], {
            "topologyKey": "kubernetes.io/hostname",
            "labelSelector": {"matchLabels": pod["metadata"]["labels"]}})
        preferred = "preferredDuringSchedulingIgnoredDuringExecution"
        required = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}
        for own in ([], [{"weight": 1}]):
            given = {"podAntiAffinity": {**required, **({preferred: own} if own else {})}}
            self.assertEqual(pod_template(render(affinity=given))["spec"]["affinity"],
                             {"podAntiAffinity": {**required, preferred: [*own, rule]}})

    def test_the_grace_period_covers_pre_stop_and_the_stop_deadline(self) -> None:
        def grace(objects: Objects) -> object:
            return pod_template(objects)["spec"]["terminationGracePeriodSeconds"]

        self.assertEqual(grace(render()), 40)
        self.assertEqual(grace(render("--set", "config.cluster.stop_deadline_ms=60001")), 76)
        for version, hook in {"1.30.0": {"sleep": {"seconds": 20}},
                              "1.29.0": {"exec": {"command": ["sleep", "20"]}}}.items():
            objects = render("--kube-version", version, preStopSeconds=20,
                             config={"cluster": {"stop_deadline_ms": 3_600_000}})
            self.assertEqual(grace(objects), 3630)
            self.assertEqual(checked_cluster_file(objects)["cluster"]["stop_deadline_ms"], 3_600_000)
            self.assertEqual(pod_template(objects)["spec"]["containers"][0]["lifecycle"],
                             {"preStop": hook})

    def test_one_pod_requires_no_peer(self) -> None:
        self.assertEqual(checked_cluster_file(render(replicas=1))["node"][0]["count"]["min"], 1)

    def test_values_stay_text(self) -> None:
        program = '/a "b", $(POD_NAME)'
        objects = render(program=program, arguments=[*TEXTS, 10_000_000])
        node = checked_cluster_file(objects)["node"][0]
        self.assertEqual((node["program"], node["arguments"]), (program, [*TEXTS, "10000000"]))
        check = pod_template(objects, "Job/shop-check")["spec"]["containers"][0]
        self.assertEqual(check["command"][-1], '/a "b", $$(POD_NAME)')
        self.assertIn("StatefulSet/true", render(release="true"))

    def test_control_characters_that_json_allows_are_escaped(self) -> None:
        if run(HELM, "version", "--short").startswith("v3."):
            self.skipTest("Helm 3 refuses these characters")
        node = checked_cluster_file(render(arguments=["\x7f\x85"]))["node"][0]
        self.assertEqual(node["arguments"], ["\x7f\x85"])

    def test_the_password_is_only_in_secrets(self) -> None:
        password = "sesame" + "".join(TEXTS)
        objects = render(store={"url": URL, "password": password})
        self.assertEqual(base64.b64decode(objects["Secret/shop-store"]["data"]["password"]),
                         password.encode())
        self.assertNotIn("sesame", json.dumps(objects))

    def test_own_secrets_replace_the_generated_ones(self) -> None:
        own = {"existingSecret": "own"}
        objects = render(tls=own, token=own, store={"url": URL, **own})
        self.assertEqual([name for name in objects if name.startswith("Secret")], [])

    def test_config_adds_keys_and_sections(self) -> None:
        sections: dict[str, object] = {
            "actors": {"mailbox_bytes": 1 << 30}, "trace": {"sample": 0.25},
            "app": {"max-batch": 10_000_000, "delays": ["1s"], "on": False, "db": {"host": "a"}},
            "queue": [{"name": name, "url": "amqp://broker"} for name in "ab"]}
        file = checked_cluster_file(render(config=sections | {"node": {"roles": ["courier"]}}))
        self.assertEqual({name: file[name] for name in sections}, sections)
        self.assertEqual(file["node"][0]["roles"], ["courier"])

    def test_accepting_one_image_does_not_accept_the_next(self) -> None:
        for image, is_accepted in (("shop:1", True), ("shop:2", False)):
            objects = render(image=image, acceptUnreadable="shop:1")
            self.assertEqual("Job/shop-check" not in objects, is_accepted)
            self.assertEqual("--accept-unreadable" in json.dumps(objects), is_accepted)

    def test_values_turn_optional_objects_on_and_off(self) -> None:
        prometheus = {"podSelector": {"matchLabels": {"app": "prometheus"}}}
        objects = render(networkPolicy={"enabled": True, "admins": [prometheus]},
                         podMonitor={"enabled": True, "labels": {"release": "1"}},
                         autoscaling={"cpu": 70, "queue": "jobs", "backlog": 5_000_000},
                         check={"enabled": False})
        self.assertEqual(objects.keys() ^ render().keys(), {
            "NetworkPolicy/shop", "PodMonitor/shop", "HorizontalPodAutoscaler/shop",
            "Job/shop-check"})
        peers = {rule["ports"][0]["port"]: rule.get("from")
                 for rule in objects["NetworkPolicy/shop"]["spec"]["ingress"]}
        self.assertEqual(peers[7100], [{"podSelector": objects["StatefulSet/shop"]["spec"]["selector"]}])
        self.assertIn(prometheus, peers[8100])
        self.assertEqual(objects["PodMonitor/shop"]["metadata"]["labels"]["release"], "1")
        cpu, queue = objects["HorizontalPodAutoscaler/shop"]["spec"]["metrics"]
        self.assertEqual(cpu["resource"]["target"]["averageUtilization"], 70)
        self.assertEqual(queue["pods"]["target"]["averageValue"], "5000000")

    def test_mistakes_are_explained(self) -> None:
        for settings, reason in {
            "image=": "image is required",
            "program=shop": "program must be an absolute path",
            "store.url=shop.db": "store.url must begin with",
            "store.url=postgresql://a:b@c/d": "must not contain a password",
            "store.url=postgresql://c/d?password=b": "must not contain a password",
            "store.url=postgresql://a:b/c@d/e": "must not contain a password",
            "store.shards={etcd://a:1}": "only one of store.url and store.shards",
            "store.url=,store.shards={etcd://a:1,a.db}": "store.shards[1] must begin with",
            "store.url=,store.shards={postgres://a:b@c/d}": "store.shards[0] must not contain",
            "store.url=etcd://a:1,store.requireStandby=true": "only for PostgreSQL",
            "config.store.shards={etcd://a:1}": "the chart generates it",
            "config.store.password=b": "would be visible",
            "volumes[0].name=tls": "give yours another name",
            "store.password=a,store.existingSecret=b": "only one of",
            "replicaCount=3": "replicaCount",
            "replicas=many": "integer",
            "replicas=33": "must not exceed nodes.max (32)",
            "replicas=0,autoscaling.cpu=70": "at least 1",
            "replicas=null,autoscaling.cpu=70": "at least 1",
            "autoscaling.external=true,autoscaling.cpu=70": "two autoscalers",
            "resources.requests=null,autoscaling.cpu=70": "resources.requests.cpu",
            "service.targetPort=8100": "the node uses itself",
            "config.node.http_tls=false": "the chart generates it",
            "config.cluster.stop_deadline_ms=60s": "stop_deadline_ms",
            "config.cluster.stop_deadline_ms=60": "stop_deadline_ms",
            "preStopSeconds=0": "preStopSeconds",
            "config.node[0].zone=a": "must be a map",
            "podMonitor.enabled=true,networkPolicy.enabled=true": "networkPolicy.admins",
        }.items():
            with self.subTest(settings):
                require_refusal(lambda: render("--set", settings), reason)
        require_refusal(lambda: render(release="shop.eu"), "becomes a host name")


if __name__ == "__main__":
    if not Path(HELM).exists():
        print("skipped: helm is not installed")
        sys.exit(77)
    unittest.main()
