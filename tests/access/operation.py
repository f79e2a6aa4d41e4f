"""What a step is, and how one is drawn at random."""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields
from typing import Any, ClassVar, dataclass_transform, get_args

from model import ROOT, Model
from wire import Response
from world import World

MAIN = "main"
SIDE = "side"
# How often a step is about the main stream, and how often anyone may try it.
MAIN_SHARE = 0.75
ANYONE_SHARE = 0.08


@dataclass(frozen=True)
class Rules:
    """What a run can do."""

    # It has encoders, cameras and viewers instead of seeded recordings.
    live: bool
    # A trim or clip may start between keyframes.
    exact_cuts: bool


OPERATIONS: dict[str, type["Operation"]] = {}


@dataclass_transform()
class Operation:
    """A step. Each subclass is a dataclass, and one with a weight is drawn at random.

    Its fields are drawn in their order: by name from `CHOICES`, or else from the values of a `bool`, `Literal` or `Annotated`.
    """

    weight: ClassVar[float] = 0

    def __init_subclass__(cls) -> None:
        dataclass(cls)
        if cls.weight:
            OPERATIONS[cls.__name__] = cls

    def possible(self, model: Model, rules: Rules) -> bool:
        """Whether the manual says what this step does now. Whatever its fields name exists."""
        return True

    def permitted(self, model: Model) -> bool:
        """If not, Keystone must refuse it and change nothing."""
        return True

    async def perform(self, world: World) -> Response | None:
        """Does it in the cluster. `world.model` is still as before."""
        return None

    def apply(self, model: Model) -> None:
        """Does it in the model. `Model.settle` follows."""


class StreamOperation(Operation):
    """One that any manager may do."""

    stream: str
    by: str

    def permitted(self, model: Model) -> bool:
        return model.manages(self.by, self.stream)

    async def call(self, world: World, method: str, path: str = "", body: object = None) -> Response:
        return await world.call(self.by, method, world.path(self.stream) + path, body)


def actors(model: Model, rng: random.Random, drawn: dict[str, Any]) -> list[str]:
    enabled = [name for name, account in model.accounts.items() if not account.disabled and name != ROOT]
    if rng.random() < ANYONE_SHARE:
        return enabled
    managers = [name for name in enabled if drawn["stream"] in model.streams and model.manages(name, drawn["stream"])]
    return managers or [ROOT]


def lists_of_recordings(model: Model, rng: random.Random, drawn: dict[str, Any]) -> list[tuple[str, ...]]:
    names = list(model.recordings)
    return [tuple(rng.sample(names, min(len(names), count))) for count in (1, 2, 3) if names]


CHOICES: dict[str, Callable[[Model, random.Random, dict[str, Any]], Sequence[object]]] = {
    "stream": lambda model, rng, drawn: [MAIN if rng.random() < MAIN_SHARE else SIDE],
    "by": actors,
    "account": lambda model, rng, drawn: [name for name in model.accounts if name != ROOT],
    # Who gets the streams of an account that is being disabled.
    "heir": lambda model, rng, drawn: [None, rng.choice(["ann", "max", "eve"])],
    "recording": lambda model, rng, drawn: list(model.recordings_of(drawn["stream"])),
    # The recording in which a clip ends.
    "last": lambda model, rng, drawn: list(model.recordings_of(drawn["stream"])),
    "recordings": lists_of_recordings,
    "credential": lambda model, rng, drawn: list(model.credentials),
    "restream": lambda model, rng, drawn: list(model.restreams),
}


def draw(kind: type[Operation], model: Model, rng: random.Random, number: int) -> Operation | None:
    """The field `name` is for what the step creates. It has the step's number, so it stays valid when other steps are removed."""
    drawn: dict[str, Any] = {}
    for field in fields(kind):  # type: ignore[arg-type]
        if field.name == "name":
            choices: Sequence[object] = [f"#{number}"]
        elif field.name in CHOICES:
            choices = CHOICES[field.name](model, rng, drawn)
        elif field.type is bool:
            choices = (False, True)
        else:
            # `Annotated` has its values in `__metadata__`, and `Literal` in its arguments.
            choices = getattr(field.type, "__metadata__", get_args(field.type))
        if not choices:
            return None
        drawn[field.name] = rng.choice(choices)
    return kind(**drawn)


def is_possible(step: Operation, model: Model, rules: Rules) -> bool:
    values = vars(step)
    stream = values.get("stream")
    if stream and stream not in model.streams:
        return False
    if by := values.get("by"):
        account = model.accounts[by]
        if account.disabled:
            return False
        # The manual does not say what the managers of a disabled owner's stream can do.
        if stream and model.is_suspended(stream) and not account.admin:
            return False
    tables: dict[str, dict[str, Any]] = {
        "recording": model.recordings,
        "last": model.recordings,
        "credential": model.credentials,
        "restream": model.restreams,
    }
    for field, table in tables.items():
        if field in values and (values[field] not in table or table[values[field]].stream != stream):
            return False
    return all(name in model.recordings for name in values.get("recordings", ())) and step.possible(model, rules)
