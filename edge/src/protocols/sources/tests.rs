//! Pulls the test camera and origin over loopback. The quirks of packets have exact tests in the `pull` crate.

mod http;
mod rtsp;

use super::{
    error::Error,
    puller::Puller,
    sink::{Item, Sink},
};
use crate::pipeline::pace::Pacing;
use camera::{AAC, Camera, Clip, Files, H264, Origin, OriginQuirk, PASSWORD, Quirk, RtmpServer, USER};
use media::{
    Demuxed, Frame, TrackId,
    format::{flv, normalize::Normalizer},
};
use proto::{internal::SourceAddress, wire::rtp::Header};
use std::{
    net::SocketAddr,
    sync::{Arc, LazyLock},
    time::Duration,
};
use tokio::net::UdpSocket;
use url::Url;

/// 127.0.0.1 and 127.0.0.2 are allowed, and 127.0.0.3 is not.
static PULLER: LazyLock<Puller> =
    LazyLock::new(|| Puller::new("127.0.0.1/32,127.0.0.2/32,239.255.77.0/24".parse().unwrap()).unwrap());
const TEST_TIMEOUT: Duration = Duration::from_secs(60);
const ALL: usize = usize::MAX;

/// What ingest gets.
struct Pulled {
    items: Vec<Demuxed>,
    error: Option<Error>,
}

impl Pulled {
    fn track(&self, id: TrackId) -> Vec<&Frame> {
        self.items.iter().filter_map(Demuxed::frame).filter(|frame| frame.track == id).collect()
    }

    fn message(&self) -> String {
        self.error.as_ref().map(Error::to_string).unwrap_or_default()
    }

    /// The steps between a track's frames that are not `usual`, in milliseconds.
    fn irregular(&self, id: TrackId, usual: i64) -> Vec<i64> {
        self.track(id)
            .windows(2)
            .map(|pair| (pair[1].dts - pair[0].dts).millis())
            .filter(|step| *step != usual)
            .collect()
    }
}

/// Until the source ends, or has sent this many video frames.
async fn pull(url: &str, fingerprint: Option<String>, frames: usize) -> Pulled {
    pull_at(None, url, fingerprint, frames).await
}

async fn pull_at(pacing: Option<Pacing>, url: &str, fingerprint: Option<String>, frames: usize) -> Pulled {
    let mut url = Url::parse(url).unwrap();
    let login = (!url.username().is_empty())
        .then(|| (url.username().to_owned(), url.password().unwrap_or_default().to_owned()));
    url.set_password(None).and(url.set_username("")).unwrap();
    let address = SourceAddress { url: url.into(), logins: Vec::new(), fingerprint };
    let (mut sink, mut items) = Sink::new(pacing);
    let mut pulled = Pulled { items: Vec::new(), error: None };
    let mut error = None;
    let read = async {
        error = PULLER.pull(&address, login.as_ref(), &mut sink).await.err();
        drop(sink);
        tokio::time::sleep(TEST_TIMEOUT).await;
    };
    let collect = async {
        let mut parser = flv::Parser::default();
        let mut normalizer = Normalizer::default();
        let mut raw = Vec::new();
        while pulled.track(TrackId::VIDEO).len() < frames
            && let Some(item) = items.recv().await
        {
            match item {
                Item::Raw(tag) => _ = parser.push(tag, &mut raw),
                Item::Demuxed(item) => raw.push(item),
                Item::Expect(_) => {}
            }
            raw.drain(..).for_each(|item| normalizer.push(item, &mut pulled.items));
        }
    };
    tokio::select! {
        _ = tokio::time::timeout(TEST_TIMEOUT, read) => error = Some(Error::Silent),
        () = collect => {}
    }
    Pulled { error, ..pulled }
}

async fn camera(clip: &Arc<Clip>, quirks: &[Quirk]) -> Camera {
    Camera::start(([127, 0, 0, 1], 0).into(), clip.clone(), quirks).await.unwrap()
}

/// A group whose port was free.
fn group(network: u8) -> SocketAddr {
    ([239, 255, network, 1], std::net::UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()).into()
}

#[tokio::test]
async fn batches_change_no_frame_and_no_timestamp() {
    let (clip, files) = tokio::try_join!(Clip::encode(H264, Some(AAC)), Files::encode()).unwrap();
    let plain = camera(&clip, &[]).await;
    let secure = camera(&clip, &[Quirk::Tls]).await;
    let origin = Origin::start(files.clone(), "", &[]).await.unwrap();
    let server = RtmpServer::start(files).await.unwrap();
    let urls = [
        plain.url(),
        secure.url(),
        format!("rtmp://{USER}:{PASSWORD}@{}/live/cam", server.address()),
        format!("http://{}/flv", origin.address()),
        format!("http://{}/muxed.m3u8", origin.address()),
    ];
    let pulls = urls.map(async |url| {
        let pulled = pull_at(Some(Pacing::default()), &url, secure.fingerprint(), 55).await;
        assert_eq!(pulled.track(TrackId::VIDEO).len(), 55, "{url}: {}", pulled.message());
        assert_eq!(pulled.irregular(TrackId::VIDEO, 100), [0; 0], "{url}");
    });
    futures_util::future::join_all(pulls).await;
}

#[tokio::test]
async fn an_rtmp_server_gets_the_answer_to_its_challenge() {
    let server = RtmpServer::start(Files::encode().await.unwrap()).await.unwrap();
    let url = |login: &str| format!("rtmp://{login}{}/live/cam", server.address());
    let pulled = pull(&url(&format!("{USER}:{PASSWORD}@")), None, 60).await;
    assert_eq!(pulled.track(TrackId::VIDEO).len(), 60, "{}", pulled.message());
    assert!(matches!(pull(&url("admin:wrong@"), None, 1).await.error, Some(Error::Password(_))));
    assert!(matches!(pull(&url(""), None, 1).await.error, Some(Error::NoLogin(_))));
}

#[tokio::test]
async fn multicast_is_received_only_from_allowed_groups() {
    let files = Files::encode().await.unwrap();
    let sender = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    sender.set_multicast_ttl_v4(0).unwrap();
    for (scheme, len, query) in [("udp", 1_316, ""), ("udp", 1_472, "&sources=127.0.0.1"), ("rtp", 1_316, "")] {
        let group = group(77);
        let send = async {
            let mut ticks = tokio::time::interval(Duration::from_millis(3));
            for (number, chunk) in (0..).zip(files.get("mpegts").unwrap().chunks(len).cycle()) {
                let header = Header::new(33, false, number, 0, 1).to_bytes();
                ticks.tick().await;
                sender
                    .send_to(&[&header[..if scheme == "rtp" { 12 } else { 0 }], chunk].concat(), group)
                    .await
                    .unwrap();
            }
        };
        let url = format!("{scheme}://{group}?localaddr=127.0.0.1{query}");
        let pulled = tokio::select! { pulled = pull(&url, None, 30) => pulled, () = send => unreachable!() };
        assert_eq!((pulled.message(), pulled.irregular(TrackId::VIDEO, 100)), (String::new(), vec![]), "{url}");
        assert!(pulled.track(TrackId::AUDIO).len() > 30);
    }
    assert!(
        pull(&format!("udp://{}?localaddr=127.0.0.1", group(78)), None, 1).await.message().contains("SOURCE_NETWORKS")
    );
    assert!(pull(&format!("udp://{}", sender.local_addr().unwrap()), None, 1).await.message().contains("SRT"));
}

#[cfg(test)]
mod processes {
    use super::*;

    /// The pulls run in a child process, so that the cap applies only to them.
    #[tokio::test]
    async fn endless_input_ends_with_an_error_under_a_memory_cap() {
        use rustix::process::{Resource, Rlimit, setrlimit};
        const URLS: &str = "KEYSTONE_TEST_ENDLESS_URLS";
        if let Some((_, urls)) = std::env::vars().find(|(name, _)| name == URLS) {
            setrlimit(Resource::Data, Rlimit { current: Some(96 << 20), maximum: Some(96 << 20) }).unwrap();
            for url in urls.split(' ') {
                let message = pull(url, None, 1).await.message();
                assert!(message.contains("is larger than"), "{url}: {message}");
            }
            return;
        }
        let (clip, files) = tokio::try_join!(Clip::encode(H264, Some(AAC)), Files::encode()).unwrap();
        let mut cameras = Vec::new();
        let mut origins = Vec::new();
        let mut urls = Vec::new();
        for quirk in [Quirk::EndlessFrame, Quirk::EndlessHeader, Quirk::HugeDescription] {
            cameras.push(camera(&clip, &[quirk]).await);
        }
        for (quirk, path) in [
            (OriginQuirk::EndlessPlaylist, "muxed.m3u8"),
            (OriginQuirk::HugeGzip, "muxed.m3u8"),
            (OriginQuirk::EndlessImage, "mpjpeg"),
        ] {
            let origin = Origin::start(files.clone(), "", &[quirk]).await.unwrap();
            urls.push(format!("http://{}/{path}", origin.address()));
            origins.push(origin);
        }
        urls.extend(cameras.iter().map(Camera::url));
        let mut child = tokio::process::Command::new(std::env::current_exe().unwrap());
        let output = child.arg("under_a_memory_cap").env(URLS, urls.join(" ")).output().await.unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
    }

    /// The test servers speak the protocols as another client understands them.
    #[tokio::test]
    async fn ffmpeg_plays_the_test_servers() {
        let (clip, files) = tokio::try_join!(Clip::encode(H264, Some(AAC)), Files::encode()).unwrap();
        let camera = camera(&clip, &[Quirk::DigestQop, Quirk::TwoPictureSets, Quirk::SecondSession]).await;
        let origin = Origin::start(files.clone(), "", &[OriginQuirk::Digest, OriginQuirk::Gzip]).await.unwrap();
        let server = RtmpServer::start(files).await.unwrap();
        let login = format!("{USER}:{PASSWORD}");
        for url in [
            camera.url(),
            format!("rtmp://{login}@{}/live/cam", server.address()),
            format!("http://{login}@{}/muxed.m3u8", origin.address()),
        ] {
            let mut ffmpeg = tokio::process::Command::new("ffmpeg");
            let output = ffmpeg
                .args(format!("-nostdin -v error -i {url} -an -frames 5 -pix_fmt gray -f rawvideo -").split(' '))
                .output()
                .await
                .unwrap();
            assert_eq!(output.stdout.len(), 5 * 160 * 96, "{url}: {}", String::from_utf8_lossy(&output.stderr));
        }
    }
}
