"""One caller's try of one output, and its verdict."""

import re
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urljoin, urlsplit

from callers import Caller
from frames import decoded, marked
from model import Model
from wire import Response, Unexpected
from world import World

# Frame numbers, or the names of things.
Got = set[Any]
ANYTHING = "anything"
REFUSALS = (401, 403, 404, 409, 410)


@dataclass
class Expected:
    must: Collection[Any] = ()
    may: Sequence[Collection[Any]] = ()
    # It must get something, as of a picture or of live media.
    some: bool = False

    def forbidden(self, got: Got) -> Got:
        return {item for item in got if not any(item in allowed for allowed in self.may)}

    def missing(self, got: Got) -> Got:
        return {ANYTHING} if self.some and not got else set(self.must) - got


def only_if(must: bool, may: bool, *items: str) -> Expected:
    return Expected(items if must else (), [items] if may else [])


@dataclass
class Probe:
    caller: Caller
    output: str
    look: Callable[[], Awaitable[Got]]
    # It is also asked about the model from before the step.
    expect: Callable[[Model], Expected]
    is_live: bool = False


def granted(response: Response) -> bool:
    if response.ok or response.status in REFUSALS or response.is_full:
        return response.ok
    raise Unexpected(str(response))


async def fetch(world: World, url: str) -> Response:
    """Follows a URL that Keystone gave out, which has the address of its proxy."""
    parts = urlsplit(url)
    return await world.stage.edge.request("GET", f"{parts.path}?{parts.query}", world.client)


def cuts_between_keyframes(model: Model, stream: str) -> bool:
    """If so, an edge may encode frames again, and only their brightness tells their numbers."""
    trims = any(recording.trim[0] % 1000 for recording in model.recordings_of(stream).values())
    return trims or any(credential.is_off_keyframe for credential in model.credentials.values() if credential.stream == stream)


async def frames_in(world: World, stream: str, media: bytes) -> Got:
    return marked(media) | (await decoded(media) if cuts_between_keyframes(world.model, stream) else set())


async def in_mp4(world: World, stream: str, response: Response) -> Got:
    return await frames_in(world, stream, response.body) if granted(response) else set()


async def in_picture(response: Response) -> Got:
    return await decoded(response.body) if granted(response) else set()


def in_captions(response: Response) -> Got:
    return marked(response.body) if granted(response) else set()


def entries(playlist: Response, base: str) -> list[tuple[str, str]]:
    """The URL of each segment, and that of its init section."""
    found = []
    init = ""
    for line in playlist.body.decode().splitlines():
        if match := re.match(r'#EXT-X-MAP:URI="([^"]*)"', line):
            init = join(base, match[1])
        elif line and not line.startswith("#"):
            found.append((join(base, line), init))
    return found


def join(base: str, url: str) -> str:
    # `urljoin` is slow, and most URLs are plain names.
    return urljoin(base, url) if url.startswith(("/", ".", "http:")) else base[: base.partition("?")[0].rindex("/") + 1] + url


async def in_playlist(world: World, caller: Caller, response: Response, base: str) -> Got:
    """Fetches only the segments whose frames it does not know by name. The caller keeps the first URL of each recording."""
    if not granted(response):
        return set()
    listed = entries(response, base)
    if b"#EXT-X-STREAM-INF" in response.body:
        url = listed[0][0]
        response = await fetch(world, url)
        listed = entries(response, url) if granted(response) else []
    recordings = {stored.id: (name, stored.segments) for name, stored in world.recordings.items()}
    may_be_cut = cuts_between_keyframes(world.model, caller.stream)
    got: Got = set()
    for url, init in reversed(listed):
        *_, folder, file = url.partition("?")[0].split("/")
        name, known = recordings.get(folder, ("live", {}))
        world.kept[caller.key(name)] = url
        if file in known and not may_be_cut:
            got |= known[file]
        elif granted(segment := await fetch(world, url)):
            frames = marked(segment.body)
            if may_be_cut and name != "live" and frames != known.get(file):
                frames |= await decoded((await fetch(world, init)).body + segment.body)
            elif file not in known and name != "live" and not may_be_cut:
                known[file] = frames
            got |= frames
    return got
