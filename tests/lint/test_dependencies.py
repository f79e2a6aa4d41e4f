"""Licences, advisories and unused crates. The tools must be built or fetched first."""

import subprocess

import pytest

from harness.environment import ROOT

pytestmark = pytest.mark.release


def run(command):
    subprocess.run(command.split(), cwd=ROOT, check=True)


@pytest.fixture(scope="module")
def all_crates():
    """cargo-deny reads the crates of all platforms, and a build fetches only this one's."""
    run("cargo fetch --locked --quiet")


def test_licences_and_sources(all_crates):
    run("cargo deny --offline check licenses bans sources")


def test_advisories(all_crates):
    if subprocess.run(["cargo", "deny", "fetch", "db"], cwd=ROOT, check=False).returncode != 0:
        pytest.skip("the database of advisories cannot be fetched")
    run("cargo deny --offline check advisories")


def test_every_crate_is_used():
    run("scripts/setup.sh machete")
    run("cargo machete")
