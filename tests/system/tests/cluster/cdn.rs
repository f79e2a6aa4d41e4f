//! CDN mode behind nginx with the shipped `deploy/nginx/hls-cache.conf`.
use crate::{
    hls::{media_playlist_uri, media_sequence, tag_uri},
    rtmp::publish,
    support::{PATIENCE, Scratch, Up, eventually, nginx},
};
use futures_util::future::join_all;
use proto::{StreamId, session::Role, stream::Visibility};
use reqwest::{Client, Method};
use std::path::Path;
use supervisor::config::{Config, Media};
use tokio::process::Child;

const SITE: &str = include_str!("../../../../deploy/nginx/hls-cache.conf");
const VIEWERS: usize = 30;

#[tokio::test]
async fn nginx_shares_public_hls_and_stores_nothing_private() {
    let program = supervisor::tools::system(&Config::from_process().unwrap(), "nginx", "nginx-light").unwrap();
    let up = Up::launch(Media::Builtin, &[("EDGE_HLS_CDN", "true")], |options| options).await;
    let dir = Scratch::new("nginx");
    // The cluster has reserved this port, which built-in nodes do not use.
    let address = format!("127.0.0.1:{}", up.cluster.plan().ports.node_http(0));
    let mut nginx = start_nginx(&program, dir.path(), &address, &up);
    let stream = up.stream(Visibility::Public).await.id;
    let mut encoder =
        publish(&format!("{}?token={}", up.rtmp(0, &stream), up.token(&stream, Role::Publish).await.token));
    let cache =
        Cache { http: Client::builder().timeout(PATIENCE).build().unwrap(), base: format!("http://{address}/live") };

    shares_public_responses(&cache, &stream).await;
    let mut flv = cache.get(&format!("{stream}.flv")).await;
    assert!(flv.chunk().await.unwrap().unwrap().starts_with(b"FLV"));
    drop(flv);
    for path in ["../metrics".to_owned(), format!("../internal/v1/hls/{stream}")] {
        let response = cache.get(&path).await;
        assert!(response.status() == 404 && !response.headers().contains_key("x-keystone-edge"), "{response:?}");
    }
    stores_no_private_response(&cache, &up, &stream).await;

    encoder.kill().await.unwrap();
    nginx.kill().await.unwrap();
    up.stop().await;
}

async fn shares_public_responses(cache: &Cache, stream: &StreamId) {
    let uri = media_playlist_uri(&cache.base, stream, "").await;
    assert_eq!(uri, format!("{stream}.fmp4.m3u8"));
    let playlist = crate::hls::checked(cache.get(&uri).await.text().await.unwrap());
    let next = media_sequence(&playlist) + playlist.matches("#EXTINF").count() + 1;
    let playlist = String::from_utf8(cache.get_shared(&format!("{uri}?_HLS_msn={next}&_HLS_part=0")).await).unwrap();
    assert!(media_sequence(&playlist) + playlist.matches("#EXTINF").count() >= next, "did not block: {playlist}");
    for tag in ["#EXT-X-PRELOAD-HINT", "#EXT-X-MAP"] {
        cache.get_shared(tag_uri(&playlist, tag).unwrap()).await;
    }
    assert_eq!(cache.get(&format!("{uri}?_HLS_msn={}", next + 1_000)).await.status(), 400);

    for (accepted, compressed) in [("br, gzip", true), ("identity", false), ("gzip;q=0", false)] {
        let request = cache.http.get(format!("{}/{uri}", cache.base)).header("accept-encoding", accepted);
        assert_eq!(request.send().await.unwrap().headers().contains_key("content-encoding"), compressed, "{accepted}");
    }
}

async fn stores_no_private_response(cache: &Cache, up: &Up, stream: &StreamId) {
    let private = serde_json::json!({ "visibility": "private" });
    up.user.value(Method::PATCH, &format!("/v1/streams/{stream}"), Some(&private)).await.unwrap();
    for uri in [format!("{stream}.m3u8"), format!("{stream}.fmp4.m3u8")] {
        let refused = async || cache.get(&uri).await.status() == 401;
        eventually("both edges refuse the playlist", async || (refused().await && refused().await).then_some(())).await;
    }
    let token = up.token(stream, Role::Play).await.token;
    let request = cache.http.get(format!("{}/{stream}.m3u8", cache.base)).bearer_auth(&token);
    assert_eq!(request.send().await.unwrap().status(), 200);
    assert_eq!(cache.get(&format!("{stream}.m3u8")).await.status(), 401);

    let uri = media_playlist_uri(&cache.base, stream, &format!("?token={token}")).await;
    let playlist = crate::hls::checked(cache.get(&uri).await.text().await.unwrap());
    for uri in [&uri, tag_uri(&playlist, "#EXT-X-PRELOAD-HINT").unwrap()] {
        for _ in 0..2 {
            let response = cache.get(uri).await;
            assert!(response.status() == 200 && response.headers()["x-cache"] == "BYPASS", "{response:?}");
            assert!(!response.headers()["cache-control"].to_str().unwrap().contains("public"), "{response:?}");
        }
        assert_eq!(cache.get(uri.split_once('?').unwrap().0).await.status(), 401, "{uri}");
    }
}

struct Cache {
    http: Client,
    base: String,
}

impl Cache {
    async fn get(&self, uri: &str) -> reqwest::Response {
        self.http.get(format!("{}/{uri}", self.base)).send().await.unwrap()
    }

    /// Many viewers request `uri` at once. One request reaches an edge, and all get its body.
    async fn get_shared(&self, uri: &str) -> Vec<u8> {
        let mut misses = 0;
        let mut bodies = Vec::new();
        for response in join_all((0..VIEWERS).map(|_| self.get(uri))).await {
            assert_eq!(response.status(), 200, "{uri}");
            misses += usize::from(response.headers()["x-cache"] != "HIT");
            bodies.push(response.bytes().await.unwrap());
        }
        bodies.dedup();
        assert_eq!((misses, bodies.len()), (1, 1), "{uri}");
        bodies[0].to_vec()
    }
}

fn start_nginx(program: &Path, dir: &Path, address: &str, up: &Up) -> Child {
    let edges = [0, 1]
        .map(|edge| format!("server 127.0.0.1:{} max_fails=0;", up.cluster.plan().ports.edge_http(edge)))
        .concat();
    let site = SITE
        .replace("server 127.0.0.1:8082 max_fails=0;", &edges)
        .replace("listen 8090;", &format!("listen {address};"))
        .replace("/var/lib/nginx/keystone-hls", "cache");
    nginx(program, dir, &site)
}
