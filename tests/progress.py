"""Prints the progress of a part of tests/run.sh until it is terminated.

Usage: progress.py LOG
"""

import os
import re
import sys
import time
from pathlib import Path

from report import lines_of

PRINT_INTERVAL = 15
# nextest's line for a finished test.
RESULT = re.compile(r" *([A-Z]+) \[.*?\] \( *(\d+)/(\d+)\) ")


def progress(log: list[str]) -> str:
    results = [result for line in log if (result := RESULT.match(line))]
    if not results:
        return "running"
    failed = {result[2] for result in results if result[1] not in ("PASS", "LEAK", "SLOW")}
    return f"{max(int(result[2]) for result in results)} of {results[-1][3]} tests, {len(failed)} failed"


def main(log: Path) -> None:
    start = time.monotonic()
    parent = os.getppid()
    while True:
        time.sleep(PRINT_INTERVAL)
        # A shell's background jobs ignore Ctrl-C.
        if os.getppid() != parent:
            return
        minutes, seconds = divmod(int(time.monotonic() - start), 60)
        print(f"{log.stem}: {progress(lines_of(log))} ({minutes}:{seconds:02})", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
