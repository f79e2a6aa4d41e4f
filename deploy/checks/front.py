#!/usr/bin/env python3
"""Runs Caddy with deploy/Caddyfile.option-a before stand-ins of control-api, an edge and the page, and asks what goes where."""
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

DEPLOY = pathlib.Path(__file__).resolve().parent.parent
sys.path.append(str(DEPLOY.parent / "tests"))

from processes import reserve_port  # noqa: E402


# How long each stand-in takes to respond, in seconds, and the paths that all of them were asked for.
DELAYS: dict[str, float] = {}
REQUESTS: list[str] = []


def stand_in(name):
    """Answers every request with its own name, the path it was asked for and the client's address it was told."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            REQUESTS.append(self.path)
            if "/unanswered/" in self.path:
                return
            time.sleep(DELAYS.get(name, 0) + (3 if "_HLS_msn" in self.path else 0))
            body = f"{name} {self.path} {self.headers.get('X-Forwarded-For')}".encode()
            body += self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def handle(self) -> None:
            with contextlib.suppress(ConnectionError):
                super().handle()

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


def ask(port, method, path, headers=None, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    connection.request(method, path, body, headers=headers or {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def main(second_edge: int | None, check: Callable[[int, int, int], int], caddyfile: str = "Caddyfile.option-a") -> int:
    control, edge, web = stand_in("control"), stand_in("edge"), stand_in("web")
    front, inner, hooks = (reserve_port() for _ in range(3))
    text = (DEPLOY / caddyfile).read_text()
    text = text.replace("http://:8880", f"http://:{inner}").replace("http://:8881", f"http://:{hooks}")
    with tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder) / "Caddyfile"
        file.write_text(text)
        env = {
            **os.environ,
            "KEYSTONE_SITE": f":{front}",
            "CONTROLS": f"127.0.0.1:{control}",
            "EDGES": " ".join(f"127.0.0.1:{port}" for port in [edge, second_edge] if port),
            "WEB": f"127.0.0.1:{web}",
            "XDG_DATA_HOME": folder,
            "XDG_CONFIG_HOME": folder,
        }
        check_idle_timeouts(file, env)
        with open(pathlib.Path(folder) / "log", "w") as log:
            caddy = subprocess.Popen(["caddy", "run", "--config", file, "--adapter", "caddyfile"], env=env, stdout=log, stderr=log)
            try:
                wait(inner, caddy, pathlib.Path(log.name))
                return check(front, inner, hooks) + check_error_log(front, pathlib.Path(log.name))
            finally:
                caddy.terminate()
                caddy.wait(15)


def check_error_log(front: int, log: pathlib.Path) -> int:
    """A failed request is logged without its credentials."""
    ask(front, "POST", "/api/v1/unanswered/hunter2?token=hunter2", {"Referer": "/watch/a?k=hunter2"})
    text = log.read_text()
    if '"uri":"/api/v1/unanswered"' in text and "hunter2" not in text:
        return 0
    print("unexpected error log:", *(line for line in text.splitlines() if "unanswered" in line))
    return 1


def proxies(node: object) -> Iterator[dict[str, Any]]:
    """Every reverse proxy in Caddy's JSON configuration."""
    if isinstance(node, dict) and node.get("handler") == "reverse_proxy":
        yield node
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from proxies(child)


def check_idle_timeouts(file: pathlib.Path, env: dict[str, str]) -> None:
    """Caddy must close an idle connection before the service does, because it does not repeat a POST."""
    adapt = ["caddy", "adapt", "--config", str(file), "--adapter", "caddyfile"]
    config = json.loads(subprocess.run(adapt, env=env, check=True, capture_output=True).stdout)
    services = [proxy for proxy in proxies(config) if proxy["upstreams"][0]["dial"] != env["WEB"]]
    settings = [proxy.get("transport", {}).get("keep_alive") or {} for proxy in services]
    timeouts = ["off" if setting.get("enabled") is False else setting.get("idle_timeout") for setting in settings]
    hook_proxies = 2 if "@hooks" in file.read_text() else 0
    if timeouts.count(4_000_000_000) != 4 or timeouts.count("off") != 1 + hook_proxies:
        sys.exit(f"idle timeouts in ns are {timeouts}; the API and edges need 4 s, session starts and hooks no keep-alive")


def wait(port, caddy, log):
    deadline = time.monotonic() + 20
    while time.monotonic() < deadline and caddy.poll() is None:
        try:
            if ask(port, "GET", "/healthz") == (200, "ok"):
                return
        except OSError:
            time.sleep(0.05)
    sys.exit(f"caddy did not start: {log.read_text()}")


def previews():
    """User agents, and who answers them. Browsers inside the apps of social networks are people's."""
    robots = [
        "facebookexternalhit/1.1 (+http://www.facebook.com/externalhit_uatext.php)",
        "Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)",
        "Mozilla/5.0 (compatible; Discordbot/2.0; +https://discordapp.com)",
        "TelegramBot (like TwitterBot)",
        "WhatsApp/2.23.20.0",
        "Synapse (bot; +https://github.com/matrix-org/synapse)",
    ]
    people = [
        "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
        "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 [FBAN/FBIOS;FBAV/500.0]",
    ]
    yield from ((agent, "/watch/abc?k=secret", r"control /v1/streams/abc/preview 127") for agent in robots)
    yield from ((agent, "/watch/abc", r"web /watch/abc ") for agent in people)
    yield robots[0], "/watch/a/b", r"web /watch/a/b "
    yield robots[0], "/", r"web / "


def questions(front, inner, hooks):
    rows = [
        (front, "GET", "/api/v1/streams", 200, r"control /v1/streams 127\.0\.0\.1$"),
        (front, "POST", "/rtc/v1/whip/abc", 200, r"edge /rtc/v1/whip/abc 127\.0\.0\.1$"),
        (front, "GET", "/live/abc.m3u8", 200, r"edge /live/abc\.m3u8 "),
        (front, "GET", "/hls/abc.m3u8", 200, r"edge /hls/abc\.m3u8 "),
        (front, "GET", "/", 200, r"web / "),
        (front, "GET", "/watch/abc", 200, r"web /watch/abc "),
        (front, "POST", "/api/v1/hooks/srs/n/s", 404, ""),
        (front, "POST", "/api//v1/hooks/srs/n/s", 404, ""),
        (front, "GET", "/api/internal/v1/route/abc", 404, ""),
        (front, "GET", "/internal/v1/hls/abc", 404, ""),
        (front, "GET", "/internal/v1/srt/abc", 404, ""),
        (front, "GET", "/api/metrics", 404, ""),
        (front, "GET", "/api/readyz", 404, ""),
        (front, "POST", "/api/v1/srs/register", 404, ""),
        (front, "POST", "/rtc/v1/hooks/srs/n/s", 404, ""),
        (front, "POST", "/v1/hooks/srs/n/s", 404, ""),
        (front, "POST", "/v1/streams", 404, r'\{"type":"urn:keystone:route-not-found",.*/api/v1/streams"\}$'),
        (front, "GET", "/openapi.json", 404, r".*the API is under /api"),
        (hooks, "POST", "/v1/hooks/srs/n/s", 200, r"edge /v1/hooks/srs/n/s "),
        (hooks, "GET", "/v1/streams", 404, ""),
        (inner, "GET", "/anything", 404, ""),
    ]
    faults = 0
    for _ in range(2):  # both edges get their turn
        for port, method, path, status, pattern in rows:
            got = ask(port, method, path)
            if got[0] != status or not re.match(pattern, got[1]):
                print(f"{method} {path}: {got}, not {status} {pattern}")
                faults += 1
    forged = ask(front, "GET", "/api/v1/me", {"X-Forwarded-For": "203.0.113.9"})
    if "203.0.113.9" in forged[1]:
        print(f"a client's own X-Forwarded-For is passed on: {forged}")
        faults += 1
    for agent, path, pattern in previews():
        got = ask(front, "GET", path, {"User-Agent": agent})
        if not re.match(pattern, got[1]):
            print(f"{agent} gets {path} from {got}, not {pattern}")
            faults += 1
    return faults


def slow_edges(front: int, _inner: int, hooks: int) -> int:
    """Requests leave a hung edge, and still reach the remaining one when it is overloaded or waits for an encoder."""

    def is_served(method: str, path: str, body: str = "", port: int = front) -> bool:
        return bool(ask(port, method, path, body=body) == (200, f"edge {path} 127.0.0.1{body}"))

    DELAYS["second"] = 3_600
    results = {"a request at a hung edge": all(is_served("GET", "/live/a.1.ts") for _ in range(2))}
    results["a blocking reload"] = is_served("GET", "/live/a.fmp4.m3u8?_HLS_msn=1")
    DELAYS["edge"] = 2.1
    results["the start of an overload"] = is_served("GET", "/live/a.2.ts")
    results["an offer during an overload"] = is_served("POST", "/rtc/v1/whep/a", "v=0")
    results["no repeats during an overload"] = is_served("GET", "/live/a.3.ts") and REQUESTS.count("/live/a.3.ts") == 1
    results["a hook during an overload"] = all(is_served("POST", f"/v1/hooks/srs/{node}/s", "{}", hooks) for node in "ab")
    failures = [name for name, passed in results.items() if not passed]
    for name in failures:
        print(f"failed: {name}")
    return len(failures)


def slow_services(front: int, _inner: int, _hooks: int) -> int:
    """A Service is a single upstream, which Caddy must keep using however slowly one of its pods responds."""
    DELAYS.update(control=3.1, edge=3.1)
    paths = ["/api/v1/streams", "/rtc/v1/whep/a", "/api/v1/streams"]
    refused = [path for path in paths if ask(front, "POST", path, body="{}")[0] != 200]
    for path in refused:
        print(f"failed: {path} at a slow Service")
    return len(refused)


# In the first run, nothing listens at the second edge's port.
failed = main(reserve_port(), questions) + main(stand_in("second"), slow_edges)
failed += main(None, slow_services, "helm/keystone/files/Caddyfile")
sys.exit(1 if failed else 0)
