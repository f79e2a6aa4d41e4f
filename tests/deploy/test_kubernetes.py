"""Installs, upgrades and rolls back the Helm chart against a real kube-apiserver on loopback. There is no kubelet, so no pod runs."""

import contextlib
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

import pytest
import yaml

from harness.environment import ROOT
from harness.manual import blocks, section
from harness.tools import setup
from processes import reserve_port

pytestmark = pytest.mark.release

DEPLOY = ROOT / "deploy"
CHART = DEPLOY / "helm/keystone"
START_TIMEOUT_SECONDS = 120
CUSTOM_RESOURCES = {
    "ScaledObject": "keda.sh/v1alpha1",
    "ServiceMonitor": "monitoring.coreos.com/v1",
    "PrometheusRule": "monitoring.coreos.com/v1",
    "ManagedCertificate": "networking.gke.io/v1",
    "FrontendConfig": "networking.gke.io/v1beta1",
    "BackendConfig": "cloud.google.com/v1",
}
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


def start(cleanup, work, *command):
    with (work / f"{command[0]}.log").open("w") as log:
        process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], cwd=work, stdout=log, stderr=log)
    cleanup.callback(process.wait)
    cleanup.callback(process.kill)
    return process


def custom_resource(kind):
    """Stands in for a definition of the Prometheus operator, KEDA or GKE. It accepts any fields."""
    plural = kind.lower() + "s"
    (group, version) = CUSTOM_RESOURCES[kind].split("/")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": version, "served": True, "storage": True, "schema": schema}]
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"{plural}.{group}"}, "spec": spec}


def start_api_server(cleanup, work):
    token = secrets.token_hex()
    tools = [ROOT / ".keystone/kubernetes/bin", ROOT / ".keystone/venv/bin", os.environ["PATH"]]
    # Nothing of the user's own clusters may be used.
    for name in [name for name in os.environ if name.startswith(("HELM_", "KUBE"))]:
        del os.environ[name]
    os.environ.update(PATH=":".join(map(str, tools)), HOME=str(work), KUBECONFIG=str(work / "kubeconfig"), NO_PROXY="127.0.0.1")
    port = reserve_port()
    etcd = f"http://127.0.0.1:{reserve_port()}"
    peer = f"http://127.0.0.1:{reserve_port()}"
    (work / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    run("openssl", "genrsa", "-out", work / "key.pem")
    servers = [
        start(cleanup, work, "etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}"),
        start(
            cleanup,
            work,
            "kube-apiserver",
            "--authorization-mode=RBAC",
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
    run("kubectl", "apply", "-f", "-", stdin=yaml.safe_dump_all(map(custom_resource, CUSTOM_RESOURCES)))
    run("kubectl", "wait", "--for=condition=established", "crd", "--all")


@pytest.fixture(scope="module", autouse=True)
def api_server(tmp_path_factory):
    setup("kubernetes")
    with mock.patch.dict(os.environ), contextlib.ExitStack() as cleanup:
        start_api_server(cleanup, tmp_path_factory.mktemp("kubernetes"))
        yield


def example(name):
    return yaml.safe_load((CHART / f"examples/{name}.yaml").read_text())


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

    def pod(self, workload):
        return self.get(workload)["spec"]["template"]["spec"]

    def secret_at(self, workload, file):
        """The name of the Secret that provides a file."""
        pod = self.pod(workload)
        [name] = [mount["name"] for mount in pod["containers"][0]["volumeMounts"] if Path(mount["mountPath"]) == Path(file).parent]
        return next(volume["secret"]["secretName"] for volume in pod["volumes"] if volume["name"] == name)

    def allow_host_ports(self):
        run("kubectl", "label", "--overwrite", "namespace", self.namespace, "pod-security.kubernetes.io/warn=privileged")

    def generations(self):
        return {item["metadata"]["name"]: item["metadata"]["generation"] for item in self.get("deployments,statefulsets")["items"]}

    def test_upgrade_restarts_only_what_changed_and_migrates_again(self):
        run("kubectl", "create", "-f", "-", stdin=run(DEPLOY / "k8s/make-secrets.sh", NAMESPACE=self.namespace))
        self.install(REQUIRED)
        settings = self.get("configmap", "keystone")["data"]
        self.assertEqual((settings["EDGE_BASE_URL"], settings["RTMP_BASE_URL"]), ("https://live.example.com", "rtmp://203.0.113.7:1935"))
        self.assertEqual(self.get("configmap", "srs")["data"]["srs.conf"], (DEPLOY / "srs.conf.container").read_text())
        run("kubectl", "-n", self.namespace, "scale", "deployment/edge-gateway", "--replicas=7")
        before = self.generations()
        hooks = self.get("service", "edge-hooks")["spec"]["clusterIP"]

        self.install(REQUIRED)
        self.assertEqual(self.generations(), before)
        self.install(REQUIRED | {"settings": {"DEFAULT_LATENCY": "mobile"}})
        self.assertEqual({name for name, generation in self.generations().items() if generation != before[name]}, {"control-api", "edge-gateway"})
        self.assertEqual([job["metadata"]["name"] for job in self.get("jobs")["items"]], ["keystone-migrate-3"])
        self.assertEqual(self.get("deployment", "edge-gateway")["spec"]["replicas"], 7, "the autoscaler's choice")
        self.assertEqual(self.get("service", "edge-hooks")["spec"]["clusterIP"], hooks)

        run("helm", "-n", self.namespace, "rollback", "keystone", "1")
        self.assertEqual(self.get("configmap", "keystone")["data"], settings)

    def test_pods_outlast_slow_probes_and_the_removal_of_their_endpoints(self):
        self.install(REQUIRED)
        for workload in self.get("deployments,statefulsets")["items"]:
            [container] = workload["spec"]["template"]["spec"]["containers"]
            with self.subTest(container["name"]):
                self.assertGreaterEqual(container["livenessProbe"]["timeoutSeconds"], 5)
                self.assertIn("preStop", container["lifecycle"])
        self.assertEqual(self.pod("deployment/caddy")["containers"][0]["readinessProbe"]["httpGet"]["port"], "health")

    def test_every_option_can_be_added_by_an_upgrade(self):
        self.install(REQUIRED)
        self.install(EVERYTHING)
        settings = self.get("configmap", "keystone")["data"]
        names = ["QUOTA_INGEST_KBPS", "EDGE_HLS_CDN", "OIDC_NAME", "SRT_BASE_URL"]
        self.assertEqual([settings[name] for name in names], ["2000000", "false", 'A "b": #c', "srt://[2001:db8::7]:10080"])
        edge, web = (self.get("deployment", name)["spec"]["template"]["spec"] for name in ["edge-gateway", "web"])
        version = json.loads((ROOT / "web/package.json").read_text())["version"]
        self.assertEqual(edge["containers"][0]["image"], f"example.com:5000/keystone/app:{version}")
        self.assertEqual(web["containers"][0]["image"], EVERYTHING["images"]["web"])
        self.assertEqual((edge["terminationGracePeriodSeconds"], edge["nodeSelector"]), (660, {"pool": "media"}))
        self.assertIn("keystone_edge_utilization_ratio", json.dumps(self.get("hpa", "edge-gateway")["spec"]))
        self.assertEqual(len(self.get("configmap", "keystone-grafana-dashboards")["data"]), len(list(DEPLOY.glob("grafana/*.json"))))

        # The same cross-checks as for the overlays.
        manifest = run("helm", "-n", self.namespace, "get", "manifest", "keystone")
        # Unlike them, the chart fills in the address of the alerts' links.
        self.assertNotIn("$externalLabels", manifest)
        manifest = manifest.replace("https://live.example.com/docs/", "{{ $externalLabels.keystone_url }}/docs/")
        objects = [item for item in yaml.safe_load_all(manifest) if item]
        for item in objects:
            item["metadata"]["namespace"] = "keystone"
        run(sys.executable, DEPLOY / "checks/k8s.py", "/dev/stdin", stdin=yaml.safe_dump_all(objects))

        run("helm", "-n", self.namespace, "uninstall", "keystone")
        self.assertNotIn("deletionTimestamp", self.get("pvc", "recording-spool")["metadata"])

    def test_scaling_ahead_replaces_the_autoscaler_of_the_edges(self) -> None:
        self.install(REQUIRED)
        self.install(REQUIRED | {"edge": {"maxReplicas": 70, "scaleAhead": {"enabled": True, "prometheusUrl": "http://prometheus:9090"}}})
        self.assertNotIn("edge-gateway", [item["metadata"]["name"] for item in self.get("hpa")["items"]])
        self.assertEqual(self.get("configmap", "keystone")["data"]["SCALE_EDGES_MAX"], "70")
        spec = self.get("scaledobject", "edge-gateway")["spec"]
        self.assertEqual(spec["triggers"][0]["metadata"]["query"], f'max(keystone_edges_wanted{{namespace="{self.namespace}",region="default"}})')
        # KEDA copies these parts into an autoscaler, which the API server validates.
        copied = spec["advanced"]["horizontalPodAutoscalerConfig"] | {"scaleTargetRef": spec["scaleTargetRef"], "maxReplicas": spec["maxReplicaCount"]}
        autoscaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "keda"}, "spec": copied}
        run("kubectl", "-n", self.namespace, "apply", "-f", "-", stdin=json.dumps(autoscaler))

    def test_aws_has_two_addresses_and_the_ca_of_the_database(self):
        values = example("aws") | {"podNetworks": ["100.64.0.0/16"]}
        values["control"] |= {"secretSettings": ["mail"], "serviceAccount": {"name": "existing"}}
        self.install(values)
        for protocol in ["udp", "tcp"]:
            service = self.get("service", f"edge-media-{protocol}")
            wanted = values["media"]["annotations"] | values["media"][protocol]["annotations"]
            self.assertLessEqual(wanted.items(), service["metadata"]["annotations"].items())
            self.assertNotIn("loadBalancerIP", service["spec"])
        settings = self.get("configmap", "keystone")["data"]
        self.assertEqual((settings["WEBRTC_PUBLIC_ADDR"], settings["SRT_BASE_URL"]), ("203.0.113.7", "srt://srt.example.com:10080"))
        self.assertEqual((settings["WEBRTC_TCP_PUBLIC_ADDR"], settings["RTMP_BASE_URL"]), ("203.0.113.8", "rtmp://rtmp.example.com:1935"))
        self.assertEqual(settings["CADDY_TRUSTED_PROXIES"], "private_ranges 100.64.0.0/16")
        for name in ["TRUSTED_PROXIES", "NODES_CIDR", "EDGE_HOOKS_FROM", "EDGE_METRICS_FROM"]:
            self.assertLessEqual({"10.0.0.0/8", "100.64.0.0/16"}, set(settings[name].split(",")))

        [ca_file] = re.findall(r"sslrootcert=(/[\w/.-]+)", section("kubernetes.md", "Files and secrets"))
        for workload in ["deployment/control-api", "job/keystone-migrate-1"]:
            self.assertEqual(self.secret_at(workload, ca_file), "store-ca")
            pod = self.pod(workload)
            self.assertEqual((pod["serviceAccountName"], pod["containers"][0]["envFrom"][-1]), ("existing", {"secretRef": {"name": "mail"}}))
        account = self.get("serviceaccount", self.pod("deployment/edge-gateway")["serviceAccountName"])
        self.assertIn("eks.amazonaws.com/role-arn", account["metadata"]["annotations"])

    def test_google_cloud_edge_learns_the_external_address_of_its_node(self):
        self.allow_host_ports()
        self.install(example("google-cloud"))
        self.assertEqual(self.secret_at("deployment/edge-gateway", example("google-cloud")["settings"]["REDIS_CA_FILE"]), "store-ca")
        backend = json.loads(self.get("service", "caddy")["metadata"]["annotations"]["cloud.google.com/backend-config"])
        self.assertIn("timeoutSec", self.get("backendconfig", backend["default"])["spec"])

        # Runs the pod's two commands with its service account. A folder stands in for its volumes.
        pod = self.pod("deployment/edge-gateway")
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (work / "token").write_text(run("kubectl", "-n", self.namespace, "create", "token", pod["serviceAccountName"]))
        shutil.copy(Path.home() / "apiserver.crt", work / "ca.crt")
        port = run("kubectl", "config", "view", "-o", "jsonpath={..server}").rsplit(":", 1)[1]
        script = pod["initContainers"][0]["args"][0] + pod["containers"][0]["command"][-1].replace("edge-gateway", "env")
        script = re.sub("/tmp|/run/api", str(work), script)

        def start_on(name, *external):
            addresses = [{"type": "InternalIP", "address": "10.0.0.5"}] + [{"type": "ExternalIP", "address": address} for address in external]
            node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": {"addresses": addresses}}
            run("kubectl", "create", "-f", "-", stdin=json.dumps(node))
            return attempt("sh", "-ec", script, NODE_NAME=name, KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=port)

        public = start_on("public", "2001:db8::5", "203.0.113.5")
        private = start_on("private")
        self.assertEqual(re.findall("WEBRTC_PUBLIC_ADDR=(.*)", public.stdout), ["203.0.113.5"], public.stderr)
        self.assertEqual((private.returncode, private.stderr), (1, "node private has no external IPv4 address\n"))

    def test_bare_metal_has_host_ports_and_rtmps(self):
        self.allow_host_ports()
        self.install(REQUIRED)
        self.install(example("bare-metal"))
        [edge] = self.pod("deployment/edge-gateway")["containers"]
        self.assertEqual({(port["hostPort"], port["protocol"]) for port in edge["ports"] if "hostPort" in port}, {(8000, "TCP"), (8000, "UDP")})
        variables = {variable["name"]: variable for variable in edge["env"]}
        self.assertEqual(variables["WEBRTC_PUBLIC_ADDR"]["valueFrom"]["fieldRef"]["fieldPath"], "status.hostIP")
        self.assertEqual(self.secret_at("deployment/edge-gateway", variables["RTMP_TLS_KEY"]["value"]), "keystone-tls")
        self.assertIn(1936, [port["port"] for port in self.get("service", "edge-media-tcp")["spec"]["ports"]])
        self.assertIn({"port": "rtmps", "protocol": "TCP"}, self.get("networkpolicy", "edge-gateway")["spec"]["ingress"][0]["ports"])

    def test_edges_serve_https_themselves(self) -> None:
        self.install(REQUIRED | {"media": {"address": "203.0.113.7", "host": "media.example.com", "httpsSecret": "media-tls"}})
        [edge] = self.pod("deployment/edge-gateway")["containers"]
        variables = {variable["name"]: variable.get("value") for variable in edge["env"]}
        for name in ["EDGE_TLS_CERT", "EDGE_TLS_KEY"]:
            self.assertEqual(self.secret_at("deployment/edge-gateway", variables[name]), "media-tls")
        [target] = [port["targetPort"] for port in self.get("service", "edge-media-tcp")["spec"]["ports"] if port["port"] == 443]
        [listening] = [port["containerPort"] for port in edge["ports"] if port["name"] == target]
        self.assertEqual(variables["EDGE_TLS_LISTEN"], f"0.0.0.0:{listening}")
        self.assertIn({"port": target, "protocol": "TCP"}, self.get("networkpolicy", "edge-gateway")["spec"]["ingress"][0]["ports"])
        self.assertEqual(self.get("configmap", "keystone")["data"]["HLS_BASE_URL"], "https://media.example.com")

    def test_every_example_that_records_has_a_persistent_spool(self) -> None:
        for name in ["aws", "bare-metal", "google-cloud"]:
            with self.subTest(name):
                manifest = run("helm", "template", CHART, "-f", "-", stdin=json.dumps(example(name)))
                objects = {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(manifest) if item}
                pod = objects["Deployment", "edge-gateway"]["spec"]["template"]["spec"]
                [edge] = pod["containers"]
                [folder] = [variable["value"] for variable in edge["env"] if variable["name"] == "RECORDINGS_SPOOL"]
                [mount] = [mount["name"] for mount in edge["volumeMounts"] if mount["mountPath"] == folder]
                [claim] = [volume["persistentVolumeClaim"]["claimName"] for volume in pod["volumes"] if volume["name"] == mount]
                self.assertIn(("PersistentVolumeClaim", claim), objects)

    def test_values_that_are_reused_from_0_3_render_the_same(self):
        workload = dict.fromkeys(["secretFiles", "secretSettings", "serviceAccount"])
        media = REQUIRED["media"] | dict.fromkeys(["tcp", "udp", "nodeAddress", "rtmpsSecret", "httpsSecret"])
        reused = REQUIRED | {"media": media, "control": workload, "edge": workload, "podNetworks": None, "extraObjects": None}
        self.assertEqual(*(run("helm", "template", CHART, "-f", "-", stdin=json.dumps(values)) for values in [reused, REQUIRED]))

    def test_bad_values_are_named_and_nothing_is_installed(self):
        for values, named in [
            ({"host": ""}, "set host"),
            ({"host": "https://live.example.com"}, "/host"),
            ({"media": {"address": ""}}, "set media.address"),
            ({"media": {"address": "media.example.com"}}, "/media/address"),
            ({"media": REQUIRED["media"] | {"httpsSecret": "media-tls"}}, "set media.tcp.host"),
            ({"edge": {"replicas": 3}}, "replicas"),
            ({"control": {"resources": {"limit": {}}}}, "limit"),
            ({"podNetworks": ["fd00::/56"]}, "pods need IPv4"),
            ({"podNetworks": ["100.64.0.0"]}, "/podNetworks"),
            ({"media": REQUIRED["media"] | {"nodeAddress": "ExternalIP"}}, "needs edge.serviceAccount"),
            ({"edge": {"serviceAccount": {"annotations": {"a": "b"}}}}, "needs serviceAccount.create"),
            ({"ingres": {}}, "ingres"),
            ({"settings": {"JWT_SECRET": "x"}}, "JWT_SECRET would be stored in a ConfigMap"),
            ({"settings": {"AZURE_STORAGE_ACCOUNT_KEY": "x"}}, "AZURE_STORAGE_ACCOUNT_KEY would be stored in a ConfigMap"),
            ({"settings": {"AWS_SESSION_TOKEN": "x"}}, "AWS_SESSION_TOKEN would be stored in a ConfigMap"),
            ({"settings": {"SMTP_URL": "smtp://user:password@mail"}}, "SMTP_URL would be stored in a ConfigMap"),
            ({"settings": {"RECORDINGS_URL": "s3://bucket"}}, "set edge.spool.storageClassName"),
            ({"edge": {"maxReplicas": 1}}, "edge.minReplicas is greater"),
            ({"settings": {"EDGE_DRAIN_DEADLINE_SECONDS": "1h"}}, "EDGE_DRAIN_DEADLINE_SECONDS"),
        ]:
            with self.subTest(values):
                result = self.deploy(REQUIRED | values)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(named, result.stderr)
        self.assertEqual(self.generations(), {})

    def test_an_unquoted_off_reaches_the_services_as_off(self):
        documented = re.findall(r"^\| `(\w+)` \|.*`off`", (ROOT / "docs/config.md").read_text(), re.MULTILINE)
        self.assertIn("EDGE_SRT_LISTEN", documented)
        self.install(REQUIRED | {"settings": dict.fromkeys([*documented, "EDGE_HLS_CDN"], False)})
        settings = self.get("configmap", "keystone")["data"]
        self.assertEqual({name: settings[name] for name in documented}, dict.fromkeys(documented, "off"))
        self.assertEqual(settings["EDGE_HLS_CDN"], "false")

    def test_a_setting_that_only_resembles_a_secret_is_accepted(self):
        result = self.deploy(REQUIRED | {"settings": {"TOKEN_DAYS": 7}})
        self.assertEqual(result.returncode, 0, result.stderr)


class Hosting(unittest.TestCase):
    def test_hosting_page_installs_the_images_of_the_release(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        page = section("kubernetes.md", "1. Write the values")
        run(ROOT / "scripts/bundle.sh", "example.com/acme", work)
        (work / "values.yaml").write_text(*blocks(page, "yaml"))
        self.addCleanup(run, "helm", "-n", "keystone", "uninstall", "keystone", "--ignore-not-found")
        run("sh", "-ec", "\n".join([f"cd {work}", *blocks(page), "cp ../values.yaml .", *blocks(section("kubernetes.md", "2. Install the chart"))]))
        images = run("kubectl", "-n", "keystone", "get", "deployments", "-o", "jsonpath={..image}").split()
        version = json.loads((ROOT / "web/package.json").read_text())["version"]
        self.assertEqual({image for image in images if "caddy" not in image}, {f"example.com/acme/{name}:{version}" for name in ["app", "web"]})

        read_secret = ["kubectl", "-n", "keystone", "get", "secret", "keystone-control", "-o", "jsonpath={.data.JWT_SECRET}"]
        before = run(*read_secret)
        attempt("sh", "-c", "\n".join([f"cd {work}/keystone", *blocks(section("kubernetes.md", "2. Install the chart"))]))
        self.assertEqual(run(*read_secret), before, "repeating the commands loses the sealed keys")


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
