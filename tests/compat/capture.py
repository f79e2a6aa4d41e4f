#!/usr/bin/env python3
"""Captures the fixtures of a release with its own programs: capture.py PROGRAMS FOLDER. Needs SRS."""

import json
import shutil
import sys
import tempfile
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))

from compat.states import make_states  # noqa: E402
from harness.cluster import CAMERA_SOURCE, HEVC, PASSWORD, Cluster, audio_frames, frames, request, totp, webhook_receiver  # noqa: E402
from processes import run, until  # noqa: E402

EVENTS = ["stream.live", "stream.ended", "session.started", "session.ended", "recording.ready", "stream.encoder_changed"]
CLIP = ["--from", "1.5", "--to", "3"]
RETENTION = {"days": 30, "max_bytes": 1_000_000_000}
TRIM = {"from_ms": 2000, "to_ms": 5000}
UPLOADED_CAPTIONS = "WEBVTT\n\n00:00.200 --> 00:01.000\nVor dem Anfang\n\n00:03.000 --> 00:04.000\nGrüezi mitenand\n"
# An opaque hash, a notice that lasts five minutes, and forecasts that depend on the machine and the time.
UNSTABLE_FIELDS = ["recordings_version", "ended", "disk", "bytes_per_day"]
# The only rows that the programs do not write. They are short-lived, or need a crash, lost media, a returning player or a mail server.
SHORT_LIVED_ROWS = """
INSERT INTO owed_kicks (node, service, client_id, reason, next_at) VALUES ('gone', 'a1b2c3d4', 'e5f6g7h8', 'kicked', now() + interval '1 hour');
INSERT INTO node_failures (stream_id, node, service) SELECT id, 'gone', 'a1b2c3d4' FROM streams LIMIT 1;
INSERT INTO merged_views (id, view_id, bytes) SELECT gen_random_uuid(), id, 0 FROM views LIMIT 1;
INSERT INTO standbys (stream_id, session_id, protocol, credential_kind, credential, backup, lease_until)
SELECT stream_id, gen_random_uuid(), protocol, 'stream_key', stream_key, true, now() FROM broadcasts WHERE backup ON CONFLICT DO NOTHING;
INSERT INTO recording_holes SELECT id, true, 1000, 2000 FROM recordings WHERE title = 'Trailer';
INSERT INTO standby_sightings SELECT id FROM broadcasts WHERE backup ON CONFLICT DO NOTHING;
INSERT INTO notices (id, stream_id, kind, subject, body, recipients)
SELECT gen_random_uuid(), id, 'invitation', title, 'You are invited.', 1 FROM streams WHERE title = 'Town hall';
INSERT INTO mail_queue (id, invitation, due_at, notice_id, recipient)
SELECT gen_random_uuid(), false, now() + interval '1 hour', id, 'member@example.org' FROM notices;
"""


def create_accounts(cluster: Cluster) -> dict[str, Any]:
    for name in ("owner", "careful", "host", "manager", "member", "blocked", "stranger", "author", "successor"):
        cluster.api("POST", "/auth/register", body={"email": f"{name}@example.org", "password": PASSWORD, "display_name": f"Zoë {name}"})
    run(cluster.programs / "control-api", "admin", "create", "--email", "owner@example.org", stdin=PASSWORD, env=cluster.settings)
    owner = cluster.login("owner")
    careful = cluster.login("careful")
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
    quota |= {"max_viewers": 500, "monthly_sent_bytes": 9_000_000_000}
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
    cluster.api("PUT", f"/streams/{rerun}/source", owner, {"recordings": [recording], "start_at": start, "loop": True, "allow_private": True})
    return {"camera": camera, "rerun": rerun}


def record_programme(cluster: Cluster, owner: str, recording: str) -> None:
    """Records a stream that plays a recording, which makes the new recording a copy of it."""
    stream = cluster.api("POST", "/streams", owner, {"title": "Encore", "visibility": "private", "record": True})["stream"]["id"]
    cluster.api("PUT", f"/streams/{stream}/source", owner, {"recordings": [recording], "loop": True})
    copy = until("it is recorded", lambda: cluster.recording_ids(stream, owner))[0]
    until("a segment is stored", lambda: cluster.stored_segments(stream, copy))
    cluster.api("DELETE", f"/streams/{stream}/source", owner)
    cluster.api("POST", f"/streams/{stream}/recordings/{copy}:stop", owner)
    cluster.ready_recording(stream, copy, owner)


def create_event(cluster: Cluster, owner: str, host: str) -> dict[str, Any]:
    """An ordinary account's private stream in rehearsal, with a manager, a member who only watches, a blocked viewer and an invited guest."""
    member = cluster.api("GET", "/auth/me", cluster.login("member"))["id"]
    cluster.api("PATCH", f"/users/{member}", owner, {"watch_only": True})
    settings = {
        "title": "Town hall",
        "summary": "Questions and answers",
        "starts_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat(),
        "duration_minutes": 45,
        "visibility": "private",
        "audience": {"users": ["member@example.org", "blocked@example.org"], "groups": ["staff"]},
        "rehearsal": True,
        "record": True,
        "real_time": True,
    }
    created = cluster.api("POST", "/streams", host, settings)
    path = f"/streams/{created['stream']['id']}"
    cluster.api("POST", f"{path}/managers", host, {"email": "manager@example.org"})
    cluster.api("PUT", f"{path}/retention", host, RETENTION)
    blocked = cluster.api("GET", "/auth/me", cluster.login("blocked"))["id"]
    cluster.api("POST", f"{path}/tokens:revoke", host, {"viewer_id": f"user:{blocked}"})
    manager = cluster.login("manager")
    cluster.api("POST", f"{path}/managers:accept", manager)
    invitation = cluster.api("POST", f"{path}/tokens", manager, {"action": "play", "invitation": True, "name": "Guest", "viewer_id": "guest-1"})
    return {"stream": created["stream"]["id"], "stream_key": created["stream_key"], "invitation_code": invitation["code"]}


def post_caption(cluster: Cluster, stream: str, key: str, text: str) -> None:
    cue = json.dumps({"kind": "caption", "data": text, "language": "en", "duration_ms": 500}).encode()
    status, body = request("POST", f"{cluster.origin}/rtc/v1/cues/{stream}", cue, {"Authorization": f"Bearer {key}"})
    assert status == 200, body


def hold_event(cluster: Cluster, host: str, stream: str, key: str) -> dict[str, Any]:
    """Goes live, and publishes a trimmed replay with live and uploaded captions. A second broadcast stays a draft."""
    path = f"/streams/{stream}"
    with cluster.publish(key):
        until("it is rehearsed", lambda: cluster.api("GET", path, host).get("live"))
        cluster.api("PATCH", path, host, {"rehearsal": False})
        replay = until("it is recorded", lambda: cluster.recording_ids(stream, host))[0]

        def wait_for_segments(count: int) -> None:
            until(f"{count} segments are stored", lambda: len(cluster.stored_segments(stream, replay)) >= count)

        wait_for_segments(2)
        post_caption(cluster, stream, key, "Welcome, Zoë")
        wait_for_segments(5)
        post_caption(cluster, stream, key, "After the end")
        wait_for_segments(6)
    cluster.ready_recording(stream, replay, host)
    draft = cluster.record_broadcast(stream, key, host)
    cluster.api("PUT", f"{path}/recordings/{replay}/captions/de", host, UPLOADED_CAPTIONS)
    cluster.api("PUT", f"{path}/replay", host, {"recording": replay, **TRIM})
    member = cluster.join(stream, cluster.login("member"))
    cluster.api("POST", f"{path}/attendance", body={"token": member, "spans": [{"age_ms": 3000, "duration_ms": 3000, "replay": True}]})
    status, download = cluster.try_api("GET", f"{path}/recordings/{draft}/download", host)
    assert status == 200, download
    preview = cluster.preview_token(stream, host)
    return {
        "replay": replay,
        "draft": draft,
        "draft_frames": frames(cluster.media_url(f"{stream}/{draft}.m3u8", preview)),
        "whole": cluster.watch(stream, replay, preview),
        "trimmed": cluster.watch(stream, replay, member),
    }


def create_rehearsal(cluster: Cluster, host: str) -> dict[str, Any]:
    """A public stream that has not gone live yet."""
    created = cluster.api("POST", "/streams", host, {"title": "Dress rehearsal", "visibility": "public", "record": True, "rehearsal": True})
    return {"stream": created["stream"]["id"], "stream_key": created["stream_key"]}


def record_hevc(cluster: Cluster, host: str) -> dict[str, Any]:
    """An unconverted HEVC recording, which is kept beyond its stream's retention."""
    created = cluster.api("POST", "/streams", host, {"title": "HEVC", "visibility": "public", "record": True, "video": "original"})
    stream = created["stream"]["id"]
    passphrase = cluster.api("PUT", f"/streams/{stream}/srt-passphrase", host)["passphrase"]
    recording = cluster.record_broadcast(stream, created["stream_key"], host, passphrase, HEVC)
    cluster.api("PUT", f"/streams/{stream}/retention", host, RETENTION)
    cluster.api("PATCH", f"/streams/{stream}/recordings/{recording}", host, {"keep": True})
    return {"stream": stream, "recording": recording, "frames": frames(cluster.download(stream, recording))}


def responses(cluster: Cluster, owner: str, expected: dict[str, Any]) -> dict[str, Any]:
    stream = expected["stream"]
    parts = ("", "/keys", "/tokens", "/outputs", "/broadcasts", "/views", "/recordings")
    paths = ["/auth/me", "/auth/api-keys", "/auth/quota", "/users", "/audit", *(f"/streams/{stream}{part}" for part in parts)]
    paths += [f"/streams/{expected[name]}{part}" for name in ("camera", "rerun") for part in ("", "/source")]
    event_parts = ("", "/managers", "/blocked", "/tokens", "/recordings", "/retention", "/attendance")
    paths += [f"/streams/{expected['event']['stream']}{part}" for part in event_parts]
    paths += [f"/streams/{expected['hevc']['stream']}{part}" for part in ("", "/recordings", "/retention")]
    paths += [f"/streams/{expected['rehearsal']['stream']}"]
    today = datetime.now(UTC).date()
    recorded = (stream, expected["event"]["stream"])
    paths += [f"/usage?account=all&stream={name}&from={today - timedelta(days=1)}&to={today}" for name in recorded]
    found = {path: cluster.get_all_pages(path, owner) for path in paths}
    # It grows when the spool is uploaded.
    del found["/auth/quota"]["usage"]
    for response in found.values():
        for name in UNSTABLE_FIELDS:
            response.pop(name, None)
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


def back_up_without_database(host: Cluster, folder: Path) -> None:
    """Backs up a second data directory, for which the database of `host` is an external one."""
    data = host.home / "external"
    shutil.copytree(folder / "data", data)
    # `keystone backup` recognizes a directory's own database by this password.
    secrets = json.loads((data / "secrets.json").read_text())
    (data / "secrets.json").write_text(json.dumps({**secrets, "postgres": "not the external database's"}))
    # Only `keystone up --public` would write this, and it needs ports 80 and 443.
    (data / "doctor.env").write_text(f"DATABASE_URL={host.settings['DATABASE_URL']}\n")
    host.cli("backup", folder / "backup-no-database.zip", "--no-database", "--data", data)


def back_up(programs: Path, folder: Path) -> None:
    """The release's own backups: one of the captured database, recordings and spool, and one for a database at `DATABASE_URL`."""
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        shutil.copytree(folder / "data", cluster.data)
        with cluster.up(stores_only=True):
            cluster.sql((folder / "database.sql").read_text())
            back_up_without_database(cluster, folder)
        cluster.cli("backup", folder / "backup.zip", "--recordings", "--data", cluster.data)


def main(programs: Path, folder: Path) -> None:
    folder.mkdir()
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        with cluster.up():
            expected = create_accounts(cluster)
            owner = cluster.login("owner")
            expected |= create_streams(cluster, owner)
            expected |= broadcast(cluster, owner, expected["stream"], expected["stream_key"])
            expected |= create_sources(cluster, owner, expected["published_recording"])
            record_programme(cluster, owner, expected["published_recording"])
            host = cluster.login("host")
            event = create_event(cluster, owner, host)
            expected["event"] = event | hold_event(cluster, host, event["stream"], event["stream_key"])
            expected["rehearsal"] = create_rehearsal(cluster, host)
            expected["hevc"] = record_hevc(cluster, host)
            expected["states"] = make_states(cluster)
            cluster.api("POST", "/drills", owner)
            stream, recording = cluster.stall_recording(owner)
            until("the store's failure is a problem", lambda: cluster.sql("SELECT 1 FROM problems"))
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
