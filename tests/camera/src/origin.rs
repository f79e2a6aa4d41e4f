//! An HTTP server for live HLS and endless responses.

use crate::{
    files::{Files, SEGMENTS},
    server::{self, Certificate, Input, PASSWORD, REALM, Request, Server, Socket},
};
use flate2::{Compression, write::GzEncoder};
use parking_lot::Mutex;
use std::{io::Write as _, net::SocketAddr, sync::Arc};
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::rustls::version::TLS13;

/// The segment that quirks affect. A playlist first has the ones before it, and gains one with each request.
const AFFECTED: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OriginQuirk {
    /// TLS 1.3 with a self-signed certificate.
    Tls,
    Basic,
    /// Requests without it get 403.
    BasicWithoutChallenge,
    Digest,
    /// The first response sets one that all later requests need.
    Cookie,
    Gzip,
    /// To a folder of this server, or to another server.
    Redirect(Option<SocketAddr>),
    /// A byte order mark, CRLF, blank lines, spaces, a fractional target duration, and `EXTINF` without a comma.
    LooseSyntax,
    NoMediaSequence,
    /// Keys have no `IV`.
    ImplicitIv,
    IgnoresRange,
    /// Once, with 503.
    ReloadFails,
    /// Once.
    EmptyReload,
    /// Once.
    SegmentHangs,
    /// Once.
    SegmentBreaksOff,
    SegmentMissing,
    SegmentIsText,
    /// Timestamps fall by 1,000 s.
    Discontinuity,
    /// The same without the tag, and the media sequence falls too.
    Restart,
    EndlessPlaylist,
    /// A playlist inflates to 1 GiB.
    HugeGzip,
    EndlessImage,
}

#[derive(Debug)]
struct HttpOriginState {
    files: Arc<Files>,
    multivariant: String,
    quirks: Vec<OriginQuirk>,
    requests: Mutex<Vec<Request>>,
    refused: Mutex<Vec<Request>>,
}

/// Serves [`Files`] to one client, on the loopback interface. Playlists are live, but those with the query `vod`.
#[derive(Debug)]
pub struct Origin {
    server: Server,
    state: Arc<HttpOriginState>,
}

impl Origin {
    /// `multivariant` has the lines of `index.m3u8` after the first.
    pub async fn start(files: Arc<Files>, multivariant: &str, quirks: &[OriginQuirk]) -> anyhow::Result<Self> {
        let multivariant = format!("#EXTM3U\n{multivariant}\n");
        let state = Arc::new(HttpOriginState {
            files,
            multivariant,
            quirks: quirks.to_vec(),
            requests: Mutex::default(),
            refused: Mutex::default(),
        });
        let tls = quirks.contains(&OriginQuirk::Tls).then(Certificate::new).transpose()?;
        let shared = state.clone();
        let serve = move |socket, _| shared.clone().serve(socket);
        Ok(Self { server: Server::start(([127, 0, 0, 1], 0).into(), tls.map(|it| (it, &TLS13)), serve).await?, state })
    }

    pub const fn address(&self) -> SocketAddr {
        self.server.address
    }

    pub fn fingerprint(&self) -> Option<String> {
        self.server.fingerprint.clone()
    }

    pub fn requests(&self) -> Vec<Request> {
        self.state.requests.lock().clone()
    }

    /// The requests that were refused or redirected, which [`Self::requests`] omits.
    pub fn refused(&self) -> Vec<Request> {
        self.state.refused.lock().clone()
    }
}

fn gzip(data: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(data)?;
    encoder.finish()
}

impl HttpOriginState {
    fn has(&self, quirk: OriginQuirk) -> bool {
        self.quirks.contains(&quirk)
    }

    /// The status and headers for a request that gets no file.
    fn refusal(&self, request: &Request) -> Option<String> {
        self.quirks.iter().find_map(|quirk| match (quirk, &request.uri) {
            (OriginQuirk::Basic, _) if !request.has_basic(PASSWORD) => Some("401 Unauthorized".to_owned()),
            (OriginQuirk::BasicWithoutChallenge, _) if !request.has_basic(PASSWORD) => Some("403 Forbidden".to_owned()),
            (OriginQuirk::Digest, _) if !request.has_digest(PASSWORD, "n") => Some(format!(
                "401 Unauthorized\r\nWWW-Authenticate: Digest realm=\"{REALM}\", nonce=\"n\", qop=\"auth\""
            )),
            (OriginQuirk::Cookie, _)
                if !self.requests.lock().is_empty() && request.header("Cookie") != "token=a=1~b" =>
            {
                Some("403 Forbidden".to_owned())
            }
            (OriginQuirk::Redirect(Some(to)), uri) => Some(format!("302 Found\r\nLocation: http://{to}{uri}")),
            (OriginQuirk::Redirect(None), uri) if !uri.starts_with("/moved/") => {
                Some(format!("302 Found\r\nLocation: moved{uri}"))
            }
            _ => None,
        })
    }

    async fn serve(self: Arc<Self>, mut socket: Box<dyn Socket>) -> anyhow::Result<()> {
        let Input::Request(request) = server::read(&mut socket, &mut Vec::new()).await? else { return Ok(()) };
        let (head, body) = match self.refusal(&request) {
            Some(head) => {
                self.refused.lock().push(request);
                (head, Vec::new())
            }
            None => self.response(&request).await?,
        };
        socket.write_all(format!("HTTP/1.1 {head}\r\nConnection: close\r\n\r\n").as_bytes()).await?;
        socket.write_all(&body).await?;
        if self.has(OriginQuirk::EndlessPlaylist) || self.has(OriginQuirk::EndlessImage) {
            tokio::io::copy(&mut tokio::io::repeat(b'#'), &mut socket).await?;
        }
        Ok(socket.shutdown().await?)
    }

    async fn response(&self, request: &Request) -> anyhow::Result<(String, Vec<u8>)> {
        let earlier = self.requests.lock().iter().filter(|other| other.uri == request.uri).count();
        self.requests.lock().push(request.clone());
        let name = request.uri.rsplit('/').next().unwrap_or_default();
        let is_playlist = name.ends_with(".m3u8");
        let is_affected = name.contains(&format!("{AFFECTED}."));
        let mut head = "200 OK\r\nSet-Cookie: token=a=1~b; Path=/; HttpOnly".to_owned();
        let mut body = match self.files.get(name.trim_end_matches("?vod")) {
            _ if name == "index.m3u8" => self.multivariant.clone().into_bytes(),
            Some(text) if is_playlist => self.playlist(&String::from_utf8_lossy(text), earlier).into_bytes(),
            Some(data) if !(is_affected && self.has(OriginQuirk::SegmentMissing)) => data.to_vec(),
            _ => return Ok(("404 Not Found".to_owned(), Vec::new())),
        };
        let range = request.header("Range").strip_prefix("bytes=").and_then(|range| range.split_once('-'));
        if let Some((first, last)) = range.filter(|range| !range.1.is_empty() && !self.has(OriginQuirk::IgnoresRange)) {
            head = format!("206 Partial Content\r\nContent-Range: bytes {first}-{last}/{}", body.len());
            body = body[first.parse()?..=last.parse()?].to_vec();
        }
        for quirk in &self.quirks {
            match (quirk, earlier) {
                (OriginQuirk::ReloadFails, 1) if is_playlist => head = "503 Service Unavailable".to_owned(),
                (OriginQuirk::EmptyReload, 2) if is_playlist => body.clear(),
                (OriginQuirk::SegmentHangs, 0) if is_affected => std::future::pending().await,
                (OriginQuirk::SegmentBreaksOff, 0) if is_affected => head += "\r\nContent-Length: 1000000",
                (OriginQuirk::SegmentIsText, _) if is_affected => body = b"<html>Try again later</html>".to_vec(),
                (OriginQuirk::EndlessImage, _) => body.truncate(1_500),
                (OriginQuirk::HugeGzip, _) => body = [gzip(&body)?, gzip(&vec![b'#'; 1 << 20])?.repeat(1_024)].concat(),
                _ => {}
            }
        }
        if self.has(OriginQuirk::Gzip) && is_playlist {
            return Ok((head + "\r\nContent-Encoding: gzip", gzip(&body)?));
        }
        Ok((head, body))
    }

    /// Makes a live playlist of a complete one.
    fn playlist(&self, complete: &str, earlier: usize) -> String {
        let end = (AFFECTED + earlier).min(SEGMENTS);
        let restarts = self.has(OriginQuirk::Restart);
        let start = if restarts && earlier > 0 { AFFECTED } else { end - AFFECTED };
        let mut lines = vec!["#EXTM3U".to_owned(), "#EXT-X-TARGETDURATION:1".to_owned()];
        if !self.has(OriginQuirk::NoMediaSequence) {
            lines.push(format!("#EXT-X-MEDIA-SEQUENCE:{}", if restarts && earlier == 0 { 500 } else { start }));
        }
        let mut number = 0;
        for line in complete.lines() {
            let is_listed = (start..end).contains(&number);
            let is_uri = !line.starts_with('#');
            if is_listed && number == AFFECTED && line.starts_with("#EXTINF") && self.has(OriginQuirk::Discontinuity) {
                lines.push("#EXT-X-DISCONTINUITY".to_owned());
            }
            let is_late = number < AFFECTED && (restarts || self.has(OriginQuirk::Discontinuity));
            lines.extend(match line.split(':').next() {
                Some("#EXT-X-KEY") if self.has(OriginQuirk::ImplicitIv) => line.split(",IV").next().map(str::to_owned),
                Some("#EXT-X-KEY" | "#EXT-X-MAP") => Some(line.to_owned()),
                Some("#EXTINF" | "#EXT-X-BYTERANGE") if is_listed => Some(line.to_owned()),
                _ => (is_uri && is_listed).then(|| format!("{}{line}", if is_late { "late-" } else { "" })),
            });
            number += usize::from(is_uri);
        }
        lines.extend((end == SEGMENTS).then(|| "#EXT-X-ENDLIST".to_owned()));
        let text = lines.join("\n") + "\n";
        if !self.has(OriginQuirk::LooseSyntax) {
            return text;
        }
        format!(
            "\u{feff}{}",
            text.replace("DURATION:1", "DURATION: 1.0").replace(",\n", "\n").replace('\n', " \r\n\r\n")
        )
    }
}
