//! A cluster behind a company's nginx, on another port, and with a proxy for outgoing requests.
use crate::{
    hls::{media_playlist_uri, tag_uri},
    rtmp::publish,
    support::{PATIENCE, Scratch, Up, eventually, nginx},
};
use proto::{StreamId, api::Recording, session::Role, stream::Visibility};
use reqwest::{Client, Method, RequestBuilder, Response, redirect::Policy};
use serde_json::{Value, json};
use std::net::IpAddr;
use supervisor::{
    config::{Config, Media},
    env_file::EnvFile,
    plan::Options,
    ports::Shape,
    settings::{Target, configure, known_entries},
};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    net::{TcpListener, TcpStream},
};
use trials::trial::Place;

const HOST: &str = "live.invalid:8443";
const SITE: &str = "https://live.invalid:8443";
const TRUSTED: &str = "127.0.0.2";
const STRANGER: &str = "127.0.0.3";
const ANN: &str = "127.0.0.10";
const BOB: &str = "127.0.0.11";
const OFFER: &str = include_str!("../../../../proto/tests/vectors/sdp/rules/pub.sdp");

/// How a proxy is set up, and whom Keystone then takes Ann for.
struct Habit {
    from: &'static str,
    headers: &'static [&'static str],
    seen_as: &'static str,
}

const APPENDS: &str = "X-Forwarded-For $proxy_add_x_forwarded_for";
const HABITS: [Habit; 6] = [
    Habit { from: TRUSTED, headers: &[APPENDS, "Host $host"], seen_as: ANN },
    Habit {
        from: TRUSTED,
        headers: &["X-Forwarded-For $remote_addr", "Host $http_host", "X-Forwarded-Proto https"],
        seen_as: ANN,
    },
    // As IIS and Azure's gateway do.
    Habit {
        from: TRUSTED,
        headers: &["X-Forwarded-For $remote_addr:$remote_port", "X-Forwarded-Host $host"],
        seen_as: ANN,
    },
    // Behind a CDN.
    Habit { from: TRUSTED, headers: &["X-Forwarded-For '$proxy_add_x_forwarded_for, 198.51.100.7'"], seen_as: ANN },
    Habit { from: STRANGER, headers: &[APPENDS], seen_as: STRANGER },
    Habit { from: STRANGER, headers: &[], seen_as: STRANGER },
];

impl Habit {
    fn server(&self, address: &str, upstream: &str) -> String {
        let headers =
            self.headers.iter().map(|header| format!("proxy_set_header {header};")).collect::<Vec<_>>().concat();
        let locations = ["/", "/video/"].map(|path| format!("location {path} {{ proxy_pass {upstream}/; }}")).concat();
        format!("server {{ listen {address}; proxy_bind {}; {headers} {locations} }}", self.from)
    }
}

/// A client with an address of its own, who claims another address and host.
struct Visitor {
    http: Client,
    base: String,
}

impl Visitor {
    fn new(from: &str, proxy: &str) -> Self {
        let http = Client::builder().no_proxy().timeout(PATIENCE).local_address(from.parse::<IpAddr>().unwrap());
        Self { http: http.redirect(Policy::none()).build().unwrap(), base: format!("http://{proxy}") }
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let request = self.http.request(method, format!("{}{path}", self.base)).header("host", HOST);
        request.header("x-forwarded-for", "203.0.113.7").header("x-forwarded-host", "forged.invalid")
    }

    async fn get(&self, path: &str) -> Response {
        self.request(Method::GET, path).send().await.unwrap().error_for_status().unwrap()
    }

    async fn sign_in(&self, email: &str, password: &str) -> Response {
        let body = json!({ "email": email, "password": password });
        self.request(Method::POST, "/api/v1/auth/login?session=cookie")
            .header("x-keystone", "1")
            .json(&body)
            .send()
            .await
            .unwrap()
    }
}

#[tokio::test]
async fn addresses_and_urls_are_right_behind_nginx() {
    let program = supervisor::tools::system(&Config::from_process().unwrap(), "nginx", "nginx-light").unwrap();
    let outgoing = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let up = start(&outgoing).await;
    // The cluster has reserved this port, which built-in nodes do not use.
    let port = up.cluster.plan().ports.node_http(0);
    let proxies: Vec<_> = (1..).zip(&HABITS).map(|(n, habit)| (format!("127.0.1.{n}:{port}"), habit)).collect();
    let servers: String = proxies.iter().map(|(address, habit)| habit.server(address, &up.cluster.origin())).collect();
    let dir = Scratch::new("nginx");
    let mut nginx = nginx(&program, dir.path(), &servers);
    let (stream, url) = up.recorded_stream().await;
    let mut encoder = publish(&url);
    let mut begun = eventually("it is recorded", async || up.recording(&stream).await).await;
    begun.hls = up.cluster.origin() + path_of(&begun.hls);
    up.grows(&begun, 1).await;
    let recording = up.complete(&stream).await;

    for (address, habit) in &proxies {
        println!("from {} with {:?}", habit.from, habit.headers);
        eventually("nginx listens", async || TcpStream::connect(address).await.ok()).await;
        let ann = Visitor::new(ANN, address);
        control_api_knows_the_client_and_the_site(&up, &ann, habit, &stream.id).await;
        the_edge_knows_the_client_and_the_site(&up, &ann, habit).await;
        media_plays(&ann, &stream.id, &recording).await;
    }
    encoder.kill().await.unwrap();
    typos_lock_out_no_colleague(&up, &proxies[0].0).await;
    sign_in_uses_the_outgoing_proxy(&up, &Visitor::new(BOB, &proxies[0].0), outgoing).await;
    nginx.kill().await.unwrap();
    up.stop().await;
}

async fn start(outgoing: &TcpListener) -> Up {
    let proxy = format!("http://ann:hunter2@{}", outgoing.local_addr().unwrap());
    let file = format!(
        "SITE_URL={SITE}\nTRUSTED_PROXIES={TRUSTED},198.51.100.0/24\nhttps_proxy={proxy}\nHTTP_PROXY={proxy}\nNO_PROXY=.example\n\
         OIDC_ISSUER=https://sso.invalid\nOIDC_CLIENT_ID=keystone\nOIDC_CLIENT_SECRET=secret\n"
    );
    let (vars, unknown) = known_entries("site.env", EnvFile::parse(file.as_bytes()).entries);
    assert!(unknown.is_empty(), "{unknown:?}");
    let dir = Scratch::new("proxy");
    let mut place = Place::new(&dir, &[]).unwrap();
    place.config = configure(&place.config, ("site.env", vars), Target { public: false, edges: 1 }).unwrap().0;
    let shape = Shape { controls: 1, edges: 1, nodes: 1 };
    Up::launch_at(dir, place, Media::Builtin, |options| Options { shape, ..options }).await
}

fn path_of(url: &str) -> &str {
    url.strip_prefix(SITE).unwrap_or_else(|| panic!("{url} is not at {SITE}"))
}

async fn control_api_knows_the_client_and_the_site(up: &Up, ann: &Visitor, habit: &Habit, stream: &StreamId) {
    let account = up.cluster.admin();
    let response = ann.sign_in(&account.email, &account.password).await.error_for_status().unwrap();
    assert!(response.headers()["set-cookie"].to_str().unwrap().contains("Secure"));
    let audit = up.admin.value(Method::GET, "/v1/audit", None).await.unwrap();
    let last = audit["items"].as_array().unwrap().iter().find(|entry| entry["action"] == "user.login").unwrap();
    assert_eq!(last["ip"], habit.seen_as);

    let shown: Value = ann.get(&format!("/api/v1/streams/{stream}/playback")).await.json().await.unwrap();
    for name in ["whep", "hls", "http_flv", "embed", "watch"] {
        assert!(path_of(shown[name].as_str().unwrap()).contains(stream.as_str()));
    }
}

async fn the_edge_knows_the_client_and_the_site(up: &Up, ann: &Visitor, habit: &Habit) {
    let stream = up.stream(Visibility::Private).await.id;
    let body = json!({ "action": Role::Publish, "ip": habit.seen_as });
    let token = up.user.value(Method::POST, &format!("/v1/streams/{stream}/tokens"), Some(&body)).await.unwrap();
    let signed = |method, path: &str| ann.request(method, path).bearer_auth(token["token"].as_str().unwrap());
    let offer = signed(Method::POST, &format!("/rtc/v1/whip/{stream}")).header("content-type", "application/sdp");
    let answer = offer.body(OFFER).send().await.unwrap();
    assert_eq!(answer.status(), 201, "{:?}", answer.text().await);
    let session = path_of(answer.headers()["location"].to_str().unwrap());
    signed(Method::DELETE, session).send().await.unwrap().error_for_status().unwrap();
}

async fn media_plays(ann: &Visitor, stream: &StreamId, recording: &Recording) {
    let uri = media_playlist_uri(&format!("{}/video/live", ann.base), stream, "").await;
    let playlist = ann.get(&format!("/video/live/{uri}")).await.text().await.unwrap();
    let header = ann.get(&format!("/video/live/{}", tag_uri(&playlist, "#EXT-X-MAP").unwrap())).await;
    assert_eq!(&header.bytes().await.unwrap()[4..8], b"ftyp");

    let mp4 = path_of(&recording.mp4);
    let whole = ann.get(mp4).await.bytes().await.unwrap();
    let head = ann.request(Method::HEAD, mp4).send().await.unwrap();
    assert_eq!(head.headers()["content-length"], whole.len().to_string());
    let part = ann.request(Method::GET, mp4).header("range", "bytes=4-99").send().await.unwrap();
    assert_eq!(part.status(), 206);
    assert_eq!(part.bytes().await.unwrap(), whole[4..100]);
}

async fn typos_lock_out_no_colleague(up: &Up, proxy: &str) {
    let ann = Visitor::new(ANN, proxy);
    let account = up.cluster.admin();
    let mut typos = 0;
    while ann.sign_in(&account.email, "mistyped").await.status() != 429 {
        typos += 1;
        assert!(typos < 100, "no limit applies");
    }
    assert_eq!(Visitor::new(BOB, proxy).sign_in(&account.email, &account.password).await.status(), 200);
}

/// The proxy hangs up, so that control-api has a failure to log.
async fn sign_in_uses_the_outgoing_proxy(up: &Up, bob: &Visitor, outgoing: TcpListener) {
    let first_request = async move {
        let mut lines = BufReader::new(outgoing.accept().await.unwrap().0).lines();
        let mut head = Vec::new();
        while let Some(line) = lines.next_line().await.unwrap().filter(|line| !line.is_empty()) {
            head.push(line);
        }
        head
    };
    let begin = bob.request(Method::GET, "/api/v1/auth/oidc").send();
    let (head, response) = tokio::join!(tokio::time::timeout(PATIENCE, first_request), begin);
    let head = head.unwrap_or_else(|_| panic!("the proxy was not asked: {response:?}"));
    assert_eq!(head[0], "CONNECT sso.invalid:443 HTTP/1.1");
    assert!(head.iter().any(|line| line.ends_with("Basic YW5uOmh1bnRlcjI=")), "{head:?}");
    for child in ["control-0", "edge-0", "caddy"] {
        assert!(!std::fs::read_to_string(up.cluster.plan().data.log(child)).unwrap().contains("hunter2"), "{child}");
    }
}
