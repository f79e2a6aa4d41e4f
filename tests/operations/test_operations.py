#!/usr/bin/env python3
"""An operator's jobs on one server, with the commands of docs/server.md: `test_operations.py PROGRAMS [-k NAME]`.

Needs root. It runs in its own namespaces, where the only network is loopback, disks are tmpfs, and the service is the user `nobody`.
The server is public if SRS is installed.
"""

import contextlib
import http.client
import io
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "compat"), str(HERE.parent / "manual")]

from harness import PASSWORD, WAIT_TIMEOUT, Cluster, frames, process, request, run, until, webhook_receiver  # noqa: E402
from pages import blocks, row, section  # noqa: E402

ISOLATED = "KEYSTONE_TEST_OPERATIONS_WORK"
ADMIN = "admin@keystone.local"
AS_SERVICE = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
BIND_PORT_80 = ["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"]
SRS = os.environ.get("KEYSTONE_MEDIA") != "builtin" and shutil.which(os.environ.get("SRS_BIN") or "srs")
MIB = 1 << 20
POSTGRES_PORT = 54320


def setUpModule():
    run("ip", "link", "set", "lo", "up")
    mount(WORK, 2048)
    # The checkout may be in a folder that `nobody` cannot enter.
    programs = {name: PROGRAMS / name for name in ["keystone", "control-api", "edge-gateway", "keystone-dev"]}
    programs |= {name: shutil.which(name) for name in ["caddy", "rclone"]} | {"srs": SRS}
    (WORK / "bin").mkdir()
    for name, source in programs.items():
        if source:
            (WORK / "bin" / name).touch()
            run("mount", "--bind", source, WORK / "bin" / name)
    os.environ.clear()
    os.environ.update(PATH=f"{WORK}/bin:/usr/local/bin:/usr/bin:/usr/sbin", KEYSTONE_MEDIA="srs" if SRS else "builtin")
    os.chdir(WORK)


def mount(folder, megabytes):
    folder.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", f"size={megabytes}m,mode=755", "tmpfs", folder)
    shutil.chown(folder, "nobody", "nogroup")
    return folder


def listens(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def outgoing_connection(port):
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname(), source_address=("127.0.0.2", port)):
        yield


def issue(folder, name, issuer=None, extension="basicConstraints=critical,CA:TRUE"):
    """Writes NAME.pem and NAME.key."""
    signer = ["-CA", folder / f"{issuer}.pem", "-CAkey", folder / f"{issuer}.key"] if issuer else []
    options = f"-x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -addext {extension}".split()
    run("openssl", "req", *options, *signer, "-out", folder / f"{name}.pem", "-keyout", folder / f"{name}.key")


def service_processes():
    """A process holds its sockets until its last thread has exited, even if the first is already a zombie."""
    threads = subprocess.run(["ps", "-L", "-u", "nobody", "-o", "pid=,state="], capture_output=True, text=True).stdout
    return {pid for pid, state in map(str.split, threads.splitlines()) if state != "Z"}


class Server(Cluster):
    """An empty server. Like /var/lib, the parent of its data directory belongs to root."""

    def __init__(self, public=bool(SRS), **settings):
        super().__init__(WORK / "bin", Path(tempfile.mkdtemp(dir=WORK)))
        self.public = public
        self.store = self.data / "recordings"
        origin = "http://127.0.0.1" if public else "http://127.0.0.1:8880"
        self.settings = {"EDGE_BASE_URL": origin, "RTMP_BASE_URL": "rtmp://127.0.0.1", "SRT_BASE_URL": "srt://127.0.0.1:10080"}
        self.configure(**settings)

    def configure(self, **settings):
        settings |= {"RECONNECT_WINDOW_SECONDS": 1, "PUBLIC_IP": "127.0.0.1", "SRS_LOG_LEVEL": "error"}
        (self.home / "keystone.env").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def create_data_directory(self):
        run("install", "-d", "-m", "700", "-o", "nobody", "-g", "nogroup", self.data)

    def mount_disk(self, folder):
        self.create_data_directory()
        (mount(folder, 64) / "lost+found").mkdir(mode=0o700)

    @contextlib.contextmanager
    def up(self, *flags):
        """Yields what the start has printed. In the end, the server is killed."""
        self.create_data_directory()
        log = self.home / "up.log"
        others = service_processes()
        command = "keystone up --control 1 --edge 1 --nodes 1 --data data --env-file keystone.env" + " --public" * self.public
        with log.open("w") as file:
            child = subprocess.Popen([*AS_SERVICE, *BIND_PORT_80, *command.split(), *flags], cwd=self.home, stdout=file, stderr=file)
        try:
            until("it is up", lambda: child.poll() is not None or re.search(r'Keystone is up|Ctrl-C stops|"web":.*\n', log.read_text()))
            assert child.poll() is None, "the server did not start"
            yield log.read_text
        except BaseException:
            print(log.read_text()[-3000:], file=sys.stderr)
            raise
        finally:
            child.kill()
            child.wait()
            until("its processes have ended", lambda: service_processes() <= others)

    def shell(self, script, succeeds=True):
        """Runs commands of the manual as root, and returns both outputs. `up` stands in for systemd."""
        script = script.replace("/var/lib/keystone", str(self.data)).replace("/etc/keystone", str(self.home))
        script = re.sub(r"(-[uo]) keystone", r"\1 nobody", script).replace("-g keystone", "-g nogroup")
        script = re.sub(r"(?m)^systemctl .*", "", script)
        command = ["bash", "-eo", "pipefail", "-c", script]
        done = subprocess.run(command, cwd=self.home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=WAIT_TIMEOUT)
        assert (done.returncode == 0) == succeeds, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def as_service(self, arguments, succeeds=True):
        return self.shell(f"runuser -u nobody -- keystone {arguments} --data data", succeeds)

    def text(self, *arguments):
        return run(*AS_SERVICE, "keystone", *arguments, "--data", self.data)

    def json(self, *arguments):
        return json.loads(self.text(*arguments, "--json"))

    def back_up(self, options="", succeeds=True):
        [script] = blocks(section("server.md", "Back up"))
        return self.shell(re.sub(r"( --recordings)? >backup", f" {options} >backup", script), succeeds)

    def restore(self, source):
        if source is not self:
            shutil.copy(source.home / "backup.zip", self.home)
        return self.shell(*blocks(section("server.md", "Restore")))

    def sign_in(self, password, email=ADMIN):
        return self.api("POST", "/auth/login", body={"email": email, "password": password})["access_token"]

    def change_password(self):
        initial = json.loads((self.data / "admin.json").read_text())["password"]
        self.api("POST", "/auth/password", self.sign_in(initial), {"current_password": initial, "password": PASSWORD})

    def recording(self, stream):
        return until("it is recorded", lambda: self.api("GET", f"/streams/{stream}/recordings")["items"])[0]

    def wait_for_segments(self, stream):
        def count():
            return request("GET", self.recording(stream)["hls"])[1].count(b"#EXTINF")

        wanted = count() + 2
        until("the recording grows", lambda: count() >= wanted)

    @contextlib.contextmanager
    def live(self):
        created = self.json("streams", "create", "Test", "--visibility", "public", "--record")
        with self.publish(created["stream_key"]):
            self.wait_for_segments(created["stream"]["id"])
            yield created["stream"]["id"]

    def record(self):
        """Returns the stream and the frames of a new, complete recording."""
        with self.live() as stream:
            self.text("recordings", "stop", stream)
            until("it is complete", lambda: self.recording(stream)["state"] == "ready")
        return stream, self.play(stream)

    def play(self, stream):
        decoded = frames(self.recording(stream)["mp4"])
        assert len(decoded) >= 10, decoded
        return decoded

    def wait_for_status(self, pattern):
        until(f"the status matches {pattern}", lambda: re.match(pattern, self.text("status"), re.DOTALL))


class Operations(unittest.TestCase):
    def check_restored(self, server, stream, recorded):
        server.record()
        self.assertEqual(server.play(stream), recorded)
        server.wait_for_status("PROBLEM.*keystone recordings resume-expiry")
        server.text("recordings", "resume-expiry")
        server.wait_for_status("OK")

    def test_folder(self):
        old = Server()
        new = Server()
        bare = Server()
        with outgoing_connection(POSTGRES_PORT), old.up() as log:
            self.assertIn("PostgreSQL uses port 61320", log())
            recorded = old.record()
            with old.live():
                old.back_up()
        self.assertEqual((old.home / "backup.zip").stat().st_mode & 0o777, 0o600)
        self.assertIsNone(zipfile.ZipFile(old.home / "backup.zip").testzip())
        self.assertNotIn("replaced data", new.restore(old))
        with new.up():
            self.check_restored(new, *recorded)
            self.assertEqual(new.api("GET", "/auth/register")["open"], not new.public)
            new.back_up("--no-recordings")

        self.assertRegex(bare.restore(new), "(?s)keystone tokens revoke-all.*has no recordings")
        with bare.up() as log:
            self.assertIn("keystone tokens revoke-all", log())
            bare.record()
            self.assertRegex(bare.back_up(), f"Warning: .* lacks .*{recorded[0]}/")
            run("cp", "-a", new.store, bare.data)
            self.assertEqual(bare.play(recorded[0]), recorded[1])

    def test_separate_disk(self):
        old = Server()
        mounted = Server()
        linked = Server()
        configured = Server()
        for server in [old, configured]:
            server.store = server.home / "disk"
            server.configure(RECORDINGS_URL=f"file://{server.store}")
        for server in [old, mounted, configured]:
            server.mount_disk(server.store)
        linked.mount_disk(linked.home / "disk")
        linked.store.symlink_to(linked.home / "disk")
        with old.up():
            recorded = old.record()
            old.back_up()

        for server in [mounted, linked, configured]:
            (server.store / "newer").write_text("kept")
            printed = server.restore(old)
            [kept] = server.store.glob(".before-restore-*/newer")
            self.assertIn(str(kept.parent), printed)
            [playlist] = server.store.glob(f"{recorded[0]}/*/index.m3u8")
            self.assertNotEqual(playlist.stat().st_dev, server.data.stat().st_dev)
        with mounted.up():
            self.check_restored(mounted, *recorded)

        run("umount", old.store)
        shutil.chown(old.store, "nobody")
        self.assertIn("lacks 1 of its 1 recordings", old.back_up(succeeds=False))
        with old.up():
            old.wait_for_status("PROBLEM.*mount the store")
            self.assertIn("mount the store", old.back_up(succeeds=False))

    def test_bucket(self):
        for name in ["first", "second"]:
            (WORK / "buckets" / name).mkdir(parents=True)
        access = {"AWS_ACCESS_KEY_ID": "keystone", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"}
        access |= {"AWS_ENDPOINT_URL": "http://127.0.0.1:9000", "AWS_ALLOW_HTTP": "true"}
        old, new, moved = (Server(RECORDINGS_URL=f"s3://{name}", **access) for name in ["first", "first", "second"])
        bucket = self.enterContext(contextlib.ExitStack())
        bucket.enter_context(process(WORK, *"rclone serve s3 --quiet --config= --addr 127.0.0.1:9000 --auth-key keystone,secret buckets".split()))
        until("the bucket listens", lambda: listens(9000))
        with old.up():
            recorded = old.record()
            self.assertIn("leave out --recordings", old.back_up("--recordings", succeeds=False))
            self.assertIn("stay in the bucket", old.back_up())
        new.restore(old)
        with new.up():
            self.check_restored(new, *recorded)
        moved.restore(old)
        with moved.up(), moved.live():
            bucket.close()
            moved.wait_for_status("PROBLEM.*the store is unavailable")

    @unittest.skipUnless(SRS, "--public needs SRS")
    def test_external_database(self):
        programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        folder = mount(WORK / "postgres", 256)
        shutil.chown(folder, "postgres")
        as_postgres = ["runuser", "-u", "postgres", "--"]
        run(*as_postgres, programs / "initdb", "--auth=trust", "--encoding=UTF8", folder / "data")
        control = [*as_postgres, programs / "pg_ctl", "--pgdata", folder / "data"]
        run(*control, "start", "--log", folder / "log", "--options", f"-k {folder}")
        self.addCleanup(run, *control, "stop")
        first, second = (f"postgres://postgres@127.0.0.1/{name}?sslmode=disable" for name in ["postgres", "second"])
        old = Server(DATABASE_URL=first)
        new = Server(DATABASE_URL=second)
        bare = Server(DATABASE_URL=first)
        page = section("backups.md", "With your own PostgreSQL")
        with outgoing_connection(POSTGRES_PORT), old.up():
            old.change_password()
            recorded = old.record()
            self.assertIn("--no-database", old.back_up(succeeds=False))
            old.shell(f"DATABASE_URL_DIRECT={first}\n{blocks(page)[0]}")
            old.back_up("--no-database --no-recordings")
            bare.restore(old)
            old.back_up("--no-database")
        # Starting before the restore fails, and harms no account.
        early = Server(DATABASE_URL=first)
        early.create_data_directory()
        self.assertIn("JWT_SECRET", early.as_service("up --public --env-file keystone.env", succeeds=False))
        with bare.up():
            bare.record()
            bare.sign_in(PASSWORD)

        run("psql", first, "--command", "CREATE DATABASE second")
        new.restore(old)
        self.assertIn("database is missing", new.as_service("up --public --env-file keystone.env", succeeds=False))
        old.shell(f"DATABASE_URL_DIRECT={second}\n" + re.search("(?m)^ *(pg_restore .*)", page)[1])
        with new.up():
            self.check_restored(new, *recorded)
            new.sign_in(PASSWORD)

    @unittest.skipUnless(SRS, "--public needs SRS")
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

    def test_backup_leaves_room_for_recordings(self):
        server = Server(RECORDINGS_MIN_FREE_MB=40)
        mount(server.data, 256)
        with server.up(), server.live() as stream:
            # A copy fits on the disk, but would take half of the reserve.
            (server.store / "earlier").write_bytes(bytes((shutil.disk_usage(server.data).free - 20 * MIB) // 2))
            for target in ["data/backup.zip", "- >data/redirected.zip"]:
                self.assertIn("not enough space", server.as_service(f"backup {target}", succeeds=False))
            self.assertEqual(list(server.data.glob("*backup*")), [])
            self.assertGreater(server.json("backup", server.data / "database.zip", "--no-recordings")["bytes"], 0)
            server.back_up()
            server.wait_for_segments(stream)

            # A backup that fails on its way into a pipe must not look complete.
            command = [*AS_SERVICE, "keystone", "backup", "-", "--recordings", "--data", server.data]
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as backup:
                start = os.read(backup.stdout.fileno(), 4096)
                backup.send_signal(signal.SIGINT)
                rest, error = backup.communicate()
            self.assertIn(b"interrupted", error)
            self.assertFalse(zipfile.is_zipfile(io.BytesIO(start + rest)))

            (server.data / "other").write_bytes(bytes(shutil.disk_usage(server.data).free - 30 * MIB))
            server.wait_for_status("PROBLEM.*free up space")

    def test_restore_keeps_what_it_replaces(self):
        old = Server(JWT_SECRET="a-secret-that-the-operator-has-chosen")
        new = Server()
        with old.up():
            old.change_password()
            stream = old.json("streams", "create", "Private")["stream"]["id"]
            kept_token = old.json("tokens", "create", stream)
            revoked_token = old.json("tokens", "create", stream)
            old.as_service("backup data/backup.zip")
            old.text("tokens", "revoke", stream, revoked_token["id"])
            old.api("POST", "/auth/password", old.sign_in(PASSWORD), {"current_password": PASSWORD, "password": PASSWORD[::-1]})
        restore = f"restore {old.data}/backup.zip"
        # With an external database, the secrets are all that the data directory has.
        new.create_data_directory()
        run("cp", "-a", old.data / "secrets.json", old.data / "version", new.data)
        secrets = (new.data / "secrets.json").read_text()
        self.assertIn("add --yes", new.as_service(restore, succeeds=False))
        [kept] = new.json(*restore.split(), "--yes")["replaced"]
        self.assertEqual(Path(kept, "secrets.json").read_text(), secrets)

        as_root = new.shell(f"keystone {restore} --data data", succeeds=False)
        self.assertIn("run as that user", as_root)
        (new.data / "secrets.json").write_text("")
        damaged = new.as_service("up", succeeds=False)
        self.assertIn("keystone restore", damaged)
        self.assertNotRegex(as_root + damaged, "rm -|remove")
        (new.data / "version").write_text("")
        new.shell(f"cat {old.data}/backup.zip | runuser -u nobody -- keystone restore - --data data --yes")
        with new.up():
            new.sign_in(PASSWORD)

        # Only the replaced database knows the revocations, and its password is lost. A second restore must not forget them.
        (old.data / "secrets.json").write_text("")
        next((old.data / "redis").rglob("*.manifest")).write_text("damaged")
        self.assertIn("Redis does not start", old.as_service(f"{restore} --yes"))
        old.as_service(f"{restore} --yes")
        with old.up() as log:

            def opens(token: dict[str, str]) -> bool:
                return old.try_api("GET", f"/streams/{stream}?token={token['token']}")[0] == 200

            self.assertEqual([opens(kept_token), opens(revoked_token)], [True, False])
            old.sign_in(PASSWORD[::-1])
            self.assertNotIn("revoke-all", log())
            old.text("tokens", "revoke-all", "--yes")
            self.assertFalse(opens(kept_token))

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

    @unittest.skipUnless(SRS, "--public needs SRS")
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
            run("install", "-o", "nobody", HERE.parent / "compat/releases/0.2.0/data" / name, upgraded.data)
        with upgraded.up() as log:
            self.assertEqual(register(upgraded), 403)
            # The first start's link works once, and the log has no password.
            self.assertNotIn(json.loads((upgraded.data / "admin.json").read_text())["password"], log())
            reset = {"code": re.search(r"administrator .*/reset#(\S+)", log())[1], "password": PASSWORD}
            upgraded.api("POST", "/auth/password:reset", body=reset)
            upgraded.sign_in(PASSWORD)
            self.assertEqual(upgraded.try_api("POST", "/auth/password:reset", body=reset)[0], 403)

    def test_database_under_root(self) -> None:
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

    def test_local_ca(self) -> None:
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

    def test_output_for_scripts(self):
        columns = {}
        for line in (HERE / "columns.txt").read_text().splitlines()[1:]:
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


if __name__ == "__main__":
    if ISOLATED not in os.environ:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as work:
            # The shell is the namespace's init, which reaps the children of a killed server.
            isolate = [*"setpriv --pdeathsig KILL unshare --net --mount --ipc --pid --kill-child --mount-proc bash -c".split(), '"$@"; exit', "init"]
            sys.exit(subprocess.run([*isolate, sys.executable, "-B", *sys.argv], env=os.environ | {ISOLATED: work}).returncode)
    WORK = Path(os.environ[ISOLATED])
    PROGRAMS = Path(sys.argv.pop(1)).resolve()
    unittest.main()
