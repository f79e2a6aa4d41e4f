#!/usr/bin/env python3
"""Captures the fixtures of a release with its own programs: capture.py CHECKOUT PROGRAMS PACKAGE FOLDER. Needs SRS."""

import json
import shutil
import sys
import tempfile
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from harness import CAMERA_SOURCE, PASSWORD, Cluster, audio_frames, frames, run, totp, until, webhook_receiver
from surface import surface

EVENTS = ["stream.live", "stream.ended", "session.started", "session.ended", "recording.ready", "stream.encoder_changed"]
CLIP = ["--from", "1.5", "--to", "3"]
# The only rows that the programs do not write. They are short-lived, or need a crash, lost media or a returning player.
SHORT_LIVED_ROWS = """
INSERT INTO owed_kicks (node, service, client_id, reason, next_at) VALUES ('gone', 'a1b2c3d4', 'e5f6g7h8', 'kicked', now() + interval '1 hour');
INSERT INTO node_failures (stream_id, node, service) SELECT id, 'gone', 'a1b2c3d4' FROM streams LIMIT 1;
INSERT INTO merged_views (id, view_id, bytes) SELECT gen_random_uuid(), id, 0 FROM views LIMIT 1;
INSERT INTO standbys (stream_id, session_id, protocol, credential_kind, credential, backup, lease_until)
SELECT stream_id, gen_random_uuid(), protocol, 'stream_key', stream_key, true, now() FROM broadcasts WHERE backup ON CONFLICT DO NOTHING;
INSERT INTO recording_holes SELECT id, true, 1000, 2000 FROM recordings WHERE title = 'Trailer';
"""


def create_accounts(cluster: Cluster) -> dict[str, Any]:
    for name in ("owner", "careful"):
        cluster.api("POST", "/auth/register", body={"email": f"{name}@example.org", "password": PASSWORD, "display_name": f"Zoë {name}"})
    run(cluster.programs / "control-api", "admin", "create", "--email", "owner@example.org", stdin=PASSWORD, env=cluster.settings)
    owner, careful = cluster.login("owner"), cluster.login("careful")
    secret = cluster.api("POST", "/auth/totp", careful)["secret"]
    cluster.api("PUT", "/auth/totp", careful, {"secret": secret, "code": totp(secret), "current_password": PASSWORD})
    cluster.api("POST", "/auth/handle", owner, {"handle": "renamed"})
    picture = cluster.home / "picture.png"
    run("ffmpeg", "-f", "lavfi", "-i", "color=red:s=128x128", "-frames:v", "1", picture)
    cluster.api("PUT", "/auth/me/picture", owner, picture.read_bytes())
    cluster.cli("login", cluster.origin, "--email", "owner@example.org", stdin=f"{PASSWORD}\n")
    return {
        "totp_secret": secret,
        "api_key": cluster.api("POST", "/auth/api-keys", owner, {"name": "Script", "scopes": ["streams:read"]})["key"],
        "reset_code": cluster.api("POST", "/users", owner, {"email": "invited@example.org"})["reset"]["code"],
    }


def create_streams(cluster: Cluster, owner: str) -> dict[str, Any]:
    """A private stream with a ladder and an SRT passphrase, restreamed by RTMP and by encrypted SRT to two others."""
    source = cluster.api("POST", "/streams", owner, {"title": "Évening show", "visibility": "private", "record": True, "ladder": ["240p"]})
    rtmp, srt = (cluster.api("POST", "/streams", owner, {"title": title, "visibility": "public"}) for title in ("RTMP copy", "SRT copy"))
    path = f"/streams/{source['stream']['id']}"
    passphrase = cluster.api("PUT", f"/streams/{srt['stream']['id']}/srt-passphrase", owner)["passphrase"]
    srt_output = {"name": "SRT", "url": cluster.settings["SRT_BASE_URL"], "stream_key": srt["stream_key"], "passphrase": passphrase}
    cluster.api("POST", f"{path}/outputs", owner, srt_output)
    cluster.api("POST", f"{path}/outputs", owner, {"name": "RTMP", "url": cluster.rtmp, "stream_key": rtmp["stream_key"]})
    cluster.api("PATCH", path, owner, {"description": "Live from Zürich", "metadata": {"room": "7"}, "latency": "mobile"})
    cluster.api("POST", f"{path}/tokens", owner, {"action": "play", "viewer_id": "viewer-7"})
    cluster.api("POST", f"{path}/keys", owner, {"name": "Studio"})
    quota = {"stored_bytes": 5_000_000_000, "live_streams": 9, "ingest_kbps": 20_000, "restreams": 4, "transcoded_streams": 2}
    cluster.api("PUT", f"/users/{cluster.api('GET', '/auth/me', owner)['id']}/quota", owner, quota)
    return {
        "stream": source["stream"]["id"],
        "stream_key": source["stream_key"],
        "srt_passphrase": cluster.api("PUT", f"{path}/srt-passphrase", owner)["passphrase"],
        "restream_target": rtmp["stream"]["id"],
        "srt_restream_target": srt["stream"]["id"],
    }


def broadcast(cluster: Cluster, owner: str, stream: str, key: str) -> dict[str, Any]:
    """A broadcast with a viewer, a webhook, a backup encoder that takes over, and two recordings, of which the second is published."""
    url, received = webhook_receiver()
    webhook = cluster.api("POST", "/webhooks", owner, {"url": url, "events": EVENTS})
    path = f"/streams/{stream}"
    link = cluster.api("POST", f"{path}/tokens", owner, {"action": "play", "link": True, "name": "Guests", "ttl_seconds": 86400})
    with ExitStack() as backup:
        with cluster.publish(key):
            recording = until("it is recorded", lambda: cluster.api("GET", f"{path}/recordings", owner)["items"])[0]["id"]
            backup.enter_context(cluster.publish(f"{key}?backup=1"))
            run("ffmpeg", "-analyzeduration", "1", "-i", f"{cluster.rtmp}/{stream}?token={link['token']}", "-t", "2", "-f", "null", "-")
            until("the backup is ready", lambda: cluster.sql(f"SELECT 1 WHERE has_ready_standby('{stream}')"))
        until("the backup has taken over", lambda: cluster.sql("SELECT 1 FROM reconnects"))
        before = len(cluster.stored_segments(stream, recording))
        until("the backup is recorded", lambda: len(cluster.stored_segments(stream, recording)) > before + 1)
        cluster.api("POST", f"{path}/recordings/{recording}:stop", owner)
        cluster.ready_recording(stream, recording, owner)
        published = cluster.api("POST", f"{path}/recordings", owner)["id"]
        cluster.api("POST", f"{path}/recordings/{published}:stop", owner)
        cluster.ready_recording(stream, published, owner)
        cluster.api("PATCH", f"{path}/recordings/{published}", owner, {"private": False, "title": "Trailer"})
        until("a sample is stored", lambda: cluster.sql("SELECT 1 FROM samples"))
    until("all events are delivered", lambda: {json.loads(body)["type"] for _, body in received} == set(EVENTS))
    until("all broadcasts have ended", lambda: not cluster.sql("SELECT 1 FROM broadcasts WHERE ended_at IS NULL OR interrupted"))
    until("the restreams are off", lambda: not cluster.sql("SELECT 1 FROM outputs WHERE lease_until > now()"))
    return {
        "link_code": link["code"],
        "webhook_secret": webhook["secret"],
        "events": {event["type"]: sorted(event["data"]) for event in (json.loads(body) for _, body in received)},
        "recording": recording,
        "published_recording": published,
        "frames": frames(cluster.download(stream, recording)),
        "audio_frames": audio_frames(cluster.download(stream, recording)),
        "clip": {"flags": CLIP, "frames": frames(cluster.download(stream, recording, *CLIP))},
    }


def create_sources(cluster: Cluster, owner: str, recording: str) -> dict[str, Any]:
    """A camera with a sealed address, and a recording that is scheduled to play as live."""
    settings = {"visibility": "public", "slate": True}
    camera = cluster.api("POST", "/streams", owner, {"title": "Camera", **settings})["stream"]["id"]
    rerun = cluster.api("POST", "/streams", owner, {"title": "Rerun", "allowed_sites": ["https://example.org"], **settings})["stream"]["id"]
    cluster.api("PUT", f"/streams/{camera}/source", owner, CAMERA_SOURCE)
    start = (datetime.now(UTC) + timedelta(days=7)).isoformat()
    cluster.api("PUT", f"/streams/{rerun}/source", owner, {"recordings": [recording], "start_at": start, "loop": True})
    return {"camera": camera, "rerun": rerun}


def responses(cluster: Cluster, owner: str, expected: dict[str, Any]) -> dict[str, Any]:
    stream = expected["stream"]
    parts = ("", "/keys", "/tokens", "/outputs", "/broadcasts", "/views", "/recordings")
    paths = ["/auth/me", "/auth/api-keys", "/auth/quota", "/users", "/audit", *(f"/streams/{stream}{part}" for part in parts)]
    paths += [f"/streams/{expected[name]}{part}" for name in ("camera", "rerun") for part in ("", "/source")]
    found = {path: cluster.api("GET", path, owner) for path in paths}
    # It grows when the spool is uploaded.
    del found["/auth/quota"]["usage"]
    return found


def dump(cluster: Cluster) -> str:
    cluster.sql(SHORT_LIVED_ROWS)
    tables = cluster.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").split()
    empty = [table for table in tables if not cluster.sql(f"SELECT 1 FROM {table} LIMIT 1")]
    assert not empty, f"add rows to {empty}"
    lines = run("pg_dump", "--no-owner", "--no-privileges", cluster.settings["DATABASE_URL"]).splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("--", "\n", "\\restrict", "\\unrestrict", "SET transaction_timeout")))


def copy_data(cluster: Cluster, blocked_stream: str, target: Path) -> None:
    """Copies the data folder as it is once the store works again."""
    shutil.copytree(cluster.data / "recordings", target / "recordings", ignore=shutil.ignore_patterns(blocked_stream))
    shutil.copytree(cluster.home / "blocked", target / "recordings" / blocked_stream)
    shutil.copytree(cluster.spool, target / cluster.spool.name)
    for name in ("secrets.json", "version"):
        shutil.copyfile(cluster.data / name, target / name)


def copy_package(package: Path, target: Path) -> None:
    run("dpkg-deb", "--control", package, target)
    (target / "files.txt").write_text("".join(f"{line.split()[5][1:]}\n" for line in run("dpkg-deb", "--contents", package).splitlines()))


def back_up(programs: Path, folder: Path) -> None:
    """The release's own backup of the captured database, recordings and spool."""
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        shutil.copytree(folder / "data", cluster.data)
        with cluster.up(stores_only=True):
            cluster.sql((folder / "database.sql").read_text())
        cluster.cli("backup", folder / "backup.zip", "--recordings", "--data", cluster.data)


def main(checkout: Path, programs: Path, package: Path, folder: Path) -> None:
    folder.mkdir()
    (folder / "commit").write_text(run("git", "-C", checkout, "rev-parse", "HEAD"))
    (folder / "surface.txt").write_text("".join(f"{line}\n" for line in sorted(surface(checkout, programs))))
    copy_package(package, folder / "package")
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        with cluster.up():
            expected = create_accounts(cluster)
            owner = cluster.login("owner")
            expected |= create_streams(cluster, owner)
            expected |= broadcast(cluster, owner, expected["stream"], expected["stream_key"])
            expected |= create_sources(cluster, owner, expected["published_recording"])
            stream, recording = cluster.stall_recording(owner)
            expected["responses"] = responses(cluster, owner, expected)
            expected["captured_at"] = cluster.sql("SELECT now()")
            (folder / "database.sql").write_text(dump(cluster))
            copy_data(cluster, stream, folder / "data")
            shutil.copyfile(cluster.profile, folder / "profile.json")
            # What the release itself makes of its spool.
            cluster.unblock_store(stream)
            cluster.ready_recording(stream, recording, owner)
            expected["spool"] = {"stream": stream, "recording": recording, "frames": frames(cluster.download(stream, recording))}
        (folder / "expected.json").write_text(json.dumps(expected, indent=1, ensure_ascii=False) + "\n")
    back_up(programs, folder)


if __name__ == "__main__":
    main(*(Path(argument).resolve() for argument in sys.argv[1:]))
