"""Draws a sequence of steps from a seed, and plays it against the cluster and the model."""

import asyncio
import copy
import random
from collections.abc import Iterator
from dataclasses import dataclass, field

import steps_cluster
import steps_credentials
import steps_limits
import steps_people
import steps_recordings
import steps_streams
from check import Checker, Failure, Kind
from live import Live
from model import Model
from operation import OPERATIONS, Operation, Rules, draw, is_possible
from seeded import FRAMES, Seeded, Template
from stage import Stage
from wire import Unexpected
from world import World

TOPICS = (steps_streams, steps_recordings, steps_people, steps_credentials, steps_cluster, steps_limits)
# Each sequence favours some topics and operations and leaves out others, which reaches deep states that an even mix dilutes.
TOPIC_FACTORS = (0.3, 1, 3)
OPERATION_FACTORS = (0, 1, 1, 3)
# Live sequences are few, so they spend more of their steps on air.
LIVE_FACTORS = {"Start": 6, "Stop": 0.5, "Rehearse": 2, "AddRestream": 2, "SetProgramme": 4, "Create": 2, "SetVisibility": 2, "SetAudience": 2}
# Steps of the other topics change nothing that retention depends on, and are not worth waiting for its job.
RETENTION_TOPICS = [topic.__name__ for topic in (steps_streams, steps_recordings, steps_cluster)]
DRAWS_MAX = 10_000
TRIES_PER_OPERATION = 5
# Most steps that Keystone must refuse are drawn again.
REFUSED_SHARE = 0.25


def generate(seed: int, length: int, rules: Rules) -> list[Operation]:
    rng = random.Random(seed)
    topics = {topic.__name__: rng.choice(TOPIC_FACTORS) for topic in TOPICS}
    kinds = list(OPERATIONS.values())
    factors = {kind.__name__: topics[kind.__module__] * rng.choice(OPERATION_FACTORS) for kind in kinds}
    if rules.live:
        factors |= {name: max(factors[name], 1) * factor for name, factor in LIVE_FACTORS.items()}
    weights = [kind.weight * factors[kind.__name__] for kind in kinds]
    model = Model()
    steps: list[Operation] = []
    opening = [steps_streams.Create, rng.choice([steps_streams.Record, steps_streams.Start])]
    for _ in range(DRAWS_MAX):
        if len(steps) == length:
            return steps
        kind = opening[len(steps)] if len(steps) < len(opening) else rng.choices(kinds, weights)[0]
        for step in (draw(kind, model, rng, len(steps) + 1) for _ in range(TRIES_PER_OPERATION)):
            if step and is_possible(step, model, rules) and (step.permitted(model) or rng.random() < REFUSED_SHARE):
                steps.append(step)
                simulate(step, model)
                break
    raise AssertionError(f"seed {seed} allows only {len(steps)} steps")


def simulate(step: Operation, model: Model) -> None:
    """Advances a model that has no cluster, in which each recording has some frames."""
    if step.permitted(model):
        step.apply(model)
        model.settle()
    for recording in model.recordings.values():
        if recording.frames.stop > model.clock:
            recording.frames = range(model.clock, model.clock + FRAMES)
            model.clock += FRAMES


def possible_steps(steps: list[Operation], rules: Rules) -> Iterator[Operation]:
    model = Model()
    for step in steps:
        if is_possible(step, model, rules):
            simulate(step, model)
            yield step


@dataclass
class Sequence:
    seed: int
    steps: list[Operation]
    # The one caller to try, besides the checks of the store, the programmes and the restreams.
    caller: str = ""
    check_every: int = 1
    # The first failure of each kind, with the steps up to it.
    failures: dict[Kind, tuple[Failure, list[Operation]]] = field(default_factory=dict)
    steps_done: int = 0
    is_quiet: bool = False

    def note(self, failure: Failure) -> None:
        # A batch takes minutes, and may be stopped before its report.
        if not self.failures and not self.is_quiet:
            print(f"seed {self.seed}, step {self.steps_done}: {self.steps[self.steps_done - 1]}: {failure.details[0]}", flush=True)
        known, steps = self.failures.setdefault(failure.kind, (failure, self.steps[: self.steps_done]))
        if known is not failure and len(steps) == self.steps_done:
            known.details += failure.details


@dataclass
class Player:
    stage: Stage
    rules: Rules
    template: Template | None
    keep_going: bool
    exhaustive: bool

    async def advance(self, world: World, step: Operation) -> None:
        model = world.model
        if not self.rules.live:
            await world.take_turn()
        clock = world.media.clock()
        is_permitted = step.permitted(model)
        response = await step.perform(world)
        if response and response.status >= 500:
            raise Unexpected(f"fails: {response}")
        if response and response.ok != is_permitted:
            raise Unexpected(f"is refused: {response}" if is_permitted else f"is not refused: {response}")
        had_work = model.retention_has_work()
        if is_permitted:
            model.clock = clock
            step.apply(model)
            model.settle()
        await world.media.follow(model)
        if (had_work or model.retention_has_work()) and type(step).__module__ in RETENTION_TOPICS:
            world.give_turn()
            await self.stage.await_retention()

    async def play_in(self, world: World, sequence: Sequence) -> None:
        checker = Checker(world, random.Random(sequence.seed))
        for step in sequence.steps:
            sequence.steps_done += 1
            # A live recording can turn out private, so the generator's model is not quite this one.
            if not is_possible(step, world.model, self.rules):
                continue
            before = copy.deepcopy(world.model)
            world.client = self.stage.new_client()
            try:
                await self.advance(world, step)
            except Unexpected as error:
                sequence.note(Failure(Kind(str(error).partition(":")[0], type(step).__name__, ""), [str(error)]))
                return
            is_last = sequence.steps_done == len(sequence.steps)
            if is_last or sequence.steps_done % sequence.check_every == 0:
                for failure in await checker.check(before, step, self.exhaustive or is_last, sequence.caller):
                    sequence.note(failure)
            world.give_turn()
            if sequence.failures and not self.keep_going:
                return

    async def play(self, sequence: Sequence) -> None:
        world = World(self.stage)
        world.media = Seeded(world, self.template) if self.template else Live(world)
        await world.create_accounts()
        await self.play_in(world, sequence)
        world.give_turn()
        await world.media.close()
        await world.delete_streams()
        await self.stage.leave()

    async def play_batch(self, sequences: list[Sequence]) -> None:
        self.stage.active = len(sequences)
        async with asyncio.TaskGroup() as group:
            for sequence in sequences:
                group.create_task(self.play(sequence))
        await self.stage.resume()
