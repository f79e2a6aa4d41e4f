"""After a step, every kind of caller tries every output."""

import asyncio
import copy
import random
import time
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

import outputs_api
import outputs_media
from callers import ACCOUNTS, EXCERPTS, PUBLISHERS, Caller, callers
from live import Live
from model import ROOT, Model, Relation
from operation import Operation
from probe import ANYTHING, Expected, Got, Probe
from wire import Unexpected
from world import World

# A change reaches an edge within 5 s even without its event, and a rehearsal takes as long to stop viewers.
CACHE_SECONDS = 5
CLOSING_SECONDS = 10
OPENING_SECONDS = 10
# A restream tries again after up to 30 s.
LIVE_OPENING_SECONDS = 40
# On a busy machine, an edge's lookups at control-api time out.
ERROR_SECONDS = 10
REQUESTS_AT_ONCE = 3
FIRST_PAUSE = 0.05
PAUSE_MAX = 1.0
ERROR = "gets an error for"


@dataclass(frozen=True)
class Kind:
    """Failures of one kind probably have one cause."""

    verdict: str
    caller: str
    subject: str

    def __str__(self) -> str:
        return f"{self.caller} {self.verdict} {self.subject}"


@dataclass
class Failure:
    kind: Kind
    details: list[str]
    # The name of the caller, if any.
    caller: str = ""
    about: str = ""


@dataclass
class Outcome:
    failure: Failure | None
    tried_at: float
    # For how many seconds after the step the failure is excused.
    excused: float


def describe(model: Model, name: str) -> str:
    recording = model.recordings.get(name)
    if recording is None:
        return "an erased recording"
    states = {
        "an expired recording": recording.expired,
        "a withdrawn replay": recording.was_published and not recording.published,
        "a running draft": recording.draft and recording.running,
        "a draft": recording.draft,
        "a replay for the audience": recording.published and recording.private,
        "a replay for everyone": recording.published,
        "a private recording": recording.private,
    }
    return next((state for state, applies in states.items() if applies), "a recording")


def circumstance(model: Model, probe: Probe, verdict: str, about: str) -> str:
    """Tells apart the causes that would otherwise hide each other in one kind."""
    if about not in model.recordings:
        return ""
    if probe.output == "programme" and not model.has_same_owner(about, probe.caller.stream):
        return " of another owner"
    return " after a restore" if verdict == "lacks" and model.was_restored else ""


def thing(world: World, probe: Probe, item: object) -> str:
    """What an item belongs to: the recording of a frame, or else the item itself."""
    if probe.is_live:
        return "live media"
    if isinstance(item, int):
        return next((name for name, stored in reversed(world.recordings.items()) if stored.first_frame <= item), "an unknown frame")
    return probe.output.split()[-1] if item == ANYTHING else str(item)


def party(model: Model, probe: Probe, verdict: str) -> str:
    """Who has too much depends on the credential. What is missing is usually missing for all of them."""
    caller = probe.caller
    if verdict == ERROR:
        return "a caller"
    if caller.name == ROOT:
        return f"the {probe.output.partition(' #')[0]}"
    if verdict == "lacks" and caller.kind not in (*EXCERPTS, *PUBLISHERS, "preview"):
        return "a manager" if caller.relations(model)[1] == Relation.MANAGER else "a viewer"
    if caller.name in model.accounts or caller.kind == "join" and caller.standing(model) != "ended":
        return f"{'an account' if caller.kind in ACCOUNTS else 'the token of an account'} ({caller.relations(model)[1].name.lower()})"
    return f"{caller.kind} ({caller.standing(model)})".removesuffix(" ()")


def has_just_taken_over(caller: Caller, before: Model, now: Model) -> bool:
    """Whether the step has made the caller's account the stream's owner, and the caller may watch."""
    if caller.stream not in before.streams:
        return False
    credential = now.credentials.get(caller.name)
    account = credential.maker if credential else caller.name
    is_new_owner = before.streams[caller.stream].owner != account == now.streams[caller.stream].owner
    return is_new_owner and bool(now.live(caller.relations(now)[1], caller.stream))


@dataclass
class Checker:
    world: World
    rng: random.Random
    # Known disagreements, with the number of their check. Later checks ignore them, so that a sequence can go on.
    known: dict[tuple[str, str, str], int] = field(default_factory=dict)
    checks: int = 0
    # When each probe last passed, and the model then.
    passed: dict[tuple[Caller, str], tuple[float, Model]] = field(default_factory=dict)
    # The model at the previous check.
    checked: Model = field(default_factory=Model)

    def failure(self, probe: Probe, verdict: str, items: Got) -> Failure | None:
        if not items:
            return None
        model = self.world.model
        who = party(model, probe, verdict)
        for item in sorted(items, key=str):
            about = probe.output.partition(" #")[0] if verdict == ERROR else thing(self.world, probe, item)
            if self.known.get((verdict, who, about), self.checks) == self.checks:
                subject = describe(model, about) if about in self.world.recordings else about.partition(" #")[0]
                subject += circumstance(model, probe, verdict, about)
                detail = f"{probe.caller}, {probe.output} of {probe.caller.stream}: {verdict} {sorted(items, key=lambda it: str(it).zfill(5))}"
                return Failure(Kind(verdict, who, subject), [detail], str(probe.caller), about)
        return None

    def never_excused(self, probe: Probe, before: Model, forbidden: Got) -> Got:
        """What was closed before the step too, and at the caller's last try if a cache can still have that answer."""
        passed_at, then = self.passed.get((probe.caller, probe.output), (0, before))
        for model in (before, then) if time.monotonic() - passed_at < CACHE_SECONDS else (before,):
            if probe.caller.stream in model.streams:
                forbidden = probe.expect(model).forbidden(forbidden)
        # A transfer admits the new owner at once, and takes a moment to stop the programme.
        if probe.output == "HTTP-FLV" and has_just_taken_over(probe.caller, before, self.world.model):
            forbidden = Expected(may=before.on_air(probe.caller.stream)).forbidden(forbidden)
        return forbidden

    async def attempt(self, probe: Probe, before: Model) -> Outcome:
        expected = probe.expect(self.world.model)
        now = time.monotonic()
        try:
            got = await probe.look()
        except Unexpected as error:
            return Outcome(self.failure(probe, ERROR, {str(error)}), now, ERROR_SECONDS)
        if forbidden := expected.forbidden(got):
            if failure := self.failure(probe, "gets", self.never_excused(probe, before, forbidden)):
                return Outcome(failure, now, 0)
            if failure := self.failure(probe, "gets", forbidden):
                return Outcome(failure, now, CLOSING_SECONDS)
        excused = LIVE_OPENING_SECONDS if self.world.media.is_live else OPENING_SECONDS
        return Outcome(self.failure(probe, "lacks", expected.missing(got)), now, excused)

    async def judge(self, probe: Probe, before: Model, started: float, first: Outcome | None = None) -> Failure | None:
        """Repeats a probe until it passes or its excuse ends."""
        pause = FIRST_PAUSE
        outcome = first or await self.attempt(probe, before)
        first_try = time.monotonic()
        while failure := outcome.failure:
            since = first_try if failure.kind.verdict == ERROR else started
            if not outcome.excused or outcome is not first and outcome.tried_at - since >= outcome.excused:
                self.known[failure.kind.verdict, failure.kind.caller, failure.about] = self.checks
                return failure
            # The first try was before those of the other probes, which is pause enough.
            if outcome is not first:
                self.world.give_turn()
                await asyncio.sleep(pause)
                pause = min(2 * pause, PAUSE_MAX)
            outcome = await self.attempt(probe, before)
        self.passed[probe.caller, probe.output] = (time.monotonic(), self.checked)
        return None

    async def run(self, probes: list[Probe], before: Model, started: float) -> list[Failure]:
        """Live outputs wait for frames, and all run together. The others must not fill the cluster's queues."""
        live = asyncio.gather(*(self.judge(probe, before, started) for probe in probes if probe.is_live))
        queue = (probe for probe in probes if not probe.is_live)

        async def work() -> list[tuple[Probe, Outcome]]:
            return [(probe, await self.attempt(probe, before)) for probe in queue]

        await self.world.take_turn()
        shares = await asyncio.gather(*(work() for _ in range(REQUESTS_AT_ONCE)))
        others = [await self.judge(probe, before, started, first) for share in shares for probe, first in share]
        if self.world.media.is_live:
            self.world.give_turn()
        return [failure for failure in others + await live if failure]

    def choose_callers(self, stream: str, before: Model, step: Operation) -> list[Caller]:
        """One of each kind and standing, and every one that the step has changed or names."""
        model = self.world.model
        groups: dict[object, list[Caller]] = {}
        for caller in callers(model, stream):
            standing = caller.standing(model)
            if stream in before.streams and standing != caller.standing(before) or caller.name in named(step):
                group: object = caller
            elif caller.kind == "API key":
                group = caller.kind
            else:
                group = (caller.kind, caller.relations(model)[1] if caller.name in model.accounts else standing)
            groups.setdefault(group, []).append(caller)
        return [self.rng.choice(group) for group in groups.values()]

    def choose_recordings(self, stream: str, before: Model, step: Operation) -> list[str]:
        """Those that the step has changed or names, or else any one. The lists and the timeline cover the others."""
        earlier = before.recordings_of(stream)
        now = self.world.model.recordings_of(stream)
        changed = [name for name in earlier | now if earlier.get(name) != now.get(name) or name in named(step)]
        return changed or self.rng.sample(list(now), min(len(now), 1))

    def choose_streams(self, before: Model, step: Operation) -> list[str]:
        """Those that the step has changed or names, or else any one."""
        model = self.world.model

        def state(of: Model, name: str) -> object:
            return of.streams.get(name), of.recordings_of(name), [caller.standing(of) for caller in callers(model, name)]

        changed = [name for name in model.streams if name in named(step) or state(before, name) != state(model, name)]
        return changed or self.rng.sample(list(model.streams), min(len(model.streams), 1))

    def probes(self, caller: Caller, recordings: list[str]) -> Iterator[Probe]:
        world = self.world
        if caller.kind in PUBLISHERS:
            yield outputs_api.publishing(world, caller)
            return
        if caller.query(world) is None:
            return
        if caller.kind == "sign-in":
            yield from outputs_api.of_account(world, caller)
        if caller.kind == "clip":
            yield from outputs_media.of_clip(world, caller)
        yield from outputs_api.of_stream(world, replace(caller, in_api=True), recordings)
        # Edges know no accounts, which come there with the token that they have joined with.
        if caller.kind in ACCOUNTS:
            return
        yield from outputs_media.of_timeline(world, caller)
        for name in recordings:
            yield from outputs_media.of_recording(world, caller, name, at_end=self.rng.random() < 0.5)
        if isinstance(world.media, Live):
            yield from outputs_media.of_live(world, world.media, caller)

    def viewers(self, media: Live) -> list[Caller]:
        """Those who are still connected, or have got frames since the last check."""
        everyone = [caller for stream in self.world.model.streams for caller in callers(self.world.model, stream)]
        return [caller for caller in everyone if caller in media.receivers and not media.receivers[caller].is_spent]

    async def check(self, before: Model, step: Operation, exhaustive: bool, only: str = "") -> list[Failure]:
        """`only` names the one caller to try."""
        world = self.world
        model = world.model
        await world.take_turn()
        started = time.monotonic()
        self.checks += 1
        chosen: dict[Caller, list[str]] = {}
        for stream in model.streams if exhaustive else self.choose_streams(self.checked, step):
            everything = list(before.recordings_of(stream) | model.recordings_of(stream))
            recordings = everything if exhaustive else self.choose_recordings(stream, self.checked, step)
            for caller in callers(model, stream) if exhaustive else self.choose_callers(stream, self.checked, step):
                if only in ("", str(caller)):
                    chosen[caller] = recordings
        self.checked = copy.deepcopy(model)
        entrances = [outputs_api.entrance(world, caller) for caller in chosen if caller.kind in ("joined", "link", "invitation", "clip")]
        failures = await self.run(entrances, before, started)
        probes = [probe for caller, recordings in chosen.items() for probe in self.probes(caller, recordings)]
        probes += [probe for stream in model.streams for probe in outputs_api.of_operator(world, stream)]
        if isinstance(world.media, Live):
            probes += [outputs_media.of_restream(world.media, name, restream.stream) for name, restream in model.restreams.items()]
            probes += [outputs_media.flv(world, world.media, caller) for caller in self.viewers(world.media) if caller not in chosen]
        return failures + await self.run(probes, before, started)


def named(step: Operation) -> list[object]:
    return [value for name, value in vars(step).items() if name != "by"]
