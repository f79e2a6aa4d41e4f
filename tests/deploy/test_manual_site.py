"""Builds the manual, and reads it through the shipped configurations of Caddy and nginx."""

import http.client
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import NamedTuple

from harness.environment import ROOT
from harness.tools import CURRENT_CADDY, needs
from processes import reserve_port

WEB_UI = "the web UI"


class Response(NamedTuple):
    status: int
    location: str
    text: str


def replaced(text: str, replacements: dict[str, str]) -> str:
    for example, own in replacements.items():
        assert example in text, example
        text = text.replace(example, own)
    return text


def mentions(pattern: str, *paths: str) -> set[str]:
    """Fails if there are none."""
    return set(subprocess.check_output(["git", "grep", "-ohE", pattern, "--", *paths], cwd=ROOT, text=True).split())


class Site:
    """The tests of both servers."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.port = reserve_port()
        subprocess.run([ROOT / "scripts/docs.sh", "--out", cls.folder], check=True)
        (cls.folder / "index.html").write_text(WEB_UI)
        env = os.environ | {"XDG_DATA_HOME": str(cls.folder), "XDG_CONFIG_HOME": str(cls.folder)}
        server = subprocess.Popen(cls.configure(), cwd=cls.folder, env=env, stderr=subprocess.PIPE, text=True)
        cls.addClassCleanup(server.communicate)
        cls.addClassCleanup(server.kill)
        assert any(cls.READY in line for line in server.stderr), "the server has exited"

    def get(self, path: str) -> Response:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        connection.request("GET", path)
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
        connection.close()
        return Response(response.status, response.getheader("Location", ""), text)

    def follow(self, address: str) -> str:
        """Where a browser arrives. Fails unless that page and its anchor exist."""
        path, separator, anchor = address.partition("#")
        response = self.get(path)
        if response.location:
            # The server does not know the public host and port.
            self.assertRegex(response.location, "^/docs/")
            return self.follow(response.location + separator + anchor)
        self.assertEqual(response.status, 200, address)
        self.assertIn(f'id="{anchor}"' if anchor else "<h1", response.text, address)
        return address

    def test_it_starts_at_docs(self):
        self.assertEqual(self.follow("/docs#getting-started"), "/docs/#getting-started")
        self.assertEqual(self.get("/docs/ui/watch.png").status, 200)

    def test_a_missing_page_is_not_the_web_ui(self):
        self.assertEqual(self.get("/docs/nothing.html").status, 404)
        self.assertEqual(self.get("/watch/docs").text, WEB_UI)

    def test_alerts_and_the_web_ui_link_to_current_sections(self):
        for address in mentions(r"/docs/[a-z-]+\.html[#a-z0-9-]*", "deploy/prometheus/rules.yml", "web/src"):
            self.assertEqual(self.follow(address), address)

    def test_the_source_names_current_pages(self):
        for page in mentions(r"docs/[a-z-]+\.md", "*.rs", "*.ts", "*.tsx", "deploy", "scripts", "Makefile"):
            self.assertEqual(self.follow(f"/{page}"), "/" + page.replace(".md", ".html"))


class Caddy(Site):
    READY = "serving initial configuration"

    @classmethod
    def configure(cls) -> list[str]:
        # The services are down.
        services = f"127.0.0.1:{reserve_port()}"
        text = subprocess.check_output([ROOT / "deploy/systemd/caddyfile.sh"], text=True)
        own = {
            "keystone.example.com {": f"http://:{cls.port} {{\n\tbind 127.0.0.1",
            ":8881": f":{reserve_port()}",
            "10.0.0.4:8081": services,
            "10.0.0.5:8082 10.0.0.6:8082": services,
            "/usr/share/keystone/web": str(cls.folder),
        }
        (cls.folder / "Caddyfile").write_text(replaced(text, own))
        return [cls.PROGRAM, "run"]


class CurrentCaddy(Caddy, unittest.TestCase):
    PROGRAM = CURRENT_CADDY


@needs("caddy")
class SystemCaddy(Caddy, unittest.TestCase):
    PROGRAM = "caddy"


@needs("nginx")
class Nginx(Site, unittest.TestCase):
    READY = "getrlimit"

    @classmethod
    def configure(cls) -> list[str]:
        own = {"listen 8080;": f"listen 127.0.0.1:{cls.port};", "listen [::]:8080;": "", "/usr/share/nginx/html": str(cls.folder)}
        site = replaced((ROOT / "web/nginx.conf").read_text(), own)
        paths = " ".join(f"{kind}_temp_path temp;" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
        main = "daemon off; master_process off; pid pid; error_log stderr notice; events {}"
        (cls.folder / "nginx.conf").write_text(f"{main} http {{ access_log off; {paths}\n{site} }}")
        return ["nginx", "-e", "stderr", "-p", str(cls.folder), "-c", "nginx.conf"]
