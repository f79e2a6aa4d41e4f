//! POST on a WHEP endpoint: draft-ietf-wish-whep-04.

use super::helpers::{
    Opened, SDP, World, header, refused,
    rtmp::Manner,
    sdp::{fixture, sections, values},
    until,
};
use proto::{
    session::{Protocol, Role},
    stream::Visibility,
};
use reqwest::Method;

#[actix_web::test]
async fn p03_an_accepted_offer_is_201_and_every_section_sendonly() {
    let world = World::start().await;
    world.publish().await;
    let answer = world.whep("play.sdp").await;
    assert_eq!((answer.status().as_u16(), header(&answer, "content-type")), (201, SDP.to_owned()));
    assert!(header(&answer, "location").starts_with(&world.url("/rtc/v1/sessions/")));
    assert!(header(&answer, "etag").starts_with('"'));
    let body = answer.text().await.unwrap();
    let sections = sections(&body);
    assert_eq!(sections.len(), 2);
    assert!(sections.iter().all(|s| s.contains("\r\na=sendonly\r\n")), "{body}");
    until("the node is asked", || async { world.node().posts().len() == 2 }).await;
    assert_eq!(
        world.node().posts()[1].path,
        "/rtc/v1/whep/",
        "with the slash: SRS takes anything else for a publisher"
    );
}

#[actix_web::test]
async fn p04_no_counter_offer_is_ever_made() {
    let world = World::start().await;
    world.publish().await;
    for name in ["pub-badcodec.sdp", "play-sendonly.sdp", "pub-nobundle.sdp"] {
        refused(world.whep(name).await, 422, "sdp-unsupported").await;
    }
    for name in ["garbage.txt", "empty"] {
        refused(world.whep(name).await, 400, "sdp-malformed").await;
    }
    let badcodec = String::from_utf8(fixture("pub-badcodec.sdp")).unwrap().replace("a=sendonly", "a=recvonly");
    refused(world.post("/rtc/v1/whep/cam", &world.token("cam", Role::Play), badcodec).await, 422, "sdp-unsupported")
        .await;
}

#[actix_web::test]
async fn p06_wrong_type_is_415_and_malformed_sdp_400() {
    let world = World::start().await;
    world.publish().await;
    let json = world.request(Method::POST, &world.url("/rtc/v1/whep/cam")).header("Content-Type", "application/json");
    let answer = json.body(fixture("play.sdp")).send().await.unwrap();
    assert_eq!(header(&answer, "accept-post"), SDP);
    refused(answer, 415, "content-type").await;
    for name in ["garbage.txt", "empty"] {
        refused(world.whep(name).await, 400, "sdp-malformed").await;
    }
    assert_eq!(world.node().posts().len(), 1, "only the publisher reached the node");
}

#[actix_web::test]
async fn p07_sendonly_and_inactive_offers_are_refused_and_sendrecv_is_taken() {
    let world = World::start().await;
    world.publish().await;
    for name in ["play-sendonly.sdp", "pub-inactive.sdp"] {
        refused(world.whep(name).await, 422, "sdp-unsupported").await;
    }
    let answer = Opened::of(world.whep("pub-sendrecv.sdp").await).await.answer;
    assert_eq!(values(&answer, "a=sendonly").len(), 2, "{answer}");
}

#[actix_web::test]
async fn p08_a_stream_nobody_publishes_is_409_with_retry_after() {
    let world = World::start().await;
    let answer = world.whep("play.sdp").await;
    assert_eq!(header(&answer, "retry-after"), "2");
    refused(answer, 409, "stream-not-live").await;
    let unknown = world.request(Method::POST, &world.url("/rtc/v1/whep/nobody")).header("Content-Type", SDP);
    let answer = unknown.body(fixture("play.sdp")).send().await.unwrap();
    refused(answer, 404, "stream-not-found").await;
    assert!(world.node().posts().is_empty());
}

#[actix_web::test]
async fn p12_bundle_and_rtcp_mux_only() {
    let world = World::start().await;
    world.publish().await;
    for name in ["pub-nobundle.sdp", "pub-nomux.sdp"] {
        let offer = String::from_utf8(fixture(name)).unwrap().replace("a=sendonly", "a=recvonly");
        refused(world.post("/rtc/v1/whep/cam", &world.token("cam", Role::Play), offer).await, 422, "sdp-unsupported")
            .await;
    }
    let answer = world.play().await.answer;
    assert_eq!(values(&answer, "a=rtcp-mux-only").len(), values(&answer, "m=").len());
}

#[actix_web::test]
async fn p13_all_sections_belong_to_one_media_stream() {
    let world = World::start().await;
    world.publish().await;
    let answer = world.play().await.answer;
    let ids: Vec<&str> = values(&answer, "a=msid:").iter().map(|v| v.split(' ').next().unwrap()).collect();
    assert_eq!(ids.len(), 2, "{answer}");
    assert_eq!(ids[0], ids[1]);
}

#[actix_web::test]
async fn p15_no_links_unless_configured_and_bearers_as_with_whip() {
    let world = World::start().await;
    world.publish().await;
    let answer = world.post("/rtc/v1/whep/cam", &world.token("cam", Role::Play), fixture("play.sdp")).await;
    assert_eq!((answer.status().as_u16(), header(&answer, "link")), (201, String::new()));
    world.truth.add_stream("private", Visibility::Private);
    let answer = world.post("/rtc/v1/whep/private", "bad", fixture("play.sdp")).await;
    assert!(header(&answer, "www-authenticate").contains("invalid_token"));
    refused(answer, 401, "token-invalid").await;
    // A public stream needs no credential, so a stale one does no harm.
    Opened::of(world.post("/rtc/v1/whep/cam", "bad", fixture("play.sdp")).await).await;
}

#[actix_web::test]
async fn p17_server_sent_events_are_not_offered() {
    let world = World::start().await;
    world.publish().await;
    let session = world.play().await;
    let post = world.request(Method::POST, &session.url).header("Content-Type", "application/json");
    refused(post.body("[\"active\"]").send().await.unwrap(), 405, "method-not-allowed").await;
}

#[actix_web::test]
async fn p19_the_answer_keeps_the_offers_sections_in_order() {
    let world = World::start().await;
    world.publish().await;
    let offer = String::from_utf8(fixture("play-dc.sdp")).unwrap();
    let [audio, video, data] = sections(&offer).try_into().unwrap();
    let turned = [offer.split("m=").next().unwrap(), &data, &video, &audio].concat();
    let answer = Opened::of(world.post("/rtc/v1/whep/cam", &world.token("cam", Role::Play), turned).await).await.answer;
    assert_eq!(values(&answer, "a=mid:"), ["2", "1", "0"], "{answer}");
    let sections = sections(&answer);
    assert!(sections[0].starts_with("m=application 0 "), "a data channel is rejected in its place: {answer}");
    assert!(sections[1].starts_with("m=video 9 ") && sections[2].starts_with("m=audio 9 "), "{answer}");
    assert!(answer.contains("a=group:BUNDLE 1 0\r\n"), "{answer}");
}

#[actix_web::test]
async fn a_company_waits_behind_one_address_while_its_bad_tokens_are_limited() {
    let world = World::start().await;
    world.truth.add_stream("hall", Visibility::Private);
    let token = world.token("hall", Role::Play);
    let post = async |token: &str| world.post("/rtc/v1/whep/hall", token, fixture("play.sdp")).await.status();
    // The address has used up the strict limit for the next hour.
    let key = proto::keys::limit_by_address("play", [127, 0, 0, 1].into());
    world.truth.redis(&["SET", &key, &((kit::clock::unix() + 3_600) * 1_000_000).to_string()]);
    assert_eq!(post("forged").await, 429);
    for _ in 0..20 {
        assert_eq!(futures_util::future::join_all((0..50).map(|_| post(&token))).await, [409; 50]);
    }
}

#[actix_web::test]
async fn the_drain_poll_checks_the_seal_and_does_not_look_the_session_up() {
    let world = World::start().await;
    world.publish().await;
    let Opened { url, .. } = world.play().await;
    let status = async |method, url: &str| world.request(method, url).send().await.unwrap().status();
    assert_eq!(status(Method::DELETE, &url).await, 200);
    assert_eq!(status(Method::GET, &url).await, 404);
    assert_eq!(status(Method::GET, &format!("{url}?check=drain")).await, 204);
    assert_eq!(status(Method::GET, &world.url("/rtc/v1/sessions/forged?check=drain")).await, 404);
}

#[actix_web::test]
async fn a_pull_that_hangs_is_repeated_for_a_viewer_from_a_failed_edge() {
    let (mut world, nodes) = World::with_rtmp(1, &[]).await;
    world.truth.announce_protocol(Protocol::Rtmp);
    let other = world.add_edge().await;
    world.truth.live_on(world.node(), "cam", 1);
    // SRS confirms a player before it calls the hook, and sends nothing until the hook has responded.
    nodes[0].manner(Manner::Silent);
    let previous = world.play().await;
    until("the first edge pulls", || async { nodes[0].players() == 1 }).await;
    let request = world.request(Method::POST, &world.at(other, "/rtc/v1/whep/cam")).header("Content-Type", SDP);
    Opened::of(request.header("X-Keystone-Replaces", &previous.url).body(fixture("play.sdp")).send().await.unwrap())
        .await;
    until("the other edge has pulled twice", || async { nodes[0].players() >= 3 }).await;
}
