"""Adds up the JUnit reports in a folder: summary.py FOLDER MEDIA_NODE."""

import sys
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree


def outcome(case: ElementTree.Element) -> str:
    """JUnit counts an expected failure as skipped."""
    if case.find("failure") is not None or case.find("error") is not None:
        return "failed"
    return "passed" if case.find("skipped") is None else "skipped"


def main(folder: Path, media_node: str) -> None:
    total: Counter[str] = Counter()
    for report in sorted(folder.glob("*.xml")):
        cases = list(ElementTree.parse(report).iter("testcase"))
        total.update(map(outcome, cases))
        for case in cases:
            if outcome(case) != "passed":
                print(f"{outcome(case).upper()} {report.stem}: {case.get('classname')} {case.get('name')}")
    print(f"{total['passed']} passed, {total['failed']} failed, {total['skipped']} skipped")
    print(f"The clusters ran on {media_node}.")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
