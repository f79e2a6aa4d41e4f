//! Live HLS at one edge.

use super::helpers::{
    World, header,
    live::{clip, decode, split},
    refused, until,
};
use proto::{
    StreamId,
    event::Event,
    session::{EndReason, Protocol, Role},
    stream::Visibility,
};
use reqwest::{Method, Response};
use std::io::Read as _;

/// A playlist taken apart.
#[derive(Debug, Clone)]
pub(crate) struct List {
    pub(crate) text: String,
    /// Without those of gaps.
    pub(crate) uris: Vec<String>,
    pub(crate) parsed: playlists::Playlist,
}

impl List {
    pub(crate) async fn of(response: Response) -> Self {
        let status = response.status();
        let text = response.text().await.unwrap();
        assert_eq!(status, 200, "{text}");
        let parsed = playlists::check(&text).unwrap_or_else(|violation| panic!("{violation}"));
        let gaps: Vec<_> =
            parsed.segments.values().filter(|segment| segment.is_gap).map(|gap| gap.uri.as_deref()).collect();
        let uris = text
            .lines()
            .filter(|line| !line.starts_with('#') && !gaps.contains(&Some(line)))
            .map(str::to_owned)
            .collect();
        Self { text, uris, parsed }
    }

    /// The `URI` attributes of a tag.
    pub(crate) fn tagged(&self, tag: &str) -> Vec<String> {
        let uri = |line: &str| Some(line.strip_prefix(tag)?.split_once("URI=\"")?.1.split_once('"')?.0.to_owned());
        self.text.lines().filter_map(uri).collect()
    }

    pub(crate) fn seconds(&self) -> f64 {
        self.parsed
            .segments
            .values()
            .filter(|segment| !segment.is_gap)
            .map(|segment| segment.duration as f64 / 1_000.0)
            .sum()
    }

    /// The sequence number of the first segment that is no gap.
    pub(crate) fn first_sequence(&self) -> u64 {
        *self.parsed.segments.iter().find(|(_, segment)| !segment.is_gap).unwrap().0
    }

    /// The segments that have the newest initialization section.
    pub(crate) fn last_section(&self) -> Self {
        let mut parsed = self.parsed.clone();
        let map = parsed.segments.values().last().and_then(|segment| segment.map.clone());
        parsed.segments.retain(|_, segment| segment.map == map && !segment.is_gap);
        let uris = parsed.segments.values().filter_map(|segment| segment.uri.clone()).collect();
        Self { text: self.text[self.text.rfind("#EXT-X-MAP:").unwrap_or(0)..].to_owned(), uris, parsed }
    }

    pub(crate) fn is_ended(&self) -> bool {
        self.text.ends_with("#EXT-X-ENDLIST\n")
    }

    pub(crate) fn next_sequence(&self) -> u64 {
        self.number("#EXT-X-MEDIA-SEQUENCE")
            + self.parsed.segments.values().filter(|segment| segment.uri.is_some()).count() as u64
    }

    pub(crate) fn number(&self, tag: &str) -> u64 {
        let line = self.text.lines().find_map(|line| line.strip_prefix(tag)?.strip_prefix(':'));
        line.unwrap_or_else(|| panic!("{tag} is missing: {}", self.text)).parse().unwrap()
    }
}

impl World {
    /// Ends a publish of `cam` with a reconnect window that outlasts the test, and waits until the first edge knows.
    pub(crate) async fn lose_encoder(&self, epoch: u64) {
        let stream = StreamId::parse("cam").unwrap();
        let reason = EndReason::ConnectionLost;
        self.truth.redis(&["DEL", &proto::keys::placement(&stream)]);
        self.truth.tell(&Event::StreamEnded {
            stream: stream.clone(),
            epoch,
            owner: None,
            reason,
            reconnect_ms: 600_000,
        });
        until("the stream is offline", || async {
            self.broker(0).cluster.replica.placements(|all| all.get(&stream).is_none())
        })
        .await;
    }

    /// Reloads a media playlist, which must never fail, until it meets a condition.
    pub(crate) async fn reload_until(&self, edge: usize, path: &str, condition: impl Fn(&List) -> bool) -> List {
        let deadline = std::time::Instant::now() + super::helpers::WITHIN;
        loop {
            let list = List::of(self.get(edge, path).await).await;
            if condition(&list) {
                return list;
            }
            assert!(std::time::Instant::now() < deadline, "unexpected playlist:\n{}", list.text);
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    }

    /// The first initialization section and all segments of a playlist.
    pub(crate) async fn concatenate(&self, edge: usize, list: &List) -> Vec<u8> {
        let mut file = Vec::new();
        for uri in list.tagged("#EXT-X-MAP:").iter().take(1).chain(&list.uris) {
            file.extend_from_slice(
                &self.get(edge, &format!("/live/{uri}")).await.error_for_status().unwrap().bytes().await.unwrap(),
            );
        }
        file
    }

    pub(crate) async fn get(&self, edge: usize, path: &str) -> Response {
        self.http.get(self.at(edge, path)).send().await.unwrap()
    }

    /// The first playlist's only entry: a path with a viewer's value.
    pub(crate) async fn viewer(&self, edge: usize, query: &str) -> String {
        let master = List::of(self.get(edge, &format!("/live/cam.m3u8{query}")).await).await;
        assert_eq!(master.uris.len(), 1, "{}", master.text);
        format!("/live/{}", master.uris[0])
    }
}

#[actix_web::test]
async fn every_frame_plays_in_both_containers_and_the_playlist_ends() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let tags = clip(6, "");
    let mut publisher = world.publish_rtmp().await;
    until("packaging starts without a viewer", || async {
        world.metric("keystone_edge_hls_packaged_streams").await == Some(1)
    })
    .await;
    publisher.send_tags(&tags).await;
    let multivariant = world.get(0, "/hls/cam.m3u8").await;
    assert_eq!(header(&multivariant, "content-type"), "application/vnd.apple.mpegurl");
    assert_eq!(header(&multivariant, "cache-control"), "no-store");
    let text = List::of(multivariant).await.text;
    assert!(["RESOLUTION=64x64", "avc1.64", "mp4a.40.2"].iter().all(|part| text.contains(part)), "{text}");
    let paths = [world.viewer(0, "").await, world.viewer(0, "?format=ts").await];
    world.reload_until(0, &paths[0], |list| list.seconds() > 5.5).await;
    drop(publisher);
    let audio = tags.iter().filter(|tag| tag.tag_type == 8 && !tag.is_header()).count();
    for (path, extension) in paths.iter().zip([".m4s", ".ts"]) {
        let list = world.reload_until(0, path, List::is_ended).await;
        assert!(list.uris.iter().all(|uri| uri.ends_with(extension)), "{}", list.text);
        let decoded = decode(world.concatenate(0, &list).await);
        // Silence fills the 200 ms by which B-frames make the video start earlier.
        assert!(decoded.0 == 60 && (audio..=audio + 10).contains(&decoded.1), "{decoded:?} of {audio}");
    }
    let offline = world.get(0, "/live/cam.m3u8").await;
    assert_eq!(header(&offline, "retry-after"), "2");
    refused(offline, 404, "stream-not-live").await;
    refused(world.get(0, "/live/nobody.m3u8").await, 404, "stream-not-found").await;
}

#[actix_web::test]
async fn some_players_and_mp3_get_mpegts_by_default() {
    let world = World::with_segments(1, &[]).await;
    for (agent, query, playlist) in [
        ("Lavf/59.27.100", "", "cam.ts.m3u8"),
        ("GStreamer souphttpsrc 1.22.0 libsoup/3.2.2", "", "cam.ts.m3u8"),
        ("Roku/DVP-14.0 (14.0.4.12221)", "", "cam.ts.m3u8"),
        ("VLC/3.0.21 LibVLC/3.0.21", "", "cam.ts.m3u8"),
        ("libmpv", "", "cam.ts.m3u8"),
        ("Kodi/21.1 (X11; Linux x86_64)", "", "cam.ts.m3u8"),
        ("Lavf/59.27.100", "?format=fmp4", "cam.fmp4.m3u8"),
    ] {
        let request = world.http.get(world.url(&format!("/live/cam.m3u8{query}"))).header("user-agent", agent);
        assert!(List::of(request.send().await.unwrap()).await.uris[0].starts_with(playlist));
    }
    refused(world.get(0, "/live/cam.m3u8?format=dash").await, 400, "bad-request").await;
    let (world, _nodes) = World::with_media(1, &[]).await;
    let tags = clip(6, "-c:a libmp3lame -ar 44100");
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(&tags).await;
    assert!(world.viewer(0, "").await.starts_with("/live/cam.ts.m3u8"));
}

#[actix_web::test]
async fn layouts_follow_the_setting_and_the_keyframe_interval() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    world.truth.set_latency(proto::stream::Latency::Mobile);
    let tags = clip(26, "-g 50");
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(&tags).await;
    until("the playlist has whole GOPs and long parts", || async {
        world.viewer(0, "").await.starts_with("/live/cam.gop.mobile.fmp4.m3u8")
            && world.viewer(0, "?format=ts").await.starts_with("/live/cam.gop.")
    })
    .await;
    for (query, target, part_target) in [
        ("", 12_000, Some(1_050)),
        ("?latency=low", 12_000, Some(210)),
        ("?format=ts", 12_000, None),
        ("?latency=standard&segments=short", 2_000, None),
    ] {
        let mut list = world.reload_until(0, &world.viewer(0, query).await, |list| list.seconds() >= 10.0).await;
        assert_eq!((list.parsed.target(), list.parsed.part_target()), (Some(target), part_target));
        if target > 2_000 {
            list.uris = vec![list.uris.swap_remove(1)];
            assert_eq!(decode(world.concatenate(0, &list).await).0, 50, "{query}");
        }
    }
    refused(world.get(0, "/live/cam.m3u8?latency=none").await, 400, "bad-request").await;
}

#[actix_web::test]
async fn long_gops_have_long_parts_unless_the_player_asks_for_short_ones() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(&clip(26, "-g 50")).await;
    until("the playlist has whole GOPs", || async { world.viewer(0, "").await.starts_with("/live/cam.gop.") }).await;
    for (query, part_target) in [("", 1_050), ("?latency=low", 210), ("?segments=short", 210)] {
        let list = world.reload_until(0, &world.viewer(0, query).await, |list| list.seconds() >= 10.0).await;
        assert_eq!(list.parsed.part_target(), Some(part_target), "{query}");
    }
}

#[actix_web::test]
async fn the_playlist_grows_while_the_encoder_is_silent() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let tags = clip(4, "");
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(&tags).await;
    let has_grown = |list: &List| list.parsed.segments.values().last().is_some_and(|segment| segment.is_gap);
    let list = world.reload_until(0, &world.viewer(0, "?format=ts").await, has_grown).await;
    assert_eq!(decode(world.concatenate(0, &list).await).0, 40);

    for agent in ["VLC/3.0.21 LibVLC/3.0.21", "GStreamer souphttpsrc 1.22.0"] {
        let request = world.http.get(world.at(0, "/live/cam.m3u8")).header("user-agent", agent);
        let multivariant = List::of(request.send().await.unwrap()).await;
        let gapless = List::of(world.get(0, &format!("/live/{}", multivariant.uris[0])).await).await;
        assert!(!gapless.text.contains("#EXT-X-GAP"), "{}", gapless.text);
        assert_eq!(gapless.uris.len(), list.uris.len());
    }
}

#[actix_web::test]
async fn health_names_a_track_that_arrives_and_cannot_be_packaged() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let tags = clip(40, "");
    let mut publisher = world.publish_rtmp().await;
    let send = async {
        let start = tokio::time::Instant::now();
        for tag in tags.iter().filter(|tag| !(tag.tag_type == 9 && tag.is_header())) {
            tokio::time::sleep_until(start + std::time::Duration::from_millis(tag.timestamp.into())).await;
            publisher.send_tags(std::slice::from_ref(tag)).await;
        }
    };
    let is_named = || {
        let warnings = world.truth.health().into_iter().flat_map(|report| report.health.warnings);
        warnings
            .filter(|warning| warning.code == "no_output")
            .map(|warning| warning.message[..5].to_owned())
            .eq(["Video"])
    };
    tokio::select! {
        () = send => panic!("the clip has ended"),
        () = until("health says so", || async { is_named() }) => {}
    }
}

#[actix_web::test]
async fn blocked_requests_get_the_next_part_and_are_bounded() {
    let (world, _nodes) = World::with_media(1, &[("EDGE_HLS_BLOCKED_MAX", "2")]).await;
    let tags = clip(8, "");
    let mut publisher = world.publish_rtmp().await;
    let (first, rest) = split(&tags, 5_000);
    publisher.send_tags(first).await;
    let own = world.viewer(0, "").await;
    let before = world.reload_until(0, &own, |list| list.seconds() > 4.5).await;
    let msn = before.next_sequence();
    let hint = before.tagged("#EXT-X-PRELOAD-HINT:").remove(0);
    let reload = format!("{own}&_HLS_msn={msn}&_HLS_part=0");
    let preload = format!("/live/{hint}");
    for query in [format!("_HLS_msn={}", msn + 9), "_HLS_msn=-1".into(), "_HLS_part=0".into()] {
        refused(world.get(0, &format!("{own}&{query}")).await, 400, "bad-request").await;
    }
    let waited =
        async |file| world.metric(&format!("keystone_edge_hls_requests_total{{cache=\"miss\",file=\"{file}\"}}")).await;
    let earlier = waited("playlist").await;
    let (playlist, part, ()) = tokio::join!(world.get(0, &reload), world.get(0, &preload), async {
        until("both wait", || async { waited("playlist").await > earlier && waited("segment").await > Some(0) }).await;
        refused(world.get(0, &reload).await, 503, "edge-full").await;
        assert_eq!(world.get(0, &own).await.status(), 200);
        publisher.send_tags(rest).await;
    });
    assert!(List::of(playlist).await.tagged("#EXT-X-PART:").contains(&hint));
    assert!(part.bytes().await.unwrap().windows(4).any(|name| name == b"moof"));
}

#[actix_web::test]
async fn chromiums_own_player_finds_a_new_segment_in_every_reload() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let tags = clip(12, "");
    let mut publisher = world.publish_rtmp().await;
    let (first, rest) = split(&tags, 5_000);
    let (second, rest) = split(rest, 7_000);
    let (third, rest) = split(rest, 9_000);
    publisher.send_tags(first).await;
    let own = world.viewer(0, "").await;
    let other = world.viewer(0, "").await;
    let start = world.reload_until(0, &other, |list| list.uris.len() == 2).await.next_sequence();
    let reload = async || {
        let request = world.http.get(world.at(0, &own)).header("user-agent", "Chrome/156.0.0.0");
        let text = request.header("range", "bytes=0-").send().await.unwrap().text().await.unwrap();
        playlists::check(&text).unwrap().segments.into_iter().rfind(|(_, segment)| segment.uri.is_some()).unwrap().0
    };
    let waited = async || world.metric("keystone_edge_hls_requests_total{cache=\"miss\",file=\"playlist\"}").await;
    for (sequence, tags) in (start..).zip([second, third]) {
        let earlier = waited().await;
        let (last, ()) = tokio::join!(reload(), async {
            until("it waits", || async { waited().await > earlier }).await;
            publisher.send_tags(tags).await;
        });
        assert_eq!(last, sequence);
    }

    publisher.send_tags(split(rest, 11_000).0).await;
    world.reload_until(0, &other, |list| list.next_sequence() == start + 3).await;
    let earlier = waited().await;
    assert_eq!(reload().await, start + 2);
    assert_eq!(waited().await, earlier, "a playlist that has grown is sent at once");
}

#[actix_web::test]
async fn one_address_cannot_take_all_blocked_requests() {
    let world = World::with_segments(1, &[("EDGE_HLS_BLOCKED_MAX", "40")]).await;
    let list = world.reload_until(0, &world.viewer(0, "").await, |list| list.seconds() > 7.5).await;
    let hint = world.url(&format!("/live/{}", list.tagged("#EXT-X-PRELOAD-HINT:")[0]));
    let get = async |address: String| {
        let response = world.http.get(&hint).header("x-forwarded-for", address).send().await.unwrap();
        response.status().as_u16()
    };
    let crowd = futures_util::future::join_all((0..40).map(|host| get(format!("2001:db8::{host}"))));
    let (crowd, other) = tokio::join!(crowd, async {
        let waiting = r#"keystone_edge_hls_requests_total{cache="miss",file="segment"}"#;
        until("all have arrived", || async { world.metric(waiting).await == Some(40) }).await;
        get("203.0.113.5".to_owned()).await
    });
    assert_eq!(other, 404, "it has waited for the part");
    assert_eq!(crowd.iter().filter(|status| **status == 503).count(), 10);
}

#[actix_web::test]
async fn heads_ranges_entity_tags_and_gzip() {
    let world = World::with_segments(1, &[]).await;
    let own = world.viewer(0, "").await;
    let list = world.reload_until(0, &own, |list| list.seconds() > 7.5).await;
    let path = format!("/live/{}", list.uris[0]);
    let whole = world.get(0, &path).await;
    assert_eq!(header(&whole, "cache-control"), "public, max-age=3600, immutable");
    let tag = header(&whole, "etag");
    let body = whole.bytes().await.unwrap();
    let send = async |method, path: &str, name: &str, value: &str| {
        world.request(method, &world.url(path)).header(name, value).send().await.unwrap()
    };
    assert_eq!(header(&send(Method::HEAD, &path, "accept", "*/*").await, "content-length"), body.len().to_string());
    assert_eq!(send(Method::GET, &path, "if-none-match", &tag).await.status(), 304);
    assert_eq!(send(Method::GET, &path, "range", "bytes=3-5").await.bytes().await.unwrap(), body[3..6]);
    assert_eq!(send(Method::GET, &path, "range", &format!("bytes={}-", body.len())).await.status(), 416);
    refused(send(Method::POST, &path, "accept", "*/*").await, 405, "method-not-allowed").await;

    let compressed = send(Method::GET, &own, "accept-encoding", "br, gzip").await;
    assert_eq!(header(&compressed, "content-encoding"), "gzip");
    let mut text = String::new();
    flate2::read::GzDecoder::new(&*compressed.bytes().await.unwrap()).read_to_string(&mut text).unwrap();
    assert_eq!(text, list.text);
    let plain = send(Method::GET, &own, "accept-encoding", "gzip;q=0.0").await;
    assert_eq!(header(&plain, "content-encoding"), "");
    assert_eq!(send(Method::GET, &own, "if-none-match", &header(&plain, "etag")).await.status(), 304);
    for file in ["cam-3.ts", "cam.1.3.ts", "cam.x.m4s", "cam.%2e%2e.ts", "cam.x.m3u8", "cam.fmp4.m3u8"] {
        assert_eq!(world.get(0, &format!("/live/{file}")).await.status(), 404, "{file}");
    }
}

#[actix_web::test]
async fn cdn_mode_shares_playlists_of_public_streams_only() {
    let world = World::with_segments(1, &[("EDGE_HLS_CDN", "true")]).await;
    let shared = world.viewer(0, "").await;
    assert_eq!((shared.as_str(), world.lease_ids(0)), ("/live/cam.fmp4.m3u8", vec![]));
    let blocking = format!("{shared}?_HLS_msn={}", List::of(world.get(0, &shared).await).await.next_sequence() - 1);
    for (path, seconds) in [("/live/cam.m3u8", 1), (&shared, 1), (&blocking, 6)] {
        assert_eq!(header(&world.get(0, path).await, "cache-control"), format!("public, max-age={seconds}"));
    }
    let stream = world.truth.add_stream("cam", Visibility::Private);
    world.truth.tell(&Event::StreamChanged { stream, owner: None, deleted: false });
    until("it is private", || async { world.get(0, &shared).await.status() == 401 }).await;
    let query = format!("?token={}", world.token("cam", Role::Play));
    for path in ["/live/cam.m3u8", &format!("{shared}{query}")] {
        refused(world.get(0, path).await, 401, "token-missing").await;
    }
    for path in [format!("/live/cam.m3u8{query}"), world.viewer(0, &query).await] {
        let response = world.get(0, &path).await;
        assert_eq!((response.status().as_u16(), header(&response, "cache-control")), (200, "no-store".into()));
    }
}

#[actix_web::test]
async fn viewers_are_sessions_and_their_bytes_are_reported() {
    let world = World::with_segments(1, &[]).await;
    let own = world.viewer(0, "").await;
    let list = List::of(world.get(0, &own).await).await;
    let mut bytes = list.text.len();
    for uri in &list.uris {
        bytes += world.get(0, &format!("/live/{uri}")).await.bytes().await.unwrap().len();
    }
    until("it is told", || async { world.truth.session_reports().iter().any(|report| !report.opened.is_empty()) })
        .await;
    let report = world.truth.session_reports().into_iter().find(|report| !report.opened.is_empty()).unwrap();
    let session = &report.opened[0];
    assert_eq!(
        (session.stream.clone(), session.protocol, session.epoch),
        (StreamId::parse("cam").unwrap(), Protocol::Hls, 1)
    );
    assert_eq!(session.node, world.node().node);
    let key = proto::keys::traffic(&report.edge);
    until("its bytes are in Redis", || async {
        world.truth.redis(&["HGET", &key, &session.id.to_string()]).contains(&format!("0 {bytes} "))
    })
    .await;
}
