//! The edge's own HTTPS listener.

mod haproxy;

use super::helpers::{Opened, SDP, WITHIN, World, header, refused, sdp::fixture, until};
use proto::{session::Role, wire::proxy};
use reqwest::{Certificate, Client, ClientBuilder, RequestBuilder, Version};
use std::{fs, net::IpAddr, path::Path, sync::Arc};
use tokio::{io::AsyncWriteExt as _, net::TcpStream};
use tokio_rustls::TlsConnector;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls");
const CERT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls/server.pem");
const KEY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls/server.key");
const LISTEN: (&str, &str) = ("EDGE_TLS_LISTEN", "127.0.0.1:0");
const VERSIONS: [Version; 2] = [Version::HTTP_2, Version::HTTP_11];

fn settings<'a>(more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    [&[LISTEN, ("EDGE_TLS_CERT", CERT), ("EDGE_TLS_KEY", KEY)], more].concat()
}

fn trusting(file: &str) -> ClientBuilder {
    let root = Certificate::from_pem(&fs::read(Path::new(FIXTURES).join(file)).unwrap()).unwrap();
    Client::builder().tls_certs_only([root]).no_proxy().timeout(WITHIN)
}

fn client(version: Version) -> Client {
    let builder = trusting("ca.pem");
    if version == Version::HTTP_2 { builder } else { builder.http1_only() }.build().unwrap()
}

fn url(world: &World, path: &str) -> String {
    format!("https://{}{path}", world.tls[0])
}

/// A WHIP request with a token for one address.
fn publish_as(address: IpAddr, world: &World, client: &Client, origin: &str) -> RequestBuilder {
    let token = world.token_with("cam", Role::Publish, |claims| claims.ip = Some(address));
    let request = client.post(format!("{origin}/rtc/v1/whip/cam")).bearer_auth(token);
    request.header("Content-Type", SDP).body(fixture("pub.sdp"))
}

async fn until_connections(world: &World, count: u64) {
    let has_count = || async { world.metric("keystone_edge_tls_connections").await == Some(count) };
    until(&format!("the edge has {count} TLS connections"), has_count).await;
}

#[actix_web::test]
async fn both_versions_serve_the_files_of_the_plain_listener() {
    let world = World::with_segments(1, &settings(&[])).await;
    let playlist = world.viewer(0, "").await;
    let list = world.reload_until(0, &playlist, |list| !list.uris.is_empty()).await;
    let path = format!("/live/{}", list.uris[0]);
    let expected = world.get(0, &path).await.bytes().await.unwrap();
    let segment = url(&world, &path);
    for version in VERSIONS {
        let client = client(version);
        let listed = client.get(url(&world, &playlist)).send().await.unwrap().text().await.unwrap();
        assert!(listed.starts_with("#EXTM3U"), "{listed}");

        let whole = client.get(&segment).send().await.unwrap();
        let etag = header(&whole, "etag");
        assert_eq!(whole.version(), version);
        assert_eq!(header(&whole, "access-control-allow-origin"), "*");
        assert_eq!(whole.bytes().await.unwrap(), expected);

        let head = client.head(&segment).send().await.unwrap();
        assert_eq!(header(&head, "content-length"), expected.len().to_string());
        assert!(head.bytes().await.unwrap().is_empty());

        let range = client.get(&segment).header("Range", "bytes=4-11").send().await.unwrap();
        assert_eq!(range.status(), 206);
        assert_eq!(range.bytes().await.unwrap(), expected.slice(4..12));

        let unchanged = client.get(&segment).header("If-None-Match", etag).send().await.unwrap();
        assert_eq!(unchanged.status(), 304);
        assert_eq!(header(&unchanged, "content-length"), "");
    }
}

#[actix_web::test]
async fn headers_name_neither_the_client_nor_the_origin() {
    for version in VERSIONS {
        // Loopback is a trusted proxy by default.
        let world = World::with(1, &settings(&[])).await;
        let client = client(version);
        let publish = |bound_to: [u8; 4]| {
            publish_as(bound_to.into(), &world, &client, &url(&world, ""))
                .header("X-Forwarded-For", "203.0.113.5")
                .header("X-Forwarded-Host", "other.example")
                .header("X-Forwarded-Proto", "http")
                .send()
        };
        refused(publish([203, 0, 113, 5]).await.unwrap(), 403, "token-scope").await;
        let session = Opened::of(publish([127, 0, 0, 1]).await.unwrap()).await;
        assert!(session.url.starts_with(&url(&world, "/rtc/v1/sessions/")), "{}", session.url);
        assert_eq!(client.delete(session.url).send().await.unwrap().status(), 200);
    }
}

#[actix_web::test]
async fn even_loopback_gets_only_the_routes_of_clients() {
    let world = World::with(1, &settings(&[])).await;
    let client = client(Version::HTTP_2);
    for path in ["/metrics", "/%6detrics", "/v1/hooks/srs/n0/secret", "/api/v1/srs/register"] {
        assert_ne!(world.get(0, path).await.status(), 404, "{path}");
        refused(client.get(url(&world, path)).send().await.unwrap(), 404, "route-not-found").await;
    }
    let ready = client.get(url(&world, "/readyz?only=edge,secrets")).send().await.unwrap();
    assert_eq!(ready.status(), 200);
    assert_eq!(ready.text().await.unwrap(), "");
}

#[actix_web::test]
async fn only_a_trusted_proxy_may_send_a_proxy_header() {
    let config = kit::tls::client_config(Some(&Path::new(FIXTURES).join("ca.pem"))).unwrap();
    let connector = TlsConnector::from(Arc::new(config));
    let addresses = [0x21, 0x11, 0, 12, 203, 0, 113, 5, 127, 0, 0, 1, 0x30, 0x39, 1, 187];
    for (proxies, is_accepted) in [("127.0.0.1", true), ("127.0.0.9", false)] {
        let world = World::with(1, &settings(&[("TRUSTED_PROXIES", proxies)])).await;
        let mut stream = TcpStream::connect(world.tls[0]).await.unwrap();
        stream.write_all(&[proxy::SIGNATURE.as_slice(), &addresses].concat()).await.unwrap();
        let handshake = connector.connect("edge.example".try_into().unwrap(), stream).await;
        assert_eq!(handshake.is_ok(), is_accepted, "{proxies}");
    }
}

#[actix_web::test]
async fn silent_connections_of_one_address_leave_room_for_others() {
    const PENDING_PER_ADDRESS_MAX: usize = 256;
    let world = World::with(1, &settings(&[("TRUSTED_PROXIES", "127.0.0.9")])).await;
    let mut silent = Vec::new();
    for _ in 0..=PENDING_PER_ADDRESS_MAX {
        silent.push(TcpStream::connect(world.tls[0]).await.unwrap());
    }
    let refusals = || world.metric("keystone_edge_tls_refused_total{reason=\"address\"}");
    until("one is refused", || async { refusals().await == Some(1) }).await;
    let other = trusting("ca.pem").local_address(IpAddr::from([127, 0, 0, 2])).build().unwrap();
    assert_eq!(other.get(url(&world, "/healthz")).send().await.unwrap().status(), 200);
    drop(silent);
    let same = client(Version::HTTP_2);
    until("the address is served again", || async { same.get(url(&world, "/healthz")).send().await.is_ok() }).await;
}

#[actix_web::test]
async fn a_renewed_certificate_is_served_and_open_connections_stay() {
    let stem = format!("{}/{}", env!("CARGO_TARGET_TMPDIR"), kit::random::letters(8));
    let cert = format!("{stem}.pem");
    let key = format!("{stem}.key");
    let install = |name: &str| {
        fs::copy(format!("{FIXTURES}/{name}.pem"), &cert).unwrap();
        fs::copy(format!("{FIXTURES}/{name}.key"), &key).unwrap();
    };
    install("server");
    let world = World::with(1, &[LISTEN, ("EDGE_TLS_CERT", &cert), ("EDGE_TLS_KEY", &key)]).await;
    let get = |client: &Client| client.get(url(&world, "/healthz")).send();
    let old = client(Version::HTTP_2);
    let new = trusting("renewed.pem").build().unwrap();
    get(&old).await.unwrap();
    get(&new).await.unwrap_err();
    install("renewed");
    until("the new certificate is served", || async { get(&new).await.is_ok() }).await;
    get(&old).await.unwrap();
    fs::remove_file(cert).unwrap();
    fs::remove_file(key).unwrap();
}

#[actix_web::test]
async fn a_drain_sends_clients_away_and_lets_responses_run() {
    let (world, _nodes) = World::with_rtmp(1, &settings(&[("EDGE_DRAIN_SECONDS", "600")])).await;
    world.truth.live_on(world.node(), "cam", 1);
    let ready = url(&world, "/readyz?only=edge");
    let idle = client(Version::HTTP_2);
    assert_eq!(idle.get(&ready).send().await.unwrap().status(), 200);
    let viewer = client(Version::HTTP_2);
    let mut flv = viewer.get(url(&world, "/live/cam.flv")).send().await.unwrap();
    assert!(flv.chunk().await.unwrap().unwrap().starts_with(b"FLV"));
    until_connections(&world, 2).await;

    world.stop(0);
    until_connections(&world, 1).await;
    assert_eq!(idle.get(&ready).send().await.unwrap().status(), 503);
    let by_http1 = client(Version::HTTP_11).get(&ready).send().await.unwrap();
    assert_eq!(header(&by_http1, "connection"), "close");
    until_connections(&world, 1).await;
    assert_eq!(world.lease_ids(0).len(), 1);

    drop(flv);
    until("cancelling the response ends its session", || async { world.lease_ids(0).is_empty() }).await;
    until_connections(&world, 0).await;
}

#[actix_web::test]
async fn a_viewer_that_reads_nothing_loses_its_connection_or_its_stream() {
    let (world, nodes) = World::with_rtmp(1, &settings(&[])).await;
    world.truth.live_on(world.node(), "cam", 1);
    nodes[0].frame([&super::helpers::rtmp::KEY_FRAME[..], &[0; 256 * 1024]].concat());
    let config = kit::tls::client_config(Some(&Path::new(FIXTURES).join("ca.pem"))).unwrap();
    let socket = TcpStream::connect(world.tls[0]).await.unwrap();
    let handshake = TlsConnector::from(Arc::new(config)).connect("edge.example".try_into().unwrap(), socket);
    let mut by_http1 = handshake.await.unwrap();
    by_http1.write_all(b"GET /live/cam.flv HTTP/1.1\r\nHost: edge\r\n\r\n").await.unwrap();
    let http2 = client(Version::HTTP_2);
    let by_http2 = http2.get(url(&world, "/live/cam.flv")).timeout(4 * WITHIN).send().await.unwrap();
    until("both watch", || async { world.lease_ids(0).len() == 2 }).await;
    until("both sessions have ended", || async { world.lease_ids(0).is_empty() }).await;

    super::flv::until_closed(by_http1.get_ref().0).await;
    assert_eq!(http2.get(url(&world, "/readyz?only=edge")).send().await.unwrap().status(), 200);
    let error = by_http2.bytes().await.map(|body| body.len()).unwrap_err();
    assert!(format!("{error:?}").contains("CANCEL"), "{error:?}");
    until_connections(&world, 1).await;
}

#[actix_web::test]
async fn shutdown_closes_the_port_and_its_connections() {
    let world = World::with(1, &settings(&[])).await;
    let clients = VERSIONS.map(client);
    let get = |client: &Client| client.get(url(&world, "/readyz")).send();
    for client in &clients {
        get(client).await.unwrap();
    }
    world.stop(0);
    until("the port is closed", || async { TcpStream::connect(world.tls[0]).await.is_err() }).await;
    for client in &clients {
        until("the connection is closed", || async { get(client).await.is_err() }).await;
    }
}
