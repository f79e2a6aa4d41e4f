"""Numbered H.264 frames.

A frame is four uncompressed macroblocks. Their chroma samples spell its number as text, which can be found in any container without a
decoder. Their brightness has the same number in base 12, which survives a thumbnail or re-encoding.
"""

import asyncio
import functools
import hashlib
import re
import tempfile

from model import FRAME_MS
from wire import Unexpected

GOP = 2
SIZE = 32
MACROBLOCKS = 4
BASE = 12
LUMA_MIN = 28
LUMA_STEP = 18
MARK = re.compile(rb"frame=(\d{5});")
FLV_HEADER = b"FLV\x01\x01\0\0\0\x09\0\0\0\0"


def mark(number: int) -> str:
    return f"frame={number:05};"


def marked(data: bytes) -> set[int]:
    return {int(number) for number in set(MARK.findall(data))}


def golomb(value: int) -> str:
    bits = f"{value + 1:b}"
    return "0" * (len(bits) - 1) + bits


def pack(bits: str) -> bytes:
    length = (len(bits) + 7) // 8
    return int(bits.ljust(length * 8, "0"), 2).to_bytes(length)


# Baseline, pictures in decoding order, one reference frame, 2 × 2 macroblocks (H.264, 7.3.2).
SPS = b"\x67\x42\xc0\x0a" + pack(golomb(0) * 2 + golomb(2) + golomb(1) + "0" + golomb(1) * 2 + "11001")
PPS = b"\x68" + pack(golomb(0) * 2 + "00" + golomb(0) * 3 + "000" + golomb(0) * 3 + "0001")


@functools.cache
def picture(number: int) -> bytes:
    """One NAL unit. No sample is zero, so it needs no escaping, and all keyframes have the same length, as have all others."""
    if number % GOP == 0:
        unit = b"\x65"
        bits = golomb(0) + golomb(7) + golomb(0) + "0000" + golomb(0) + "00" + golomb(0)
        uncompressed = golomb(25)
    else:
        unit = b"\x41"
        bits = golomb(0) + golomb(5) + golomb(0) + f"{number % GOP:04b}" + "000" + golomb(0)
        uncompressed = golomb(0) + golomb(30)
    for place in range(MACROBLOCKS):
        luma = LUMA_MIN + LUMA_STEP * (number // BASE**place % BASE)
        unit += pack(bits + uncompressed) + bytes([luma]) * 256 + mark(number).encode().ljust(128, b"\x80")
        bits = ""
    return unit + b"\x80"


def flv_tag(time_ms: int, data: bytes) -> bytes:
    tag = b"\x09" + len(data).to_bytes(3) + time_ms.to_bytes(3) + bytes(4) + data
    return tag + len(tag).to_bytes(4)


def flv_start() -> bytes:
    config = b"\x01" + SPS[1:4] + b"\xff\xe1" + len(SPS).to_bytes(2) + SPS + b"\x01" + len(PPS).to_bytes(2) + PPS
    return FLV_HEADER + flv_tag(0, b"\x17\0\0\0\0" + config)


def flv_frame(number: int, first: int) -> bytes:
    kind = b"\x27" if number % GOP else b"\x17"
    unit = picture(number)
    return flv_tag((number - first) * FRAME_MS, kind + b"\x01\0\0\0" + len(unit).to_bytes(4) + unit)


def read_brightness(plane: bytes) -> int:
    centres = [plane[row * SIZE + column] for row in (8, 24) for column in (8, 24)]
    return sum(round((luma - LUMA_MIN) / LUMA_STEP) * BASE**place for place, luma in enumerate(centres))


_decoded: dict[bytes, set[int]] = {}


async def decoded(data: bytes) -> set[int]:
    """The frames that a player shows. Equal data is decoded once."""
    digest = hashlib.sha256(data).digest()
    if digest not in _decoded:
        with tempfile.NamedTemporaryFile() as file:
            file.write(data)
            file.flush()
            output = ["-vf", f"scale={SIZE}:{SIZE}:out_range=tv", "-fps_mode", "passthrough", "-pix_fmt", "yuv420p", "-f", "rawvideo", "-"]
            pipe = asyncio.subprocess.PIPE
            ffmpeg = await asyncio.create_subprocess_exec("ffmpeg", "-nostdin", "-v", "error", "-i", file.name, *output, stdout=pipe, stderr=pipe)
            planes, errors = await ffmpeg.communicate()
        if ffmpeg.returncode:
            raise Unexpected(f"media cannot be decoded: {errors[:200]!r}")
        _decoded[digest] = {read_brightness(planes[start:]) for start in range(0, len(planes), SIZE * SIZE * 3 // 2)}
    return _decoded[digest]
