"""Runs a test in a pytest process of its own, behind a command that prepares its surroundings: namespaces, root or a guest."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest

from harness.environment import ROOT, programs_folder

IS_INSIDE = "KEYSTONE_TEST_ISOLATED" in os.environ
Command = Sequence[str | Path]
# Yields the words that precede pytest's command line. It may skip the test.
Launcher = Callable[[], AbstractContextManager[Command]]
# Root must leave no bytecode in the checkout.
PYTHON = ["env", f"PYTHONPATH={ROOT}/tests", sys.executable, "-B", "-P"]


def as_root() -> list[str]:
    """The words that run a command as root. Skips the test if there are none."""
    if os.getuid() == 0:
        return []
    if not shutil.which("sudo") or subprocess.run(["sudo", "-n", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs root, or sudo without a password")
    return ["sudo", "-n", "--preserve-env", "env", f"PATH={os.environ['PATH']}"]


class IsolatedTest(pytest.Item):
    """Stands in for a test that is marked `isolated`. It uses none of that test's fixtures."""

    def __init__(self, *, test: pytest.Item, launcher: Launcher, **node: Any) -> None:
        super().__init__(**node)
        self.test = test
        self.launcher = launcher
        # The inner process has the timeout, because only it can clean up.
        self.own_markers = [pytest.mark.timeout(0).mark, *test.own_markers]

    def runtest(self) -> None:
        # A skip inside would look like a pass from here.
        settings = ["KEYSTONE_TEST_ISOLATED=1", "KEYSTONE_TEST_STRICT=1", "KEYSTONE_SHARD="]
        settings += [f"KEYSTONE_SEED={os.environ['KEYSTONE_SEED']}", f"KEYSTONE_PROGRAMS={programs_folder()}"]
        name = f"{self.path}::{self.nodeid.partition('::')[2]}"
        inner = ["env", *settings, *PYTHON, "-m", "pytest", "--quiet", "-p", "no:cacheprovider", name]
        with self.launcher() as prefix:
            status = subprocess.run([*prefix, *inner], cwd=ROOT, stdin=subprocess.DEVNULL, check=False).returncode
        if status != 0:
            pytest.fail(f"its process exited with status {status}; see the captured output", pytrace=False)

    def reportinfo(self) -> tuple[os.PathLike[str] | str, int | None, str]:
        return self.test.reportinfo()


def isolate(test: pytest.Item) -> pytest.Item:
    marker = test.get_closest_marker("isolated")
    if IS_INSIDE or not marker or not test.parent:
        return test
    return IsolatedTest.from_parent(test.parent, name=test.name, test=test, launcher=marker.kwargs["by"])
