"""Simulates the clusters that follow the seed of the run. `tests/seeds.rs` has the fixed ones."""

import subprocess

import pytest


@pytest.mark.parametrize("count", [100, pytest.param(10_000, marks=pytest.mark.release)])
def test_clusters_hold(programs, seed, count):
    subprocess.run([programs / "sim", "--from", str(seed), "--seeds", str(count)], check=True)
