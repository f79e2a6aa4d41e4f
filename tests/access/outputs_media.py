"""What an edge serves: recordings, and live media."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing, suppress

from callback import UNWELCOME
from callers import Caller
from frames import marked
from live import Live, Receiver
from model import ROOT, Model, Relation
from probe import Expected, Got, Probe, fetch, granted, in_captions, in_mp4, in_picture, in_playlist
from wire import read_chunk
from world import World, timestamp

HOUR_MS = 3_600_000
# Later than the end of any recording.
LAST_SECOND = 3600
# A download URL lasts 16 minutes, which a batch can exceed.
DOWNLOAD_SECONDS = 15 * 60

Look = Callable[[], Awaitable[Got]]


def expect_frames(caller: Caller, model: Model, names: list[str], is_live: bool, needs: str = "all") -> Expected:
    """`needs` is what the output has of the frames that the caller must get: "all", those of "finished" recordings, "some" or "none"."""
    expected = Expected()
    must: list[int] = []
    # A playlist or download that includes a running recording needs a seat.
    has_running = any(name in model.recordings and model.recordings[name].running for name in names)
    if needs == "all" and has_running and caller.stream in model.streams and not model.has_seat(caller.relations(model)[0], caller.stream):
        needs = "none"
    for name in names:
        frames, may = caller.recorded(model, name)
        expected.may = [*expected.may, *may]
        if not frames or needs == "none":
            continue
        is_running = model.recordings[name].running
        if needs == "some" or needs == "all" and is_running and is_live:
            expected.some = True
        elif needs == "all" or not is_running:
            must += frames
    expected.must = must
    return expected


def kept_url(world: World, caller: Caller, purpose: str) -> Look:
    """Requests a segment again with the URL from an earlier playlist."""
    url = world.kept[caller.key(purpose)]

    async def look() -> Got:
        response = await fetch(world, url)
        return marked(response.body) if granted(response) else set()

    return look


def playlist(world: World, caller: Caller, path: str, parameters: str = "") -> Look:
    async def look() -> Got:
        return await in_playlist(world, caller, await caller.edge(world, path, parameters), f"/live/{world.streams[caller.stream]}{path}")

    return look


def mp4(world: World, caller: Caller, path: str, parameters: str = "") -> Look:
    async def look() -> Got:
        return await in_mp4(world, caller.stream, await caller.edge(world, path, parameters))

    return look


def picture(world: World, caller: Caller, path: str, parameters: str = "") -> Look:
    async def look() -> Got:
        return await in_picture(await caller.edge(world, path, parameters))

    return look


def text(world: World, caller: Caller, path: str, parameters: str = "") -> Look:
    """For captions and whole segments, which have the numbers as text."""

    async def look() -> Got:
        return in_captions(await caller.edge(world, path, parameters))

    return look


def of_recording(world: World, caller: Caller, name: str, at_end: bool) -> Iterator[Probe]:
    stored = world.recordings[name]
    path = f"/{stored.id}"

    def probe(output: str, look: Look, needs: str) -> Probe:
        return Probe(caller, f"{output} {name}", look, lambda model: expect_frames(caller, model, [name], world.media.is_live, needs))

    def segment(file: str) -> Probe:
        def expect(model: Model) -> Expected:
            must, may = caller.recorded(model, name)
            frames = stored.segments[file]
            return Expected(frames if all(frame in must for frame in frames) and stored.finished else (), may)

        return Probe(caller, f"segment {name}", text(world, caller, f"{path}/{file}"), expect)

    def expect_download(model: Model) -> Expected:
        is_fresh = time.monotonic() - world.made[caller.name]["at"] < DOWNLOAD_SECONDS
        return Expected(caller.excerpt(model, name) if is_fresh else (), caller.recorded(model, name)[1])

    if caller.key(name) in world.kept:
        yield probe("earlier segment URL", kept_url(world, caller, name), "none")
    yield probe("playlist", playlist(world, caller, f"{path}.m3u8"), "all")
    if caller.kind == "download":
        yield Probe(caller, f"MP4 {name}", mp4(world, caller, f"{path}.mp4"), expect_download)
    else:
        yield probe("MP4", mp4(world, caller, f"{path}.mp4"), "all")
    yield probe("thumbnail", picture(world, caller, f"{path}.jpg", f"at={LAST_SECOND if at_end else 0}"), "some")
    yield probe("captions", text(world, caller, f"{path}/captions.vtt"), "finished")
    # A trim leaves out the first or the last.
    files = sorted(stored.segments, key=lambda file: min(stored.segments[file], default=0))
    yield from map(segment, files[:1] + files[-1:])
    if stored.date:
        yield probe("timeline thumbnail", picture(world, caller, "/timeline.jpg", f"at={timestamp(stored.date)}"), "none")


def of_timeline(world: World, caller: Caller) -> Iterator[Probe]:
    now = int(time.time()) * 1000
    span = f"from={timestamp(now - 23 * HOUR_MS)}&to={timestamp(now + HOUR_MS)}"

    def probe(output: str, look: Look, needs: str) -> Probe:
        def expect(model: Model) -> Expected:
            return expect_frames(caller, model, list(model.recordings_of(caller.stream)), world.media.is_live, needs)

        return Probe(caller, output, look, expect)

    yield probe("timeline playlist", playlist(world, caller, "/timeline.m3u8", span), "all")
    yield probe("timeline MP4", mp4(world, caller, "/timeline.mp4", span), "all")
    yield probe("timeline captions", text(world, caller, "/timeline/captions.json", span), "finished")


def of_clip(world: World, caller: Caller) -> Iterator[Probe]:
    """The URLs that the link gave out last."""
    urls = world.kept[caller.key("opened")]

    def expect(model: Model) -> Expected:
        frames = [frame for name in model.recordings_of(caller.stream) for frame in caller.excerpt(model, name)]
        return Expected(frames, [frames])

    def expect_picture(model: Model) -> Expected:
        return Expected(may=expect(model).may)

    async def look_at_playlist() -> Got:
        return await in_playlist(world, caller, await fetch(world, urls["hls"]), urls["hls"])

    async def look_at_mp4() -> Got:
        return await in_mp4(world, caller.stream, await fetch(world, urls["mp4"]))

    async def look_at_picture() -> Got:
        return await in_picture(await fetch(world, urls["picture"]))

    yield Probe(caller, "clip playlist", look_at_playlist, expect)
    yield Probe(caller, "clip MP4", look_at_mp4, expect)
    yield Probe(caller, "clip thumbnail", look_at_picture, expect_picture)


def expect_live(model: Model, stream: str, least: Relation, most: Relation) -> Expected:
    programme = model.streams[stream].programme
    if programme is None:
        return Expected(may=[model.live(most, stream)], some=bool(model.streams[stream].source and model.live(least, stream)))
    # Its frames have the numbers of their recordings, which do not tell when they were on air.
    is_sure = any(name not in programme.estranged for name in programme.recordings)
    return Expected(may=model.on_air(stream) if model.live(most, stream) else [], some=is_sure and bool(model.live(least, stream)))


def flv(world: World, media: Live, caller: Caller) -> Probe:
    """A viewer who stays connected for as long as it is allowed to."""

    async def watch(receiver: Receiver) -> None:
        with suppress(OSError, asyncio.IncompleteReadError):
            url = caller.url(world, f"/live/{world.streams[caller.stream]}.flv", "")
            response, (reader, writer) = await world.stage.edge.begin("GET", url, world.client)
            with closing(writer):
                while response.ok and (chunk := await read_chunk(reader)):
                    receiver.receive(chunk)
        receiver.news.set()

    async def look() -> Got:
        if caller not in media.receivers or media.receivers[caller].is_spent:
            media.receivers[caller] = Receiver(watch)
        return await media.receivers[caller].take()

    def expect(model: Model) -> Expected:
        """A limit keeps it from joining, but does not disconnect it."""
        least, most = caller.relations(model)
        return expect_live(model, caller.stream, least if model.has_seat(least, caller.stream) else Relation.NOBODY, most)

    return Probe(caller, "HTTP-FLV", look, expect, is_live=True)


def of_live(world: World, media: Live, caller: Caller) -> Iterator[Probe]:
    stream = caller.stream

    def expect_window(model: Model) -> Expected:
        """HLS and thumbnails also have what a programme played before it changed."""
        expected = expect_live(model, stream, *caller.relations(model))
        if model.streams[stream].programme and model.live(caller.relations(model)[1], stream):
            expected.may = list(model.streams[stream].aired)
        return expected

    def expect_session(model: Model) -> Expected:
        return expect_window(model) if model.has_seat(caller.relations(model)[1], stream) else Expected()

    if world.stage.callback_settings:
        yield Probe(caller, "live HLS against the callback", playlist(world, caller, ".m3u8", UNWELCOME), lambda model: Expected(), is_live=True)
    if caller.key("live") in world.kept:
        yield Probe(caller, "earlier live URL", kept_url(world, caller, "live"), lambda model: Expected(may=expect_window(model).may), is_live=True)
    yield Probe(caller, "live HLS", playlist(world, caller, ".m3u8"), expect_session, is_live=True)
    yield Probe(caller, "live thumbnail", picture(world, caller, ".jpg"), expect_window, is_live=True)
    yield flv(world, media, caller)


def of_restream(media: Live, name: str, stream: str) -> Probe:
    def expect(model: Model) -> Expected:
        restream = model.restreams.get(name)
        return expect_live(model, stream, Relation.TOKEN, Relation.TOKEN) if restream and restream.enabled else Expected()

    return Probe(Caller("sign-in", ROOT, stream), f"restream {name}", media.receivers[name].take, expect, is_live=True)
