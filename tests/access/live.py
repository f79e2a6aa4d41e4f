"""Real broadcasts: an encoder or a camera that sends numbered frames, and receivers that stay connected."""

import asyncio
import itertools
import os
import signal
import sys
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

from frames import GOP, flv_frame, flv_start, marked
from model import FOREVER, FRAME_MS, Model
from wire import Unexpected, until
from world import Stored, World, unix_ms

sys.path.append(str(Path(__file__).resolve().parent.parent))

from processes import reserve_port  # noqa: E402

# Enough for every cut that a step chooses.
FRAMES_MIN = 12
# A connection that brings no frame for so long has stopped.
SILENCE_SECONDS = 2
# A recording is private if its stream was live and private 40 s before it. Between these times, the test cannot tell.
PRIVATE_SECONDS = (35, 45)
CONNECTIONS_MAX = 100
READ_BYTES = 65_536


@asynccontextmanager
async def ffmpeg(*arguments: str) -> AsyncIterator[asyncio.subprocess.Process]:
    pipe = asyncio.subprocess.PIPE
    command = ["setpriv", "--pdeathsig", "KILL", "ffmpeg", *arguments]
    child = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe)
    try:
        yield child
    finally:
        # `child.kill` would reap a process that has just ended, behind asyncio's back.
        if child.returncode is None:
            with suppress(ProcessLookupError):
                os.kill(child.pid, signal.SIGKILL)
        await child.wait()


async def send(writer: asyncio.StreamWriter, numbers: Iterable[int]) -> None:
    """Writes FLV in real time."""
    started = time.monotonic()
    with suppress(ConnectionError):
        writer.write(flv_start())
        for index, number in enumerate(numbers):
            writer.write(flv_frame(number, number - index))
            await writer.drain()
            await asyncio.sleep(started + (index + 1) * FRAME_MS / 1000 - time.monotonic())
    writer.close()


async def publish(url: str, numbers: Iterable[int]) -> None:
    source = ["-v", "error", "-probesize", "32", "-analyzeduration", "1", "-fpsprobesize", "0", "-f", "flv", "-i", "-"]
    async with ffmpeg(*source, "-c", "copy", "-flush_packets", "1", "-f", "flv", url) as encoder:
        assert encoder.stdin
        await send(encoder.stdin, numbers)
        await encoder.wait()


async def cancel(task: asyncio.Task[None]) -> None:
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


class Receiver:
    """Collects the frames of a connection between the steps."""

    def __init__(self, run: Callable[["Receiver"], Coroutine[None, None, None]]) -> None:
        self.frames: set[int] = set()
        self.news = asyncio.Event()
        self.task = asyncio.create_task(run(self))

    @property
    def is_spent(self) -> bool:
        return self.task.done() and not self.frames

    def receive(self, data: bytes) -> None:
        if found := marked(data):
            self.frames |= found
            self.news.set()

    async def take(self) -> set[int]:
        """What has arrived since the last call, including the next frame if one comes."""
        self.news.clear()
        if not self.task.done():
            with suppress(TimeoutError):
                await asyncio.wait_for(self.news.wait(), SILENCE_SECONDS)
        taken = self.frames
        self.frames = set()
        return taken

    async def listen(self, url: str) -> None:
        """Acts as another platform's RTMP server."""
        copy = ["-map", "0", "-c", "copy", "-flush_packets", "1", "-f", "data", "-"]
        for _ in range(CONNECTIONS_MAX):
            async with ffmpeg("-v", "quiet", "-listen", "1", "-probesize", "32", "-f", "data", "-i", url, *copy) as server:
                assert server.stdout
                while data := await server.stdout.read(READ_BYTES):
                    self.receive(data)


class Live:
    """Only one stream has an encoder or a camera, so one counter numbers the frames."""

    is_live = True

    def __init__(self, world: World) -> None:
        self.world = world
        self.next_frame = 0
        self.on_air: str | None = None
        self.encoder: asyncio.Task[None] | None = None
        self.camera: asyncio.Server | None = None
        self.was_private = False
        self.private_at = -float("inf")
        self.ended_at: dict[str, float] = {}
        # By restream or caller.
        self.receivers: dict[object, Receiver] = {}
        self.destinations: dict[str, str] = {}

    def clock(self) -> int:
        return self.next_frame

    def numbers(self) -> Iterator[int]:
        for number in itertools.takewhile(lambda _: self.on_air, range(self.next_frame + self.next_frame % GOP, FOREVER)):
            self.next_frame = number + 1
            yield number

    async def destination(self, restream: str) -> str:
        if restream not in self.destinations:
            self.destinations[restream] = f"rtmp://127.0.0.1:{reserve_port()}/live"
            self.receivers[restream] = Receiver(lambda receiver: receiver.listen(f"{self.destinations[restream]}/key"))
        return self.destinations[restream]

    async def close(self) -> None:
        self.on_air = None
        for receiver in self.receivers.values():
            await cancel(receiver.task)
        if self.encoder:
            await cancel(self.encoder)
        if self.camera:
            self.camera.close()

    async def follow(self, model: Model) -> None:
        if self.was_private:
            self.private_at = time.monotonic()
        for name, stream in model.streams.items():
            recordings = model.recordings_of(name)
            new = [key for key in recordings if key not in self.world.recordings]
            if not self.on_air and (stream.source or new):
                await self.begin(name, stream.source == "camera")
            for key in new:
                await self.adopt(key, model)
            if self.on_air == name and stream.private:
                self.private_at = time.monotonic()
            elif stream.private and name in self.ended_at:
                self.private_at = max(self.private_at, self.ended_at[name])
            if self.on_air == name and not stream.source:
                await self.end(name)
                self.ended_at[name] = time.monotonic()
            for key, recording in recordings.items():
                if not recording.running and not self.world.recordings[key].finished:
                    await self.finish(key, model)
        self.was_private = self.on_air is not None and model.streams[self.on_air].private

    async def serve_camera(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Type: video/x-flv\r\nConnection: close\r\n\r\n")
        await send(writer, self.numbers())

    async def await_state(self, stream: str, is_live: bool) -> None:
        async def reached() -> bool:
            return bool((await self.world.administer("GET", self.world.path(stream))).get("live")) == is_live

        await until("the stream is live" if is_live else "the broadcast has ended", reached)

    async def begin(self, stream: str, from_camera: bool) -> None:
        self.on_air = stream
        path = self.world.path(stream)
        if from_camera:
            self.camera = await asyncio.start_server(self.serve_camera, "127.0.0.1", 0)
            await self.world.administer("PUT", f"{path}/source", {"url": f"http://127.0.0.1:{self.camera.sockets[0].getsockname()[1]}/live.flv"})
        else:
            key = (await self.world.administer("POST", f"{path}/keys", {"name": f"Encoder {time.monotonic_ns()}"}))["stream_key"]
            url = f"{self.world.stage.rtmp}/live/{self.world.streams[stream]}?token={key}"
            self.encoder = asyncio.create_task(publish(url, self.numbers()))
        await self.await_state(stream, True)

    async def end(self, stream: str) -> None:
        if self.camera:
            await self.world.administer("DELETE", f"{self.world.path(stream)}/source")
            self.camera.close()
            self.camera = None
        self.on_air = None
        if self.encoder:
            await self.encoder
            self.encoder = None
        await self.await_state(stream, False)

    def read_store(self, name: str, stream: str) -> set[int]:
        stored = self.world.recordings[name]
        for file in (self.world.stage.store / self.world.streams[stream] / stored.id).glob("*.m4s"):
            stored.segments[file.name] = marked(file.read_bytes())
        return set().union(*stored.segments.values())

    async def adopt(self, name: str, model: Model) -> None:
        """Finds the recording that Keystone has started."""
        recording = model.recordings[name]
        since_private = time.monotonic() - self.private_at

        async def started() -> Any:
            listed = await self.world.administer("GET", f"{self.world.path(recording.stream)}/recordings")
            return next((it for it in listed["items"] if it["state"] == "recording"), None)

        found = await until("a recording starts", started)
        self.world.recordings[name] = Stored(found["id"], recording.frames.start)
        if since_private < PRIVATE_SECONDS[1]:
            recording.private |= since_private < PRIVATE_SECONDS[0] or found["private"]

        async def is_long_enough() -> bool:
            return len(self.read_store(name, recording.stream)) >= FRAMES_MIN

        await until("the recording has some seconds", is_long_enough)

    async def finish(self, name: str, model: Model) -> None:
        recording = model.recordings[name]
        stored = self.world.recordings[name]

        async def ready() -> Any:
            found = await self.world.administer("GET", self.world.path(recording.stream, name))
            return found["state"] == "ready" and found

        stored.date = unix_ms((await until("the recording is ready", ready))["media_from"])
        frames = self.read_store(name, recording.stream)
        if min(frames) < recording.frames.start:
            raise Unexpected(f"a recording has media from before it began: frame {min(frames)} in {name}")
        recording.frames = range(min(frames), max(frames) + 1)
        stored.first_frame = min(frames)
        stored.finished = True
        await self.world.upload_captions(name)
