"""A small cluster of any Keystone version, driven from outside."""

import base64
import hmac
import json
import os
import subprocess
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")
WAIT_TIMEOUT = 120
POLL_INTERVAL = 0.3
PASSWORD = "a password for fixtures"


def run(*command: str | Path, stdin: str = "", env: dict[str, str] | None = None, cwd: str | None = None) -> str:
    environment = {**os.environ, **(env or {})}
    done = subprocess.run(command, input=stdin, env=environment, cwd=cwd, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False)
    assert done.returncode == 0, f"{command[0]} failed: {done.stdout}{done.stderr}"
    return done.stdout


def until(what: str, probe: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + WAIT_TIMEOUT
    while time.monotonic() < deadline:
        if found := probe():
            return found
        time.sleep(POLL_INTERVAL)
    raise AssertionError(f"timed out waiting until {what}")


@contextmanager
def process(folder: Path, *command: str | Path) -> Iterator[Iterable[str]]:
    """Runs a program in the background and yields its output. It also ends if this script is killed."""
    guarded: list[str | Path] = ["setpriv", "--pdeathsig", "TERM", *command]
    with subprocess.Popen(guarded, cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as child:
        try:
            yield child.stdout or []
        finally:
            child.terminate()
            child.communicate()


def request(method: str, url: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> tuple[int, bytes]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(urllib.request.Request(url, body, headers or {}, method=method), timeout=WAIT_TIMEOUT) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def totp(secret: str) -> str:
    """The current code of RFC 6238."""
    digest = hmac.digest(base64.b32decode(secret), (int(time.time()) // 30).to_bytes(8), "sha1")
    offset = digest[-1] & 15
    return f"{(int.from_bytes(digest[offset : offset + 4]) & 0x7FFFFFFF) % 1_000_000:06}"


def frames(source: str | Path) -> list[str]:
    """A checksum of each decoded video frame."""
    listing = run("ffmpeg", "-v", "error", "-i", source, "-map", "0:v", "-fps_mode", "passthrough", "-f", "framecrc", "-")
    return [line.split(", ")[-1] for line in listing.splitlines() if not line.startswith("#")]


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


class Cluster:
    """`keystone up` with one process of each kind. `programs` is the folder with the binaries."""

    def __init__(self, programs: Path, home: Path) -> None:
        self.programs = programs
        self.home = home
        self.data = home / "data"
        self.profile = home / "keystone" / "default.json"
        self.settings: dict[str, str] = {}
        # PostgreSQL runs as another user when this script runs as root.
        home.chmod(0o755)

    @contextmanager
    def up(self, stores_only: bool = False) -> Iterator[None]:
        flags = ["--control", "1", "--edge", "1", "--nodes", "1", "--port-base", "free", *(["--deps-only"] if stores_only else [])]
        with process(self.home, self.programs / "keystone", "up", *flags, "--data", self.data) as output:
            assert any("Ctrl-C" in line for line in output), "the cluster did not start"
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

    def api(self, method: str, path: str, bearer: str = "", body: object = None) -> dict[str, Any]:
        headers = {"Content-Type": "image/png" if isinstance(body, bytes) else "application/json"}
        if bearer:
            headers["Authorization"] = f"Bearer {bearer}"
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        status, response = request(method, f"{self.origin}/api/v1{path}", data, headers)
        assert status < 300, f"{method} {path}: {status} {response!r}"
        return dict(json.loads(response or "{}"))

    def login(self, name: str, **extra: str) -> str:
        credentials = {"email": f"{name}@example.org", "password": PASSWORD, **extra}
        return str(self.api("POST", "/auth/login", body=credentials)["access_token"])

    def cli(self, *arguments: str | Path, stdin: str = "") -> str:
        """Runs `keystone` where it cannot find a developer's own local cluster."""
        env = {"XDG_CONFIG_HOME": str(self.home), "XDG_DATA_HOME": str(self.home)}
        return run(self.programs / "keystone", *arguments, stdin=stdin, env=env, cwd="/")

    @contextmanager
    def publish(self, key: str) -> Iterator[None]:
        sources = ["-re", "-f", "lavfi", "-i", "testsrc=s=64x48:r=5", "-f", "lavfi", "-i", "sine=r=8000"]
        codecs = ["-c:v", "libx264", "-tune", "zerolatency", "-pix_fmt", "yuv420p", "-g", "5", "-c:a", "aac", "-b:a", "8k"]
        with process(self.home, "ffmpeg", "-v", "error", *sources, *codecs, "-f", "flv", f"{self.rtmp}/{key}"):
            yield
