"""Runs each line of `keystone-trials list` as a test."""

import json
import subprocess

import pytest

from harness import environment
from harness.environment import ROOT

PROGRAM = environment.programs_folder() / "keystone-trials"
WITHOUT_SRS = ("chaos", "drill", "hostile", "players")

pytestmark = pytest.mark.release


def pytest_generate_tests(metafunc):
    lines = subprocess.run([PROGRAM, "list"], capture_output=True, text=True, check=True).stdout.splitlines()
    names = ["-".join(word for word in line.split() if not word.startswith("--")) for line in lines]
    cases = [pytest.param(line, marks=() if line.startswith(WITHOUT_SRS) else pytest.mark.srs) for line in lines]
    metafunc.parametrize("line", cases, ids=names)


def test_trial(line, record_testsuite_property):
    arguments = line.split()
    subprocess.run([ROOT / "tests/trials/setup.sh", arguments[0]], check=True)
    trial = subprocess.run([PROGRAM, *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    print(trial.stdout)
    assert trial.returncode == 0, f'repeat it with: make trial TRIAL="{line}"'
    results = json.loads(trial.stdout.splitlines()[-1])
    for target in results["slow"]:
        record_testsuite_property("missed target", target)
    if environment.is_set("KEYSTONE_TARGETS"):
        assert not results["slow"]
    if results["skipped"]:
        pytest.skip("; ".join(results["skipped"]))
    if results["expected"]:
        pytest.xfail("; ".join(results["expected"]))
    assert results["passed"] > 0
