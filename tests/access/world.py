"""The accounts, streams and secrets of one sequence in the cluster."""

import base64
import hashlib
import secrets
import time
import uuid
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Protocol

from frames import mark
from model import FRAME_MS, ROOT, SSO_GROUP, Model
from stage import Stage
from wire import Response, Unexpected

# An access token lasts 15 minutes.
SIGN_IN_SECONDS = 600
# Longer than a batch takes on a slow machine.
TOKEN_SECONDS = 4 * 3600
SCOPES = "{streams:write,tokens:write,sessions:read}"


class Media(Protocol):
    """Makes the broadcasts and recordings that the model has."""

    is_live: bool

    def clock(self) -> int:
        """The number of the next frame."""

    async def follow(self, model: Model) -> None:
        """Starts and ends them, and tells the model which frames each recording has."""

    async def destination(self, restream: str) -> str:
        """The URL of an RTMP server."""

    async def close(self) -> None: ...


@dataclass
class Stored:
    """A recording."""

    id: str
    first_frame: int
    # That of the first frame, in Unix milliseconds. None until it is known.
    date: int | None = None
    # The frames of each file in the store.
    segments: dict[str, set[int]] = field(default_factory=dict)
    finished: bool = False

    def date_of(self, frame: int) -> int:
        assert self.date is not None
        return self.date + (frame - self.first_frame) * FRAME_MS


def timestamp(unix_ms: int) -> str:
    return datetime.fromtimestamp(unix_ms // 1000, UTC).strftime(f"%Y-%m-%dT%H:%M:%S.{unix_ms % 1000:03}Z")


def unix_ms(text: str) -> int:
    return round(datetime.fromisoformat(text).timestamp() * 1000)


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def succeeded(response: Response) -> Any:
    if not response.ok:
        raise Unexpected(f"a request was refused: {response}")
    return response.json() if response.body else None


class World:
    media: Media

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.model = Model()
        self.name = secrets.token_hex(6)
        self.has_turn = False
        self.client = stage.new_client()
        self.accounts = {name: uuid.uuid4().hex for name in self.model.accounts}
        self.api_keys = {name: f"ksk_{secrets.token_urlsafe(32)}" for name in self.accounts}
        self.sign_ins: dict[str, tuple[float, str]] = {}
        self.streams: dict[str, str] = {}
        self.recordings: dict[str, Stored] = {}
        # The response that created each credential and restream.
        self.made: dict[str, dict[str, Any]] = {}
        # What callers have been given and try again later, by caller, stream and purpose.
        self.kept: dict[tuple[str, str, str], Any] = {}
        # The same, as of the backup.
        self.backup: dict[tuple[str, str, str], Any] = {}

    async def take_turn(self) -> None:
        if not self.has_turn:
            await self.stage.turn.acquire()
            self.has_turn = True

    def give_turn(self) -> None:
        """Before any wait."""
        if self.has_turn:
            self.has_turn = False
            self.stage.turn.release()

    async def barrier(self, action: str) -> None:
        self.give_turn()
        await self.stage.barrier(action)

    def email(self, account: str) -> str:
        return f"{account}-{self.name}@example.org"

    def audience(self, kind: str | None) -> object:
        return kind and {kind: {"signed_in": True, "groups": [self.name], "users": [self.email("eve")]}[kind]}

    async def create_accounts(self) -> None:
        """By SQL, because passwords are slow to hash by design."""
        statements = []
        for name, account in self.model.accounts.items():
            key = self.accounts[name]
            role = "admin" if account.admin else "user"
            groups = self.name if name in SSO_GROUP else ""
            statements.append(f"""
                INSERT INTO users (id, email, password_hash, display_name, handle, role, sso_groups, company_subject, email_claimed_at)
                VALUES ('{key}', '{self.email(name)}', '', '{name}', '{name}-{self.name}', '{role}', '{{{groups}}}', '{key}', NULL);
                INSERT INTO api_keys (user_id, hash, name, scopes) VALUES ('{key}', '{sha256(self.api_keys[name].encode())}', 'Key', '{SCOPES}')""")
        await self.stage.database.run(f"BEGIN; {';'.join(statements)}; COMMIT")

    async def sign_in(self, account: str) -> str:
        if account not in self.sign_ins or time.monotonic() - self.sign_ins[account][0] > SIGN_IN_SECONDS:
            secret = secrets.token_bytes(32)
            token = f"rt_{base64.urlsafe_b64encode(secret).decode().rstrip('=')}"
            await self.stage.database.run(f"""
                WITH family AS (INSERT INTO refresh_families (id, user_id) VALUES (gen_random_uuid(), '{self.accounts[account]}') RETURNING id)
                INSERT INTO refresh_tokens (hash, family_id, expires_at) SELECT '{sha256(secret)}', id, now() + interval '1 day' FROM family""")
            response = await self.stage.api.request("POST", "/v1/auth/refresh", self.client, body={"refresh_token": token})
            self.sign_ins[account] = (time.monotonic(), succeeded(response)["access_token"])
        return self.sign_ins[account][1]

    async def call(self, account: str, method: str, path: str, body: object = None) -> Response:
        return await self.stage.api.request(method, f"/v1{path}", self.client, await self.sign_in(account), body)

    async def administer(self, method: str, path: str, body: object = None) -> Any:
        return succeeded(await self.call(ROOT, method, path, body))

    def path(self, stream: str, recording: str | None = None) -> str:
        return f"/streams/{self.streams[stream]}" + (f"/recordings/{self.recordings[recording].id}" if recording else "")

    def name_of(self, recording: str) -> str:
        return next((name for name, stored in self.recordings.items() if stored.id == recording), "an unknown recording")

    async def upload_captions(self, name: str) -> None:
        """Gives each frame a caption with its number."""
        recording = self.model.recordings[name]

        def position(index: int) -> str:
            return timestamp(index * FRAME_MS)[11:-1]

        cues = [f"{position(index)} --> {position(index + 1)}\n{mark(frame)}\n\n" for index, frame in enumerate(recording.frames)]
        await self.administer("PUT", f"{self.path(recording.stream, name)}/captions/en", f"WEBVTT\n\n{''.join(cues)}".encode())

    async def delete_streams(self) -> None:
        for stream in self.streams:
            await self.call(ROOT, "DELETE", self.path(stream))
