"""Steps that publish, withdraw and keep recordings, and play them in programmes."""

from typing import Annotated, Literal

from model import FRAME_MS, Credential, Model, Programme
from operation import SIDE, Operation, Rules, StreamOperation
from seeded import RECORDING_BYTES
from wire import Response
from world import World, timestamp

# Without live media, a programme must not go on air.
FAR_FUTURE = "2100-01-01T00:00:00Z"

# A cut is drawn at a keyframe, and `late` moves it to the frame after that.
From = Literal[0, 1000, 2000]
To = Literal[None, 3000]
Late = Annotated[int, 0, 0, 0, 0, 0, FRAME_MS]


def withdraw(model: Model, name: str, as_draft: bool) -> None:
    recording = model.recordings[name]
    recording.published = False
    recording.private = True
    recording.draft = as_draft
    recording.held_back = as_draft
    recording.age = 0
    model.lapse_consent(name)
    if model.streams[recording.stream].replay == name:
        model.streams[recording.stream].replay = None


class RecordingOperation(StreamOperation):
    recording: str

    def permitted(self, model: Model) -> bool:
        return model.manages(self.by, self.stream) and not model.recordings[self.recording].expired

    async def change(self, world: World, method: str, suffix: str = "", body: object = None) -> Response:
        return await world.call(self.by, method, world.path(self.stream, self.recording) + suffix, body)


class Publish(RecordingOperation):
    weight = 5
    from_ms: From
    to_ms: To
    late: Late
    published_for: Literal[None, "audience", "everyone"]

    @property
    def trim(self) -> tuple[int, int | None]:
        return self.from_ms + self.late, self.to_ms and self.to_ms + self.late

    def possible(self, model: Model, rules: Rules) -> bool:
        return (rules.exact_cuts or not self.late) and not model.recordings[self.recording].running

    async def perform(self, world: World) -> Response:
        body = {"recording": world.recordings[self.recording].id, "from_ms": self.trim[0], "to_ms": self.trim[1]}
        return await self.call(world, "PUT", "/replay", body | ({"published_for": self.published_for} if self.published_for else {}))

    def apply(self, model: Model) -> None:
        stream = model.streams[self.stream]
        recording = model.recordings[self.recording]
        private = self.published_for == "audience" if self.published_for else stream.private
        if private and not recording.private:
            model.lapse_consent(self.recording)
        recording.private = private
        recording.published = True
        recording.was_published = True
        recording.draft = False
        recording.held_back = False
        recording.trim = self.trim
        stream.replay = self.recording
        stream.hidden_replay = None


class Withdraw(StreamOperation):
    weight = 3

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.streams[self.stream].replay is not None

    async def perform(self, world: World) -> Response:
        return await self.call(world, "DELETE", "/replay")

    def apply(self, model: Model) -> None:
        withdraw(model, str(model.streams[self.stream].replay), as_draft=True)


class SetPrivate(RecordingOperation):
    weight = 3
    private: bool

    async def perform(self, world: World) -> Response:
        return await self.change(world, "PATCH", body={"private": self.private})

    def apply(self, model: Model) -> None:
        recording = model.recordings[self.recording]
        stream = model.streams[self.stream]
        if not self.private:
            recording.published = recording.was_published
            recording.draft = False
            recording.held_back = False
        elif recording.published:
            if stream.replay == self.recording:
                stream.hidden_replay = self.recording
            withdraw(model, self.recording, as_draft=stream.review)
        elif not recording.private:
            recording.draft |= stream.review
            model.lapse_consent(self.recording)
        recording.private = self.private


class Delete(RecordingOperation):
    weight = 0.5

    def possible(self, model: Model, rules: Rules) -> bool:
        return not model.recordings[self.recording].running

    def permitted(self, model: Model) -> bool:
        return model.manages(self.by, self.stream)

    async def perform(self, world: World) -> Response:
        return await self.change(world, "DELETE")

    def apply(self, model: Model) -> None:
        del model.recordings[self.recording]


class Clip(RecordingOperation):
    """From a position in `recording` to one in `last`."""

    weight = 2
    name: str
    last: str
    from_ms: From
    to_ms: Literal[3000, 4000]
    late: Late

    def frames(self, model: Model) -> range:
        start = model.recordings[self.recording].frames.start + (self.from_ms + self.late) // FRAME_MS
        return range(start, model.recordings[self.last].frames.start + (self.to_ms - self.late) // FRAME_MS)

    def possible(self, model: Model, rules: Rules) -> bool:
        ends = [model.recordings[self.recording], model.recordings[self.last]]
        return bool(self.frames(model)) and (rules.exact_cuts or not self.late) and not any(it.running or it.expired for it in ends)

    async def perform(self, world: World) -> Response:
        frames = self.frames(world.model)
        start = timestamp(world.recordings[self.recording].date_of(frames.start))
        end = timestamp(world.recordings[self.last].date_of(frames.stop))
        response = await self.call(world, "POST", "/clips", {"from": start, "to": end})
        world.made[self.name] = response.json()
        return response

    def apply(self, model: Model) -> None:
        model.credentials[self.name] = Credential("clip", self.stream, self.by, frames=self.frames(model), is_off_keyframe=bool(self.late))


class SetProgramme(StreamOperation):
    weight = 3
    recordings: tuple[str, ...]
    allow_private: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        return (self.stream == SIDE or not rules.live) and not any(model.recordings[name].running for name in self.recordings)

    def permitted(self, model: Model) -> bool:
        return model.manages(self.by, self.stream) and all(
            model.manages(self.by, model.recordings[name].stream)
            and model.has_same_owner(name, self.stream)
            and not model.recordings[name].expired
            and (self.allow_private or not model.needs_consent(name, self.stream))
            for name in self.recordings
        )

    async def perform(self, world: World) -> Response:
        body = {"recordings": [world.recordings[name].id for name in self.recordings], "allow_private": self.allow_private}
        return await self.call(world, "PUT", "/source", body | ({"loop": True} if world.media.is_live else {"start_at": FAR_FUTURE}))

    def apply(self, model: Model) -> None:
        consented = {name for name in self.recordings if self.allow_private and model.is_closed(name)}
        model.streams[self.stream].programme = Programme(self.by, list(self.recordings), consented)


class Keep(RecordingOperation):
    weight = 1
    keep: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.recordings[self.recording].keep != self.keep

    async def perform(self, world: World) -> Response:
        return await self.change(world, "PATCH", body={"keep": self.keep})

    def apply(self, model: Model) -> None:
        model.recordings[self.recording].keep = self.keep


class SetRetention(StreamOperation):
    weight = 2.5
    days: Annotated[int | None, None, 2, 2, 8]
    size: Annotated[int | None, None, None, 1, 2]

    def possible(self, model: Model, rules: Rules) -> bool:
        # Real recordings differ in size.
        return not (rules.live and self.size)

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PUT", "/retention", {"days": self.days, "max_bytes": self.size and self.size * RECORDING_BYTES})

    def apply(self, model: Model) -> None:
        stream = model.streams[self.stream]
        stream.days = self.days
        stream.size = self.size
        model.note_crowding()
        beyond = model.beyond_limits(self.stream)
        for name, recording in model.recordings_of(self.stream).items():
            if name not in beyond:
                recording.days_expired = None


class RestoreRecording(RecordingOperation):
    weight = 4

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.recordings[self.recording].expired

    def permitted(self, model: Model) -> bool:
        return model.manages(self.by, self.stream)

    async def perform(self, world: World) -> Response:
        return await self.change(world, "POST", ":restore")

    def apply(self, model: Model) -> None:
        model.recordings[self.recording].days_expired = None
        model.recordings[self.recording].keep = True


class Wait(Operation):
    """Lets days pass for this sequence's recordings and clip links."""

    weight = 3
    days: Literal[1, 2, 5]

    def possible(self, model: Model, rules: Rules) -> bool:
        return bool(model.recordings)

    async def perform(self, world: World) -> None:
        columns = {"recordings": ["finished_at", "retained_from", "expired_at"], "clips": ["expires_at"]}
        streams = ", ".join(f"'{stream}'" for stream in world.streams.values())
        for table, names in columns.items():
            changes = ", ".join(f"{name} = {name} - interval '{self.days * 24} hours'" for name in names)
            await world.stage.database.run(f"UPDATE {table} SET {changes} WHERE stream_id IN ({streams})")
        # The URLs that a clip link gave out last 12 hours, by a clock that cannot be moved.
        world.kept = {key: value for key, value in world.kept.items() if not key[0].startswith("clip")}

    def apply(self, model: Model) -> None:
        for recording in model.recordings.values():
            if not recording.running:
                recording.age += self.days
            if recording.days_expired is not None:
                recording.days_expired += self.days
        for credential in model.credentials.values():
            credential.age += self.days
