#!/usr/bin/env python3
"""Compares the CPU time per join and per viewer of two builds: cost.py PROGRAMS BASELINE.

Both clusters run at once under the same load, so that other work on the machine affects them alike.
"""

import json
import re
import selectors
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness.cluster import Cluster
from processes import until

VIEWERS = 400
WATCH_SECONDS = 30
JOINS = 1500
RATIO_MAX = 1.05


class Subject:
    """A cluster with one live stream."""

    def __init__(self, programs: Path, stack: ExitStack) -> None:
        cluster = Cluster(programs, Path(stack.enter_context(tempfile.TemporaryDirectory())))
        cluster.overrides = {"EDGE_RATE_LIMIT": "off", "EDGE_VIEWER_RATE_LIMIT": "off", "EDGE_CPU_LIMIT": "off"}
        earlier = descendants("self")
        stack.enter_context(cluster.up())
        (self.pid,) = (pid for pid in descendants("self") - earlier if Path(f"/proc/{pid}/comm").read_text() == "keystone\n")
        self.port = int(re.findall(r"^edge-0 +http://127.0.0.1:(\d+)", cluster.banner, re.MULTILINE)[0])
        token = json.loads((cluster.data / "admin.json").read_text())["token"]
        created = cluster.api("POST", "/streams", token, {"title": "Cost", "visibility": "public"})
        self.stream = created["stream"]["id"]
        stack.enter_context(cluster.publish(created["stream_key"]))
        until("it is live", lambda: cluster.api("GET", f"/streams/{self.stream}").get("live"))

    def join(self, extension: str) -> socket.socket:
        viewer = socket.create_connection(("127.0.0.1", self.port))
        viewer.sendall(f"GET /live/{self.stream}.{extension} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        assert viewer.recv(65_536).startswith(b"HTTP/1.1 200")
        return viewer

    def ticks(self) -> int:
        """The CPU time of all its processes, including the stores."""
        stats = (Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in descendants(self.pid))
        return sum(int(ticks) for stat in stats for ticks in stat[11:15])


def descendants(pid: str) -> set[str]:
    children = {child for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()}
    return children.union(*map(descendants, children))


def compare(what: str, subjects: list[Subject], work: Callable[[], None]) -> float:
    before = [subject.ticks() for subject in subjects]
    work()
    ticks, baseline = (subject.ticks() - start for subject, start in zip(subjects, before, strict=True))
    print(f"{what}: {ticks / baseline:.3f} times the baseline ({ticks} and {baseline} ticks)", flush=True)
    return ticks / baseline


def per_viewer(subjects: list[Subject]) -> float:
    def watch() -> None:
        end = time.monotonic() + WATCH_SECONDS
        while time.monotonic() < end:
            for key, _ in viewers.select(WATCH_SECONDS):
                assert key.data.recv(65_536), "a viewer was disconnected"

    with ExitStack() as stack, selectors.DefaultSelector() as viewers:
        for subject in subjects * VIEWERS:
            viewer = stack.enter_context(subject.join("flv"))
            viewers.register(viewer, selectors.EVENT_READ, viewer)
        return compare("per HTTP-FLV viewer", subjects, watch)


def per_join(subjects: list[Subject], extension: str) -> float:
    def join() -> None:
        for subject in subjects * JOINS:
            subject.join(extension).close()

    return compare(f"per join by .{extension}", subjects, join)


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with ExitStack() as stack:
        subjects = [Subject(Path(programs).resolve(), stack) for programs in sys.argv[1:]]
        ratios = [per_viewer(subjects), per_join(subjects, "flv"), per_join(subjects, "m3u8")]
    sys.exit(max(ratios) > RATIO_MAX)


if __name__ == "__main__":
    main()
