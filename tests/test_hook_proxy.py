"""Runs the hook proxy of `keystone up` and of a VM in front of two mock edges. CADDY names the program."""

import http.client
import http.server
import os
import pathlib
import socket
import subprocess
import tempfile
import threading
import unittest

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent
HOOK = '{"action":"on_publish","param":"?name={env.PATH}"}'


class Edge(http.server.BaseHTTPRequestHandler):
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


class HookProxy(unittest.TestCase):
    def setUp(self):
        edges = [http.server.ThreadingHTTPServer(("127.0.0.1", 0), Edge) for _ in range(2)]
        self.edges = {edge.server_port: edge for edge in edges}
        for edge in edges:
            threading.Thread(target=self.enterContext(edge).serve_forever, args=[0.01], daemon=True).start()
            self.addCleanup(edge.shutdown)
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        text = subprocess.check_output([REPOSITORY / "deploy/systemd/caddyfile.sh", "hooks"], text=True)
        examples = "10.0.0.5:8082 10.0.0.6:8082"
        self.assertIn(examples, text)
        text = text.replace(":8881", f":{self.port}").replace(examples, " ".join(f"127.0.0.1:{port}" for port in self.edges))
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(folder, "Caddyfile").write_text(text)
        env = os.environ | {"XDG_DATA_HOME": folder, "XDG_CONFIG_HOME": folder}
        caddy = subprocess.Popen([env.get("CADDY", "caddy"), "run"], cwd=folder, env=env, stderr=subprocess.PIPE, text=True)
        self.addCleanup(caddy.communicate)
        self.addCleanup(caddy.kill)
        self.assertTrue(any("serving initial configuration" in line for line in caddy.stderr), "Caddy has exited")

    def send_hook(self):
        """Returns the port of the edge that got it."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        self.addCleanup(connection.close)
        connection.request("POST", "/v1/hooks/srs/node/secret", HOOK)
        response = connection.getresponse()
        self.assertEqual((response.status, response.read().decode()), (200, HOOK))
        return int(response.headers["Port"])

    def test_a_hook_reaches_the_other_edge_before_the_health_check_has_noticed(self):
        failed = self.edges.pop(self.send_hook())
        failed.shutdown()
        failed.server_close()
        self.assertIn(self.send_hook(), self.edges)


if __name__ == "__main__":
    unittest.main()
