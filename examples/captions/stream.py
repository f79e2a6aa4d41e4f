"""Reads a Keystone stream's audio by HTTP-FLV, and posts its captions. Credentials go only into request headers."""

import json
import logging
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from http.client import HTTPException
from operator import itemgetter
from threading import Thread
from typing import IO
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from phrases import CHUNK_BYTES, SAMPLE_RATE

REQUEST_TIMEOUT_S = 10
RATE_LIMIT_DELAY_S = 1
PROBLEM_BYTES_MAX = 4096
CAPTION_BYTES_MAX = 1024
FLV_AUDIO_HEADER = b"FLV\x01\x04\0\0\0\x09\0\0\0\0"
FLV_AUDIO_TAG = 8
FLV_TAG_HEADER_BYTES = 11
DECODER = f"ffmpeg -v fatal -probesize 32 -f flv -i - -ac 1 -ar {SAMPLE_RATE} -flush_packets 1 -f s16le -".split()

log = logging.getLogger("captions")


class Refused(Exception):
    """A retry would fail too."""


class Unavailable(Exception):
    """A retry may succeed."""


class RateLimited(Unavailable):
    """The request had no effect."""


@dataclass
class Stream:
    server: str
    id: str
    key: str = field(repr=False)
    play_token: str = field(repr=False)

    def audio(self, track: str) -> Iterator[bytes]:
        """Yields decoded chunks until the connection ends."""
        # Requesting the original keeps the edge from converting video that is discarded here.
        query = urlencode({"video": "original", "audio": track})
        response = send(Request(f"{self.server}/live/{self.id}.flv?{query}"), self.play_token)
        log.info("listening to %s", self.id)
        with subprocess.Popen(DECODER, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as ffmpeg:
            assert ffmpeg.stdin and ffmpeg.stdout
            Thread(target=copy_audio, args=(response, ffmpeg.stdin), daemon=True).start()
            while len(chunk := ffmpeg.stdout.read(CHUNK_BYTES)) == CHUNK_BYTES:
                yield chunk

    def post(self, text: str, language: str, duration_ms: int) -> None:
        data = text.encode()[:CAPTION_BYTES_MAX].decode(errors="ignore")
        cue = {"kind": "caption", "data": data, "language": language, "duration_ms": duration_ms}
        body = json.dumps(cue, ensure_ascii=False).encode()
        request = Request(f"{self.server}/rtc/v1/cues/{self.id}", body, {"Content-Type": "application/json"})
        try:
            send(request, self.key).close()
        except RateLimited:
            # After other failures the caption may have been delivered, so it is not repeated.
            time.sleep(RATE_LIMIT_DELAY_S)
            send(request, self.key).close()


def send(request: Request, credential: str) -> IO[bytes]:
    if credential:
        request.add_unredirected_header("Authorization", f"Bearer {credential}")
    try:
        return urlopen(request, timeout=REQUEST_TIMEOUT_S)
    except HTTPError as error:
        code = ""
        detail = error.reason
        with error, suppress(OSError, HTTPException, ValueError, LookupError, TypeError):
            problem = json.loads(error.read(PROBLEM_BYTES_MAX))
            code, detail = itemgetter("code", "detail")(problem)
        message = f"{error.code} {code}: {detail}"
        if error.code in (400, 401, 403, 422) or code == "stream-not-found":
            raise Refused(message) from None
        raise (RateLimited if error.code == 429 else Unavailable)(message) from None
    except (OSError, HTTPException) as error:
        raise Unavailable(str(error)) from None


def copy_audio(flv: IO[bytes], decoder: IO[bytes]) -> None:
    """Drops the video, so that any version of ffmpeg can read the rest. Closing `decoder` ends the session."""
    try:
        with flv, decoder:
            flv.read(len(FLV_AUDIO_HEADER))
            decoder.write(FLV_AUDIO_HEADER)
            while header := flv.read(FLV_TAG_HEADER_BYTES):
                body = flv.read(int.from_bytes(header[1:4]) + 4)
                if header[0] == FLV_AUDIO_TAG:
                    decoder.write(header + body)
                    decoder.flush()
    except (OSError, HTTPException, ValueError) as error:
        log.warning("the audio was interrupted: %s", error)
