"""Backs up and restores one server, with each kind of store and database."""

import contextlib
import io
import os
import re
import shutil
import signal
import socket
import subprocess
import unittest
import zipfile
from pathlib import Path

import pytest

from harness.cluster import PASSWORD
from harness.manual import blocks, section
from harness.tools import needs
from operations.server import AS_SERVICE, WORK, Server, listens, mount, namespaces
from processes import process, run, until

pytestmark = [pytest.mark.isolated(by=namespaces), pytest.mark.drawn("backups", 2)]

MIB = 1 << 20
POSTGRES_PORT = 54320


@contextlib.contextmanager
def outgoing_connection(port):
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname(), source_address=("127.0.0.2", port)):
        yield


class Backups(unittest.TestCase):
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

    @needs("rclone")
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

    @pytest.mark.srs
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
