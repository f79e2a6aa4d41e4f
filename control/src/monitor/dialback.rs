//! Checks the advertised ports of nodes that are new, have changed address, or failed an earlier check. The result decides whether they
//! join. Ports are checked concurrently, with a timeout of 1 s.
//!
//! WebRTC cannot be verified this way: SRS 5.0.216 responds to STUN only for usernames that it issued, so an open port looks like a
//! firewalled one. A refused connection fails that check. No response passes it, with a note in the result.

use crate::{
    nodes::{Checked, Due},
    ports::Ports,
};
use cluster::{
    claims::ports::NodeError,
    nodes::dialback::{
        RTMP_HELLO_BYTES, check, check_api_identity, check_rtmp_response, check_srt_response, check_stun_response,
        rtmp_hello, srt_hello, stun_hello, version_check,
    },
};
use futures_util::{StreamExt as _, stream};
use kit::clock;
use proto::{
    api::NodeCheck,
    fleet::NodeInfo,
    node::{NodeAddresses, parse_endpoint},
    srs::api::Versions,
};
use std::{future::Future, io, net::SocketAddr, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpStream, UdpSocket, lookup_host},
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CONCURRENCY: usize = 64;
/// The timeout for each port.
const PORT_TIMEOUT: Duration = Duration::from_secs(1);
/// Shorter than [`PORT_TIMEOUT`], so that the error names the SRT induction.
const INDUCTION_TIMEOUT: Duration = Duration::from_millis(900);
/// How long to wait for the error from a closed UDP port.
const UDP_ERROR_TIMEOUT: Duration = Duration::from_millis(400);
const DATAGRAM_MAX: usize = 1_500;

#[derive(Debug)]
pub struct Dialback {
    pub(crate) ports: Ports,
    pub(crate) allow_unknown_srs: bool,
}

impl Dialback {
    pub async fn run(&self) {
        loop {
            tokio::time::timeout(CHECK_INTERVAL, self.ports.nodes.wait_due()).await.ok();
            let due = self.ports.nodes.due(clock::unix_ms());
            stream::iter(due).for_each_concurrent(CONCURRENCY, |due| self.one(due)).await;
            self.ports.metrics.media.job_ran("dialback", clock::unix());
        }
    }

    async fn one(&self, Due { info, at }: Due) {
        let checks = self.dial(&info, at.as_ref()).await;
        let ok = checks.iter().all(|check| check.ok);
        for check in &checks {
            self.ports
                .metrics
                .media
                .dialled
                .with_label_values(&[&*check.check, if check.ok { "yes" } else { "no" }])
                .inc();
        }
        let failed: Vec<String> =
            checks.iter().filter(|check| !check.ok).map(|check| format!("{}: {}", check.check, check.why)).collect();
        let checked = Checked { service: info.service.clone(), at, ok, checks, at_ms: clock::unix_ms() };
        if !self.ports.nodes.checked(&info.id, checked) {
            return;
        }
        if ok {
            tracing::info!(node = %info.id, service = %info.service, "media node passed its port checks");
        } else {
            tracing::warn!(node = %info.id, service = %info.service, ?failed, "media node failed its checks and cannot join");
        }
    }

    /// Checks every port that the node has an address for.
    async fn dial(&self, info: &NodeInfo, at: Option<&NodeAddresses>) -> Vec<NodeCheck> {
        let Some(at) = at else {
            let why = "its API address is unknown: enable SRS's `http_api`, or enrol the node's addresses";
            return vec![check("api", Err(why.to_owned()))];
        };
        let (api, http, rtmp, srt, rtc) = tokio::join!(
            self.api(info, &at.api),
            maybe("http", at.http.as_deref(), http),
            maybe("rtmp", at.rtmp.as_deref(), rtmp),
            maybe("srt", at.srt.as_deref(), srt),
            maybe("rtc", at.rtc.as_deref(), rtc),
        );
        let mut checks = api;
        checks.extend([http, rtmp, srt, rtc].into_iter().flatten());
        checks
    }

    async fn api(&self, info: &NodeInfo, at: &str) -> Vec<NodeCheck> {
        let allow_unknown = self.allow_unknown_srs;
        let base = format!("http://{at}");
        let asked = tokio::time::timeout(PORT_TIMEOUT, self.ports.srs.versions(&base)).await;
        let answer = asked.unwrap_or_else(|_| Err(NodeError::Unavailable("it took longer than 1 s".into())));
        match answer {
            Err(error) => {
                let why = format!("{at}: {}", kit::telemetry::chain(&error));
                vec![version_check(&info.version, allow_unknown), check("api", Err(why))]
            }
            Ok(Versions { head, data }) => {
                let version = if data.version.is_empty() { &info.version } else { &data.version };
                let says = check_api_identity(&head, &info.id, &info.service)
                    .map(|()| "")
                    .map_err(|why| format!("{at}: {why}"));
                vec![version_check(version, allow_unknown), check("api", says)]
            }
        }
    }
}

/// Checks a port, if configured, with a timeout. Errors include the address.
async fn maybe<'a, F>(what: &str, at: Option<&'a str>, dial: impl FnOnce(&'a str) -> F) -> Option<NodeCheck>
where
    F: Future<Output = Result<&'static str, String>>,
{
    let at = at?;
    let answer = tokio::time::timeout(PORT_TIMEOUT, dial(at)).await;
    let answer = answer.unwrap_or_else(|_| Err("no answer within 1 s".to_owned()));
    Some(check(what, answer.map_err(|why| format!("{at}: {why}"))))
}

async fn http(at: &str) -> Result<&'static str, String> {
    connect(at).await.map(|_| "")
}

async fn connect(at: &str) -> Result<TcpStream, String> {
    let to = parse_endpoint(at).ok_or("no host:port")?;
    TcpStream::connect(to).await.map_err(|error| reason(&error))
}

fn reason(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::ConnectionRefused { "the port is closed".to_owned() } else { error.to_string() }
}

async fn rtmp(at: &str) -> Result<&'static str, String> {
    let mut stream = connect(at).await?;
    let hello: [u8; RTMP_HELLO_BYTES] = rtmp_hello();
    stream.write_all(&hello).await.map_err(|error| reason(&error))?;
    let first = stream.read_u8().await.map_err(|_| "it hangs up on an RTMP handshake".to_owned())?;
    check_rtmp_response(first).map(|()| "")
}

/// Sends a datagram and returns the response, or `None` on timeout. The socket is connected, so that a closed port causes an error.
async fn datagram(at: &str, hello: &[u8], wait: Duration) -> Result<Option<Vec<u8>>, String> {
    let to = parse_endpoint(at).ok_or("no host:port")?;
    let to = lookup_host(to).await.map_err(|error| reason(&error))?.next().ok_or("the name has no address")?;
    let any: SocketAddr = if to.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let ask = async {
        let socket = UdpSocket::bind(any).await?;
        socket.connect(to).await?;
        socket.send(hello).await?;
        let mut answer = vec![0; DATAGRAM_MAX];
        let got = socket.recv(&mut answer).await?;
        answer.truncate(got);
        Ok(answer)
    };
    match tokio::time::timeout(wait, ask).await {
        Ok(Ok(answer)) => Ok(Some(answer)),
        Ok(Err(error)) => Err(reason(&error)),
        Err(_) => Ok(None),
    }
}

async fn srt(at: &str) -> Result<&'static str, String> {
    let socket = u32::from_be_bytes(kit::random::bytes()) | 1;
    let answer = datagram(at, &srt_hello(socket), INDUCTION_TIMEOUT).await?;
    let answer = answer.ok_or("no answer to an SRT induction within 1 s")?;
    check_srt_response(&answer, socket).map(|()| "")
}

async fn rtc(at: &str) -> Result<&'static str, String> {
    let transaction = kit::random::bytes();
    match datagram(at, &stun_hello(&transaction), UDP_ERROR_TIMEOUT).await? {
        Some(answer) => check_stun_response(&answer, &transaction).map(|()| ""),
        None => Ok("UDP port not verified: SRS answers STUN only for its own sessions"),
    }
}
