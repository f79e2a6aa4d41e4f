"""Opens the stored data and the backups of every release (README.md)."""

import base64
import copy
import hmac
import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from compat.event import check_event, check_retention
from compat.states import check_states
from harness.cluster import CAMERA_LOGIN, CAMERA_PATH, PASSWORD, Cluster, audio_frames, camera, frames, request, totp, webhook_receiver
from processes import run, until

RELEASES = sorted(Path(__file__).with_name("releases").iterdir(), key=lambda folder: [int(part) for part in folder.name.split(".")])
# The edge has no API description.
SIGNALLING = ["whip/x", "whep/x", "sessions/x", "whip/", "whep/", "whip-play/", "publish/", "play/"]
MEDIA = ["{stream}.m3u8", "{stream}.flv", "{stream}.jpg", "{stream}/{recording}.m3u8", "{stream}/{recording}.jpg", "{stream}/{recording}.mp4"]
# A restream URL may contain a stream key, so the audit log withholds it.
INTENDED_DIFFERENCES = {"/audit.items[].detail.url is missing"}
Expected = dict[str, Any]
Deliveries = list[tuple[dict[str, str], bytes]]
Row = dict[str, Any]
DROPPED_COLUMNS = {
    "nodes.srt_encrypted",
    "recording_store.reported_at",
    "recordings.expired_draft",
    "recordings.expired_trim_to_ms",
    "recordings.predates_rollover",
}
# Where their rows are now, and with which further values.
MOVED_TABLES: dict[str, tuple[str, Row]] = {"secrets": ("cluster_secrets", {}), "manager_offers": ("stream_managers", {"pending": True})}


def url_path(url: str) -> str:
    """The port and the tokens in a URL differ with each cluster."""
    return url.partition("?")[0].split("/", 3)[-1]


def differences(old: object, new: object, at: str) -> Iterator[str]:
    """Values of `old` that `new` lacks. `new` may have more fields and items, and other times."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name, value in old.items():
            if name not in new:
                yield f"{at}.{name} is missing"
            elif name != "at" and not name.endswith("_at"):
                yield from differences(value, new[name], f"{at}.{name}")
    elif isinstance(old, list) and isinstance(new, list):
        for item in old:
            candidates = [list(differences(item, other, f"{at}[]")) for other in new]
            yield from sorted(candidates, key=len)[0] if candidates else [f"{at} is empty"]
    elif isinstance(old, str) and isinstance(new, str) and "://" in old:
        yield from differences(url_path(old), url_path(new), at)
    elif old != new:
        yield f"{at} was {old!r} and is {new!r}"


def all_rows(cluster: Cluster) -> dict[str, list[Row]]:
    tables = cluster.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").split()
    selects = " UNION ALL ".join(f"SELECT jsonb_build_array('{table}', to_jsonb(t)) FROM {table} t" for table in tables)
    rows: dict[str, list[Row]] = {table: [] for table in tables}
    for table, row in map(json.loads, cluster.sql(selects).splitlines()):
        rows[table].append(row)
    return rows


def migrated_recording(row: Row, private_streams: set[str]) -> Row:
    if row.get("predates_rollover") and row["stopped_at"] is None:
        return row | {"keep": True}
    if row.get("expired_at"):
        return row | {"keep": False, "draft": row["expired_draft"], "trim_to_ms": row["expired_trim_to_ms"]}
    is_unlabelled_replay = row.get("trim_from_ms") is not None and not row["draft"] and "published_for" not in row
    return row | {"private": True} if is_unlabelled_replay and row["stream_id"] in private_streams else row


def migrated_rows(before: dict[str, list[Row]]) -> Iterator[tuple[str, Row]]:
    """A release's rows with all that the migrations may change in them."""
    private_streams = {row["id"] for row in before["streams"] if row["visibility"] == "private"}
    for table, rows in before.items():
        for row in rows:
            changed = migrated_recording(row, private_streams) if table == "recordings" else row
            kept = {name: value for name, value in changed.items() if f"{table}.{name}" not in DROPPED_COLUMNS}
            new_table, added = MOVED_TABLES.get(table, (table, {}))
            yield new_table, kept | added


def migrate(cluster: Cluster) -> None:
    """Migrations keep every row and every column of the release, except as `migrated_rows` says."""
    expected = list(migrated_rows(all_rows(cluster)))
    run(cluster.programs / "control-api", "migrate", env=cluster.settings)
    after = all_rows(cluster)
    lost = [(table, row) for table, row in expected if not any(row.items() <= other.items() for other in after[table])]
    assert expected and not lost, f"migrations changed these rows: {lost}"


def move_to_present(cluster: Cluster, captured_at: str, webhook_url: str) -> None:
    """Shifts all times so that nothing has expired, and points webhooks at this run's receiver.

    Unix milliseconds stay as they are, because they refer to the dates in the stored media. So do the intervals of finished recordings and of clips.
    """
    age = cluster.sql(f"SELECT extract(epoch FROM now() - '{captured_at}')::bigint")
    cluster.sql(f"""SET session_replication_role = replica;
                    SELECT format('UPDATE %I SET %s', table_name, string_agg(format('%1$I = %1$I + %2$L', column_name, '{age} s'), ', '))
                    FROM information_schema.columns WHERE table_schema = 'public' AND udt_name = 'timestamptz' AND is_generated = 'NEVER'
                    GROUP BY table_name \\gexec
                    UPDATE recordings SET started_at = started_at - interval '{age} s', stopped_at = stopped_at - interval '{age} s'
                    WHERE finished_at IS NOT NULL;
                    UPDATE webhooks SET url = '{webhook_url}';""")
    if cluster.sql("SELECT to_regclass('clips')"):
        cluster.sql(f"UPDATE clips SET starts_at = starts_at - interval '{age} s', ends_at = ends_at - interval '{age} s'")
    # An audience admits only accounts that had their email before it was listed.
    if cluster.sql("SELECT 1 FROM information_schema.columns WHERE table_name = 'streams' AND column_name = 'listed_since'"):
        cluster.sql(f"""SET session_replication_role = replica;
                        UPDATE streams SET listed_since = (
                            SELECT jsonb_object_agg(key, value::timestamptz + '{age} s') FROM jsonb_each_text(listed_since))""")


def upgraded_responses(expected: Expected) -> dict[str, Any]:
    """The release's responses with the one intended change of a value: a private stream's replay is for its audience."""
    responses = copy.deepcopy(dict(expected["responses"]))
    if event := expected.get("event"):
        [replay] = [item for item in responses[f"/streams/{event['stream']}/recordings"]["items"] if item["id"] == event["replay"]]
        replay.update(private=True, published_for="audience")
    return responses


def check_responses(cluster: Cluster, responses: dict[str, Any]) -> None:
    owner = cluster.login("owner")
    changed = [line for path, old in responses.items() for line in differences(old, cluster.get_all_pages(path, owner), path)]
    assert set(changed) <= INTENDED_DIFFERENCES, "\n".join(changed)


def check_accounts(cluster: Cluster, expected: Expected) -> None:
    cluster.login("careful", code=totp(expected["totp_secret"]))
    cluster.api("POST", "/auth/password:reset", body={"code": expected["reset_code"], "password": PASSWORD})
    cluster.login("invited")
    assert cluster.api("GET", f"/streams/{expected['stream']}", expected["api_key"])["visibility"] == "private"


def use_profile(cluster: Cluster, profile: dict[str, Any]) -> None:
    """Points a profile at this start's port. The CLI must use its refresh token."""
    cluster.profile.parent.mkdir(exist_ok=True)
    cluster.profile.write_text(json.dumps({**profile, "api": f"{cluster.origin}/api", "expires_at": 0}))


def check_recording(cluster: Cluster, expected: Expected) -> None:
    """The CLI downloads it, and a guest plays it with the old share link."""
    stream = expected["stream"]
    recording = expected["recording"]
    file = cluster.download(stream, recording)
    assert frames(file) == expected["frames"], "the MP4 has other frames"
    # The fixtures of 0.1.0 have neither.
    if "clip" in expected:
        assert audio_frames(file) == expected["audio_frames"], "the MP4 has other audio"
        clip = cluster.download(stream, recording, *expected["clip"]["flags"])
        assert frames(clip) == expected["clip"]["frames"], "the clip has other frames"
    token = cluster.api("POST", f"/streams/{stream}/tokens:open", body={"code": expected["link_code"]})["token"]
    assert frames(f"{cluster.origin}/live/{stream}/{recording}.m3u8?token={token}") == expected["frames"], "the playlist has other frames"


def complete_recording(cluster: Cluster, stream: str, recording: str) -> list[str]:
    """Waits for the spool to empty and the recording to complete without a gap, and decodes it."""
    until("the spool is empty", lambda: not cluster.spooled_segments())
    found = cluster.ready_recording(stream, recording, cluster.login("owner"))
    assert not found["gaps"] and not found.get("problem"), found
    decoded = frames(cluster.download(stream, recording))
    assert decoded and frames(found["hls"]) == decoded, "the playlist and the MP4 have different frames"
    return decoded


def check_spool(cluster: Cluster, stream: str, recording: str, spooled: list[str]) -> list[str]:
    decoded = complete_recording(cluster, stream, recording)
    assert spooled and len(decoded) > len(spooled) and decoded[-len(spooled) :] == spooled, "the recording lacks the spool's frames"
    return decoded


def check_edge_routes(cluster: Cluster, expected: Expected) -> None:
    edge = f"http://{cluster.settings['EDGE_LISTEN']}"
    for path in (f"{prefix}/{rest}" for prefix in ("/rtc/v1", "/v1") for rest in SIGNALLING):
        assert request("OPTIONS", edge + path)[0] < 300, path
    for path in (f"{prefix}/{rest.format(**expected)}" for prefix in ("/live", "/hls") for rest in MEDIA):
        assert request("GET", edge + path)[0] == 401, f"{path} is private"
    for path in ("/healthz", "/readyz", "/metrics"):
        assert request("GET", edge + path)[0] == 200, path
    assert request("OPTIONS", f"{edge}/rtc/v1/unknown")[0] == 404


def check_broadcast(cluster: Cluster, expected: Expected, received: Deliveries) -> None:
    """The old stream key and SRT passphrase publish, sealed restream secrets open, and webhooks have their old secret and fields."""
    cluster.sql(f"UPDATE outputs SET url = CASE WHEN url LIKE 'srt:%' THEN '{cluster.settings['SRT_BASE_URL']}' ELSE '{cluster.rtmp}' END")
    targets = [expected[name] for name in ("restream_target", "srt_restream_target") if name in expected]
    with cluster.publish(expected["stream_key"], expected.get("srt_passphrase", "")):
        until("the restreams are live", lambda: all(cluster.api("GET", f"/streams/{target}").get("live") for target in targets))
        earlier = len(received)
    until("the end is delivered", lambda: any(json.loads(body)["type"] == "stream.ended" for _, body in received[earlier:]))
    key = base64.b64decode(expected["webhook_secret"].removeprefix("whsec_"))
    for headers, body in received:
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        assert base64.b64encode(hmac.digest(key, signed, "sha256")).decode() in headers["webhook-signature"]
        event = json.loads(body)
        # Only the main stream has a description and metadata.
        unset = set() if event["data"]["stream"] == expected["stream"] else {"description", "metadata"}
        assert set(expected["events"][event["type"]]) - unset <= set(event["data"]), event


def check_source(cluster: Cluster, expected: Expected) -> None:
    """A viewer starts the camera's source, whose sealed address still has its path and password."""
    with camera() as received:
        request("GET", f"{cluster.origin}/live/{expected['camera']}.m3u8")
        path, authorization = until("the camera is requested", lambda: received)[0]
        cluster.api("DELETE", f"/streams/{expected['camera']}/source", cluster.login("owner"))
    assert (path, authorization) == (CAMERA_PATH, f"Basic {base64.b64encode(CAMERA_LOGIN.encode()).decode()}"), received


def check_privacy(cluster: Cluster, expected: Expected) -> None:
    """Making the stream public reveals only the recordings that its owner has published."""
    path = f"/streams/{expected['stream']}"
    cluster.api("PATCH", path, cluster.login("owner"), {"visibility": "public"})
    listed = [recording["id"] for recording in cluster.api("GET", f"{path}/recordings")["items"]]
    assert listed == ([expected["published_recording"]] if "published_recording" in expected else []), f"anyone can list {listed}"


def check_nothing_expires(cluster: Cluster, release: Path) -> None:
    """Every segment of the release is unchanged."""
    segments = [file for file in (release / "data/recordings").rglob("*") if file.suffix in (".ts", ".m4s")]
    assert segments, "the fixture has no segments"
    for file in segments:
        assert (cluster.data / file.relative_to(release / "data")).read_bytes() == file.read_bytes(), f"{file.name} has changed"
    assert cluster.sql("SELECT count(*) FROM recordings WHERE deleted_at IS NOT NULL") == "0"


def check_data(cluster: Cluster, release: Path, expected: Expected) -> None:
    """The API's responses, the credentials and the main recording are those of the release."""
    check_responses(cluster, upgraded_responses(expected))
    check_accounts(cluster, expected)
    use_profile(cluster, json.loads((release / "profile.json").read_text()))
    check_recording(cluster, expected)


def check_rights(cluster: Cluster, expected: Expected) -> None:
    if "event" in expected:
        check_event(cluster, expected)
    if "states" in expected:
        check_states(cluster, expected["states"])


def for_each(releases: list[Path]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("release", releases, ids=[release.name for release in releases])


@pytest.fixture
def cluster(cluster):
    # Otherwise each broadcast's end takes 20 s.
    cluster.overrides["RECONNECT_WINDOW_SECONDS"] = "2"
    return cluster


@pytest.fixture
def expected(release):
    return json.loads((release / "expected.json").read_text())


@for_each(RELEASES)
def test_upgrade(cluster, release, expected):
    webhook_url, received = webhook_receiver()
    shutil.copytree(release / "data", cluster.data)
    with cluster.up(stores_only=True):
        cluster.sql((release / "database.sql").read_text())
        # First, so that the times that a migration writes do not end up in the future.
        move_to_present(cluster, expected["captured_at"], webhook_url)
        if cluster.sql("SELECT to_regclass('recording_expiry')"):
            # A row from another transaction means a restore, which pauses expiry. An upgrade keeps its database.
            cluster.sql("UPDATE recording_expiry SET written_by = pg_current_xact_id()::xid::text")
        migrate(cluster)
    spooled = cluster.spooled_frames()
    with cluster.up():
        check_data(cluster, release, expected)
        if spool := expected.get("spool"):
            assert check_spool(cluster, spool["stream"], spool["recording"], spooled) == spool["frames"], "the spool gave other frames"
        check_nothing_expires(cluster, release)
        if "camera" in expected:
            check_source(cluster, expected)
        check_edge_routes(cluster, expected)
        check_broadcast(cluster, expected, received)
        check_privacy(cluster, expected)
        check_rights(cluster, expected)
        if "event" in expected:
            check_retention(cluster, expected)


@for_each(RELEASES)
def test_restore(cluster, release, expected):
    """A backup of the release's stopped data directory, not yet migrated, works in an empty one."""
    backup = cluster.home / "backup.zip"
    shutil.copytree(release / "data", cluster.data)
    with cluster.up(stores_only=True):
        cluster.sql((release / "database.sql").read_text())
        move_to_present(cluster, expected["captured_at"], webhook_receiver()[0])
    cluster.cli("backup", backup, "--recordings", "--data", cluster.data)
    shutil.rmtree(cluster.data)
    cluster.cli("restore", backup, "--data", cluster.data)
    with cluster.up():
        check_data(cluster, release, expected)
        check_rights(cluster, expected)


# 0.1.0 and 0.2.0 had no backup command.
@for_each(RELEASES[2:])
def test_archive(cluster, release, expected):
    """A backup that the release wrote restores into an empty data directory, with its spool and sealed values."""
    cluster.cli("restore", release / "backup.zip", "--data", cluster.data)
    with cluster.up(stores_only=True):
        move_to_present(cluster, expected["captured_at"], webhook_receiver()[0])
    with cluster.up():
        check_data(cluster, release, expected)
        spool = expected["spool"]
        assert complete_recording(cluster, spool["stream"], spool["recording"]) == spool["frames"], "the spool gave other frames"
        check_source(cluster, expected)
        check_rights(cluster, expected)


# `--no-database` came with 0.4.0.
@for_each(RELEASES[3:])
def test_archive_without_database(cluster, release):
    """The backup of a cluster with `DATABASE_URL` gives back the secrets and the store's marker, with which `test_upgrade` uses the database."""
    cluster.cli("restore", release / "backup-no-database.zip", "--data", cluster.data)
    released = json.loads((release / "data/secrets.json").read_text())
    restored = json.loads((cluster.data / "secrets.json").read_text())
    for name in ("jwt", "nodes"):
        assert restored[name] == released[name], f"the restored secrets have another {name}"
    marker = "recordings/.keystone/marker"
    assert (cluster.data / marker).read_text() == (release / "data" / marker).read_text(), "the store has another marker"
