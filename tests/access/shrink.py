"""Removes steps from failing sequences for as long as they fail in the same way."""

from dataclasses import dataclass

from check import Failure
from operation import Operation
from sequence import Player, Sequence, possible_steps

ROUNDS_MAX = 30
# How many shorter sequences a round tries for one failure.
CANDIDATES_MAX = 8


@dataclass
class Case:
    seed: int
    failure: Failure
    steps: list[Operation]
    # How many sequences failed in this way.
    count: int = 1
    # Checking only at the end is fast, but misses a failure that needs a URL from an earlier check.
    is_quick: bool = True
    is_reproduced: bool = False


def shorter(steps: list[Operation], player: Player) -> list[list[Operation]]:
    """Without one run of steps, and those that depend on it. The shortest come first."""
    found = {}
    size = max(len(steps) // 2, 1)
    while size:
        for start in range(1, len(steps), size):
            candidate = list(possible_steps(steps[:start] + steps[start + size :], player.rules))
            found[repr(candidate)] = candidate
        size //= 2
    return sorted(found.values(), key=len)


async def attempt(player: Player, trials: list[tuple[Case, list[Operation]]], parallel: int) -> None:
    """Gives each case the shortest of its trials that fails."""
    sequences = [Sequence(case.seed, steps, case.failure.caller if case.is_quick else None) for case, steps in trials]
    for start in range(0, len(sequences), parallel):
        await player.play_batch(sequences[start : start + parallel])
    for (case, _), sequence in zip(trials, sequences, strict=True):
        if found := sequence.failures.get(case.failure.kind):
            case.is_reproduced = True
            if len(found[1]) <= len(case.steps):
                case.failure = found[0]
                case.steps = found[1]


async def shrink(player: Player, cases: list[Case], parallel: int) -> None:
    await attempt(player, [(case, case.steps) for case in cases], parallel)
    slow = [case for case in cases if not case.is_reproduced]
    for case in slow:
        case.is_quick = False
    await attempt(player, [(case, case.steps) for case in slow], parallel)
    tried = set()
    for _ in range(ROUNDS_MAX):
        trials = []
        for case in cases:
            untried = [steps for steps in shorter(case.steps, player) if case.is_reproduced and (case.failure.kind, repr(steps)) not in tried]
            trials += [(case, steps) for steps in untried[:CANDIDATES_MAX]]
        if not trials:
            return
        tried |= {(case.failure.kind, repr(steps)) for case, steps in trials}
        await attempt(player, trials, parallel)
