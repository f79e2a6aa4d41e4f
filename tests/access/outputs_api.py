"""What control-api shows, and whether credentials are still accepted."""

from collections.abc import Callable, Iterator
from typing import Any

from callers import ACCOUNTS, Caller
from model import FRAME_MS, ROOT, Model, Relation
from probe import Expected, Got, Probe, granted, only_if
from rtmp import may_publish
from wire import Response
from world import World, unix_ms


def for_managers(caller: Caller, model: Model, *items: str) -> Expected:
    least, most = caller.relations(model)
    return only_if(caller.kind in ACCOUNTS and least == Relation.MANAGER and not model.is_suspended(caller.stream), most == Relation.MANAGER, *items)


def is_listed(caller: Caller, model: Model, name: str) -> tuple[bool, bool]:
    """Whether it must be shown a recording, and whether it may be."""
    recording = model.recordings.get(name)
    if recording is None or recording.expired:
        return False, False
    must, may = caller.recorded(model, name)
    most = caller.relations(model)[1]
    # A running draft may be listed before it has a frame that the audience may rewind to.
    is_awaited = recording.running and most == Relation.AUDIENCE and not recording.from_camera
    return bool(must), any(may) or is_awaited or most == Relation.MANAGER


def expect_listed(caller: Caller, model: Model, names: list[str]) -> Expected:
    listed = {name: is_listed(caller, model, name) for name in names}
    return Expected([name for name in names if listed[name][0]], [[name for name in names if listed[name][1]]])


def read(world: World, caller: Caller, path: str, found: Callable[[Any], Got], parameters: str = "") -> Callable[[], Any]:
    async def look() -> Got:
        response = await caller.api(world, path, parameters)
        return found(response.json()) if granted(response) else set()

    return look


def entrance(world: World, caller: Caller) -> Probe:
    """Exchanges a sign-in or a link's code for a credential, which the caller then uses for the other outputs."""
    path = world.path(caller.stream)

    async def ask() -> Response:
        if caller.kind == "joined":
            return await world.call(caller.name, "POST", f"{path}/tokens:join")
        route = "clips:open" if caller.kind == "clip" else "tokens:open"
        return await world.stage.api.request("POST", f"/v1{path}/{route}", world.client, body={"code": world.made[caller.name]["code"]})

    async def look() -> Got:
        if caller.kind == "joined" and world.model.accounts[caller.name].disabled:
            return set()
        response = await ask()
        if not granted(response):
            return set()
        world.kept[caller.key("opened")] = response.json()
        return {"a token"}

    def expect(model: Model) -> Expected:
        least, most = caller.relations(model)
        stream = model.streams[caller.stream]
        if caller.kind == "joined":
            is_admitted = most > Relation.PUBLIC or not stream.private and caller.name not in stream.blocked
            return only_if(model.sees_page(least, caller.stream), is_admitted, "a token")
        is_valid = caller.standing(model) == "valid"
        has_media = caller.kind != "clip" or any(caller.excerpt(model, name) for name in model.recordings)
        return only_if(is_valid and has_media and not model.is_suspended(caller.stream), is_valid, "a token")

    return Probe(caller, "entrance", look, expect)


def publishing(world: World, caller: Caller) -> Probe:
    """A broadcast would change the sequence, so only a credential that must fail tries to start one.

    The others post an empty cue. An edge takes the same credentials for that, and checks them before it rejects the cue.
    """

    async def look() -> Got:
        stream = world.streams[caller.stream]
        secret = world.made[caller.name].get("stream_key") or world.made[caller.name]["token"]
        is_accepted = False
        if not world.model.is_suspended(caller.stream):
            response = await world.stage.edge.request("POST", f"/rtc/v1/cues/{stream}", world.client, secret, {})
            is_accepted = response.status == 400 or granted(response)
        if not is_accepted and not expect(world.model).must:
            is_accepted = await may_publish(world.stage.rtmp, f"{stream}?token={secret}")
        return {"the right to publish"} if is_accepted else set()

    def expect(model: Model) -> Expected:
        is_valid = caller.standing(model) == "valid" and not model.is_suspended(caller.stream)
        return only_if(is_valid, is_valid, "the right to publish")

    return Probe(caller, "publishing", look, expect)


def page(world: World, caller: Caller) -> Probe:
    def found(stream: Any) -> Got:
        is_managed = stream.get("can_manage") or stream.get("description") or stream.get("audience")
        return {"the page", *(["the settings"] if is_managed else []), *([world.name_of(stream["replay"])] if stream.get("replay") else [])}

    def expect(model: Model) -> Expected:
        least, most = caller.relations(model)
        stream = model.streams[caller.stream]
        hidden = [name for name, it in model.recordings.items() if name == stream.hidden_replay and it.published]
        parts = [
            only_if(model.sees_page(least, caller.stream), model.sees_page(most, caller.stream) or most == Relation.MANAGER, "the page"),
            for_managers(caller, model, "the settings"),
            expect_listed(caller, model, [stream.replay] if stream.replay else []),
            Expected(may=expect_listed(caller, model, hidden).may),
        ]
        return Expected([item for part in parts for item in part.must], [allowed for part in parts for allowed in part.may])

    return Probe(caller, "page", read(world, caller, world.path(caller.stream), found), expect)


def timeline(world: World, caller: Caller) -> Probe:
    def dated(model: Model) -> list[str]:
        return [name for name in model.recordings_of(caller.stream) if world.recordings[name].date]

    def found(body: Any) -> Got:
        got: Got = {"the gaps"} if body.get("gaps") else set()
        for span in body["spans"]:
            name = world.name_of(span["recording"])
            stored = world.recordings.get(name)
            if stored is None or stored.date is None:
                got.add(name)
                continue
            start, end = (round((unix_ms(span[edge]) - stored.date) / FRAME_MS) for edge in ("from", "to"))
            got |= set(range(stored.first_frame + start, stored.first_frame + end)) & set().union(*stored.segments.values())
        return got

    def expect(model: Model) -> Expected:
        rights = [caller.recorded(model, name) for name in dated(model)]
        others = [*expect_listed(caller, model, list(model.recordings)).may, *for_managers(caller, model, "the gaps").may]
        if caller.relations(model)[1] == Relation.MANAGER:
            others += [model.recordings[name].frames for name in model.recordings_of(caller.stream) if not model.recordings[name].expired]
        must = [frame for name in dated(model) if not model.recordings[name].running for frame in caller.recorded(model, name)[0]]
        return Expected(must, [allowed for _, may in rights for allowed in may] + others)

    return Probe(caller, "timeline", read(world, caller, f"{world.path(caller.stream)}/timeline", found), expect)


def of_stream(world: World, caller: Caller, recordings: list[str]) -> Iterator[Probe]:
    path = world.path(caller.stream)

    def names(body: Any) -> Got:
        return {world.name_of(item["id"]) for item in body["items"]}

    def expect_all(model: Model) -> Expected:
        return expect_listed(caller, model, list(model.recordings_of(caller.stream)))

    def get(name: str) -> Probe:
        look = read(world, caller, world.path(caller.stream, name), lambda _: {name})
        return Probe(caller, f"get {name}", look, lambda model: expect_listed(caller, model, [name]))

    def managed(route: str, item: str) -> Probe:
        return Probe(caller, route, read(world, caller, f"{path}/{route}", lambda _: {item}), lambda model: for_managers(caller, model, item))

    def expect_expired(model: Model) -> Expected:
        return for_managers(caller, model, *(name for name, it in model.recordings_of(caller.stream).items() if it.expired))

    yield page(world, caller)
    yield managed("ingest", "the settings")
    yield managed("sessions", "the viewers")
    yield Probe(caller, "list", read(world, caller, f"{path}/recordings", names), expect_all)
    yield timeline(world, caller)
    yield from map(get, recordings)
    yield Probe(caller, "expired list", read(world, caller, f"{path}/recordings", names, "expired=true"), expect_expired)


def of_account(world: World, caller: Caller) -> Iterator[Probe]:
    """An account's lists. Streams of other sequences, which admit every account, are ignored."""
    account = caller.name

    def streams(body: Any) -> Got:
        return {name for name, stream in world.streams.items() for item in body["items"] if item["id"] == stream}

    def recordings(body: Any) -> Got:
        return {world.name_of(item["id"]) for item in body["items"]}

    def own(model: Model) -> list[str]:
        return [name for name, stream in model.streams.items() if stream.owner == account or stream.managers.get(account)]

    def offered(model: Model) -> list[str]:
        return [name for name, stream in model.streams.items() if stream.managers.get(account) is False]

    def expect_streams(model: Model, names: list[str]) -> Expected:
        return Expected([name for name in names if not model.is_suspended(name)], [names])

    def expect_recordings(model: Model) -> Expected:
        names = [name for name, it in model.recordings.items() if it.stream in own(model) and not it.expired]
        return Expected([name for name in names if not model.is_suspended(model.recordings[name].stream)], [names])

    def expect_schedule(model: Model) -> Expected:
        visible = [name for name in model.streams if model.sees_page(model.relation(account, name), name)]
        unasked = [] if model.accounts[account].admin else [name for name in offered(model) if not model.is_member(account, name)]
        return Expected(may=[[name for name in visible if name not in unasked]])

    yield Probe(caller, "own streams", read(world, caller, "/streams", streams, "owner=me"), lambda model: expect_streams(model, own(model)))
    yield Probe(caller, "own recordings", read(world, caller, "/recordings", recordings), expect_recordings)
    yield Probe(caller, "schedule", read(world, caller, "/schedule", streams), expect_schedule)
    look = read(world, caller, "/streams", streams, "owner=offered")
    yield Probe(caller, "offered streams", look, lambda model: expect_streams(model, offered(model)))


def of_operator(world: World, stream: str) -> Iterator[Probe]:
    """What a stream is set to send and to play, and whether the store has what is promised."""
    caller = Caller("sign-in", ROOT, stream)
    path = world.path(stream)

    def enabled(body: Any) -> Got:
        return {f"restream {item['name']}" for item in body["items"] if item["enabled"]}

    def expect_restreams(model: Model) -> Expected:
        return only_if(True, True, *(f"restream {name}" for name, it in model.restreams.items() if it.stream == stream and it.enabled))

    def playing(source: Any) -> Got:
        skipped = [item["recording"] for item in source.get("skipped", [])]
        return {world.name_of(listed) for listed in source.get("recordings", []) if listed not in skipped}

    def expect_programme(model: Model) -> Expected:
        programme = model.streams[stream].programme
        if programme is None:
            return Expected()
        may = [name for name in programme.recordings if model.has_same_owner(name, stream)]
        return Expected([name for name in may if name not in programme.estranged], [may])

    async def stored() -> Got:
        folder = world.stage.store / world.streams[stream]
        return {name for name, it in world.recordings.items() if all((folder / it.id / file).exists() for file in it.segments)}

    def expect_stored(model: Model) -> Expected:
        return Expected(list(model.recordings_of(stream)), [list(world.recordings)])

    yield Probe(caller, "restreams", read(world, caller, f"{path}/outputs", enabled), expect_restreams)
    yield Probe(caller, "programme", read(world, caller, f"{path}/source", playing), expect_programme)
    yield Probe(caller, "store", stored, expect_stored)
