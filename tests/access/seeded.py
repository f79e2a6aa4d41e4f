"""Broadcasts and recordings without an encoder: copies of one real recording, with rows that the database's triggers label."""

import itertools
import re
import time
import uuid
import zlib
from dataclasses import dataclass
from pathlib import Path

from frames import GOP, marked, picture
from live import publish
from model import FRAME_MS, Model
from stage import Stage
from wire import until
from world import Stored, World, timestamp

FRAMES = 8
# What the database says that each recording takes, for size limits.
RECORDING_BYTES = 20_000
# Broadcasts lie in the past, so far apart that none is private because of the one before.
HISTORY_MS = 20 * 3_600_000
PAUSE_MS = 120_000


@dataclass
class Template:
    files: dict[str, bytes]
    # The columns in which a stream notes when something happened to it.
    stream_times: list[str]

    def write(self, folder: Path, stored: Stored, epoch: int) -> None:
        """Stores a copy with other frame numbers and dates.

        A segment's name has its epoch, its number and its checksum; a partial playlist's is random.
        """
        (folder / "parts").mkdir(parents=True)
        names = {}
        for name, data in self.files.items():
            if name.endswith(".m4s"):
                for frame in marked(data):
                    data = data.replace(picture(frame), picture(stored.first_frame + frame))
                _, number, init, _ = name.split("-")
                names[name] = f"{epoch}-{int(number) + epoch * FRAMES}-{init}-{zlib.crc32(data):08x}.m4s"
                stored.segments[names[name]] = marked(data)
            if not name.endswith(".m3u8"):
                (folder / names.get(name, name)).write_bytes(data)
        parts = {Path(name).stem: f"f{uuid.uuid4().hex[:15]}" for name in self.files if name.startswith("parts/")}
        for name, data in self.files.items():
            if name.endswith(".m3u8"):
                (folder / renamed(name, parts)).write_text(dated(renamed(data.decode(), names | parts), stored))


def renamed(text: str, names: dict[str, str]) -> str:
    return re.sub("|".join(map(re.escape, names)), lambda it: names[it[0]], text)


def dated(playlist: str, stored: Stored) -> str:
    def date(segment: str) -> int:
        return stored.date_of(min(stored.segments[segment]))

    entry = r"(#KEYSTONE-SEGMENT:)\d+(.*\n#EXT-X-PROGRAM-DATE-TIME:).*(\n#EXTINF.*\n(?:\.\./)?(.*))"
    return re.sub(entry, lambda it: f"{it[1]}{date(it[4])}{it[2]}{timestamp(date(it[4]))}{it[3]}", playlist)


async def record_template(stage: Stage) -> Template:
    created = await stage.administer("POST", "/streams", {"title": "Template", "visibility": "public", "record": True})
    stream = created["stream"]["id"]
    await publish(created["ingest"]["rtmp"], range(FRAMES))

    async def ready() -> list[str]:
        return [it["id"] for it in (await stage.administer("GET", f"/streams/{stream}/recordings"))["items"] if it["state"] == "ready"]

    folder = stage.store / stream / (await until("the template is recorded", ready))[0]
    files = {str(file.relative_to(folder)): file.read_bytes() for file in sorted(folder.rglob("*")) if file.is_file()}
    segments = [sorted(marked(data)) for name, data in files.items() if name.endswith(".m4s")]
    assert segments == [list(range(first, first + GOP)) for first in range(0, FRAMES, GOP)], segments
    columns = await stage.database.run("""SELECT column_name FROM information_schema.columns
                                          WHERE table_name = 'streams' AND data_type = 'timestamp with time zone'""")
    return Template(files, columns)


class Seeded:
    is_live = False

    def __init__(self, world: World, template: Template) -> None:
        self.world = world
        self.template = template
        self.next_frame = 0
        self.now = int(time.time()) * 1000 - HISTORY_MS
        self.epochs = itertools.count(1)
        self.on_air: set[str] = set()

    def clock(self) -> int:
        return self.next_frame

    async def destination(self, restream: str) -> str:
        # Nothing connects to it, because no edge has the broadcast.
        return f"{self.world.stage.rtmp}/live"

    async def close(self) -> None:
        for stream in list(self.on_air):
            await self.world.stage.database.run(self.end(stream))

    async def follow(self, model: Model) -> None:
        for name, stream in model.streams.items():
            recordings = model.recordings_of(name)
            new = [key for key in recordings if key not in self.world.recordings]
            statements = []
            if name not in self.on_air and (stream.source or new):
                statements += [self.pause(name), self.begin(name)]
            for key in new:
                statements += [self.pause(name), self.insert(key, name)]
                recordings[key].frames = range(self.next_frame - FRAMES, self.next_frame)
            ended = [key for key, recording in recordings.items() if not recording.running and not self.world.recordings[key].finished]
            statements += [self.finish(key) for key in ended]
            if name in self.on_air and not stream.source:
                statements.append(self.end(name))
            if statements:
                await self.world.stage.database.run(f"BEGIN; {';'.join(statements)}; COMMIT")
            for key in ended:
                await self.world.upload_captions(key)

    def pause(self, stream: str) -> str:
        """Dates the earlier steps before the media that comes next."""
        moment = f"ms_to_time({self.now + PAUSE_MS // 2})"
        self.now += PAUSE_MS
        changes = [f"{name} = CASE WHEN {name} > {moment} THEN {moment} ELSE {name} END" for name in self.template.stream_times]
        return f"UPDATE streams SET {', '.join(changes)} WHERE id = '{self.world.streams[stream]}'"

    def begin(self, stream: str) -> str:
        self.on_air.add(stream)
        return f"""INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, started_at) VALUES
            (gen_random_uuid(), '{self.world.streams[stream]}', 'seeded', {next(self.epochs)}, 'rtmp', gen_random_uuid(), ms_to_time({self.now}))"""

    def end(self, stream: str) -> str:
        self.on_air.remove(stream)
        return f"""UPDATE broadcasts SET ended_at = ms_to_time({self.now}), reconnect_until = ms_to_time({self.now}), reason = 'client_left'
                   WHERE stream_id = '{self.world.streams[stream]}' AND ended_at IS NULL"""

    def insert(self, name: str, stream: str) -> str:
        stored = Stored(uuid.uuid4().hex, self.next_frame, self.now)
        self.world.recordings[name] = stored
        stream_id = self.world.streams[stream]
        self.template.write(self.world.stage.store / stream_id / stored.id, stored, next(self.epochs))
        self.next_frame += FRAMES
        self.now += FRAMES * FRAME_MS
        # The lease keeps the real edge from continuing it.
        return f"""INSERT INTO recordings (id, stream_id, title, started_at, bytes, edge, turn, lease_until)
                   VALUES ('{stored.id}', '{stream_id}', '{name}', ms_to_time({stored.date}), {RECORDING_BYTES},
                           'seeded', 1, now() + interval '1 day');
                   INSERT INTO recording_spans VALUES ('{stored.id}', {stored.date}, {self.now})"""

    def finish(self, name: str) -> str:
        stored = self.world.recordings[name]
        stored.finished = True
        return f"""UPDATE recordings SET stopped_at = ms_to_time({stored.date_of(stored.first_frame + FRAMES)}), finished_at = now(),
                   duration_ms = {FRAMES * FRAME_MS}, edge = NULL, lease_until = NULL WHERE id = '{stored.id}'"""
