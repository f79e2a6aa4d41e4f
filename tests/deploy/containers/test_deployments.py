"""Installs Keystone with the commands of docs/container.md and kubernetes.md, and uses it.

With a Docker engine, the tests of docs/container.md need the free ports 80, 443, 1935, 8000, 8083 and 10080. Without one they use an
emulated guest, as that of Kubernetes always does. The guest needs optimised programs, the built web UI, SRS, and root or sudo.
"""

import contextlib
import json
import os
import re
import secrets
import shutil
import subprocess
import time
import unittest
from pathlib import Path

import pytest

from harness.environment import ROOT, has_srs, programs_folder
from harness.isolation import PYTHON, as_root
from harness.manual import blocks, row, section
from harness.tools import setup

from . import cluster
from .clients import CURL, Stream, User, decode, viewer
from .commands import IS_GUEST, background, copy_checkout, eventually, log_file, shell

# Not `keystone`, which may be the developer's own installation.
NAME = "keystone-test"
PASSWORD = secrets.token_hex()
COMPOSE = "docker compose -f deploy/docker-compose.option-a.yml"
# The chart is upgraded once to each of these image tags.
UPGRADE_TAGS = ["first", "second", "third"]


@contextlib.contextmanager
def guest():
    if not has_srs():
        pytest.skip("the guest needs SRS")
    sudo = as_root()
    setup("guest")
    yield [*sudo, *PYTHON, "-m", "deploy.containers.guest", programs_folder(), ROOT / "web/dist"]


def docker_or_guest():
    has_docker = shutil.which("docker") and subprocess.run(["docker", "info"], capture_output=True, check=False).returncode == 0
    return contextlib.nullcontext([]) if has_docker else guest()


pytestmark = [pytest.mark.release, pytest.mark.isolated(by=docker_or_guest)]


@pytest.fixture(autouse=True)
def checkout(monkeypatch, tmp_path):
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", NAME)
    # The guest's command already starts in a copy.
    if not IS_GUEST:
        copy_checkout(tmp_path)
        monkeypatch.chdir(tmp_path)


def report(text):
    print(time.strftime("%T"), text, flush=True)


def commands(page, heading):
    return blocks(section(page, heading))[0]


def check_protocols(user, *protocols):
    for protocol in protocols:
        stream = Stream(user)
        with stream.published(protocol):
            stream.check_playback()
        stream.end()
        report(f"published by {protocol.upper()}, decoded from HLS and WHEP")


def wait_for_nodes(user, count):
    def are_up():
        nodes = user.api("/nodes")["items"]
        assert [node["state"] for node in nodes] == ["up"] * count, nodes

    user.sign_in()
    eventually(are_up)


class Deployments(unittest.TestCase):
    def assert_nothing_left(self):
        self.assertEqual(shell(f"for list in 'ps -a' 'volume ls' 'network ls'; do docker $list -q --filter name={NAME}; done"), "")

    def test_compose(self):
        settings = Path("deploy/.env.example").read_text()
        for name in row(section("container.md", "1. Configure"), "`POSTGRES_PASSWORD`")[:-1]:
            settings = settings.replace(f"\n{name}=\n", f"\n{name}={secrets.token_hex()}\n")
        Path("deploy/.env").write_text(settings)
        report(f"Compose: the project is named {NAME}, and deploy/.env has only the four secrets filled in")
        if shell("docker images -q --filter reference=keystone-app:latest --filter reference=keystone-web:latest"):
            # The manual's commands would use the images of an earlier build.
            shell(f"{COMPOSE} build")
        self.addCleanup(self.assert_nothing_left)
        self.addCleanup(shell, f"{COMPOSE} down --volumes")
        self.addCleanup(shell, f"{COMPOSE} logs >>'{log_file('compose')}'")
        start = commands("container.md", "2. Start")
        shell(start)
        shell(commands("container.md", "3. Create an administrator"), f"{PASSWORD}\n")
        user = User("http://localhost", "you@example.com", PASSWORD)

        def wait_until_healthy():
            eventually(lambda: self.assertEqual(shell(f"{COMPOSE} ps --all --format '{{{{.Health}}}}'").splitlines(), ["healthy"] * 7))
            wait_for_nodes(user, 1)

        wait_until_healthy()
        user.check_web_ui()
        report("every container is healthy")
        recorded = Stream(user, record=True)
        with recorded.published("rtmp"):
            recorded.check_playback()
            recorded.check_thumbnail()
            decode(f"http://localhost:8083/live/{recorded.id}.m3u8", "-t 7")
        recorded.end()
        checksum = recorded.download_recording()
        report("published by RTMP, decoded from HLS, WHEP, port 8083, the thumbnail and the recording")
        report(shell(commands("container.md", "4. Check it").replace("YOUR PASSWORD", PASSWORD)))

        shell(f"{COMPOSE} logs >'{log_file('compose')}'; {COMPOSE} down")
        shell(start)
        wait_until_healthy()
        self.assertEqual(recorded.download_recording(), checksum)
        report("new containers serve the same recording")
        check_protocols(user, "srt", "whip")

    def test_image_with_everything(self):
        def renamed(command):
            return re.sub(r"(--name|-v|logs|stop|exec) keystone\b", rf"\1 {NAME}", command)

        def wait_until_up(times):
            eventually(lambda: self.assertEqual(shell(f"docker logs {NAME}").count("Keystone is up"), times))
            eventually(lambda: self.assertEqual(shell(f"docker inspect --format '{{{{.State.Health.Status}}}}' {NAME}"), "healthy\n"))

        report(f"One container: it and its volume are named {NAME}")
        shell(commands("hosting.md", "Images"))
        start, show_link = renamed(commands("container.md", "Start it")).replace("\\\n", "").splitlines()
        remove = f"docker rm --force {NAME}; docker volume rm {NAME}"
        self.addCleanup(self.assert_nothing_left)
        self.addCleanup(shell, remove)
        self.addCleanup(shell, f"docker logs {NAME} &>'{log_file('container')}'")
        shell(start)
        wait_until_up(1)
        user = User("http://localhost", "admin@keystone.local", PASSWORD)
        user.api("/auth/password:reset", {"code": re.search(r"/reset#(\S+)", shell(show_link))[1], "password": PASSWORD})
        user.check_web_ui()
        recorded = Stream(user, record=True)
        with recorded.published("rtmp"):
            recorded.check_playback()
        recorded.end()
        checksum = recorded.download_recording()
        report("published by RTMP, decoded from HLS, WHEP and the recording")
        maintenance = renamed(section("container.md", "Maintain it"))
        report(shell(row(maintenance, "check")[0]))

        shell("\n".join(row(maintenance, "back up")))
        self.assertEqual(shell(f"docker inspect --format '{{{{.State.ExitCode}}}}' {NAME}"), "0\n")
        shell(f"docker start {NAME}")
        wait_until_up(2)
        self.assertEqual(recorded.download_recording(), checksum)
        shell("\n".join([remove, *row(maintenance, "restore"), start]))
        wait_until_up(1)
        self.assertEqual(recorded.download_recording(), checksum)
        report("it serves the same recording after a restart, and after a restore into a new volume")

    @pytest.mark.isolated(by=guest)
    def test_kubernetes(self):
        report(cluster.DESCRIPTION)
        version = re.search(r'appVersion: "?([^"\n]+)', Path("deploy/helm/keystone/Chart.yaml").read_text())[1]
        shell(f"docker build -f Dockerfile.app -t keystone-app:{version} . && docker build -t keystone-web:{version} web")
        for tag in UPGRADE_TAGS:
            shell(f"for image in keystone-app keystone-web; do docker tag $image:{version} $image:{tag}; done")
        self.enterContext(cluster.running("keystone-app", "keystone-web"))
        self.addCleanup(shell, f"kubectl cluster-info dump --namespaces keystone >'{log_file('kubernetes')}'")
        user = self.install_chart()
        for tag in UPGRADE_TAGS:
            with contextlib.ExitStack() as viewers:
                self.upgrade_chart(Stream(user), tag, viewers)
        check_protocols(user, "srt", "whip")

    def install_chart(self):
        [values] = blocks(section("kubernetes.md", "1. Write the values"), "yaml")
        added = "  REDIS_ADDR: redis:6379\n" + "".join(f"{name}: {{resources: {{requests: {{cpu: 100m}}}}}}\n" for name in ["control", "edge", "srs"])
        report(f"added to the manual's values:\n{added}")
        Path("values.yaml").write_text(values + added)
        *prepare, install = re.sub(r"\w+=\S+… ", "", commands("kubernetes.md", "2. Install the chart")).splitlines()
        shell("\n".join(prepare))
        shell("""kubectl label namespace keystone pod-security.kubernetes.io/enforce=restricted
            kubectl -n keystone apply -f deploy/k8s/components/in-cluster-stores/stores.yaml
            kubectl -n keystone rollout status --timeout 10m statefulset/postgres statefulset/redis""")
        notes = shell(install)
        cluster.assign_load_balancers()
        shell("cd\n" + commands("kubernetes.md", "3. Sign in"))
        shell("\n".join(re.findall(r"^  \S.*", notes, re.MULTILINE)), f"{PASSWORD}\n")
        self.wait_for_rollout()
        os.environ["SSL_CERT_FILE"] = str(Path.home() / "tls.crt")
        user = User(f"https://{cluster.HOST}", "you@example.com", PASSWORD)
        wait_for_nodes(user, 3)
        user.check_web_ui()
        report(f"the chart is installed:\n{shell('kubectl -n keystone get pods')}")
        return user

    def wait_for_rollout(self):
        shell("for name in $(kubectl -n keystone get deployments -o name); do kubectl -n keystone rollout status --timeout 15m $name; done")
        pods = json.loads(shell("kubectl -n keystone get pods -o json"))["items"]
        restarted = [pod["metadata"]["name"] for pod in pods if any(status["restartCount"] for status in pod["status"].get("containerStatuses", []))]
        self.assertEqual(restarted, [])

    def upgrade_chart(self, stream, tag, viewers):
        upgrade, _ = row(section("upgrade.md", "Kubernetes"), "Helm")
        old = shell("kubectl -n keystone get pods -l 'app.kubernetes.io/name in (edge-gateway, control-api, web)' -o name").split()
        srt = f"srt://{cluster.MEDIA_ADDRESS}:10080?streamid=%23!::r=live/{stream.id},m=request"
        urls = " ".join(f"-o body {stream.user.origin}{path}" for path in ["/", "/api/v1/site", f"/live/{stream.id}.m3u8"])
        # The content type tells a service's refusal from a proxy's, and the date finds it in the pods' logs. A refused playlist adds its problem.
        visitors = f"{CURL} --rate 2/s -w '%{{http_code}} %{{url}} %{{content_type}} %header{{date}}\\n' {urls} || grep code body"
        with stream.published("rtmp"):
            stream.check_playback()
            check_hls = viewers.enter_context(viewer("hls-viewer", stream.playback["hls"]))
            with viewer("srt-viewer", srt) as check_srt, background("visitors", f'sh -c "for i in \\$(seq 3600); do {visitors}; sleep 0.3; done"'):
                report(f"upgrading to the same images under the tag {tag}")
                shell(f"{upgrade} --set images.app=keystone-app:{tag},images.web=keystone-web:{tag}")
                self.wait_for_rollout()
                check_srt()
                check_hls()
            responses = log_file("visitors").read_text().splitlines()
            self.assertEqual({line[:3] for line in responses}, {"200"}, [line for line in responses if not line.startswith("200")])
            report(f"the RTMP publisher and the HLS and SRT viewers stayed connected, and all {len(responses)} other requests succeeded")
        # The old edges exit when their last clients have left.
        with stream.published("rtmp"):
            shell(f"kubectl -n keystone wait --for delete --timeout 10m {' '.join(old)}")
            check_hls()
            stream.check_playback()
        stream.user.sign_in()
        stream.end()
        report("the publisher has reconnected, the old pods are gone, and the same HLS viewer still decodes")
