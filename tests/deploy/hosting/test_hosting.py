"""Runs the commands of the start and hosting pages as written, on empty Debian servers with systemd.

The test is the rest of the internet: the encoder, the viewers and the certificate authority. No link leads out of its namespaces.
SRS is copied from the PATH. Needs root.
"""

import contextlib
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import pytest

from deploy.hosting.machine import BRIDGE, CLIENT_ADDRESS, PRIVATE_ADDRESS, PUBLIC_ADDRESS, Machine, eventually, run
from deploy.hosting.sandbox import IMAGE, WORK_VARIABLE
from harness.cluster import assert_no_panic
from harness.environment import ROOT, SRS
from harness.isolation import PYTHON, as_root
from harness.manual import blocks, fill, read, row, section, span
from harness.tools import build_packages, setup

# Caddy's default certificate authority. Here the name leads to the test's own.
AUTHORITY = "acme-v02.api.letsencrypt.org"
HOSTS = f"127.0.0.1 localhost\n{PUBLIC_ADDRESS} live.example.com keystone.example.com\n{CLIENT_ADDRESS} {AUTHORITY}\n"
AUTHORITY_CADDYFILE = f"""{{
    admin off
    skip_install_trust
}}
{AUTHORITY} {{
    tls internal
    route {{
        rewrite /directory /acme/local/directory
        acme_server
    }}
}}
"""
# Only a test inside its sandbox has this folder.
WORK = Path(os.environ.get(WORK_VARIABLE, "/nonexistent"))
RELEASE = WORK / "packages"
ROOT_CERTIFICATE = WORK / ".local/share/caddy/pki/authorities/local/root.crt"
PLAY_SECONDS = 3


@contextlib.contextmanager
def sandbox():
    sudo = as_root()
    setup("manual")
    with tempfile.TemporaryDirectory() as packages:
        build_packages(Path(packages))
        yield [*sudo, *PYTHON, "-m", "deploy.hosting.sandbox", packages]


pytestmark = [pytest.mark.release, pytest.mark.srs, pytest.mark.isolated(by=sandbox)]


@pytest.fixture(autouse=True)
def internet():
    (WORK / "hosts").write_text(HOSTS)
    (WORK / "Caddyfile").write_text(AUTHORITY_CADDYFILE)
    run("mount", "--bind", WORK / "hosts", "/etc/hosts")
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("mount", "-t", "sysfs", "sysfs", "/sys")
    run("mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup")
    run("ip", "-batch", "-", stdin=f"link set lo up\nlink add {BRIDGE} type bridge\naddr add {CLIENT_ADDRESS}/24 dev {BRIDGE}\nlink set {BRIDGE} up")
    with (WORK / "authority.log").open("w") as log:
        authority = subprocess.Popen(["caddy", "run"], cwd=WORK, stdout=log, stderr=log, env={"PATH": os.environ["PATH"], "HOME": WORK})
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ.update(SSL_CERT_FILE=str(ROOT_CERTIFICATE), CURL_CA_BUNDLE=str(ROOT_CERTIFICATE))
    eventually(lambda: get(f"https://{AUTHORITY}/directory"))
    yield
    authority.kill()
    authority.wait()


def get(url):
    return run("curl", "--silent", "--show-error", "--fail", url)


def decoded(url):
    """The numbers of video and audio frames that ffmpeg decodes from a few seconds of `url`."""
    lines = run("ffmpeg", "-v", "error", "-nostdin", "-i", url, "-t", str(PLAY_SECONDS), "-f", "framecrc", "-").splitlines()
    return [sum(line.startswith(f"{track},") for line in lines) for track in [0, 1]]


class Pages(unittest.TestCase):
    def boot(self):
        machine = self.enterContext(Machine.boot(IMAGE, WORK / f"vm{secrets.token_hex(3)}"))
        shutil.copyfile(ROOT_CERTIFICATE, machine.path("/usr/local/share/ca-certificates/test.crt"))
        machine.shell("update-ca-certificates")
        for package in RELEASE.glob("keystone-live_*"):
            shutil.copy(package, machine.path("/root"))
        self.machine = machine
        return machine

    @contextlib.contextmanager
    def checking_logs(self):
        try:
            yield
        except BaseException:
            print(self.machine.shell("journalctl --lines 80 --unit 'keystone*' --unit srs --unit caddy | cut -c 1-300"), file=sys.stderr)
            raise
        assert_no_panic(self.machine.shell("journalctl --all"), "the journal")

    def install_srs(self):
        shutil.copy(shutil.which(SRS), self.machine.path("/usr/local/bin/srs"))
        self.assertIn(self.machine.shell("srs -v").strip(), section("server.md", "2. Install SRS"))

    def create_stream(self, host):
        created = json.loads(self.machine.shell("keystone streams create Manual --visibility public --json"))
        return {"HOST": host, "STREAM": created["stream"]["id"], "KEY": created["stream_key"]}

    @contextlib.contextmanager
    def publishing(self, command, names):
        encoder = subprocess.Popen(["sh", "-c", "exec " + fill(command, **names)], stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            eventually(lambda: get(fill("https://HOST/live/STREAM.m3u8", **names)))
            yield
            self.assertIsNone(encoder.poll(), "the encoder has stopped")
        finally:
            encoder.terminate()
            encoder.wait()

    def check_playback(self, command, names):
        """Publishes with `command`, and plays every URL of the start page."""
        watch = section("index.md", "Watch")
        with self.publishing(command, names):
            self.assertIn("<script", get(fill(row(watch, "web player")[0], **names)))
            for protocol in ["HLS", "HTTP-FLV", "RTMP", "SRT"]:
                # A public stream needs no token.
                video, audio = decoded(fill(re.sub(r"[?,]token=TOKEN", "", row(watch, protocol)[0]), **names))
                self.assertTrue(video >= 25 * PLAY_SECONDS and audio >= 35 * PLAY_SECONDS, f"{protocol}: {video} video and {audio} audio frames")
            client = [ROOT / ".keystone/venv/bin/python", "-B", ROOT / "tests/clients/python/aiortc_client.py"]
            played = json.loads(run(*client, "play", fill(row(watch, "WHEP")[0], **names), "--seconds", str(PLAY_SECONDS)))
            self.assertTrue(played["frames_video"] > 0 and played["frames_audio"] > 0, played)

    def check_log_lacks(self, secret, node):
        """SRS logs the hook's URL when it refuses a player without a ticket."""
        self.machine.shell(f"! ffprobe -v quiet rtmp://{node}/live/stream")
        eventually(lambda: self.assertRegex(self.machine.shell("journalctl"), r"on_play http://\S+/REDACTED"))
        self.assertNotIn(secret, self.machine.shell("journalctl --all"))

    def test_one_server(self):
        machine = self.boot()
        host = "live.example.com"
        with self.checking_logs():
            [install] = blocks(section("server.md", "1. Install Keystone"))
            machine.shell(install)
            self.install_srs()
            [start] = blocks(section("server.md", "3. Start the service"))
            code = re.search(rf"https://{host}/reset#(\S+)", machine.shell(start, until=r"(?s)(?=.*/reset#\S+\s)(?=.*Keystone is up)"))[1]
            eventually(lambda: get(f"https://{host}/api/v1/site"))
            password = secrets.token_hex()
            run("curl", "--fail", "--json", json.dumps({"code": code, "password": password}), f"https://{host}/api/v1/auth/password:reset")
            [check] = blocks(section("server.md", "4. Play a stream"))
            print(machine.shell(check))
            self.assertEqual(json.loads(get(f"https://{host}/api/v1/auth/register")), {"open": False})
            machine.shell(f"keystone login https://{host}", [("(?i)email", "admin@keystone.local\n"), ("(?i)password", f"{password}\n")])

            names = self.create_stream(host)
            pattern = blocks(section("ffmpeg.md"))[0]
            self.check_playback(pattern, names)
            run("ffmpeg", *"-f lavfi -i testsrc2=size=320x180:rate=30 -f lavfi -i sine -t 120 -preset ultrafast".split(), WORK / "file.mp4")
            for command in blocks(section("index.md", "Publish"))[0].splitlines():
                self.check_playback(command, self.create_stream(host) | {"FILE": WORK / "file.mp4"})

            maintain = section("server.md", "Maintain it")
            machine.shell(*row(maintain, "add a user"))
            self.assertIn(f"https://{host}/reset#pr_", machine.shell(*row(maintain, "reset a forgotten")))
            with self.publishing(pattern, names):
                machine.shell(*blocks(section("server.md", "Back up")))
            later = self.create_stream(host)
            machine.shell(*blocks(section("server.md", "Restore")))
            machine.shell("mv keystone-live_*.deb keystone-live_NEW.deb\n" + blocks(section("upgrade.md", "One server"))[0])
            machine.shell("journalctl -f -n all _SYSTEMD_INVOCATION_ID=$(systemctl show keystone -P InvocationID)", until="Keystone is up")
            self.assertNotIn(later["STREAM"], get(f"https://{host}/api/v1/streams"))
            self.check_playback(pattern, names)
            self.check_log_lacks(json.loads(machine.path("/var/lib/keystone/secrets.json").read_text())["nodes"]["node-0"], "127.0.0.1:19350")

            machine.shell("apt remove keystone-live && test $(systemctl is-active keystone) = inactive && ! systemctl is-enabled keystone")
            self.check_archive()

    def check_archive(self):
        """The installation page, as an ordinary user."""
        install = section("install.md", "Install")
        self.machine.shell("useradd -m ada && cp keystone-live_*.tar.gz ~ada && echo 'ada ALL=NOPASSWD: ALL' >/etc/sudoers.d/ada")
        unpack, folder = row(install, "archive")
        script = "\n".join([*blocks(install), unpack, f"PATH={folder}:$PATH", *blocks(section("install.md", "Run"))])
        shown = self.machine.shell(script, until="Ctrl-C", user="ada")
        self.assertIn("http://127.0.0.1:8880", shown)

    def test_virtual_machines(self):
        machine = self.boot()
        host = "keystone.example.com"
        password = secrets.token_hex()
        page = read("vms.md")
        settings, services, administrator, node = blocks(page)
        with self.checking_logs():
            machine.shell("apt update\n" + span(page, "apt install"))
            machine.shell(settings)
            # The managed stores, and what the page asks its reader to edit.
            machine.shell(f"""apt install postgresql redis-server
                runuser -u postgres -- psql -c "create role keystone login password '{password}'" -c 'create database keystone owner keystone'
                redis-cli config set appendonly yes
                redis-cli config set requirepass {password[::-1]}
                sed -Ei -e 's|postgres://.*|postgres://keystone:{password}@127.0.0.1/keystone?sslmode=disable|; s|rediss://.*|redis://:{password[::-1]}@127.0.0.1|' \\
                    -e 's/^JWT_SECRET=/&{secrets.token_hex()}/; s/10.0.0.4/{PRIVATE_ADDRESS}/; s/ 10.0.0.6:8082//' /etc/keystone/*.env /etc/caddy/Caddyfile""")
            machine.shell(services)
            eventually(lambda: get(f"https://{host}/api/v1/site"))
            machine.shell(administrator, [typed := ("Password: ", f"{password}\n"), ("Email: ", "you@example.com\n"), typed])
            secret = machine.shell(node).split()[-1]
            self.install_srs()
            machine.shell(f"sed -i s/SECRET/{secret}/ /etc/keystone/srs.env\n" + span(page, "systemctl enable"))
            eventually(lambda: self.assertRegex(machine.shell(span(page, "keystone status")), r"srs-0 +up"))
            print(machine.shell(span(section("vms.md", "7. Check it"), "keystone doctor")))
            self.check_playback(blocks(section("ffmpeg.md"))[0], self.create_stream(host))
            self.check_log_lacks(secret, f"{PRIVATE_ADDRESS}:11935")
