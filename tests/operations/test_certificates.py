"""One server's HTTPS, with the operator's certificate and with the local CA."""

import contextlib
import http.client
import shutil
import ssl
import unittest

import pytest

from harness.cluster import request
from harness.manual import blocks, section
from operations.server import Server, listens, namespaces
from processes import run, until

pytestmark = pytest.mark.isolated(by=namespaces)


def issue(folder, name, issuer=None, extension="basicConstraints=critical,CA:TRUE"):
    """Writes NAME.pem and NAME.key."""
    signer = ["-CA", folder / f"{issuer}.pem", "-CAkey", folder / f"{issuer}.key"] if issuer else []
    options = f"-x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -addext {extension}".split()
    run("openssl", "req", *options, *signer, "-out", folder / f"{name}.pem", "-keyout", folder / f"{name}.key")


class Certificates(unittest.TestCase):
    @pytest.mark.srs
    def test_own_certificate(self):
        server = Server(KEYSTONE_DOMAIN="localhost")
        server.create_data_directory()
        issue(server.home, "root")
        issue(server.home, "intermediate", "root")
        issue(server.home, "server", "intermediate", "subjectAltName=DNS:localhost")
        leaf = (server.home / "server.pem").read_text().strip()
        (server.home / "server.pem").write_text(leaf)
        server.shell(*blocks(section("server.md", "Your own certificate")))
        with server.up():
            company = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            company.load_verify_locations(server.home / "root.pem")
            for client, status in [(http.client.HTTPSConnection("localhost", context=company), 200), (http.client.HTTPConnection("localhost"), 308)]:
                until("Caddy listens", lambda client=client: listens(client.port))
                with contextlib.closing(client):
                    client.request("GET", "/api/healthz")
                    self.assertEqual(client.getresponse().status, status)

        (server.home / "bom.pem").write_text(leaf, encoding="utf-8-sig")
        server.shell("cat server.pem intermediate.pem >joined.pem; openssl x509 -in server.pem -outform der >server.der")
        server.shell("openssl pkey -in server.key -aes128 -passout pass:secret >encrypted.key")
        server.shell("openssl req -new -key server.key -subj /CN=localhost -out request.pem")
        server.shell("openssl x509 -req -in request.pem -CA intermediate.pem -CAkey intermediate.key -out version-1.pem")
        for change, message in [
            ({"KEYSTONE_DOMAIN": "other.localhost"}, "subject alternative names"),
            ({"KEYSTONE_DOMAIN": "https://localhost"}, "without https://"),
            ({"KEYSTONE_TLS_CERT": "request.pem"}, "only a signing request"),
            ({"KEYSTONE_TLS_CERT": "version-1.pem"}, "subject alternative name"),
            ({"KEYSTONE_DOMAIN": ""}, "needs a host name"),
            ({"KEYSTONE_TLS_KEY": ""}, "set both"),
            ({"KEYSTONE_TLS_KEY": "server.key"}, "server.key: .*Permission denied"),
            ({"KEYSTONE_TLS_KEY": "tls.crt"}, "unencrypted key"),
            ({"KEYSTONE_TLS_CERT": "root.pem"}, "does not match the first certificate"),
            ({"KEYSTONE_TLS_CERT": "bom.pem"}, "byte order mark"),
            ({"KEYSTONE_TLS_CERT": "joined.pem"}, "needs a line break"),
            ({"KEYSTONE_TLS_CERT": "server.der"}, "convert DER"),
            ({"KEYSTONE_TLS_KEY": "encrypted.key"}, "is encrypted"),
        ]:
            server.configure(**{"KEYSTONE_DOMAIN": "localhost", "KEYSTONE_TLS_CERT": "tls.crt", "KEYSTONE_TLS_KEY": "tls.key"} | change)
            self.assertRegex(server.as_service("up --public --env-file keystone.env", succeeds=False), message)

    def test_local_ca(self):
        server = Server(public=False)
        authority = server.data / "caddy/caddy/pki/authorities/local"
        # An unconstrained CA, like the one that Caddy generates.
        authority.mkdir(parents=True)
        issue(authority, "root")
        (authority / "root.pem").rename(authority / "root.crt")
        run("chown", "-R", "nobody", server.data)
        with server.up("--https") as log:
            self.assertIn("Remove it from your phones", log())
            offered = request("GET", f"{server.origin}/keystone-ca.crt")[1]
            phone = ssl.create_default_context(cadata=offered.decode())
            with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", 8443, context=phone)) as client:
                client.request("GET", "/api/healthz")
                self.assertEqual(client.getresponse().status, 200)

        (server.home / "ca.pem").write_bytes(offered)
        shutil.copy(authority / "root.key", server.home / "ca.key")
        private = ["IP:192.168.1.20", "IP:10.1.2.3", "IP:fd00::1", "DNS:laptop.local"]
        for name in [*private, "DNS:example.com", "DNS:local.example.com", "IP:203.0.113.7", "IP:2001:db8::1"]:
            issue(server.home, "site", "ca", f"subjectAltName={name}")
            verdict = server.shell("openssl verify -purpose sslserver -CAfile ca.pem site.pem", succeeds=name in private)
            self.assertIn("OK" if name in private else "permitted subtree violation", verdict)
        self.assertIn("needs a private address", server.as_service("up --https --host 203.0.113.7", succeeds=False))
