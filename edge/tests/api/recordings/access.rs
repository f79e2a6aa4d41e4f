//! Every media URL with every credential, after every change of state, with warm caches.

use super::{Folder, ID, clips::encode};
use crate::{
    helpers::{WITHIN, World, header, live, refused, until},
    hls::List,
};
use proto::{
    RecordingId, SessionId, TokenId, api::Trim, event::Event, internal::TimelineEntry, keys, session::Role,
    stream::Visibility, viewer::Viewer,
};
use reqwest::Method;

const TOKEN: TokenId = TokenId::from_bytes([0x44; 16]);
const COLUMNS: usize = 8;
const SEGMENT: &str = "/0000000000000000.ts";

#[derive(Debug, Clone, Copy)]
enum Change {
    None,
    StreamPrivate,
    RecordingPrivate,
    StreamPrivateAndTokenRevoked,
    RecordingPrivateAndTokenRevoked,
    RecordingDeleted,
    /// Edges see both the same way.
    StreamDeletedOrOwnerDisabled,
}

/// The status of live media and of the recording, by credential:
/// none, the viewer value of an anonymous viewer, another stream's token, a token, the viewer value of that token, that of a preview,
/// the playback value of the recording, and that of another recording.
const EXPECTED: [(Change, [u16; COLUMNS], [u16; COLUMNS]); 7] = [
    (Change::None, [200, 200, 200, 200, 200, 200, 401, 401], [200, 200, 200, 200, 200, 200, 200, 401]),
    (Change::StreamPrivate, [401, 401, 403, 200, 200, 200, 401, 401], [401, 401, 403, 200, 200, 200, 200, 401]),
    (Change::RecordingPrivate, [200, 200, 200, 200, 200, 200, 401, 401], [401, 401, 401, 200, 200, 200, 200, 401]),
    (Change::StreamPrivateAndTokenRevoked, REFUSED, REFUSED),
    (Change::RecordingPrivateAndTokenRevoked, [200, 200, 200, 200, 401, 401, 401, 401], [401; COLUMNS]),
    (Change::RecordingDeleted, [200, 200, 200, 200, 200, 200, 401, 401], [404; COLUMNS]),
    (Change::StreamDeletedOrOwnerDisabled, [404; COLUMNS], [404; COLUMNS]),
];
const REFUSED: [u16; COLUMNS] = [401, 401, 403, 401, 401, 401, 401, 401];

fn preview() -> TokenId {
    TokenId::preview([0x45; 16])
}

/// The query that a recording's playlist gives its segments.
async fn playback_value(world: &World, id: RecordingId, token: &str) -> String {
    let list = List::of(world.get(0, &format!("/live/cam/{id}.m3u8?{token}")).await).await;
    list.uris[0].split_once('?').unwrap().1.to_owned()
}

async fn announce_change(world: &World) {
    let before = world.broker(0).cluster.replica.changes(&"cam".parse().unwrap());
    world.truth.tell(&Event::StreamChanged { stream: "cam".parse().unwrap(), owner: None, deleted: false });
    until("the edge has the event", || async {
        world.broker(0).cluster.replica.changes(&"cam".parse().unwrap()) > before
    })
    .await;
}

async fn apply(world: &World, id: RecordingId, change: Change) {
    let truth = &world.truth;
    match change {
        Change::None => {}
        Change::StreamPrivate | Change::StreamPrivateAndTokenRevoked => {
            _ = truth.add_stream("cam", Visibility::Private)
        }
        Change::RecordingPrivate | Change::RecordingPrivateAndTokenRevoked => {
            truth.recordings(|all| all.rows.get_mut(&id).unwrap().private = true);
        }
        Change::RecordingDeleted => truth.recordings(|all| all.rows.clear()),
        Change::StreamDeletedOrOwnerDisabled => truth.remove_stream("cam"),
    }
    if matches!(change, Change::StreamPrivateAndTokenRevoked | Change::RecordingPrivateAndTokenRevoked) {
        for jti in [TOKEN, preview()] {
            truth.redis(&["DEL", &keys::token(&jti)]);
            truth.tell(&Event::TokenRevoked { jti, expires_at: u64::from(u32::MAX) });
        }
    }
    announce_change(world).await;
}

async fn expect(
    world: &World,
    id: RecordingId,
    live_segment: &str,
    queries: &[String],
    (change, live, recorded): (Change, [u16; COLUMNS], [u16; COLUMNS]),
) {
    let subtitles = live_segment.replacen('.', ".t-en.", 1) + ".vtt";
    let live = ["cam.m3u8", live_segment, &subtitles, "cam.jpg", "cam.flv"].map(|file| (format!("/live/{file}"), live));
    let recorded = [".m3u8", SEGMENT, ".jpg", ".mp4", "/captions.json", "/captions.vtt", "/cut.json"]
        .map(|file| (format!("/live/cam/{id}{file}"), recorded));
    for (path, statuses) in live.into_iter().chain(recorded) {
        for (column, query) in queries.iter().enumerate() {
            // A viewer value belongs to a media playlist.
            let path = if query.starts_with("v=") { path.replace("cam.m3u8", "cam.ts.m3u8") } else { path.clone() };
            // A live segment takes only viewer values.
            let ignored = (path.ends_with(live_segment) || path.ends_with(&subtitles)) && query.starts_with("token");
            let expected = statuses[if ignored { 0 } else { column }];
            // FLV is endless, and each MP4 runs ffmpeg.
            let head = path.ends_with(".flv") || (path.ends_with(".mp4") && expected == 200);
            let request =
                world.request(if head { Method::HEAD } else { Method::GET }, &world.url(&format!("{path}?{query}")));
            assert_eq!(request.send().await.unwrap().status(), expected, "{change:?}: {path}, column {column}");
        }
    }
}

#[actix_web::test]
async fn every_media_url_follows_every_change_of_access() {
    let clip = [encode(1, "")];
    let tags = live::clip(8, "");
    for row in &EXPECTED[1..] {
        let folder = Folder::new();
        let (world, nodes) =
            World::with_store(&folder, &[("EDGE_RATE_LIMIT", "off"), ("EDGE_VIEWER_RATE_LIMIT", "off")]).await;
        nodes[0].feed(&tags);
        world.truth.live_on(world.node(), "cam", 1);
        let segment = List::of(world.get(0, &world.viewer(0, "").await).await).await.uris.remove(0);
        let id = folder.store(&world, &clip);
        let token = format!("token={}", world.token_with("cam", Role::Play, |claims| claims.jti = TOKEN));
        let value =
            async |query: &str| world.viewer(0, &format!("?{query}")).await.split_once('?').unwrap().1.to_owned();
        let other = format!("token={}", world.token("other", Role::Play));
        let preview = format!("token={}", world.token_with("cam", Role::Play, |claims| claims.jti = preview()));
        let queries = [
            String::new(),
            value("").await,
            other,
            token.clone(),
            value(&token).await,
            value(&preview).await,
            playback_value(&world, id, &token).await,
            playback_value(&world, folder.store(&world, &clip), &token).await,
        ];
        expect(&world, id, &segment, &queries, EXPECTED[0]).await;
        apply(&world, id, row.0).await;
        expect(&world, id, &segment, &queries, *row).await;
        refused(world.get(0, &format!("/live/cam/{id}.m3u8?v=x")).await, 401, "token-invalid").await;
    }
}

#[actix_web::test]
async fn only_sessions_that_the_owner_can_see_outlast_their_token() {
    let world = World::with_segments(1, &[]).await;
    world.truth.add_stream("cam", Visibility::Private);
    world.viewer(0, &format!("?token={}", world.token("cam", Role::Play))).await;
    let mut sessions = Vec::new();
    let expiry = kit::clock::unix() + 3;
    for jti in [TOKEN, preview()] {
        let token = world.token_with("cam", Role::Play, |claims| {
            claims.jti = jti;
            claims.exp = expiry;
        });
        let flv = world.get(0, &format!("/live/cam.flv?token={token}")).await.error_for_status().unwrap();
        sessions.push((world.viewer(0, &format!("?token={token}")).await, flv));
    }
    // A value whose session nobody reports, such as a playback value of 0.2.0.
    let session = SessionId::from_bytes([3; 16]);
    let edge = "gone".parse().unwrap();
    let value = Viewer {
        session,
        token: Some(TOKEN),
        client: None,
        edge,
        seat: None,
        minted_at: expiry - 12,
        expires_at: expiry,
    };
    let unreported =
        format!("/live/cam.fmp4.m3u8?v={}", value.seal(&world.truth.keyring().current, &"cam".parse().unwrap()));
    assert_eq!(world.get(0, &unreported).await.status(), 200);
    let (preview_hls, preview_flv) = sessions.remove(1);
    let (viewer_hls, _viewer_flv) = sessions.remove(0);
    for path in [preview_hls, unreported] {
        until("it is refused", || async {
            assert_eq!(world.get(0, &viewer_hls).await.status(), 200);
            world.get(0, &path).await.status() == 401
        })
        .await;
    }
    tokio::time::timeout(WITHIN, preview_flv.bytes()).await.expect("the preview is disconnected").unwrap();
    assert_eq!(world.metric("keystone_edge_sessions").await, Some(1));
}

async fn stored(folder: &Folder) -> (World, RecordingId) {
    let (world, _) = World::with_store(folder, &[]).await;
    let id = folder.store(&world, &[vec![b"segment".to_vec()]]);
    (world, id)
}

#[actix_web::test]
async fn a_cached_recording_is_not_served_under_another_stream() {
    let folder = Folder::new();
    let (world, id) = stored(&folder).await;
    world.truth.add_stream("other", Visibility::Public);
    for (stream, status) in [("other", 404), ("cam", 200), ("other", 404)] {
        for file in [".m3u8", SEGMENT] {
            assert_eq!(world.get(0, &format!("/live/{stream}/{id}{file}")).await.status(), status);
        }
    }
}

#[actix_web::test]
async fn a_begun_playback_outlasts_its_token_but_not_a_revocation() {
    let folder = Folder::new();
    let (world, id) = stored(&folder).await;
    let other = folder.store(&world, &[vec![b"segment".to_vec()]]);
    apply(&world, id, Change::StreamPrivate).await;
    // Accepted only within the leeway for clocks.
    let token = world.token_with("cam", Role::Play, |claims| claims.exp = claims.iat - 1);
    let list = List::of(world.get(0, &format!("/live/cam/{id}.m3u8?token={token}")).await).await;
    let segment = format!("/live/cam/{}", list.uris[0]);
    assert_eq!(header(&world.get(0, &segment).await, "cache-control"), "private, max-age=3600, immutable");
    refused(world.get(0, &segment.replace(&id.to_string(), &other.to_string())).await, 401, "token-invalid").await;
    world.truth.recordings(|all| all.rows.get_mut(&id).unwrap().token_revoked = true);
    announce_change(&world).await;
    refused(world.get(0, &segment).await, 401, "token-invalid").await;
}

#[actix_web::test]
async fn a_begun_download_ends_with_its_right_and_outlasts_an_outage() {
    let folder = Folder::new();
    // Noise makes the file larger than the sockets' buffers.
    let tags = live::clip(4, "-an -vf scale=640:480,noise=alls=100:allf=t -preset ultrafast -qp 1");
    let world =
        World::recorded(&folder, &[("EDGE_RATE_LIMIT", "off"), ("EDGE_VIEWER_RATE_LIMIT", "off")], &[&tags]).await;
    let row = world.truth.recordings(|all| {
        all.timeline.push(TimelineEntry {
            id: ID,
            started_ms: kit::clock::unix_ms(),
            stopped_ms: None,
            until_ms: None,
        });
        all.rows[&ID]
    });
    let [from, to] = [-1, 1].map(|hours| time::OffsetDateTime::now_utc() + time::Duration::hours(hours));
    let [from, to] = [from, to].map(|at| at.format(&time::format_description::well_known::Rfc3339).unwrap());
    let token = world.token_with("cam", Role::Play, |claims| claims.jti = TOKEN);
    // Downloads of the recording and of its timeline, which wait for the client to read them.
    let begin = async |query: &str| {
        world.truth.add_stream("cam", Visibility::Public);
        world.truth.recordings(|all| all.rows.insert(ID, row));
        announce_change(&world).await;
        let single = world.get(0, &format!("/live/cam/{ID}.mp4?{query}")).await;
        let range = world.get(0, &format!("/live/cam/timeline.mp4?from={from}&to={to}&{query}")).await;
        [single, range].map(|response| response.error_for_status().unwrap())
    };
    let finish =
        async |[single, range]: [reqwest::Response; 2]| [single.bytes().await.is_ok(), range.bytes().await.is_ok()];
    let with_token = format!("token={token}");

    let downloads = begin("").await;
    world.truth.set_unavailable(true);
    announce_change(&world).await;
    assert_eq!(finish(downloads).await, [true; 2]);
    world.truth.set_unavailable(false);

    let downloads = begin("").await;
    world.truth.recordings(|all| all.rows.get_mut(&ID).unwrap().trim = Some(Trim { from_ms: 0, to_ms: Some(1_000) }));
    announce_change(&world).await;
    assert_eq!(finish(downloads).await, [false; 2]);

    for (query, change, completes) in [
        ("", Change::StreamPrivate, false),
        ("", Change::RecordingPrivate, false),
        (&with_token, Change::RecordingPrivate, true),
        (&with_token, Change::StreamDeletedOrOwnerDisabled, false),
        (&with_token, Change::RecordingDeleted, false),
        (&with_token, Change::StreamPrivateAndTokenRevoked, false),
    ] {
        let downloads = begin(query).await;
        apply(&world, ID, change).await;
        assert_eq!(finish(downloads).await, [completes; 2], "{change:?}");
    }
}

#[actix_web::test]
async fn without_control_api_only_known_recordings_play() {
    let folder = Folder::new();
    let (world, id) = stored(&folder).await;
    let unknown = folder.store(&world, &[vec![b"segment".to_vec()]]);
    let get = async |id| world.get(0, &format!("/live/cam/{id}{SEGMENT}")).await;
    assert_eq!(header(&get(id).await, "cache-control"), "public, max-age=3600, immutable");
    world.truth.set_unavailable(true);
    assert_eq!(get(id).await.status(), 200);
    refused(get(unknown).await, 503, "dependency-unavailable").await;
}
