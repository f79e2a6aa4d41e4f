"""Runs the proxy of `keystone up` and of a VM in front of two mock services."""

import http.client
import http.server
import os
import pathlib
import subprocess
import tempfile
import threading
import unittest

from harness.environment import ROOT
from harness.tools import CURRENT_CADDY, needs
from processes import reserve_port

BODY = '{"action":"on_publish","param":"?name={env.PATH}"}'


class Server(http.server.ThreadingHTTPServer):
    # Each route has its own health check, and they all connect at once.
    request_queue_size = 64


class Service(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Port", str(self.server.server_port))
        self.end_headers()
        if body:
            self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Retries:
    """The tests of both versions of Caddy."""

    def setUp(self):
        services = [Server(("127.0.0.1", 0), Service) for _ in range(2)]
        self.services = {service.server_port: service for service in services}
        for service in services:
            threading.Thread(target=self.enterContext(service).serve_forever, args=[0.01], daemon=True).start()
            self.addCleanup(service.shutdown)
        self.site = reserve_port()
        self.hooks = reserve_port()
        text = subprocess.check_output([ROOT / "deploy/systemd/caddyfile.sh"], text=True)
        upstreams = " ".join(f"127.0.0.1:{port}" for port in self.services)
        for example, own in {
            "keystone.example.com {": f"http://:{self.site} {{\n\tbind 127.0.0.1",
            ":8881": f":{self.hooks}",
            "10.0.0.4:8081": upstreams,
            "10.0.0.5:8082 10.0.0.6:8082": upstreams,
        }.items():
            self.assertIn(example, text)
            text = text.replace(example, own)
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(folder, "Caddyfile").write_text(text)
        env = os.environ | {"XDG_DATA_HOME": folder, "XDG_CONFIG_HOME": folder}
        caddy = subprocess.Popen([self.PROGRAM, "run"], cwd=folder, env=env, stderr=subprocess.PIPE, text=True)
        self.addCleanup(caddy.communicate)
        self.addCleanup(caddy.kill)
        self.assertTrue(any("serving initial configuration" in line for line in caddy.stderr), "Caddy has exited")

    def post(self, port, path, body=BODY):
        """Returns the port of the service that got it."""
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        self.addCleanup(connection.close)
        connection.request("POST", path, body)
        response = connection.getresponse()
        self.assertEqual((response.status, response.read().decode()), (200, body))
        return int(response.headers["Port"])

    def assert_fails_over(self, port, path):
        """The requests come before the next health check. With round robin, the second meets the failed service."""
        failed = self.services.pop(self.post(port, path))
        failed.shutdown()
        failed.server_close()
        for _ in range(2):
            self.assertIn(self.post(port, path), self.services)

    def test_a_hook_fails_over(self):
        self.assert_fails_over(self.hooks, "/v1/hooks/srs/node/secret")

    def test_an_offer_fails_over(self):
        self.assert_fails_over(self.site, "/rtc/v1/whep/stream")

    def test_an_api_request_fails_over(self):
        self.assert_fails_over(self.site, "/api/v1/streams")

    def test_bodies_on_both_sides_of_the_limit_arrive_whole(self):
        for size in 0, 19_999, 20_000, 2_000_000:
            self.post(self.site, "/api/v1/streams", "x" * size)


class CurrentCaddy(Retries, unittest.TestCase):
    PROGRAM = CURRENT_CADDY


@needs("caddy")
class SystemCaddy(Retries, unittest.TestCase):
    PROGRAM = "caddy"
