"""HTTP with keep-alive, SQL through one psql, and bounded waits."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, TypeVar

T = TypeVar("T")
TIMEOUT = 60
# The services close a connection that is idle for 5 s.
IDLE_MAX = 3
POLL_INTERVAL = 0.2
RATE_LIMITED_TRIES_MAX = 20

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Unexpected(Exception):
    """Keystone did something after which a sequence cannot go on."""


async def until(what: str, probe: Callable[[], Awaitable[T | None]], timeout: float = TIMEOUT) -> T:
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        if found := await probe():
            return found
        await asyncio.sleep(POLL_INTERVAL)
    raise Unexpected(f"timed out waiting until {what}")


@dataclass
class Response:
    status: int
    headers: dict[str, str]
    body: bytes = b""

    @property
    def ok(self) -> bool:
        return self.status < 400

    @property
    def is_full(self) -> bool:
        return self.status == 429 and b"stream-full" in self.body

    def json(self) -> Any:
        return json.loads(self.body)

    def __str__(self) -> str:
        return f"{self.status} {self.body[:300].decode(errors='replace')}"


async def read_head(reader: asyncio.StreamReader) -> Response:
    first, *lines = (await reader.readuntil(b"\r\n\r\n"))[:-4].decode().split("\r\n")
    return Response(int(first[9:12]), {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)})


async def read_chunk(reader: asyncio.StreamReader) -> bytes:
    """Empty at the end of the body."""
    size = int(await reader.readline() or b"0", 16)
    return (await reader.readexactly(size + 2))[:-2]


class Server:
    """A service, addressed as its reverse proxy would."""

    def __init__(self) -> None:
        self.port = 0
        self.requests = 0
        self.idle: list[tuple[float, Connection]] = []

    def close(self) -> None:
        for _, (_, writer) in self.idle:
            writer.close()
        self.idle.clear()

    async def connect(self) -> Connection:
        while self.idle:
            since, (reader, writer) = self.idle.pop()
            if time.monotonic() - since < IDLE_MAX and not reader.at_eof():
                return reader, writer
            writer.close()
        return await asyncio.open_connection("127.0.0.1", self.port)

    async def begin(self, method: str, path: str, client: str, bearer: str = "", body: object = None) -> tuple[Response, Connection]:
        """Returns the head of the response, and the connection with its body."""
        data = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        head = f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{self.port}\r\nX-Forwarded-For: {client}\r\n"
        if bearer:
            head += f"Authorization: Bearer {bearer}\r\n"
        if method != "GET":
            head += f"Content-Length: {len(data)}\r\n"
        if data:
            head += f"Content-Type: {'text/vtt' if isinstance(body, bytes) else 'application/json'}\r\n"
        self.requests += 1
        reader, writer = await self.connect()
        try:
            writer.write(head.encode() + b"\r\n" + data)
            return await read_head(reader), (reader, writer)
        except BaseException:
            writer.close()
            raise

    async def exchange(self, method: str, path: str, client: str, bearer: str, body: object) -> Response:
        response, (reader, writer) = await self.begin(method, path, client, bearer, body)
        if "transfer-encoding" in response.headers:
            while chunk := await read_chunk(reader):
                response.body += chunk
        else:
            response.body = await reader.readexactly(int(response.headers.get("content-length", 0)))
        if response.headers.get("connection") == "close":
            writer.close()
        else:
            self.idle.append((time.monotonic(), (reader, writer)))
        return response

    async def request(self, method: str, path: str, client: str, bearer: str = "", body: object = None) -> Response:
        for _ in range(RATE_LIMITED_TRIES_MAX):
            try:
                async with asyncio.timeout(TIMEOUT):
                    response = await self.exchange(method, path, client, bearer, body)
            except (OSError, asyncio.IncompleteReadError) as error:
                raise Unexpected(f"no response: {error!r} for {method} {path}") from error
            if response.status != 429 or response.is_full:
                return response
            await asyncio.sleep(int(response.headers.get("retry-after", 1)))
        raise Unexpected(f"still rate-limited: {method} {path}")


class Database:
    END = "end of the result"

    def __init__(self) -> None:
        self.url = ""
        self.lock = asyncio.Lock()
        self.psql: asyncio.subprocess.Process | None = None

    async def close(self) -> None:
        if self.psql:
            await self.psql.communicate(b"\\q\n")
        self.psql = None

    async def run(self, statements: str) -> list[str]:
        async with self.lock, asyncio.timeout(TIMEOUT):
            pipe = asyncio.subprocess.PIPE
            if self.psql is None:
                self.psql = await asyncio.create_subprocess_exec("psql", "-qAtX", "-v", "ON_ERROR_STOP=1", self.url, stdin=pipe, stdout=pipe)
            assert self.psql.stdin and self.psql.stdout
            self.psql.stdin.write(f"{statements};\n\\echo {self.END}\n".encode())
            rows: list[str] = []
            while line := (await self.psql.stdout.readline()).decode():
                if line.strip() == self.END:
                    return rows
                rows.append(line.strip())
            raise AssertionError(f"psql failed in: {statements}")
