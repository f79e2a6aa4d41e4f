"""Runs programs and waits for conditions, for every test that is written in Python.

It is not in harness/, because deploy/checks/front.py imports it from here.
"""

import os
import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, TypeVar

T = TypeVar("T")
WAIT_TIMEOUT = 120
POLL_INTERVAL = 0.3
# How much of a failed program's output is shown.
OUTPUT_CHARACTERS_MAX = 6000
RESERVATIONS: list[socket.socket] = []


def run(*command: str | Path, stdin: str = "", env: dict[str, str] | None = None, cwd: str | None = None, timeout: float = WAIT_TIMEOUT) -> str:
    """Returns the standard output of a program that must succeed. `env` adds to this process's environment."""
    environment = {**os.environ, **(env or {})}
    done = subprocess.run(command, input=stdin, env=environment, cwd=cwd, capture_output=True, text=True, timeout=timeout, check=False)
    assert done.returncode == 0, f"{command} failed: {done.stdout[-OUTPUT_CHARACTERS_MAX:]}{done.stderr[-OUTPUT_CHARACTERS_MAX:]}"
    return done.stdout


@contextmanager
def process(folder: Path, *command: str | Path, stderr: IO[str] | None = None) -> Iterator[Iterable[str]]:
    """Runs a program in the background and yields its output. It also ends if this script is killed."""
    guarded: list[str | Path] = ["setpriv", "--pdeathsig", "TERM", *command]
    with subprocess.Popen(guarded, cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr, text=True) as child:
        try:
            yield child.stdout or []
        finally:
            child.terminate()
            child.communicate()


def reserve_port() -> int:
    """A TCP port that is free on every address, and that the kernel gives to no other socket until this script ends.

    Only a server that sets SO_REUSEADDR can listen on it. Until then, it refuses connections.
    """
    reservation = socket.socket()
    reservation.bind(("", 0))
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    RESERVATIONS.append(reservation)
    return int(reservation.getsockname()[1])


def attempts(timeout: float, interval: float) -> Iterator[None]:
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        yield
        time.sleep(interval)


def until(what: str, probe: Callable[[], T | None], timeout: float = WAIT_TIMEOUT) -> T:
    """Returns the first result of `probe` that is true."""
    for _ in attempts(timeout, POLL_INTERVAL):
        if found := probe():
            return found
    raise AssertionError(f"timed out waiting until {what}")


def eventually(check: Callable[[], T], timeout: float, interval: float = POLL_INTERVAL) -> T:
    """Repeats a check of something that is starting, until it raises no AssertionError."""
    for _ in attempts(timeout, interval):
        try:
            return check()
        except AssertionError:
            continue
    return check()
