"""Keystone agrees with the model of the manual (README.md)."""

import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
# The long runs are split into the batches that run.py plays at once.
SEEDED_SEQUENCES = 64
SEEDED_BATCH = 32
LIVE_SEQUENCES = 50
LIVE_BATCH = 6


def play(programs, *arguments):
    # SIGTERM stops its cluster, also if pytest is killed.
    command = ["setpriv", "--pdeathsig", "TERM", sys.executable, HERE / "run.py", programs, *map(str, arguments)]
    status = subprocess.run(command, check=False).returncode
    assert status == 0, f"to repeat it: tests/access/run.py {programs} {' '.join(map(str, arguments))}"


def test_seeded_sequences(programs, seed):
    play(programs, "--seed", seed, "--sequences", 4, "--steps", 12, "--no-shrink")


def test_live_sequence(programs, seed):
    play(programs, "--live", "--seed", seed, "--sequences", 1, "--steps", 8, "--no-shrink")


@pytest.mark.release
def test_a_transfer_takes_a_private_programme_off_the_air(programs):
    play(programs, "--live", "--replay", HERE / "transfer.txt", "--no-shrink")


@pytest.mark.release
def test_limits_and_the_callback(programs):
    play(programs, "--live", "--callback", "--replay", HERE / "limits.txt", "--no-shrink")


@pytest.mark.release
@pytest.mark.parametrize("first", range(0, SEEDED_SEQUENCES, SEEDED_BATCH))
def test_long_seeded_sequences(programs, seed, first):
    play(programs, "--seed", seed + first, "--sequences", SEEDED_BATCH)


@pytest.mark.release
@pytest.mark.parametrize("first", range(0, LIVE_SEQUENCES, LIVE_BATCH))
def test_long_live_sequences(programs, seed, first):
    play(programs, "--live", "--seed", seed + first, "--sequences", min(LIVE_BATCH, LIVE_SEQUENCES - first))
