"""A small cluster, driven from outside. A panic in any of its processes is a failure."""

import base64
import errno
import hmac
import itertools
import json
import os
import re
import sys
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from socketserver import TCPServer
from typing import IO, Any
from urllib.parse import urlencode

from processes import WAIT_TIMEOUT, process, run, until

PASSWORD = "a password for fixtures"
# A source's address is sealed in the fixtures, so its port cannot be chosen per run.
CAMERA_ADDRESS = ("127.83.0.1", 18554)
CAMERA_PATH = "/live.m3u8?key=sealed"
CAMERA_LOGIN = "camera:p@ss#word"
CAMERA_SOURCE = {"url": f"http://{CAMERA_LOGIN}@{CAMERA_ADDRESS[0]}:{CAMERA_ADDRESS[1]}{CAMERA_PATH}", "mode": "on_demand"}
H264 = ["-c:v", "libx264"]
HEVC = ["-c:v", "libx265", "-x265-params", "log-level=error:info=0"]
CONTENT_TYPES: dict[type, str] = {bytes: "image/png", str: "text/plain"}
LOG_CHARACTERS_MAX = 3000


def assert_no_panic(output: str, source: object) -> None:
    panics = re.findall(r".*panicked at .*\n?.*", output)
    assert not panics, "\n".join([f"a panic in {source}:", *panics[:10]])


def request(method: str, url: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> tuple[int, bytes]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(urllib.request.Request(url, body, headers or {}, method=method), timeout=WAIT_TIMEOUT) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def is_refused(response: tuple[int, bytes]) -> bool:
    return response[0] in (401, 403, 404)


def totp(secret: str) -> str:
    """The current code of RFC 6238."""
    digest = hmac.digest(base64.b32decode(secret), (int(time.time()) // 30).to_bytes(8), "sha1")
    offset = digest[-1] & 15
    return f"{(int.from_bytes(digest[offset : offset + 4]) & 0x7FFFFFFF) % 1_000_000:06}"


def checksums(source: str | Path, *selection: str) -> list[str]:
    listing = run("ffmpeg", "-v", "error", "-i", source, *selection, "-f", "framecrc", "-")
    return [line.split(", ")[5] for line in listing.splitlines() if not line.startswith("#")]


def frames(source: str | Path) -> list[str]:
    """A checksum of each decoded video frame."""
    return checksums(source, "-map", "0:v", "-fps_mode", "passthrough")


def audio_frames(source: str | Path) -> list[str]:
    """A checksum of each encoded audio frame. Decoded AAC differs between processors."""
    return checksums(source, "-map", "0:a", "-c", "copy")


def webhook_receiver() -> tuple[str, list[tuple[dict[str, str], bytes]]]:
    """Returns the URL of a receiver, and the list that collects the headers and bodies of its requests."""
    received: list[tuple[dict[str, str], bytes]] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.append((dict(self.headers), self.rfile.read(int(self.headers["content-length"]))))
            self.send_response_only(204)
            self.end_headers()

    server = HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}/", received


@contextmanager
def camera() -> Iterator[list[tuple[str, str]]]:
    """Listens at CAMERA_ADDRESS, once no other check does. Yields the list that collects the path and authorization of each request with a login."""
    received: list[tuple[str, str]] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if authorization := self.headers["authorization"]:
                received.append((self.path, authorization))
            self.send_response_only(404 if authorization else 401)
            self.send_header("WWW-Authenticate", 'Basic realm="camera"')
            self.end_headers()

    def listen() -> TCPServer | None:
        server = TCPServer(CAMERA_ADDRESS, Handler, bind_and_activate=False)
        server.allow_reuse_address = True
        try:
            server.server_bind()
            server.server_activate()
        except OSError as error:
            server.server_close()
            if error.errno != errno.EADDRINUSE:
                raise
            return None
        return server

    with until("the camera's port is free", listen) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield received
        finally:
            server.shutdown()


class Cluster:
    """`keystone up` on free ports. `programs` is the folder with the binaries."""

    def __init__(self, programs: Path, home: Path) -> None:
        self.programs = programs
        self.home = home
        self.data = home / "data"
        self.spool = self.data / "recordings-waiting"
        self.profile = home / "keystone" / "default.json"
        self.log = home / "up.log"
        self.banner = ""
        self.settings: dict[str, str] = {}
        # Settings for the next start.
        self.overrides: dict[str, str] = {}
        # PostgreSQL runs as another user when this script runs as root.
        home.chmod(0o755)

    @contextmanager
    def logging(self) -> Iterator[IO[str]]:
        """Yields the file for the output of `keystone up`. Afterwards, neither it nor a service's log may show a panic."""
        try:
            with self.log.open("w") as file:
                yield file
        except BaseException:
            print(self.log.read_text(errors="replace")[-LOG_CHARACTERS_MAX:], file=sys.stderr)
            raise
        finally:
            for log in [self.log, *self.data.glob("log/*")]:
                assert_no_panic(log.read_text(errors="replace"), log.name)

    @contextmanager
    def up(self, *flags: str, stores_only: bool = False, replicas: int = 1) -> Iterator[None]:
        """Runs `replicas` control-apis, edges and media nodes."""
        command: list[str | Path] = [self.programs / "keystone", "up", "--port-base", "free", "--data", self.data, *flags]
        command += [f"--{kind}={replicas}" for kind in ("control", "edge", "nodes")]
        if stores_only:
            command.append("--deps-only")
        # Settings in the caller's environment must not reach this cluster.
        inherited = [f"{name}={os.environ[name]}" for name in ("PATH", "HOME", "SRS_BIN", "KEYSTONE_MEDIA") if name in os.environ]
        settings = [*inherited, "WEBHOOK_NETWORKS_FOR_USERS=127.0.0.0/8", f"SOURCE_NETWORKS={CAMERA_ADDRESS[0]}/32"]
        settings += [f"{name}={value}" for name, value in self.overrides.items()]
        with self.logging() as log, process(self.home, "env", "-i", *settings, *command, stderr=log) as output:
            self.banner = "".join(itertools.takewhile(lambda line: "Ctrl-C" not in line, output))
            assert "\nlogs " in self.banner, f"the cluster did not start: {self.banner}"
            lines = (self.home / ".env" if stores_only else self.data / "doctor.env").read_text().splitlines()
            self.settings = {name: value.strip("'") for name, _, value in (line.partition("=") for line in lines) if value}
            yield

    @property
    def origin(self) -> str:
        return self.settings["EDGE_BASE_URL"]

    @property
    def rtmp(self) -> str:
        return f"{self.settings['RTMP_BASE_URL']}/live"

    def sql(self, statements: str) -> str:
        return run("psql", "-qAtX", "-v", "ON_ERROR_STOP=1", self.settings["DATABASE_URL"], stdin=statements).strip()

    def try_api(self, method: str, path: str, bearer: str = "", body: object = None) -> tuple[int, bytes]:
        headers = {"Content-Type": CONTENT_TYPES.get(type(body), "application/json")}
        if bearer:
            headers["Authorization"] = f"Bearer {bearer}"
        if body is not None and not isinstance(body, bytes):
            body = (body if isinstance(body, str) else json.dumps(body)).encode()
        return request(method, f"{self.origin}/api/v1{path}", body, headers)

    def api(self, method: str, path: str, bearer: str = "", body: object = None) -> dict[str, Any]:
        status, response = self.try_api(method, path, bearer, body)
        assert status < 300, f"{method} {path}: {status} {response!r}"
        return dict(json.loads(response or "{}"))

    def get_all_pages(self, path: str, bearer: str) -> dict[str, Any]:
        response = self.api("GET", path, bearer)
        while cursor := response.get("next_cursor"):
            earlier = response["items"]
            response = self.api("GET", f"{path}{'&' if '?' in path else '?'}{urlencode({'cursor': cursor})}", bearer)
            response["items"] = earlier + response["items"]
        return response

    def login(self, name: str, **extra: str) -> str:
        credentials = {"email": f"{name}@example.org", "password": PASSWORD, **extra}
        return str(self.api("POST", "/auth/login", body=credentials)["access_token"])

    def preview_token(self, stream: str, manager: str) -> str:
        return str(self.api("POST", f"/streams/{stream}/tokens", manager, {"action": "play", "preview": True})["token"])

    def join(self, stream: str, member: str) -> str:
        return str(self.api("POST", f"/streams/{stream}/tokens:join", member)["token"])

    def media_url(self, path: str, token: str = "", **parameters: str) -> str:
        query = urlencode({**parameters, "token": token} if token else parameters)
        return f"{self.origin}/live/{path}?{query}"

    def recording_ids(self, stream: str, bearer: str = "") -> list[str]:
        return [recording["id"] for recording in self.api("GET", f"/streams/{stream}/recordings", bearer)["items"]]

    def captions(self, stream: str, recording: str, token: str) -> dict[str, list[dict[str, Any]]]:
        """The captions that a token gets, by language."""

        def read(**parameters: str) -> dict[str, Any]:
            status, body = request("GET", self.media_url(f"{stream}/{recording}/captions.json", token, **parameters))
            assert status == 200, f"captions: {status} {body!r}"
            return dict(json.loads(body))

        languages = [available["language"] for available in read()["languages"]]
        return {language: read(language=language)["captions"] for language in languages}

    def watch(self, stream: str, recording: str, token: str) -> dict[str, Any]:
        """The frames and captions that a token gets."""
        return {"frames": frames(self.media_url(f"{stream}/{recording}.m3u8", token)), "captions": self.captions(stream, recording, token)}

    def age_recordings(self, stream: str, days: int) -> None:
        self.sql(f"UPDATE recordings SET finished_at = finished_at - interval '{days} days' WHERE stream_id = '{stream}'")

    def cli(self, *arguments: str | Path, stdin: str = "") -> str:
        """Runs `keystone` where it cannot find a developer's own local cluster."""
        env = {"XDG_CONFIG_HOME": str(self.home), "XDG_DATA_HOME": str(self.home)}
        return run(self.programs / "keystone", *arguments, stdin=stdin, env=env, cwd="/")

    def download(self, stream: str, recording: str, *flags: str) -> Path:
        """Saves a recording, or a clip of it, with the CLI."""
        file = self.home / "recording.mp4"
        file.unlink(missing_ok=True)
        self.cli("recordings", "download", stream, recording, file, *flags)
        return file

    def ready_recording(self, stream: str, recording: str, owner: str) -> dict[str, Any]:
        path = f"/streams/{stream}/recordings/{recording}"
        until("the recording is complete", lambda: self.api("GET", path, owner)["state"] in ("ready", "failed"))
        found = self.api("GET", path, owner)
        assert found["state"] == "ready", found
        return found

    def stored_segments(self, stream: str, recording: str) -> list[Path]:
        return sorted(self.data.glob(f"recordings/{stream}/{recording}/*.m4s"))

    def spooled_segments(self) -> list[Path]:
        return sorted(self.spool.glob("*/*.m4s*"))

    def record_broadcast(self, stream: str, key: str, manager: str, srt_passphrase: str = "", video: list[str] = H264) -> str:
        """Publishes a few seconds to a stream that records. Returns the id of the complete recording."""
        earlier = set(self.recording_ids(stream, manager))
        with self.publish(key, srt_passphrase, video):
            recording = until("it is recorded", lambda: set(self.recording_ids(stream, manager)) - earlier).pop()
            until("segments are stored", lambda: len(self.stored_segments(stream, recording)) >= 3)
        self.ready_recording(stream, recording, manager)
        return recording

    @contextmanager
    def recorded_broadcast(self, owner: str, title: str) -> Iterator[tuple[str, str]]:
        """Publishes to a new stream. Yields the ids of the stream and its recording once a segment is stored."""
        created = self.api("POST", "/streams", owner, {"title": title, "visibility": "public", "record": True})
        stream = created["stream"]["id"]
        with self.publish(created["stream_key"]):
            recording = until("it is recorded", lambda: self.api("GET", f"/streams/{stream}/recordings", owner)["items"])[0]["id"]
            until("a segment is stored", lambda: list(self.data.glob(f"recordings/{stream}/{recording}/parts/*.m3u8")))
            yield stream, recording

    def stall_recording(self, owner: str) -> tuple[str, str]:
        """Records a broadcast whose first segments are stored, and whose others stay in the spool until `unblock_store`."""
        with self.recorded_broadcast(owner, "Stalled") as (stream, recording):
            folder = self.data / "recordings" / stream
            folder.rename(self.home / "blocked")
            # Unlike permissions, a file in place of the folder also stops root.
            folder.touch(exist_ok=False)
            until("segments wait in the spool", lambda: len(self.spooled_segments()) >= 2)
        until("the edge has captured the end", lambda: self.sql(f"""SELECT 1 FROM recording_batches JOIN recording_publishes USING (recording_id)
                                                                    WHERE recording_id = '{recording}' AND captured_epoch >= epoch"""))
        return stream, recording

    def unblock_store(self, stream: str) -> None:
        folder = self.data / "recordings" / stream
        folder.unlink()
        (self.home / "blocked").rename(folder)

    def spooled_frames(self) -> list[str]:
        """Decodes the spool without Keystone. A file is the length of the init section in 8 bytes, that section and the segment."""
        found = []
        for segment in sorted(self.spooled_segments(), key=lambda file: file.name.split("-", 2)[2]):
            (self.home / "segment.mp4").write_bytes(segment.read_bytes()[8:])
            found += frames(self.home / "segment.mp4")
        return found

    @contextmanager
    def publish(self, key: str, srt_passphrase: str = "", video: list[str] = H264) -> Iterator[None]:
        """Publishes by RTMP or, with a passphrase, by SRT."""
        srt = f"{self.settings['SRT_BASE_URL']}?streamid={key}&passphrase={srt_passphrase}"
        target = ["-f", "mpegts", srt] if srt_passphrase else ["-f", "flv", f"{self.rtmp}/{key}"]
        sources = ["-re", "-f", "lavfi", "-i", "testsrc=s=64x48:r=5", "-f", "lavfi", "-i", "sine=r=8000"]
        codecs = [*video, "-tune", "zerolatency", "-pix_fmt", "yuv420p", "-g", "5", "-c:a", "aac", "-b:a", "8k"]
        with process(self.home, "ffmpeg", "-v", "error", *sources, *codecs, *target):
            yield
