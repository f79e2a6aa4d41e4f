#!/usr/bin/env python3
"""Tests access and retention with random sequences of steps (tests/access/README.md)."""

import argparse
import ast
import asyncio
import re
import signal
import sys
import tempfile
import time
from pathlib import Path

from callback import start_handler
from check import Kind
from operation import OPERATIONS, Operation, Rules
from seeded import record_template
from sequence import Player, Sequence, generate
from shrink import Case, shrink
from stage import Stage

DETAILS_MAX = 4
# Shrinking sends few requests and mostly waits.
SHRINK_FACTOR = 4


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with keystone, control-api and edge-gateway")
    parser.add_argument("--live", action="store_true", help="use encoders, cameras and viewers instead of seeded recordings")
    parser.add_argument("--callback", action="store_true", help="let a handler approve every publisher and live viewer")
    parser.add_argument("--sequences", type=int, default=8, help="how many to run (default: 8)")
    parser.add_argument("--steps", type=int, default=30, help="the length of each (default: 30)")
    parser.add_argument("--seed", type=int, default=1, help="that of the first sequence (default: 1)")
    parser.add_argument("--parallel", type=int, help="how many run at once (default: 32, or 6 with --live)")
    parser.add_argument("--replay", type=Path, nargs="+", metavar="FILE", help="run the steps in each file, as a failure prints them")
    parser.add_argument("--keep-going", action="store_true", help="go on after a failure, and report each kind once")
    parser.add_argument("--kinds", default="", metavar="REGEX", help="shrink and report only these kinds of failure")
    parser.add_argument("--no-shrink", action="store_true", help="report failures with all their steps")
    parser.add_argument("--exhaustive", action="store_true", help="try every caller on every recording after each step, not only the last")
    parser.add_argument("--check-every", type=int, default=1, metavar="STEPS", help="check less often, to explore with a slow build")
    parser.add_argument("--caller", default="", help='try only this caller, such as "anonymous" or "joined sam", to explore faster')
    parser.add_argument("--keyframe-cuts", action="store_true", help="trim and clip only at keyframes")
    return parser.parse_args()


def parse_step(line: str) -> Operation:
    call = ast.parse(line.strip(), mode="eval").body
    assert isinstance(call, ast.Call) and isinstance(call.func, ast.Name), f"not a step: {line}"
    return OPERATIONS[call.func.id](**{str(keyword.arg): ast.literal_eval(keyword.value) for keyword in call.keywords})


def group(sequences: list[Sequence]) -> list[Case]:
    """The shortest example of each kind of failure."""
    cases: dict[Kind, Case] = {}
    for sequence in sequences:
        for kind, (failure, steps) in sequence.failures.items():
            known = cases.get(kind)
            count = known.count + 1 if known else 1
            cases[kind] = known if known and len(known.steps) <= len(steps) else Case(sequence.seed, failure, steps)
            cases[kind].count = count
    return list(cases.values())


def report(cases: list[Case], was_shrunk: bool) -> None:
    """Kinds that have shrunk to the same steps are printed together."""
    by_steps: dict[str, list[Case]] = {}
    for case in cases:
        by_steps.setdefault("\n".join(f"    {step}" for step in case.steps), []).append(case)
    for steps, alike in sorted(by_steps.items(), key=lambda entry: len(entry[0])):
        print()
        for case in alike:
            note = ", and not again when it was repeated" if was_shrunk and not case.is_reproduced else ""
            print(f"FAILED: {str(case.failure.kind).strip()} (in {case.count} sequences, such as seed {case.seed}{note})")
            for detail in case.failure.details[:DETAILS_MAX]:
                print(f"  {detail}")
        print(steps)


async def explore(player: Player, sequences: list[Sequence], parallel: int) -> None:
    started = time.monotonic()
    for start in range(0, len(sequences), parallel):
        await player.play_batch(sequences[start : start + parallel])
        done = sequences[: start + parallel]
        failed = sum(bool(sequence.failures) for sequence in done)
        print(f"{len(done)} of {len(sequences)} sequences, {failed} failed, {time.monotonic() - started:.0f} s", flush=True)
        if failed and not player.keep_going:
            return


async def main(arguments: argparse.Namespace, home: Path) -> int:
    task = asyncio.current_task()
    assert task
    # Stops the cluster and removes its folder, as Ctrl-C does.
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    stage = Stage(arguments.programs.resolve(), home)
    if arguments.callback:
        stage.callback_settings = start_handler()
    rules = Rules(arguments.live, exact_cuts=not arguments.keyframe_cuts)
    parallel = arguments.parallel or (6 if rules.live else 32)
    if arguments.replay:
        sequences = [Sequence(arguments.seed, [parse_step(line) for line in file.read_text().strip().splitlines()]) for file in arguments.replay]
    else:
        seeds = range(arguments.seed, arguments.seed + arguments.sequences)
        sequences = [Sequence(seed, generate(seed, arguments.steps, rules)) for seed in seeds]
    for sequence in sequences:
        sequence.caller = arguments.caller
        sequence.check_every = arguments.check_every
    cases: list[Case] = []
    was_shrunk = False
    try:
        await stage.start()
        template = None if rules.live else await record_template(stage)
        player = Player(stage, rules, template, arguments.keep_going, arguments.exhaustive)
        await explore(player, sequences, parallel)
        print(stage.cost(sum(sequence.steps_done for sequence in sequences)), flush=True)
        cases = group(sequences)
        failed = bool(cases)
        cases = [case for case in cases if re.search(arguments.kinds, str(case.failure.kind))]
        if not arguments.keep_going:
            cases = sorted(cases, key=lambda case: len(case.steps))[:1]
        if cases and not arguments.no_shrink:
            print(f"Shrinking {len(cases)} kinds of failure", flush=True)
            player.keep_going = True
            await shrink(player, cases, parallel if rules.live else parallel * SHRINK_FACTOR)
            was_shrunk = True
        return int(failed)
    finally:
        # Also if shrinking is interrupted.
        report(cases, was_shrunk)
        await stage.stop()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="keystone-access-") as folder:
        sys.exit(asyncio.run(main(options(), Path(folder))))
