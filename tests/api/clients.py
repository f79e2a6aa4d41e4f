#!/usr/bin/env python3
"""Generates a Python and a TypeScript client from the OpenAPI document. Each creates a stream, whose URLs then publish and play it.

The document's examples, and the webhook requests that these streams cause, must match its schemas.
"""

import importlib
import json
import os
import shutil
import sys
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import jsonschema_rs
from control_api import PROGRAM

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "compat"))
from harness import PASSWORD, Cluster, checksums, process, run, until  # noqa: E402

FRAMES = 10
EVENTS = {"stream.live", "stream.ended", "stream.health", "session.started", "recording.ready"}
ENCODER = "ffmpeg -v error -re -f lavfi -i testsrc=s=64x48:r=5 -c:v libx264 -tune zerolatency -pix_fmt yuv420p -g 5 -f flv".split()


def python_client(folder: Path, url: str, key: str) -> list[str]:
    """Returns the new stream's id, RTMP URL and HLS URL. The generator validates the document."""
    (folder / "generator.json").write_text(json.dumps({"post_hooks": []}))
    generate = [sys.executable, "-m", "openapi_python_client", "generate", "--meta", "none", "--config", "generator.json"]
    run(*generate, "--path", "openapi.json", "--output-path", "generated", cwd=str(folder))
    sys.path.append(str(folder))
    package, models, create = (importlib.import_module(f"generated{name}") for name in ("", ".models", ".api.streams.streams_create"))
    client = package.AuthenticatedClient(base_url=url, token=key, httpx_args={"trust_env": False})
    created = create.sync(client=client, body=models.CreateStream(title="Python", description="A test", record=True))
    assert isinstance(created, models.NewStream), created
    assert (folder / "generated/api/pictures/pictures_put.py").is_file(), "the generator skipped the upload"
    return [created.stream.id, created.ingest.rtmp, f"{created.playback.hls}?token={created.play_token.token}"]


def typescript_client(folder: Path, url: str, key: str) -> list[str]:
    (folder / "node_modules").symlink_to(HERE / "node_modules")
    shutil.copy(HERE / "client.ts", folder / "client.mts")
    tools = HERE / "node_modules/.bin"
    cwd = str(folder)
    run(tools / "openapi-typescript", "openapi.json", "-o", "schema.d.ts", cwd=cwd)
    run(tools / "tsc", "--strict", "--module", "nodenext", "--target", "es2022", "client.mts", cwd=cwd)
    return run("node", "client.mjs", env={"API_URL": url, "API_KEY": key}, cwd=cwd).split()


def publish_and_play(cluster: Cluster, key: str, stream: str, rtmp: str, hls: str) -> None:
    with process(cluster.home, *ENCODER, rtmp):
        until("the stream is live", lambda: cluster.api("GET", f"/streams/{stream}", key).get("live"))
        frames = checksums(hls, "-map", "0:v", "-fps_mode", "passthrough", "-frames:v", str(FRAMES))
        assert len(set(frames)) == FRAMES, frames


def validate(document: dict[str, Any], schema: dict[str, Any], value: object) -> None:
    jsonschema_rs.Draft202012Validator({**schema, "components": document["components"]}).validate(value)


def check_examples(document: dict[str, Any]) -> None:
    schemas = {name: schema for name, schema in document["components"]["schemas"].items() if "examples" in schema}
    assert {"CreateStream", "NewStream", "StreamLiveEvent"} <= set(schemas)
    for name, schema in schemas.items():
        assert len(schema) > 1, f"there is an example for {name}, but no schema"
        validate(document, schema, schema["examples"][0])


def check_events(document: dict[str, Any], events: list[dict[str, Any]]) -> None:
    until("every kind of event has arrived", lambda: {event["type"] for event in events} == EVENTS)
    for event in list(events):
        reference = document["webhooks"][event["type"]]["post"]["requestBody"]["content"]["application/json"]["schema"]
        validate(document, reference, event)
        data = document["components"]["schemas"][reference["$ref"].rpartition("/")[2]]["properties"]["data"]
        # A field that the document lacks is a fault too.
        validate(document, {**data, "unevaluatedProperties": False}, event["data"])


def receive(events: list[dict[str, Any]]) -> str:
    """Starts a webhook receiver, and returns its URL."""

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            events.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(204)
            self.end_headers()

    server = ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


def main() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "openapi.json").write_text(run(PROGRAM, "openapi"))
        document = json.loads((folder / "openapi.json").read_text())
        check_examples(document)
        events: list[dict[str, Any]] = []
        cluster = Cluster(Path(os.path.abspath(PROGRAM)).parent, folder)
        with cluster.up():
            cluster.api("POST", "/auth/register", body={"email": "developer@example.org", "password": PASSWORD})
            scopes = {"name": "Test", "scopes": ["streams:write", "webhooks:write"]}
            key = cluster.api("POST", "/auth/api-keys", cluster.login("developer"), scopes)["key"]
            cluster.api("POST", "/webhooks", key, {"url": receive(events), "events": sorted(EVENTS)})
            for client in (python_client, typescript_client):
                publish_and_play(cluster, key, *client(folder, f"{cluster.origin}/api", key))
            check_events(document, events)
    print("# pass 4")


if __name__ == "__main__":
    main()
