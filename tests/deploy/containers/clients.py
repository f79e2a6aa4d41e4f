"""A user of an installation, with curl, FFmpeg and aiortc. It takes every media URL from the API."""

import contextlib
import json
import re
import sys
from collections.abc import Callable, Iterator
from shlex import quote
from typing import Any

from harness.environment import ROOT

from .commands import READY_TIMEOUT_SECONDS, SLOWED, background, eventually, log_file, shell

CURL = "curl --silent --show-error --fail-with-body --max-time 120"
FFMPEG = f"{SLOWED} ffmpeg -nostdin -loglevel error"
AIORTC = f"{SLOWED} '{sys.executable}' '{ROOT}/tests/clients/python/aiortc_client.py'"
# Small enough for an emulated CPU.
SIGNAL = "-re -f lavfi -i testsrc2=size=160x90:rate=10 -re -f lavfi -i sine=sample_rate=16000 -c:v libx264 -tune zerolatency -g 20 -c:a aac"
# More than two GOPs, so that a cached one does not pass for playback.
FRAMES = 50


def decode(source: str, options: str = "") -> None:
    """Checks that the source has moving video, and audio."""
    frames = shell(f"timeout {READY_TIMEOUT_SECONDS} {FFMPEG} -xerror -i {quote(source)} -map 0:v:0 -map 0:a:0 {options} -f framemd5 -")
    video, audio = (re.findall(rf"^{track},.* (\w+)$", frames, re.MULTILINE) for track in range(2))
    assert len(set(video)) >= FRAMES and len(audio) >= FRAMES, f"{source}: {len(set(video))} distinct video frames, {len(audio)} audio frames"


@contextlib.contextmanager
def viewer(name: str, url: str) -> Iterator[Callable[[], None]]:
    """Plays without reconnecting. Yields a check that it decodes further frames."""

    def decoded() -> int:
        log = log_file(name).read_text()
        if process.poll() is not None:
            raise RuntimeError(f"{name} has ended: {log[-1000:]}")
        return len(re.findall("^0,", log, re.MULTILINE))

    def has_decoded(count: int) -> None:
        assert decoded() >= count, f"{name} has stalled"

    def check() -> None:
        count = decoded() + FRAMES
        eventually(lambda: has_decoded(count))

    with background(name, f"{FFMPEG} -i {quote(url)} -map 0:v:0 -fps_mode passthrough -flush_packets 1 -f framemd5 -") as process:
        check()
        yield check


class User:
    def __init__(self, origin: str, email: str, password: str) -> None:
        self.origin = origin
        self.credentials = {"email": email, "password": password}
        self.token = ""

    def sign_in(self) -> None:
        self.token = ""
        eventually(lambda: self.api("/site"))
        self.token = self.api("/auth/login", self.credentials)["access_token"]

    def api(self, path: str, body: object = None, method: str = "POST") -> Any:
        options = f"-H 'Authorization: Bearer {self.token}'" if self.token else ""
        if body is not None:
            options += f" -X {method} --json {quote(json.dumps(body))}"
        return json.loads(shell(f"{CURL} {options} {self.origin}/api/v1{path}") or "null")

    def check_web_ui(self) -> None:
        script, *_ = re.findall(r'src="(/assets/[^"]+\.js)"', shell(f"{CURL} {self.origin}/"))
        assert "javascript" in shell(f"{CURL} -o /dev/null -w '%{{content_type}}' {self.origin}{script}")


class Stream:
    def __init__(self, user: User, record: bool = False) -> None:
        user.sign_in()
        created = user.api("/streams", {"title": "Containers", "visibility": "public", "record": record})
        self.user = user
        self.id = created["stream"]["id"]
        self.key = created["stream_key"]
        self.ingest = created["ingest"]
        self.playback = created["playback"]

    @contextlib.contextmanager
    def published(self, protocol: str) -> Iterator[None]:
        url = quote(self.ingest[protocol])
        name = f"{protocol}-publisher"
        command = {
            "rtmp": f"{FFMPEG} {SIGNAL} -f flv {url}",
            "srt": f"{FFMPEG} {SIGNAL} -f mpegts {url}",
            "whip": f"{AIORTC} publish {url} --token={self.key} --seconds 1800",
        }[protocol]

        def is_live() -> None:
            if process.poll() is not None:
                raise RuntimeError(f"{name} has ended: {log_file(name).read_text()}")
            shell(f"{CURL} {quote(self.playback['hls'])}")

        with background(name, command) as process:
            eventually(is_live)
            yield
            is_live()

    def check_playback(self) -> None:
        decode(self.playback["hls"], "-t 7")
        played = json.loads(shell(f"{AIORTC} play {quote(self.playback['whep'])} --seconds 8"))
        assert played["frames_video"] >= FRAMES and played["frames_audio"] >= FRAMES, played

    def check_thumbnail(self) -> None:
        """The edge runs the image's own ffmpeg for it."""
        shell(f"{CURL} {self.user.origin}/live/{self.id}.jpg | {FFMPEG} -xerror -f jpeg_pipe -i - -f null -")

    def end(self) -> None:
        """Closes the reconnect window."""
        shell(f"{CURL} -X POST -H 'Authorization: Bearer {self.user.token}' {self.user.origin}/api/v1/streams/{self.id}:end")

    def download_recording(self) -> str:
        """Decodes the MP4 of the stream's only recording, and returns its checksum."""

        def ready() -> str:
            items = self.user.api(f"/streams/{self.id}/recordings")["items"]
            assert [item["state"] for item in items] == ["ready"], items
            return items[0]["mp4"]

        self.user.sign_in()
        shell(f"{CURL} -o recording.mp4 {quote(eventually(ready))}")
        decode("recording.mp4")
        return shell("sha256sum recording.mp4")
