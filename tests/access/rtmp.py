"""As much of an RTMP encoder as it takes to be accepted or refused."""

import asyncio
import struct
from contextlib import closing
from urllib.parse import urlsplit

from wire import TIMEOUT

HANDSHAKE_BYTES = 1536
CHUNK_BYTES = 4096
SET_CHUNK_SIZE = 1
COMMAND = 20
NULL = b"\x05"


def message(kind: int, stream: int, body: bytes) -> bytes:
    return b"\x03\0\0\0" + len(body).to_bytes(3) + bytes([kind]) + stream.to_bytes(4, "little") + body


def text(value: str) -> bytes:
    return b"\x02" + len(value).to_bytes(2) + value.encode()


def command(name: str, number: int, arguments: bytes, stream: int = 0) -> bytes:
    return message(COMMAND, stream, text(name) + b"\0" + struct.pack(">d", number) + arguments)


async def may_publish(origin: str, key: str) -> bool:
    address = urlsplit(origin)
    async with asyncio.timeout(TIMEOUT):
        reader, writer = await asyncio.open_connection(address.hostname, address.port)
        with closing(writer):
            writer.write(b"\x03" + bytes(HANDSHAKE_BYTES))
            writer.write((await reader.readexactly(1 + 2 * HANDSHAKE_BYTES))[1 : 1 + HANDSHAKE_BYTES])
            writer.write(message(SET_CHUNK_SIZE, 0, CHUNK_BYTES.to_bytes(4)))
            writer.write(command("connect", 1, b"\x03\0\x03app" + text("live") + b"\0\x05tcUrl" + text(f"{origin}/live") + b"\0\0\x09"))
            await reader.readuntil(b"NetConnection.Connect.Success")
            writer.write(command("createStream", 2, NULL))
            writer.write(command("publish", 3, NULL + text(key) + text("live"), stream=1))
            try:
                await reader.readuntil(b"NetStream.Publish.Start")
            except (asyncio.IncompleteReadError, ConnectionError):
                return False
            return True
