"""Steps that make and revoke keys, tokens, links and restreams."""

import time
from typing import Literal
from urllib.parse import urlsplit

from model import Credential, Model, Relation, Restream
from operation import MAIN, Operation, Rules, StreamOperation
from wire import Response
from world import TOKEN_SECONDS, World

RESTREAMS_MAX = 2
TOKENS: dict[str, dict[str, object]] = {
    "play": {"action": "play"},
    "preview": {"action": "play", "preview": True},
    "link": {"action": "play", "link": True},
    "invitation": {"action": "play", "invitation": True},
    "publish": {"action": "publish"},
}
REVOKED_AT = {"key": "keys", "clip": "clips"} | dict.fromkeys(TOKENS, "tokens")


class Issue(StreamOperation):
    weight = 5
    name: str
    kind: Literal["play", "preview", "link", "invitation", "publish", "key"]

    async def perform(self, world: World) -> Response:
        if self.kind == "key":
            response = await self.call(world, "POST", "/keys", {"name": self.name})
        else:
            viewer = {"viewer_id": self.name} if self.kind in ("play", "link") else {}
            lifetime = {} if self.kind == "invitation" else {"ttl_seconds": TOKEN_SECONDS}
            response = await self.call(world, "POST", "/tokens", TOKENS[self.kind] | viewer | lifetime)
        world.made[self.name] = response.json()
        return response

    def apply(self, model: Model) -> None:
        model.credentials[self.name] = Credential(self.kind, self.stream, self.by)


class RotateKey(StreamOperation):
    weight = 0.7
    name: str

    async def perform(self, world: World) -> Response:
        response = await self.call(world, "POST", ":rotate-key")
        world.made[self.name] = response.json()
        return response

    def apply(self, model: Model) -> None:
        for credential in model.credentials.values():
            credential.ended |= credential.kind == "main key" and credential.stream == self.stream
        model.credentials[self.name] = Credential("main key", self.stream, self.by)


class Download(StreamOperation):
    """Takes a download URL with an API key, which unlike a sign-in outlasts the steps that change its account."""

    weight = 1.5
    name: str
    recording: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return not model.is_suspended(self.stream) and not model.recordings[self.recording].running

    def permitted(self, model: Model) -> bool:
        return model.manages(self.by, self.stream) and not model.recordings[self.recording].expired

    async def perform(self, world: World) -> Response:
        path = f"/v1{world.path(self.stream, self.recording)}/download"
        response = await world.stage.api.request("GET", path, world.client, world.api_keys[self.by])
        world.made[self.name] = {"query": urlsplit(response.headers.get("location", "")).query, "at": time.monotonic()}
        return response

    def apply(self, model: Model) -> None:
        model.credentials[self.name] = Credential("download", self.stream, self.by, frames=model.recordings[self.recording].frames)


class Join(Operation):
    """An account takes a token and keeps it."""

    weight = 2
    stream: str
    account: str
    name: str

    def possible(self, model: Model, rules: Rules) -> bool:
        is_refused = model.accounts[self.account].disabled or self.account in model.streams[self.stream].blocked
        return not is_refused and model.sees_page(model.relation(self.account, self.stream), self.stream)

    async def perform(self, world: World) -> Response:
        response = await world.call(self.account, "POST", f"{world.path(self.stream)}/tokens:join")
        world.made[self.name] = response.json()
        return response

    def apply(self, model: Model) -> None:
        relation = min(model.relation(self.account, self.stream), Relation.TOKEN)
        model.credentials[self.name] = Credential("join", self.stream, self.account, taken_as=relation, lowest=relation)


class Revoke(StreamOperation):
    weight = 2
    credential: str
    as_viewer: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        credential = model.credentials[self.credential]
        has_viewer = credential.kind in ("play", "link") and self.credential.startswith("#")
        return not credential.ended and credential.kind in REVOKED_AT and (has_viewer or not self.as_viewer)

    async def perform(self, world: World) -> Response:
        if self.as_viewer:
            return await self.call(world, "POST", "/tokens:revoke", {"viewer_id": self.credential})
        kind = world.model.credentials[self.credential].kind
        return await self.call(world, "DELETE", f"/{REVOKED_AT[kind]}/{world.made[self.credential]['id']}")

    def apply(self, model: Model) -> None:
        model.credentials[self.credential].ended = True


class Block(StreamOperation):
    weight = 1
    account: str

    async def perform(self, world: World) -> Response:
        return await self.call(world, "POST", "/tokens:revoke", {"viewer_id": f"user:{world.accounts[self.account]}"})

    def apply(self, model: Model) -> None:
        model.streams[self.stream].blocked.add(self.account)
        for credential in model.credentials.values():
            credential.ended |= (credential.kind, credential.stream, credential.maker) == ("join", self.stream, self.account)


class Unblock(StreamOperation):
    weight = 2
    account: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return self.account in model.streams[self.stream].blocked

    async def perform(self, world: World) -> Response:
        return await self.call(world, "DELETE", f"/blocked/{world.accounts[self.account]}")

    def apply(self, model: Model) -> None:
        model.streams[self.stream].blocked.remove(self.account)


class AddRestream(StreamOperation):
    weight = 2
    name: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return len(model.restreams) < RESTREAMS_MAX and (self.stream == MAIN or not rules.live)

    async def perform(self, world: World) -> Response:
        body = {"name": self.name, "url": await world.media.destination(self.name), "stream_key": "key"}
        response = await self.call(world, "POST", "/outputs", body)
        world.made[self.name] = response.json()
        return response

    def apply(self, model: Model) -> None:
        model.restreams[self.name] = Restream(self.stream, self.by)


class SwitchRestream(StreamOperation):
    weight = 2
    restream: str
    on: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.restreams[self.restream].enabled != self.on

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", f"/outputs/{world.made[self.restream]['id']}", {"enabled": self.on})

    def apply(self, model: Model) -> None:
        restream = model.restreams[self.restream]
        restream.enabled = self.on
        restream.turned_on_by = self.by if self.on else None


class RedirectRestream(StreamOperation):
    weight = 1
    restream: str
    name: str

    async def perform(self, world: World) -> Response:
        return await self.call(world, "PATCH", f"/outputs/{world.made[self.restream]['id']}", {"stream_key": f"key{self.name[1:]}"})

    def apply(self, model: Model) -> None:
        model.restreams[self.restream].set_by = self.by
