"""Installs, upgrades and removes the Debian package with the real apt and dpkg, in private root directories.

The programs, systemd and OpenStack's package are stand-ins. dpkg runs maintainer scripts in a chroot, so this needs root or a user namespace.
"""

import contextlib
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import pytest

from harness.environment import ROOT
from harness.isolation import as_root
from harness.tools import needs

COMMANDS = ["control-api", "edge-gateway", "keystone", "keystone-devnode"]
SERVICES = ["keystone-control", "keystone-edge"]
OPERATOR_FILES = ["etc/keystone/control.env", "etc/keystone/edge.env", "var/lib/keystone/recordings/segment.m4s"]
VERSION = "0.6.1"
OPENSTACK_VERSION = "2:22.0.2-0+deb12u1"
# The files that Debian 12's package has in directories named after it.
OPENSTACK_FILES = ["/etc/keystone/logging.conf", "/usr/share/doc/keystone/copyright", "/usr/share/keystone/keystone.conf"]
PROGRAM = r"""
#include <stdlib.h>
int main(int count, char **arguments) {
    setenv("DIR", arguments[count - 1], 1);
    return system("mkdir \"$DIR\" && cd \"$DIR\" && touch keystone.1 keystone.bash _keystone keystone.fish");
}
"""
SYSTEMCTL = """#!/bin/sh
case $1 in
is-active) if [ -e "/run/active/$2" ]; then echo active; else echo inactive; fi ;;
daemon-reload) ;;
*) echo "$*" >>/run/systemctl.log ;;
esac
"""
SYSUSERS = '#!/bin/sh\n[ -f "/usr/lib/sysusers.d/$1" ] && echo keystone:x:0: >/etc/group\n'


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    environment = {**os.environ, "LC_ALL": "C", **(env or {})}
    done = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == 0, f"{command} failed:\n{done.stdout}"
    return done.stdout


def write(file: Path, text: str, mode: int = 0o644) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(mode)


def build_current(work: Path) -> Path:
    """Runs scripts/package.sh in a checkout whose programs and web UI are stand-ins."""
    for name in ("CHANGELOG.md", "LICENSE", "docs", "examples"):
        (work / name).symlink_to(ROOT / name)
    shutil.copytree(ROOT / "deploy", work / "deploy")
    shutil.copytree(ROOT / "scripts", work / "scripts")
    for name in ("web/openapi.json", "web/dist/index.html", "web/dist/assets/current.js"):
        write(work / name, "current")
    write(work / "Cargo.toml", f'version = "{VERSION}"\n')
    write(work / "program.c", PROGRAM)
    programs = work / "target/debug"
    programs.mkdir(parents=True)
    run("cc", "-o", programs / "keystone", work / "program.c")
    for name in ("control-api", "edge-gateway", "devnode"):
        shutil.copy(programs / "keystone", programs / name)
    run(work / "scripts/package.sh", work / "out", env={"PROFILE": "debug", "CARGO_TARGET_DIR": str(work / "target")})
    return next((work / "out").glob("*.deb"))


def build_stand_in(tree: Path, control: str, paths: list[str]) -> Path:
    """A package whose files contain the name of `tree`."""
    write(tree / "DEBIAN/control", control)
    for path in paths:
        write(tree / path.lstrip("/"), tree.name)
    run("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, tree.with_suffix(".deb"))
    return tree.with_suffix(".deb")


def control_file(name: str, version: str) -> str:
    return f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: Test <test@invalid>\nDescription: stand-in\n"


class Machine:
    """A root directory with its own dpkg database, and an apt source that offers OpenStack's keystone."""

    def __init__(self, root: Path, openstack: Path) -> None:
        self.root = root
        self.env = {"APT_CONFIG": str(root / "apt.conf"), "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        folders = "etc/apt/apt.conf.d etc/apt/preferences.d var/lib/apt/lists var/cache/apt var/log/apt run/systemd/system run/active"
        for folder in folders.split():
            (root / folder).mkdir(parents=True)
        self.copy_tools()
        dependencies = ["libc6", "libssl3", "libsrt1.5-openssl", "ca-certificates", "systemd"]
        write(root / "var/lib/dpkg/status", "".join(f"{control_file(name, '99')}Status: install ok installed\n\n" for name in dependencies))
        for name in dependencies:
            write(root / f"var/lib/dpkg/info/{name}.list", f"/.\n/etc\n/usr\n/usr/bin\n/usr/lib\n/usr/lib/{name}\n")
        content = openstack.read_bytes()
        location = f"Filename: ./{openstack.name}\nSize: {len(content)}\nSHA256: {hashlib.sha256(content).hexdigest()}\n"
        write(root / "mirror/Packages", run("dpkg-deb", "--field", openstack) + location)
        shutil.copy(openstack, root / "mirror")
        write(root / "etc/apt/sources.list", f"deb [trusted=yes] file:{root}/mirror ./\n")
        self.dpkg_options = [f"--root={root}", f"--log={root}/var/log/dpkg.log", "--path-include=*", "--force-unsafe-io"]
        options = " ".join(f'"{option}";' for option in self.dpkg_options)
        settings = [f'Dir "{root}"', f'Dir::State::status "{root}/var/lib/dpkg/status"', f"DPkg::Options {{ {options} }}"]
        write(root / "apt.conf", ";\n".join([*settings, 'APT::Sandbox::User "root"', 'DPkg::Use-Pty "false"', ""]))
        assert f"'{root}/var/lib/dpkg/status'" in run("apt-config", "shell", "STATUS", "Dir::State::status/f", env=self.env)
        self.apt("update")

    def copy_tools(self) -> None:
        """What the maintainer scripts run in the chroot."""
        tools = ["/bin/sh", "/bin/chgrp", "/bin/chmod", "/usr/bin/dpkg-query"]
        tables = [str(file) for file in Path("/usr/share/dpkg").glob("*table")]
        for file in {*tools, *tables, *re.findall(r"(/\S+) \(0x", run("ldd", *tools))}:
            copy = self.root / file.lstrip("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy)
        write(self.root / "bin/systemctl", SYSTEMCTL, 0o755)
        write(self.root / "bin/systemd-sysusers", SYSUSERS, 0o755)
        write(self.root / "dev/null", "")

    def apt(self, *arguments: str | Path) -> str:
        return run("apt-get", "--yes", *arguments, env=self.env)

    def dpkg(self, *arguments: str | Path) -> str:
        return run("dpkg", *self.dpkg_options, *arguments, env=self.env)

    def installed(self) -> dict[str, str]:
        listing = run("dpkg-query", f"--admindir={self.root}/var/lib/dpkg", "-Wf", "${Package} ${Version} ${db:Status-Status}\n")
        rows = [line.split() for line in listing.splitlines() if line.startswith("keystone")]
        return {row[0]: row[1] for row in rows if row[-1] == "installed"}

    def configure_and_start(self) -> None:
        for name in [*OPERATOR_FILES, *(f"run/active/{service}" for service in SERVICES)]:
            write(self.root / name, "operator")
        write(self.root / "run/systemctl.log", "")

    def read(self, name: str) -> bytes:
        return (self.root / name.lstrip("/")).read_bytes()


def as_root_or_in_a_namespace():
    unshare = ["unshare", "--map-root-user"]
    is_allowed = subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode == 0
    return contextlib.nullcontext(unshare if is_allowed else as_root())


@needs("apt-get")
@pytest.mark.isolated(by=as_root_or_in_a_namespace)
class Package(unittest.TestCase):
    current: Path
    openstack: Path

    @classmethod
    def setUpClass(cls) -> None:
        os.umask(0o022)
        work = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.current = build_current(work)
        cls.openstack = build_stand_in(work / "openstack", control_file("keystone", OPENSTACK_VERSION), OPENSTACK_FILES)

    def setUp(self) -> None:
        self.machine = Machine(Path(self.enterContext(tempfile.TemporaryDirectory())), self.openstack)

    def assert_operator_files_are_kept(self) -> None:
        self.assertEqual([self.machine.read(name) for name in OPERATOR_FILES], [b"operator"] * len(OPERATOR_FILES))

    def assert_current_files(self) -> None:
        for command in COMMANDS:
            self.assertTrue(self.machine.read(f"usr/bin/{command}").startswith(b"\x7fELF"), command)
        for service in SERVICES:
            unit = self.machine.read(f"usr/lib/systemd/system/{service}.service").decode()
            self.assertTrue(self.machine.read(re.findall(r"Documentation=file:(\S+)", unit)[0]))
        self.assertEqual(self.machine.read("usr/share/keystone/web/index.html"), b"current")

    def test_system_upgrade_keeps_the_package(self) -> None:
        self.machine.apt("install", self.current)
        self.machine.apt("full-upgrade")
        self.assertEqual(self.machine.installed(), {"keystone-live": VERSION})
        self.assert_current_files()

    def upgrade_from(self, version: str) -> tuple[str, list[str]]:
        """Returns apt's output, and the calls of systemctl."""
        programs = [f"/usr/bin/{command}" for command in COMMANDS]
        self.machine.apt("install", build_stand_in(self.machine.root / "previous", control_file("keystone-live", version), programs))
        self.machine.configure_and_start()
        output = self.machine.apt("install", self.current)
        self.assertEqual(self.machine.installed(), {"keystone-live": VERSION})
        self.assert_current_files()
        self.assert_operator_files_are_kept()
        return output, self.machine.read("run/systemctl.log").decode().splitlines()

    def test_a_patch_release_restarts_one_service_at_a_time(self) -> None:
        output, calls = self.upgrade_from("0.6.0")
        self.assertEqual(calls, ["restart keystone-control", "restart keystone-edge"])
        self.assertNotIn("backed up", output)

    def test_a_minor_version_stops_both_services_and_names_the_backup(self) -> None:
        output, calls = self.upgrade_from("0.5.0")
        self.assertEqual(calls, ["stop keystone-control keystone-edge", "restart keystone-control", "restart keystone-edge"])
        self.assertIn("backed up to /var/lib/keystone/backups", output)

    def test_installed_openstack_is_kept(self) -> None:
        self.machine.apt("install", "keystone")
        self.assertIn("Purging it deletes", self.machine.apt("install", self.current))
        self.assertEqual(self.machine.installed(), {"keystone": OPENSTACK_VERSION, "keystone-live": VERSION})
        self.assertEqual({self.machine.read(name) for name in OPENSTACK_FILES}, {b"openstack"})

    def test_installing_openstack_keeps_the_package(self) -> None:
        self.machine.apt("install", self.current)
        self.machine.apt("install", "keystone")
        self.assertEqual(self.machine.installed(), {"keystone": OPENSTACK_VERSION, "keystone-live": VERSION})
        self.assert_current_files()

    def test_purge_stops_the_services_and_keeps_data(self) -> None:
        self.machine.apt("install", self.current)
        self.machine.configure_and_start()
        self.machine.apt("purge", "keystone-live")
        self.assertEqual(self.machine.read("run/systemctl.log"), b"disable --quiet --now keystone-edge keystone-control\n")
        self.assert_operator_files_are_kept()
