"""Runs commands with timeouts that suit an emulated machine."""

import contextlib
import functools
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import processes
from harness.environment import ROOT

# Set inside the guest's namespaces, to the run's temporary folder.
WORK_VARIABLE = "KEYSTONE_GUEST"
IS_GUEST = WORK_VARIABLE in os.environ
# In real time, health checks and timers alone saturate an emulated CPU. So the clocks of the guest and of the media clients run slower.
SLOWDOWN = 4
FAKETIME = "env LD_PRELOAD=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1 FAKETIME"
SLOWED = f"{FAKETIME}='+0 x{1 / SLOWDOWN}'" if IS_GUEST else ""
# A command may compile the services.
COMMAND_TIMEOUT_SECONDS = 3600
READY_TIMEOUT_SECONDS = 600 if IS_GUEST else 60
POLL_INTERVAL_SECONDS = 2

eventually = functools.partial(processes.eventually, timeout=READY_TIMEOUT_SECONDS, interval=POLL_INTERVAL_SECONDS)


def shell(script: str, input: str = "") -> str:
    return processes.run("bash", "-euo", "pipefail", "-c", script, stdin=input, timeout=COMMAND_TIMEOUT_SECONDS)


def log_file(name: str) -> Path:
    folder = ROOT / ".keystone/container-logs"
    folder.mkdir(exist_ok=True)
    return folder / f"{name}.log"


@contextlib.contextmanager
def background(name: str, command: str) -> Iterator[subprocess.Popen[bytes]]:
    with log_file(name).open("w") as log, subprocess.Popen(["bash", "-c", f"exec {command}"], stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
        try:
            yield process
        finally:
            process.kill()


def copy_checkout(target: Path) -> None:
    """Leaves out ignored files, such as the developer's own deploy/.env."""
    shell(f"mkdir -p '{target}' && cd '{ROOT}' && git ls-files -zco --exclude-standard | tar --null -T - --ignore-failed-read -c | tar -C '{target}' -x")
