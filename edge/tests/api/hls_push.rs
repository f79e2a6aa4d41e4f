//! Playlists and parts in one response.

use super::{
    helpers::{
        World, header,
        live::{clip, split},
        refused,
        rtmp::Caller,
        until,
    },
    hls::List,
    hls_cluster::add_peer,
    hls_rights::{cam, known_to_control, session_of},
    private_media::send_in_real_time,
};
use media::format::flv::Tag;
use proto::{
    UserId,
    event::Event,
    keys,
    session::{EndReason, Role},
    stream::Visibility,
    wire::hls_push::{Head, OFFER_HEADER, Update, VIEWER_VARIABLE},
};
use reqwest::{Method, Response};
use serde_json::json;
use std::io::Read as _;

struct Received {
    head: Head,
    playlist: String,
    parts: Vec<Vec<u8>>,
}

struct Updates {
    response: Response,
    buffer: Vec<u8>,
}

impl Updates {
    fn of(response: Response) -> Self {
        assert_eq!(response.status(), 200);
        Self { response, buffer: Vec::new() }
    }

    async fn next(&mut self) -> Option<Received> {
        loop {
            if let Some(Update { head, playlist: compressed, parts, len }) = Update::parse(&self.buffer).unwrap() {
                let mut playlist = String::new();
                flate2::read::GzDecoder::new(compressed).read_to_string(&mut playlist).unwrap();
                let parts = parts.into_iter().map(<[u8]>::to_vec).collect();
                self.buffer.drain(..len);
                return Some(Received { head, playlist, parts });
            }
            let Some(chunk) = self.response.chunk().await.unwrap() else {
                assert!(self.buffer.is_empty(), "the response ends within an update");
                return None;
            };
            self.buffer.extend_from_slice(&chunk);
        }
    }

    /// The number of parts until the response ends.
    async fn remaining_parts(&mut self) -> usize {
        let mut count = 0;
        while let Some(update) = self.next().await {
            count += update.parts.len();
        }
        count
    }
}

fn push_path(playlist: &str, msn: u64) -> String {
    format!("{}&_HLS_msn={msn}&_HLS_part=0", playlist.replace(".m3u8", ".push"))
}

/// A broadcast whose encoder has paused after five seconds, and a viewer of it.
struct Paused {
    publisher: Caller,
    /// The next two seconds.
    rest: Vec<Tag>,
    playlist: String,
    list: List,
    /// It starts with the last segment.
    path: String,
}

impl Paused {
    async fn start(world: &World, query: &str) -> Self {
        let tags = clip(8, "");
        let (first, rest) = split(&tags, 5_000);
        let mut publisher = world.publish_rtmp().await;
        publisher.send_tags(first).await;
        let playlist = world.viewer(0, query).await;
        let is_flushed =
            |list: &List| list.seconds() > 4.5 && list.parsed.segments.values().all(|segment| segment.uri.is_some());
        let list = world.reload_until(0, &playlist, is_flushed).await;
        let last = list.parsed.segments.iter().rfind(|(_, segment)| !segment.is_gap).unwrap().0;
        let path = push_path(&playlist, *last);
        Self { publisher, rest: split(rest, 7_000).0.to_vec(), playlist, list, path }
    }

    /// A response that has delivered all there is, to a page of another site.
    async fn waiting(&self, world: &World) -> Updates {
        let request = world.request(Method::GET, &world.url(&self.path)).header("origin", "https://shop.example");
        let mut updates = Updates::of(request.send().await.unwrap());
        assert!(!updates.next().await.unwrap().parts.is_empty());
        updates
    }

    async fn resume(&mut self) {
        self.publisher.send_tags(&self.rest).await;
    }
}

fn part_number(name: &str) -> u64 {
    name.strip_suffix(".m4s").unwrap().rsplit_once('-').unwrap().1.parse().unwrap()
}

#[actix_web::test]
async fn every_part_comes_once_with_its_playlist_until_the_end() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    world.truth.add_stream("cam", Visibility::Private);
    let mut paused = Paused::start(&world, &format!("?token={}", world.token("cam", Role::Play))).await;
    assert_eq!(header(&world.get(0, &paused.playlist).await, OFFER_HEADER), "1");
    let response = world.get(0, &paused.path).await;
    assert_eq!(header(&response, "x-accel-buffering"), "no");
    assert_eq!(header(&response, "cache-control"), "no-store, no-transform");
    let mut updates = Updates::of(response);
    paused.resume().await;
    world.reload_until(0, &paused.playlist, |list| list.seconds() > 6.5).await;
    drop(paused.publisher);
    let value = paused.playlist.split_once("?v=").unwrap().1;
    let mut numbers = Vec::new();
    let mut text = String::new();
    while let Some(update) = updates.next().await {
        text = update.playlist.replace(VIEWER_VARIABLE, value);
        for (part, body) in update.head.parts.iter().zip(&update.parts) {
            let uri = format!("{}?v={value}", part.name);
            assert!(text.contains(&uri) || text.ends_with("#EXT-X-ENDLIST\n"), "{uri} is not in {text}");
            assert_eq!(world.get(0, &format!("/live/{uri}")).await.bytes().await.unwrap(), *body);
            numbers.push(part_number(&part.name));
        }
    }
    assert!(numbers.len() >= 10 && numbers.windows(2).all(|pair| pair[1] == pair[0] + 1), "{numbers:?}");
    assert_eq!(text, world.reload_until(0, &paused.playlist, List::is_ended).await.text);
}

#[actix_web::test]
async fn its_bytes_count_for_the_session() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let paused = Paused::start(&world, "").await;
    let own = world.viewer(0, "").await;
    let response = world.get(0, &push_path(&own, paused.list.next_sequence() - 1)).await;
    assert_eq!(response.status(), 200);
    drop(paused.publisher);
    let received = response.bytes().await.unwrap().len() as u64;
    let end = || {
        let mut closed = world.truth.session_reports().into_iter().flat_map(|report| report.closed);
        closed.find(|end| end.id == session_of(&own))
    };
    until("the session ends", || async { end().is_some() }).await;
    assert_eq!(end().unwrap().traffic.unwrap().sent, received);
}

#[actix_web::test]
async fn no_part_follows_a_kick() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let mut paused = Paused::start(&world, "").await;
    known_to_control(&world, &paused.playlist).await;
    let mut updates = paused.waiting(&world).await;
    world.truth.end_session(session_of(&paused.playlist), &cam(), EndReason::Kicked);
    until("requests are refused", || async { world.get(0, &paused.playlist).await.status() == 404 }).await;
    paused.resume().await;
    assert_eq!(updates.remaining_parts().await, 0);
    refused(world.get(0, &paused.path).await, 404, "session-not-found").await;
}

#[actix_web::test]
async fn no_part_follows_a_revocation() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    world.truth.add_stream("cam", Visibility::Private);
    let mut jti = None;
    let token = world.token_with("cam", Role::Play, |claims| jti = Some(claims.jti));
    let mut paused = Paused::start(&world, &format!("?token={token}")).await;
    let mut updates = paused.waiting(&world).await;
    world.truth.tell(&Event::TokenRevoked { jti: jti.unwrap(), expires_at: kit::clock::unix() + 600 });
    until("requests are refused", || async { world.get(0, &paused.playlist).await.status() == 401 }).await;
    paused.resume().await;
    assert_eq!(updates.remaining_parts().await, 0);
    refused(world.get(0, &paused.path).await, 401, "token-invalid").await;
}

#[actix_web::test]
async fn no_part_follows_when_the_stream_becomes_private_or_excludes_the_site() {
    let owner = UserId::from_bytes([7; 16]);
    for access in [
        json!({ "visibility": "private", "owner": owner }),
        json!({ "visibility": "public", "owner": owner, "allowed_sites": ["https://other.example"] }),
    ] {
        let (world, _nodes) = World::with_media(1, &[]).await;
        let mut paused = Paused::start(&world, "").await;
        let mut updates = paused.waiting(&world).await;
        world.truth.redis(&["SET", &keys::stream(&cam()), &access.to_string()]);
        world.truth.tell(&Event::StreamChanged { stream: cam(), owner: None, deleted: false });
        until("requests are refused", || async {
            let request = world.request(Method::GET, &world.url(&paused.playlist));
            request.header("origin", "https://shop.example").send().await.unwrap().status().is_client_error()
        })
        .await;
        paused.resume().await;
        assert_eq!(updates.remaining_parts().await, 0, "{access}");
    }
}

#[actix_web::test]
async fn a_drain_ends_it_while_the_broadcast_continues() {
    let (mut world, _nodes) = World::with_media(1, &[]).await;
    add_peer(&mut world).await;
    let mut paused = Paused::start(&world, "").await;
    let mut updates = paused.waiting(&world).await;
    // With a successor, the publisher keeps this edge running.
    until("it knows its peer", || async { header(&world.get(0, &paused.playlist).await, "x-keystone-peers") == "1" })
        .await;
    let deadline_ms = kit::clock::unix_ms() + 600_000;
    let edge = header(&updates.response, "x-keystone-edge").parse().unwrap();
    world.truth.redis(&["SET", &keys::edge_drain(&edge), &deadline_ms.to_string()]);
    until("the offer is withdrawn", || async {
        header(&world.get(0, &paused.playlist).await, OFFER_HEADER).is_empty()
    })
    .await;
    paused.resume().await;
    let mut with_parts = 0;
    while let Some(update) = updates.next().await {
        with_parts += usize::from(!update.parts.is_empty());
    }
    assert!(with_parts <= 1, "only the update that was waiting is sent");
    assert_eq!(world.get(0, &paused.path).await.status(), 503);
}

#[actix_web::test]
async fn clients_that_share_a_session_need_seats() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    world.truth.add_stream("cam", Visibility::Private);
    let token = world.token_with("cam", Role::Play, |claims| claims.max_viewers = Some(1));
    let paused = Paused::start(&world, &format!("?token={token}")).await;
    let _own = paused.waiting(&world).await;
    let _tolerated = paused.waiting(&world).await;
    refused(world.get(0, &paused.path).await, 429, "stream-full").await;
}

#[actix_web::test]
async fn the_first_update_has_every_part_from_the_players_start() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let paused = Paused::start(&world, "").await;
    let response = world.get(0, &push_path(&paused.playlist, paused.list.first_sequence())).await;
    let head = Updates::of(response).next().await.unwrap().head;
    let numbers: Vec<_> = head.parts.iter().map(|part| part_number(&part.name)).collect();
    assert!(numbers.len() > 20 && numbers.windows(2).all(|pair| pair[1] == pair[0] + 1), "{numbers:?}");
}

#[actix_web::test]
async fn a_request_needs_a_session_a_position_and_a_playlist_with_parts() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let paused = Paused::start(&world, "").await;
    for (path, status, code) in [
        (push_path(&paused.playlist, u64::MAX), 400, "bad-request"),
        (paused.path.replace("&_HLS_part=0", ""), 400, "bad-request"),
        (paused.path.replace("?v=", "?other="), 404, "session-not-found"),
        (paused.path.replace(".fmp4.", ".ts."), 404, "route-not-found"),
        (paused.path.replace(".fmp4.", ".480p.fmp4."), 404, "segment-not-found"),
        (paused.path.replace(".fmp4.", "."), 404, "stream-not-found"),
    ] {
        refused(world.get(0, &path).await, status, code).await;
    }
    assert_eq!(header(&world.get(0, &paused.playlist.replace(".fmp4.", ".ts.")).await, OFFER_HEADER), "");
}

#[actix_web::test]
async fn cdn_mode_pushes_nothing() {
    let world = World::with_segments(1, &[("EDGE_HLS_CDN", "true")]).await;
    let own = world.viewer(0, &format!("?token={}", world.token("cam", Role::Play))).await;
    let response = world.get(0, &own).await;
    assert_eq!(header(&response, OFFER_HEADER), "");
    let msn = List::of(response).await.next_sequence() - 1;
    refused(world.get(0, &push_path(&own, msn)).await, 404, "route-not-found").await;
}

#[actix_web::test]
async fn a_position_in_a_hidden_period_gives_only_what_follows_it() {
    let (world, _nodes) = World::with_media(1, &[("EDGE_RATE_LIMIT", "off"), ("EDGE_VIEWER_RATE_LIMIT", "off")]).await;
    world.truth.add_stream("cam", Visibility::Private);
    let tags = clip(30, "-g 10");
    let (private, public) = split(&tags, 2_000);
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(private).await;
    let invited = world.viewer(0, &format!("?token={}", world.token("cam", Role::Play))).await;
    let hidden = Updates::of(world.get(0, &push_path(&invited, 0)).await).next().await.unwrap().head.parts;
    world.set_visibility(Visibility::Public).await;
    let own = tokio::select! {
        () = send_in_real_time(&mut publisher, public) => panic!("the clip has ended"),
        response = world.admitted(0, "/live/cam.m3u8") => format!("/live/{}", List::of(response).await.uris[0]),
    };
    let update = Updates::of(world.get(0, &push_path(&own, 0)).await).next().await.unwrap();
    assert!(part_number(&update.head.parts[0].name) > part_number(&hidden.last().unwrap().name));
    let list = List::of(world.get(0, &own).await).await;
    assert_eq!(update.head.parts[0].name, list.tagged("#EXT-X-PART:")[0]);
    assert!(hidden.iter().all(|part| !update.playlist.contains(&part.name)), "{}", update.playlist);
}
