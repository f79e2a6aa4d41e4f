"""Other people's programs that tests need, and the scripts that install them."""

import os
import shutil
import sys
import tempfile
from pathlib import Path

import pytest

from harness.environment import ROOT, programs_folder
from processes import run

INSTALL_TIMEOUT_SECONDS = 3600
# The programs of scripts/requirements.in.
VENV = Path(sys.executable).parent
# That of the containers. `keystone up` and VMs use the distribution's Caddy, which can be far older.
CURRENT_CADDY = VENV / "caddy"


def needs(program: str) -> pytest.MarkDecorator:
    """Skips a test if `program` is not on the PATH."""
    return pytest.mark.skipif(not shutil.which(program), reason=f"needs {program}")


def setup(part: str) -> None:
    run(ROOT / "scripts/setup.sh", part, timeout=INSTALL_TIMEOUT_SECONDS)


def run_script(*command: str | Path, env: dict[str, str] | None = None) -> str:
    """Runs a script that takes Keystone's programs from `debug` in CARGO_TARGET_DIR."""
    with tempfile.TemporaryDirectory() as target:
        os.symlink(programs_folder(), f"{target}/debug")
        return run(*command, env={**(env or {}), "CARGO_TARGET_DIR": target}, timeout=INSTALL_TIMEOUT_SECONDS)


def build_packages(folder: Path) -> None:
    """Packs the built programs and web UI as a Debian package and an archive."""
    run_script(ROOT / "scripts/package.sh", folder, env={"PROFILE": "debug"})
