"""Runs each test of managed.py: TLS, a pooler, Sentinel, Redis Cluster and a restore."""

import re
import sys
from pathlib import Path

import pytest

from harness.tools import run_script, setup
from stores.managed import TESTS

CASES = [f"{server}:{test.__name__}" for server, tests in TESTS.items() for test in tests]


@pytest.mark.release
@pytest.mark.usefixtures("programs")
@pytest.mark.parametrize("case", CASES)
def test_managed_stores(case):
    if case.startswith("valkey:"):
        setup("valkey")
    output = run_script(sys.executable, Path(__file__).with_name("managed.py"), case)
    if "# pass 0" in output and (skipped := re.search(r"(?m)^skipped (.*)", output)):
        pytest.skip(skipped[1])
    assert "# pass 1\n# fail 0\n" in output, output
