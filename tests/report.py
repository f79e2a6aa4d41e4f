"""Summarises a run of tests/run.sh: failures, then skips, the parts, and a closing line with the counts.

Usage: report.py FOLDER PART…
"""

import os
import re
import sys
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

EXCERPT_LINES_MAX = 200
# As `keystone-trials` exits when checks were late on a machine that others overloaded.
EXIT_INCONCLUSIVE = 75
EXPECTED = "expected failure "
INCONCLUSIVE = "inconclusive "
SKIPPED = "skipped "
COLOUR = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")
OUTCOMES = {"pass": "passed", "fail": "failed", "exec failed": "failed", "timed out": "failed"}
# nextest calls the tests outside its filter skipped. Those belong to other parts.
NEXTEST = re.compile(r"(\d+) (passed|failed|exec failed|timed out)")
FAILED_CHECK = re.compile(r" *FAIL(?:ED)? +(?:\[.*?\] \(.*?\) )?(.+)")
COUNT = re.compile(r"(\d+) (passed|failed|skipped)")


@dataclass
class Part:
    name: str
    seconds: int
    counts: Counter[str]
    log: list[str]
    # What neither passed nor failed, a line each.
    remarks: list[str]

    def describe(self) -> str:
        expected = len(starting(self.remarks, EXPECTED))
        return describe(self.counts) + (f", {expected} failed as expected" if expected else "")


def starting(lines: list[str], *prefixes: str) -> list[str]:
    return [line for line in lines if line.startswith(prefixes)]


def tests_in(reports: list[str]) -> int:
    """One test may report several lines."""
    return len({line.partition(": ")[0] for line in reports})


def counts_in(line: str) -> list[tuple[str, str]]:
    """The counts in a summary of nextest or vitest, or in a TAP comment such as `# pass 3`."""
    if line.startswith("Summary ["):
        return NEXTEST.findall(line)
    if line.startswith("Tests  "):
        return COUNT.findall(line)
    tap = re.fullmatch(r"# (pass|fail|skipped) (\d+)", line)
    return [(tap[2], tap[1])] if tap else []


def count(log: list[str], reports: list[str], status: int) -> Counter[str]:
    """A Rust test that lacks its tool or meets a known defect passes, and reports that. A part that prints no counts is one test."""
    counts: Counter[str] = Counter()
    for line in log:
        for number, outcome in counts_in(line.strip()):
            counts[OUTCOMES.get(outcome, outcome)] += int(number)
    skip_lines = len(starting(log, SKIPPED))
    if status == 0 and not counts and not skip_lines:
        counts["passed"] = 1
    counts["passed"] = max(0, counts["passed"] - tests_in(reports))
    counts["skipped"] = max(counts["skipped"], skip_lines) + tests_in(starting(reports, SKIPPED))
    counts["inconclusive"] = len(starting(log, INCONCLUSIVE))
    is_inconclusive = status == EXIT_INCONCLUSIVE and counts["inconclusive"] > 0
    if status != 0 and not is_inconclusive:
        counts["failed"] = max(1, counts["failed"])
    return counts


def lines_of(path: Path) -> list[str]:
    return COLOUR.sub("", path.read_text(errors="replace")).splitlines() if path.exists() else []


def read_part(folder: Path, name: str, seconds: int, status: int) -> Part:
    log = lines_of(folder / f"{name}.log")
    reports = lines_of(folder / f"{name}.skips")
    remarks = starting(reports + log, INCONCLUSIVE, EXPECTED, SKIPPED)
    return Part(name, seconds, count(log, reports, status), log, remarks)


def excerpt(log: list[str]) -> list[str]:
    """The first failure is at the start of a log, and the list of all failures at its end."""
    log = [line for line in log if not line.lstrip().startswith("PASS [")]
    half = EXCERPT_LINES_MAX // 2
    omitted = len(log) - EXCERPT_LINES_MAX
    return [*log[:half], f"[{omitted} lines omitted]", *log[-half:]] if omitted > 0 else log


def failed_checks(log: list[str]) -> list[str]:
    """They are named again at the end, because CI may keep only the last lines."""
    matches = [FAILED_CHECK.match(line) for line in log]
    return sorted({match[1] for match in matches if match})


def describe(counts: Counter[str]) -> str:
    outcomes = ["passed", "failed", "skipped"]
    if counts["inconclusive"]:
        outcomes.append("inconclusive")
    return ", ".join(f"{counts[outcome]} {outcome}" for outcome in outcomes)


def row(name: str, seconds: int, text: str = "") -> str:
    return f"  {name:<14}{seconds // 60:3}:{seconds % 60:02}  {text}".rstrip()


def main(folder: Path, names: list[str]) -> int:
    records = (line.split("\t") for line in lines_of(folder / "times"))
    times = {name: (int(seconds), int(status)) for name, seconds, status in records}
    # A part without a record was killed.
    parts = [read_part(folder, name, *times.get(name, (0, 1))) for name in names]
    total = sum((part.counts for part in parts), Counter[str]())

    out: list[str] = []
    for part in parts:
        if part.counts["failed"]:
            out += ["", f"FAILED {part.name} ({os.path.relpath(folder / part.name)}.log)", *excerpt(part.log)]
    refused = os.environ.get("KEYSTONE_TEST_STRICT") == "1" and total["skipped"] > 0
    if refused:
        out += ["", "FAILED: tests were skipped, and KEYSTONE_TEST_STRICT is set"]
    out += [line for part in parts for line in part.remarks]
    out += [f"failed in {part.name}: {name}" for part in parts for name in failed_checks(part.log)]
    out += ["", "Time by part (min:s); some overlap"]
    out += [row(name, seconds) for name, (seconds, _) in times.items() if name not in names]
    out += [row(part.name, part.seconds, part.describe()) for part in parts]
    out += [row("total", int(time.time()) - int((folder / "start").read_text())), describe(total)]
    (folder / "start").unlink()
    print("\n".join(out))
    if total["failed"] or refused:
        return 1
    return EXIT_INCONCLUSIVE if total["inconclusive"] else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
