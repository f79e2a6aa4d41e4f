#!/usr/bin/env python3
"""Installs, upgrades and rolls back the Helm chart against a real kube-apiserver on loopback. There is no kubelet, so no pod runs."""

import contextlib
import json
import os
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import yaml
from manual.pages import blocks, section

REPOSITORY = Path(__file__).resolve().parent.parent
DEPLOY = REPOSITORY / "deploy"
CHART = DEPLOY / "helm/keystone"
START_TIMEOUT_SECONDS = 120
REQUIRED = {"host": "live.example.com", "media": {"address": "203.0.113.7"}}
EVERYTHING = {
    "host": "live.example.com",
    "media": {"address": "2001:db8::7", "annotations": {"example.com/address": "media"}, "requestAddress": True},
    "images": {"app": "example.com:5000/keystone/app", "web": "example.com/web@sha256:" + "0" * 64, "pullSecrets": ["registry"]},
    "settings": {"EDGE_DRAIN_DEADLINE_SECONDS": 600, "QUOTA_INGEST_KBPS": 2_000_000, "EDGE_HLS_CDN": False, "OIDC_NAME": 'A "b": #c'},
    "ingress": {"className": "nginx"},
    "topologyKeys": ["kubernetes.io/hostname", "topology.kubernetes.io/zone"],
    "control": {"minReplicas": 1},
    "edge": {
        "scaleOnUtilization": True,
        "spool": {"enabled": True, "storageClassName": "shared"},
        "nodeSelector": {"pool": "media"},
        "tolerations": [{"key": "media", "operator": "Exists"}],
    },
    "monitoring": {"enabled": True, "labels": {"release": "prometheus"}},
}


def attempt(*command, stdin=None, **variables):
    return subprocess.run(command, input=stdin, capture_output=True, text=True, env=os.environ | variables)


def run(*command, **options):
    result = attempt(*command, **options)
    assert result.returncode == 0, f"{command}: {result.stdout}{result.stderr}"
    return result.stdout


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def start(work, *command):
    with (work / f"{command[0]}.log").open("w") as log:
        process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], cwd=work, stdout=log, stderr=log)
    unittest.addModuleCleanup(process.wait)
    unittest.addModuleCleanup(process.kill)
    return process


def operator_resource(kind):
    """Stands in for a definition of the Prometheus operator. It accepts any fields."""
    plural, group = kind.lower() + "s", "monitoring.coreos.com"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"{plural}.{group}"}, "spec": spec}


def setUpModule():
    work, token = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory())), secrets.token_hex()
    tools = [REPOSITORY / ".keystone/kubernetes/bin", REPOSITORY / ".keystone/venv/bin", os.environ["PATH"]]
    # Nothing of the user's own clusters may be used.
    for name in [name for name in os.environ if name.startswith(("HELM_", "KUBE"))]:
        del os.environ[name]
    os.environ.update(PATH=":".join(map(str, tools)), HOME=str(work), KUBECONFIG=str(work / "kubeconfig"), NO_PROXY="127.0.0.1")
    client_port, peer_port, port = free_ports(3)
    etcd, peer = f"http://127.0.0.1:{client_port}", f"http://127.0.0.1:{peer_port}"
    (work / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    run("openssl", "genrsa", "-out", work / "key.pem")
    servers = [
        start(work, "etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}"),
        start(
            work,
            "kube-apiserver",
            *f"--etcd-servers={etcd} --bind-address=127.0.0.1 --secure-port={port} --cert-dir=. --token-auth-file=tokens".split(),
            *"--advertise-address=127.0.0.1 --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16".split(),
            *"--service-account-issuer=test --service-account-key-file=key.pem --service-account-signing-key-file=key.pem".split(),
        ),
    ]
    cluster = {"server": f"https://127.0.0.1:{port}", "certificate-authority": "apiserver.crt"}
    kubeconfig = {
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    (work / "kubeconfig").write_text(json.dumps(kubeconfig))
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while attempt("kubectl", "get", "--raw", "/readyz").returncode != 0:
        is_running = all(server.poll() is None for server in servers)
        assert is_running and time.monotonic() < deadline, "".join(log.read_text()[-2000:] for log in work.glob("*.log"))
        time.sleep(0.2)
    run("kubectl", "apply", "-f", "-", stdin=yaml.safe_dump_all(map(operator_resource, ["ServiceMonitor", "PrometheusRule"])))
    run("kubectl", "wait", "--for=condition=established", "crd", "--all")


class Chart(unittest.TestCase):
    def setUp(self):
        self.namespace = f"test-{secrets.token_hex(4)}"
        run("kubectl", "create", "namespace", self.namespace)
        # The API server then warns about every workload whose pods would be refused.
        run("kubectl", "label", "namespace", self.namespace, "pod-security.kubernetes.io/warn=restricted")

    def deploy(self, values):
        return attempt("helm", "-n", self.namespace, "upgrade", "--install", "keystone", CHART, "-f", "-", stdin=json.dumps(values))

    def install(self, values):
        result = self.deploy(values)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertNotIn("PodSecurity", result.stderr)

    def get(self, *what):
        return json.loads(run("kubectl", "-n", self.namespace, "get", *what, "-o", "json"))

    def generations(self):
        return {item["metadata"]["name"]: item["metadata"]["generation"] for item in self.get("deployments,statefulsets")["items"]}

    def test_upgrade_restarts_only_what_changed_and_migrates_again(self):
        run("kubectl", "apply", "-f", "-", stdin=run(DEPLOY / "k8s/make-secrets.sh", NAMESPACE=self.namespace))
        self.install(REQUIRED)
        settings = self.get("configmap", "keystone")["data"]
        self.assertEqual((settings["EDGE_BASE_URL"], settings["RTMP_BASE_URL"]), ("https://live.example.com", "rtmp://203.0.113.7:1935"))
        self.assertEqual(self.get("configmap", "srs")["data"]["srs.conf"], (DEPLOY / "srs.conf.container").read_text())
        run("kubectl", "-n", self.namespace, "scale", "deployment/edge-gateway", "--replicas=7")
        before, hooks = self.generations(), self.get("service", "edge-hooks")["spec"]["clusterIP"]

        self.install(REQUIRED)
        self.assertEqual(self.generations(), before)
        self.install(REQUIRED | {"settings": {"DEFAULT_LATENCY": "mobile"}})
        self.assertEqual({name for name, generation in self.generations().items() if generation != before[name]}, {"control-api", "edge-gateway"})
        self.assertEqual([job["metadata"]["name"] for job in self.get("jobs")["items"]], ["keystone-migrate-3"])
        self.assertEqual(self.get("deployment", "edge-gateway")["spec"]["replicas"], 7, "the autoscaler's choice")
        self.assertEqual(self.get("service", "edge-hooks")["spec"]["clusterIP"], hooks)

        run("helm", "-n", self.namespace, "rollback", "keystone", "1")
        self.assertEqual(self.get("configmap", "keystone")["data"], settings)

    def test_every_option_can_be_added_by_an_upgrade(self):
        self.install(REQUIRED)
        self.install(EVERYTHING)
        settings = self.get("configmap", "keystone")["data"]
        names = ["QUOTA_INGEST_KBPS", "EDGE_HLS_CDN", "OIDC_NAME", "SRT_BASE_URL"]
        self.assertEqual([settings[name] for name in names], ["2000000", "false", 'A "b": #c', "srt://[2001:db8::7]:10080"])
        edge, web = (self.get("deployment", name)["spec"]["template"]["spec"] for name in ["edge-gateway", "web"])
        version = json.loads((REPOSITORY / "web/package.json").read_text())["version"]
        self.assertEqual(edge["containers"][0]["image"], f"example.com:5000/keystone/app:{version}")
        self.assertEqual(web["containers"][0]["image"], EVERYTHING["images"]["web"])
        self.assertEqual((edge["terminationGracePeriodSeconds"], edge["nodeSelector"]), (660, {"pool": "media"}))
        self.assertIn("keystone_edge_utilization_ratio", json.dumps(self.get("hpa", "edge-gateway")["spec"]))
        self.assertEqual(len(self.get("configmap", "keystone-grafana-dashboards")["data"]), len(list(DEPLOY.glob("grafana/*.json"))))

        # The same cross-checks as for the overlays.
        objects = [item for item in yaml.safe_load_all(run("helm", "-n", self.namespace, "get", "manifest", "keystone")) if item]
        for item in objects:
            item["metadata"]["namespace"] = "keystone"
        run(sys.executable, DEPLOY / "checks/k8s.py", "/dev/stdin", stdin=yaml.safe_dump_all(objects))

        run("helm", "-n", self.namespace, "uninstall", "keystone")
        self.assertNotIn("deletionTimestamp", self.get("pvc", "recording-spool")["metadata"])

    def test_bad_values_are_named_and_nothing_is_installed(self):
        for values, named in [
            ({"host": ""}, "set host"),
            ({"host": "https://live.example.com"}, "/host"),
            ({"media": {"address": ""}}, "set media.address"),
            ({"media": {"address": "media.example.com"}}, "/media/address"),
            ({"edge": {"replicas": 3}}, "replicas"),
            ({"control": {"resources": {"limit": {}}}}, "limit"),
            ({"ingres": {}}, "ingres"),
            ({"settings": {"JWT_SECRET": "x"}}, "JWT_SECRET"),
            ({"settings": {"EDGE_DRAIN_DEADLINE_SECONDS": "1h"}}, "EDGE_DRAIN_DEADLINE_SECONDS"),
        ]:
            with self.subTest(values):
                result = self.deploy(REQUIRED | values)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(named, result.stderr)
        self.assertEqual(self.generations(), {})


class Hosting(unittest.TestCase):
    def test_hosting_page_installs_the_images_of_the_release(self):
        work, page = Path(self.enterContext(tempfile.TemporaryDirectory())), section("hosting.md", "Option C: Kubernetes")
        run(DEPLOY / "bundle.sh", "example.com/acme", work)
        (work / "values.yaml").write_text(*blocks(page, "yaml"))
        self.addCleanup(run, "helm", "-n", "keystone", "uninstall", "keystone", "--ignore-not-found")
        run("sh", "-ec", "\n".join([f"cd {work}", blocks(section("hosting.md", "Images"))[0], "cp ../values.yaml .", *blocks(page)]))
        images = run("kubectl", "-n", "keystone", "get", "deployments", "-o", "jsonpath={..image}").split()
        version = json.loads((REPOSITORY / "web/package.json").read_text())["version"]
        self.assertEqual({image for image in images if "caddy" not in image}, {f"example.com/acme/{name}:{version}" for name in ["app", "web"]})


class Kustomize(unittest.TestCase):
    def test_base_is_generated_from_the_chart(self):
        with tempfile.TemporaryDirectory() as work:
            copy = shutil.copytree(DEPLOY / "k8s", Path(work) / "k8s")
            run(DEPLOY / "helm/generate.sh", copy)
            self.assertEqual(attempt("diff", "-ru", DEPLOY / "k8s", copy).stdout, "", "run deploy/helm/generate.sh")

    def test_api_server_accepts_every_overlay(self):
        run("kubectl", "apply", "-f", DEPLOY / "k8s/base/namespace.yaml")
        for overlay in sorted(DEPLOY.glob("k8s/overlays/*")):
            with self.subTest(overlay.name):
                run("kubectl", "apply", "--dry-run=server", "-k", overlay)


if __name__ == "__main__":
    unittest.main()
