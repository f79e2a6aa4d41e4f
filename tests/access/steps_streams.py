"""Steps that change a stream's settings, and its broadcasts."""

from typing import Literal

from model import FOREVER, Credential, Model, Recording, Stream
from operation import MAIN, Operation, Rules, StreamOperation
from wire import Response
from world import TOKEN_SECONDS, World, succeeded

RECORDINGS_MAX = 4
# Every stream starts with these, so that each has a caller from the first step on.
FIRST_TOKENS = {"play": {}, "preview": {"preview": True}}

Visibility = Literal["private", "public", "unlisted"]
Audience = Literal[None, "signed_in", "groups", "users"]


def set_review(model: Model, name: str, on: bool) -> None:
    stream = model.streams[name]
    if stream.review == on:
        return
    stream.review = on
    stream.review_since = model.clock
    for recording in model.recordings_of(name).values():
        if on:
            recording.draft |= recording.running or recording.private and not recording.published
        else:
            recording.draft = recording.held_back


def start_recording(model: Model, stream_name: str, name: str) -> None:
    stream = model.streams[stream_name]
    if stream.source and not stream.rehearsal:
        stream.has_grown = True
        frames = range(model.clock, FOREVER)
        model.recordings[name] = Recording(stream_name, frames, stream.private, draft=stream.review, from_camera=stream.source == "camera")


def review_field(review_off: bool) -> dict[str, bool]:
    return {"review_recordings": False} if review_off else {}


class Create(Operation):
    weight = 3
    new: Literal["main", "side"]
    visibility: Literal["private", "public"]
    audience: Literal[None, "groups"]

    def possible(self, model: Model, rules: Rules) -> bool:
        ann = model.accounts["ann"]
        return self.new not in model.streams and (self.new == MAIN or MAIN in model.streams) and not ann.disabled and not ann.watch_only

    async def perform(self, world: World) -> None:
        record = world.media.is_live and self.new == MAIN
        settings = {"title": self.new, "visibility": self.visibility, "audience": world.audience(self.audience), "record": record}
        created = succeeded(await world.call("ann", "POST", "/streams", settings | {"description": "For managers"}))
        world.streams[self.new] = created["stream"]["id"]
        world.made[f"{self.new}'s key"] = created
        for kind, options in FIRST_TOKENS.items():
            response = await world.call("ann", "POST", f"{world.path(self.new)}/tokens", {"action": "play", "ttl_seconds": TOKEN_SECONDS, **options})
            world.made[f"{self.new}'s {kind}"] = succeeded(response)

    def apply(self, model: Model) -> None:
        model.streams[self.new] = Stream("ann", self.visibility, self.audience, review=self.audience is not None)
        model.credentials[f"{self.new}'s key"] = Credential("main key", self.new, "ann")
        for kind in FIRST_TOKENS:
            model.credentials[f"{self.new}'s {kind}"] = Credential(kind, self.new, "ann")


class SetVisibility(StreamOperation):
    weight = 4
    visibility: Visibility

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.streams[self.stream].visibility != self.visibility

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", body={"visibility": self.visibility})

    def apply(self, model: Model) -> None:
        stream = model.streams[self.stream]
        if stream.private:
            stream.public_since = model.clock
        stream.visibility = self.visibility
        if stream.private:
            for name, recording in model.recordings_of(self.stream).items():
                recording.private |= recording.running
                model.lapse_consent(name)


class SetAudience(StreamOperation):
    weight = 3
    audience: Audience
    review_off: bool

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", body={"audience": world.audience(self.audience), **review_field(self.review_off)})

    def apply(self, model: Model) -> None:
        stream = model.streams[self.stream]
        is_added = self.audience is not None and stream.audience is None
        stream.audience = self.audience
        if is_added:
            stream.audience_since = model.clock
        if is_added or self.review_off:
            set_review(model, self.stream, not self.review_off)


class SetReview(StreamOperation):
    weight = 2
    on: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.streams[self.stream].review != self.on

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", body={"review_recordings": self.on})

    def apply(self, model: Model) -> None:
        set_review(model, self.stream, self.on)


class Rehearse(StreamOperation):
    weight = 1.5
    review_off: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        return not model.streams[self.stream].rehearsal

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", body={"rehearsal": True, **review_field(self.review_off)})

    def apply(self, model: Model) -> None:
        model.streams[self.stream].rehearsal = True
        set_review(model, self.stream, not self.review_off)
        for recording in model.recordings_of(self.stream).values():
            if recording.running:
                recording.running = False
                recording.draft = True
                recording.held_back = True


class GoLive(StreamOperation):
    weight = 6
    name: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.streams[self.stream].rehearsal

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", body={"rehearsal": False})

    def apply(self, model: Model) -> None:
        stream = model.streams[self.stream]
        stream.rehearsal = False
        stream.live_since = model.clock
        stream.replay = None
        stream.hidden_replay = None
        start_recording(model, self.stream, self.name)


def can_broadcast(model: Model, rules: Rules, name: str) -> bool:
    has_room = len(model.recordings_of(name)) < RECORDINGS_MAX
    return has_room and not model.streams[name].source and not model.is_suspended(name) and (name == MAIN or not rules.live)


class Start(Operation):
    """Starts a broadcast that lasts over the next steps."""

    weight = 2
    stream: str
    name: str
    source: Literal["encoder", "camera"]

    def possible(self, model: Model, rules: Rules) -> bool:
        return can_broadcast(model, rules, self.stream) and (rules.live or self.source == "encoder")

    def apply(self, model: Model) -> None:
        model.streams[self.stream].source = self.source
        start_recording(model, self.stream, self.name)


class Stop(Operation):
    weight = 4
    stream: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.streams[self.stream].source is not None

    def apply(self, model: Model) -> None:
        model.end_broadcast(self.stream)


class Record(Operation):
    """A whole broadcast."""

    weight = 4
    stream: str
    name: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return can_broadcast(model, rules, self.stream) and not model.streams[self.stream].rehearsal

    def apply(self, model: Model) -> None:
        model.streams[self.stream].source = "encoder"
        start_recording(model, self.stream, self.name)
        model.end_broadcast(self.stream)
