"""Generates a Python and a TypeScript client from the OpenAPI document. Each creates a stream, whose URLs then publish and play it.

The document's examples, and the webhook requests that these streams cause, must match its schemas.
"""

import importlib
import json
import shutil
import sys
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest

from harness.cluster import PASSWORD, Cluster, checksums, webhook_receiver
from harness.tools import setup
from processes import process, run, until

pytestmark = pytest.mark.release

HERE = Path(__file__).resolve().parent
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
    setup("api")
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


def check_events(document: dict[str, Any], received: list[tuple[dict[str, str], bytes]]) -> None:
    until("every kind of event has arrived", lambda: {json.loads(body)["type"] for _, body in received} == EVENTS)
    for event in [json.loads(body) for _, body in received]:
        reference = document["webhooks"][event["type"]]["post"]["requestBody"]["content"]["application/json"]["schema"]
        validate(document, reference, event)
        data = document["components"]["schemas"][reference["$ref"].rpartition("/")[2]]["properties"]["data"]
        # A field that the document lacks is a fault too.
        validate(document, {**data, "unevaluatedProperties": False}, event["data"])


@pytest.fixture(scope="module")
def document(programs):
    return json.loads(run(programs / "control-api", "openapi"))


def test_examples_match_their_schemas(document):
    schemas = {name: schema for name, schema in document["components"]["schemas"].items() if "examples" in schema}
    assert {"CreateStream", "NewStream", "StreamLiveEvent"} <= set(schemas)
    for name, schema in schemas.items():
        assert len(schema) > 1, f"there is an example for {name}, but no schema"
        validate(document, schema, schema["examples"][0])


def test_clients_publish_and_play_and_their_webhooks_match(cluster, document, tmp_path):
    (tmp_path / "openapi.json").write_text(json.dumps(document))
    url, received = webhook_receiver()
    with cluster.up():
        cluster.api("POST", "/auth/register", body={"email": "developer@example.org", "password": PASSWORD})
        scopes = {"name": "Test", "scopes": ["streams:write", "webhooks:write"]}
        key = cluster.api("POST", "/auth/api-keys", cluster.login("developer"), scopes)["key"]
        cluster.api("POST", "/webhooks", key, {"url": url, "events": sorted(EVENTS)})
        for client in (python_client, typescript_client):
            publish_and_play(cluster, key, *client(tmp_path, f"{cluster.origin}/api", key))
        check_events(document, received)
