"""Decides which tests a run keeps."""

import hashlib
import re
from collections import defaultdict
from collections.abc import Mapping


def draw(groups: Mapping[str, tuple[str, int]], seed: int) -> set[str]:
    """`groups` has the group of each test, and how many of that group to keep. Returns the tests that are kept."""
    members: dict[str, list[str]] = defaultdict(list)
    counts: dict[str, int] = {}
    for test, (group, count) in groups.items():
        if counts.setdefault(group, count) != count:
            raise ValueError(f"the tests of the group {group} ask for different counts")
        members[group].append(test)

    def rank(test: str) -> bytes:
        return hashlib.sha256(f"{seed} {test}".encode()).digest()

    return {test for group, tests in members.items() for test in sorted(tests, key=rank)[: counts[group]]}


def shard(text: str) -> slice:
    """The positions that `k/n` keeps: every n-th test, from the k-th on."""
    found = re.fullmatch("([0-9]+)/([0-9]+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise ValueError("KEYSTONE_SHARD must be k/n, with k from 1 to n")
    return slice(int(found[1]) - 1, None, int(found[2]))
