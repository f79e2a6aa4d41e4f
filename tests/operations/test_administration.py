"""One server's accounts and database, and the CLI's output for scripts."""

import json
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import pytest

from harness.cluster import PASSWORD, Cluster, request, webhook_receiver
from harness.environment import ROOT
from harness.manual import row, section
from operations.server import ADMIN, WORK, Server, namespaces
from processes import WAIT_TIMEOUT, run

pytestmark = pytest.mark.isolated(by=namespaces)


class Administration(unittest.TestCase):
    def test_administration_needs_no_password(self):
        server = Server(public=False)
        with server.up():
            server.change_password()
        earlier = json.loads((server.data / "admin.json").read_text()).get("token")
        with server.up():
            self.assertEqual(request("GET", f"{server.origin}/api/v1/nodes", headers={"Authorization": f"Bearer {earlier}"})[0], 401)
            for number in range(30):
                server.text("streams", "create", f"Camera {number}")
            printed = server.shell(*row(section("server.md", "Maintain it"), "reset a forgotten"))
            code = re.search(rf"{server.origin}/reset#(\S+)", printed)[1]
            server.api("POST", "/auth/password:reset", body={"code": code, "password": PASSWORD[::-1]})
            first = server.api("GET", "/auth/me", server.sign_in(PASSWORD[::-1]))["id"]

            code = server.json("users", "add", "ada@example.org", "--role", "admin")["code"]
            server.api("POST", "/auth/password:reset", body={"code": code, "password": PASSWORD})
            server.api("PATCH", f"/users/{first}", server.login("ada"), {"disabled": True})
            server.text("users", "enable", ADMIN)
            server.sign_in(PASSWORD[::-1])

    @pytest.mark.srs
    def test_registration(self):
        def register(server):
            body = json.dumps({"email": "stranger@example.org", "password": PASSWORD}).encode()
            return request("POST", f"{server.origin}/api/v1/auth/register", body, {"Content-Type": "application/json"})[0]

        new = Server()
        upgraded = Server()
        with new.up():
            self.assertEqual(register(new), 403)
        new.configure(REGISTRATION="open")
        with new.up() as log:
            self.assertEqual(register(new), 201)
            self.assertNotIn("/reset#", log())
        upgraded.create_data_directory()
        for name in ["secrets.json", "version"]:
            run("install", "-o", "nobody", ROOT / "tests/compat/releases/0.2.0/data" / name, upgraded.data)
        with upgraded.up() as log:
            self.assertEqual(register(upgraded), 403)
            # The first start's link works once, and the log has no password.
            self.assertNotIn(json.loads((upgraded.data / "admin.json").read_text())["password"], log())
            reset = {"code": re.search(r"administrator .*/reset#(\S+)", log())[1], "password": PASSWORD}
            upgraded.api("POST", "/auth/password:reset", body=reset)
            upgraded.sign_in(PASSWORD)
            self.assertEqual(upgraded.try_api("POST", "/auth/password:reset", body=reset)[0], 403)

    def test_database_under_root(self):
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/var/lib")
        self.addCleanup(run, "umount", "/var/lib")
        cluster = Cluster(WORK / "bin", Path(tempfile.mkdtemp(dir=WORK)))
        cluster.home.chmod(0o700)
        link = cluster.data / "stores"
        with cluster.up():
            cluster.cli("streams", "create", "Kept", "--data", cluster.data)
        stores = link.resolve()
        self.assertEqual(stores.parent, Path("/var/lib"))

        # Where version 0.5 has it, on another file system.
        temporary = Path("/var/tmp", stores.name)
        self.addCleanup(shutil.rmtree, temporary, ignore_errors=True)
        run("mv", stores, temporary)
        run("ln", "-sfn", temporary, link)
        # The database stays in use although its user could now reach the data directory.
        cluster.home.chmod(0o755)
        with cluster.up():
            self.assertIn("Kept", cluster.cli("streams", "list", "--data", cluster.data))
        self.assertEqual((link.resolve(), temporary.exists()), (stores, False))

        shutil.rmtree(stores / "pg")
        command = ["keystone", "up", "--data", str(cluster.data)]
        refused = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_TIMEOUT)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "database is missing.*keystone restore.*delete .*admin.json")
        self.assertFalse((stores / "pg").exists())

    def test_output_for_scripts(self):
        columns = {}
        for line in Path(__file__).with_name("columns.txt").read_text().splitlines()[1:]:
            table, names = line.split(" | ")
            columns[table] = names.split(", ")
        server = Server(public=False)
        with server.up("--json") as log, server.live() as stream:
            self.assertEqual(json.loads(re.search(r"(?m)^\{.*", log())[0])["web"], server.origin)
            server.text("webhooks", "create", webhook_receiver()[0])
            commands = {f"{table} list": [table] for table in ["nodes", "edges", "users", "streams", "webhooks"]} | {
                "status": ["nodes", "edges", "controls", "live streams", "sessions"],
                f"users quota {ADMIN}": ["quotas"],
                f"tokens list {stream}": ["tokens"],
                f"recordings list {stream}": ["recordings"],
                f"webhooks deliveries {server.json('webhooks', 'list')[0]['id']}": ["deliveries"],
                f"route {stream}": ["route"],
            }
            for command, tables in commands.items():
                self.assertIsInstance(server.json(*command.split()), (list, dict))
                rows = [re.split(" {2,}", line.strip()) for line in server.text(*command.split()).splitlines()]
                for table in tables:
                    self.assertIn(columns[table], rows, f"{command}: a new column goes at the end, and into columns.txt")

            lines = [line.split(maxsplit=1) for line in server.text("nodes", "show", "node-0").splitlines()]
            keys = [key for key, _ in lines]
            fields = dict(lines)
            self.assertEqual(keys[:5], ["node", "state", "last", "version", "load"])
            self.assertEqual([fields[key] for key in ["id", "state", "streams", "info.version"]], ["node-0", "up", "1", fields["version"]])
            self.assertEqual(keys.count("state"), 1)
            terminal = server.shell("script --quiet --return --command 'keystone nodes show node-0 --data data' /dev/null")
            self.assertTrue("node-0" in terminal and "info." not in terminal, terminal)
