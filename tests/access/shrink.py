"""Removes steps from failing sequences for as long as they fail in the same way."""

from dataclasses import dataclass

from check import Failure
from operation import Operation
from sequence import Player, Sequence, possible_steps
from steps_cluster import ClusterOperation

ROUNDS_MAX = 10
COMBINATIONS = 4
# A step that fails by itself needs no caller.
NOBODY = "nobody"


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


@dataclass
class Trial:
    case: Case
    steps: list[Operation]
    # Positions in `steps`.
    left_out: list[int]


async def failing(player: Player, trials: list[Trial], parallel: int) -> list[Trial]:
    """Returns the trials that fail as their case does. Each case keeps the shortest."""
    sequences = []
    for trial in trials:
        steps = [step for position, step in enumerate(trial.steps) if position not in trial.left_out]
        sequence = Sequence(trial.case.seed, list(possible_steps(steps, player.rules)), is_quiet=True)
        if trial.case.is_quick:
            sequence.caller = trial.case.failure.caller or NOBODY
            sequence.check_every = len(sequence.steps)
        sequences.append(sequence)
    for start in range(0, len(sequences), parallel):
        await player.play_batch(sequences[start : start + parallel])
    failed = []
    for trial, sequence in zip(trials, sequences, strict=True):
        if found := sequence.failures.get(trial.case.failure.kind):
            failed.append(trial)
            trial.case.is_reproduced = True
            if len(found[1]) <= len(trial.case.steps):
                trial.case.failure, trial.case.steps = found
    return failed


def combined(removable: list[Trial]) -> list[Trial]:
    """Leaves out several steps, each of which could go alone."""
    positions = [trial.left_out[0] for trial in removable]
    counts = {len(positions) * share // COMBINATIONS for share in range(1, COMBINATIONS + 1)}
    return [Trial(removable[0].case, removable[0].steps, positions[:count]) for count in counts if count > 1]


async def shrink(player: Player, cases: list[Case], parallel: int) -> None:
    def unreproduced() -> list[Trial]:
        return [Trial(case, case.steps, []) for case in cases if not case.is_reproduced]

    # Restarts and restores take long, and few failures need them.
    slow = [[position for position, step in enumerate(case.steps) if isinstance(step, ClusterOperation)] for case in cases]
    await failing(player, [Trial(case, case.steps, positions) for case, positions in zip(cases, slow, strict=True) if positions], parallel)
    await failing(player, unreproduced(), parallel)
    for case in cases:
        case.is_quick = case.is_reproduced
    await failing(player, unreproduced(), parallel)
    active = [case for case in cases if case.is_reproduced]
    for _ in range(ROUNDS_MAX):
        # The first step creates the stream.
        singles = [Trial(case, case.steps, [position]) for case in active for position in range(1, len(case.steps))]
        removable = await failing(player, singles, parallel)
        active = [case for case in active if any(trial.case is case for trial in removable)]
        await failing(player, [trial for case in active for trial in combined([it for it in removable if it.case is case])], parallel)
