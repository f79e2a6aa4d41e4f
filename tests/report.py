"""Summarises a run of tests/run.sh: failures, then skips, the stages, and a closing line with the counts.

Usage: report.py FOLDER STAGE…
"""

import os
import re
import sys
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

EXCERPT_LINES_MAX = 200
COLOUR = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")
OUTCOMES = {"pass": "passed", "fail": "failed", "exec failed": "failed", "timed out": "failed"}
# nextest calls the tests outside its filter skipped. Those belong to other stages.
NEXTEST = re.compile(r"(\d+) (passed|failed|exec failed|timed out)")
COUNT = re.compile(r"(\d+) (passed|failed|skipped)")


@dataclass
class Stage:
    name: str
    seconds: int
    counts: Counter[str]
    log: list[str]
    skips: list[str]

    def expected_failures(self) -> list[str]:
        return [line for line in self.log if line.startswith("expected failure ")]

    def describe(self) -> str:
        expected = len(self.expected_failures())
        return describe(self.counts) + (f", {expected} failed as expected" if expected else "")


def counts_in(line: str) -> list[tuple[str, str]]:
    """The counts in a summary of nextest or vitest, or in a TAP comment such as `# pass 3`."""
    if line.startswith("Summary ["):
        return NEXTEST.findall(line)
    if line.startswith("Tests  "):
        return COUNT.findall(line)
    tap = re.fullmatch(r"# (pass|fail|skipped) (\d+)", line)
    return [(tap[2], tap[1])] if tap else []


def count(log: list[str], skips: list[str], succeeded: bool) -> Counter[str]:
    """A Rust test that lacks its tool passes and reports a skip. A stage that prints no counts is one test."""
    counts: Counter[str] = Counter()
    for line in log:
        for number, outcome in counts_in(line.strip()):
            counts[OUTCOMES.get(outcome, outcome)] += int(number)
    skip_lines = sum(line.startswith("skipped ") for line in log)
    if succeeded and not counts and not skip_lines:
        counts["passed"] = 1
    # One test may report several skips.
    skipped_passes = len({line.partition(": ")[0] for line in skips})
    counts["passed"] = max(0, counts["passed"] - skipped_passes)
    counts["skipped"] = max(counts["skipped"], skip_lines) + skipped_passes
    if not succeeded:
        counts["failed"] = max(1, counts["failed"])
    return counts


def lines_of(path: Path) -> list[str]:
    return COLOUR.sub("", path.read_text(errors="replace")).splitlines() if path.exists() else []


def read_stage(folder: Path, name: str, seconds: int, succeeded: bool) -> Stage:
    log, skips = lines_of(folder / f"{name}.log"), lines_of(folder / f"{name}.skips")
    counts = count(log, skips, succeeded)
    return Stage(name, seconds, counts, log, skips + [line for line in log if line.startswith("skipped ")])


def excerpt(log: list[str]) -> list[str]:
    """The first failure is at the start of a log, and the list of all failures at its end."""
    log = [line for line in log if not line.lstrip().startswith("PASS [")]
    half, omitted = EXCERPT_LINES_MAX // 2, len(log) - EXCERPT_LINES_MAX
    return [*log[:half], f"[{omitted} lines omitted]", *log[-half:]] if omitted > 0 else log


def describe(counts: Counter[str]) -> str:
    return ", ".join(f"{counts[outcome]} {outcome}" for outcome in ("passed", "failed", "skipped"))


def row(name: str, seconds: int, text: str = "") -> str:
    return f"  {name:<14}{seconds // 60:3}:{seconds % 60:02}  {text}".rstrip()


def main(folder: Path, names: list[str]) -> int:
    records = (line.split("\t") for line in lines_of(folder / "times"))
    times = {name: (int(seconds), status == "0") for name, seconds, status in records}
    # A stage without a record was killed.
    stages = [read_stage(folder, name, *times.get(name, (0, False))) for name in names]
    total = sum((stage.counts for stage in stages), Counter[str]())

    out: list[str] = []
    for stage in stages:
        if stage.counts["failed"]:
            out += ["", f"FAILED {stage.name} ({os.path.relpath(folder / stage.name)}.log)", *excerpt(stage.log)]
    refused = os.environ.get("KEYSTONE_TEST_STRICT") == "1" and total["skipped"] > 0
    if refused:
        out += ["", "FAILED: tests were skipped, and KEYSTONE_TEST_STRICT is set"]
    out += [line for stage in stages for line in stage.expected_failures()]
    out += [line for stage in stages for line in stage.skips]
    out += ["", "Time by stage (min:s); some overlap"]
    out += [row(name, seconds) for name, (seconds, _) in times.items() if name not in names]
    out += [row(stage.name, stage.seconds, stage.describe()) for stage in stages]
    out += [row("total", int(time.time()) - int((folder / "start").read_text())), describe(total)]
    (folder / "start").unlink()
    print("\n".join(out))
    return 1 if total["failed"] or refused else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
