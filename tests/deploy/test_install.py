"""Tests each way to install Keystone: installs into a temporary prefix, runs `keystone up` there without SRS and with the source hidden,
publishes by RTMP and watches in Chromium. Needs the built web UI, and root or sudo for the mount namespace."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest

from harness.cluster import assert_no_panic
from harness.environment import ROOT
from harness.isolation import as_root
from harness.tools import INSTALL_TIMEOUT_SECONDS, build_packages
from processes import run

pytestmark = pytest.mark.release

# The documented prerequisites. Nothing else is on the PATH.
PREREQUISITES = ["caddy", "ffmpeg", "redis-server", "setpriv"]
HIDE_TWO_FOLDERS = 'for source in "$1" "$2"; do [ ! -d "$source" ] || mount -t tmpfs hidden "$source"; done; shift 2; exec "$@"'
PLAY_TIMEOUT_SECONDS = 600


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("packages")
    build_packages(folder)
    return folder


@pytest.fixture
def root():
    with tempfile.TemporaryDirectory() as folder:
        # Under root, PostgreSQL and Redis run as their own users, and would otherwise get a folder in /var/lib.
        os.chmod(folder, 0o755)
        yield Path(folder)


def check_installation(root):
    for name in ["home", "cwd", "path"]:
        (root / name).mkdir()
    for program in PREREQUISITES:
        (root / "path" / program).symlink_to(shutil.which(program))
    cargo_checkouts = Path(os.environ.get("CARGO_HOME") or Path.home() / ".cargo", "git")
    command = [*as_root(), "unshare", "--mount", "sh", "-ec", HIDE_TWO_FOLDERS, "sh", ROOT, cargo_checkouts]
    command += ["setpriv", f"--reuid={os.getuid()}", f"--regid={os.getgid()}", "--clear-groups"]
    command += ["env", "-i", "-C", root / "cwd", f"HOME={root}/home", f"PATH={root}/path"]
    command += [root / "usr/bin/keystone", *"up --port-base free --control 1 --edge 1 --nodes 1".split()]
    data = root / "home/.local/share/keystone"
    run("node", Path(__file__).with_name("install.mjs"), data, *command, timeout=PLAY_TIMEOUT_SECONDS)
    for log in data.glob("log/*"):
        assert_no_panic(log.read_text(errors="replace"), log.name)
    assert list((root / "cwd").iterdir()) == [], "it wrote to its working directory"


def test_debian_package(packages, root):
    # Unpacked, because its maintainer scripts would restart this machine's own Keystone services.
    run("dpkg-deb", "--extract", *packages.glob("*.deb"), root)
    check_installation(root)


def test_archive(packages, root):
    run("tar", "-xzf", *packages.glob("*.tar.gz"), "-C", root)
    check_installation(root)


def test_cargo_install(root):
    """Installs HEAD, without uncommitted changes."""
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "install"
    # Cargo takes the crates that it built from another commit for fresh.
    if built.exists():
        run("cargo", "clean", "--locked", "--quiet", "--workspace", "--target-dir", built, cwd=str(ROOT))
    source = ["--git", f"file://{ROOT}", "keystone", "--features", "standalone", "--debug"]
    run("cargo", "install", "--locked", "--quiet", *source, "--root", root / "usr", "--target-dir", built, cwd=str(ROOT), timeout=INSTALL_TIMEOUT_SECONDS)
    check_installation(root)
