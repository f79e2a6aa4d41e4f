//! Settings, read once at start. The only place of this crate that sees the environment.

mod callback;
pub(crate) mod cpu;
mod ffmpeg;
mod issuers;
mod lifecycle;
mod rate_limit;
mod recordings;
mod region;
mod srt;
mod tls;
mod transcode;
mod turn;
mod upstream;

pub use callback::CallbackUrls;
pub use ffmpeg::Ffmpeg;
pub use issuers::TokenIssuer;
pub use lifecycle::{CpuLimit, DRAIN_SECONDS_MAX, DrainSettings, LoadLimits};
pub use rate_limit::RateLimit;
pub use recordings::RecordingsConfig;
pub use region::Region;
pub use srt::SrtSettings;
pub use tls::TlsListener;
pub use transcode::TranscodeSettings;
pub use turn::TurnSettings;
pub use upstream::Upstream;

use kit::{
    env::{Env, EnvError},
    net::{Networks, TrustedProxies},
    otlp::Otlp,
    telemetry::LogFormat,
};
use proto::secret::{ClusterSecret, Keyring};
use secrecy::ExposeSecret as _;
use std::{
    net::{Ipv4Addr, SocketAddr},
    num::NonZeroU32,
    str::FromStr,
};
use url::Url;

/// Most nodes in `SRS_UPSTREAM`: what one reservation may propose.
pub const UPSTREAMS_MAX: usize = proto::internal::PROPOSED_NODES_MAX;
/// Shortest `EDGE_SECRET`, in bytes.
pub const SECRET_LEN_MIN: usize = 16;
/// Sessions start at an edge, so it creates their root spans.
const BEGINS_TRACES: bool = true;

/// Least and most `EDGE_HLS_CACHE`, in MiB: under the least, one segment may not fit.
pub const HLS_CACHE_MIB: (u64, u64) = (32, 65_536);
/// The range of `EDGE_BUFFER_MEMORY`, in MiB.
pub const BUFFER_MEMORY_MIB: (u64, u64) = (16, 65_536);

const HTTP_PORT: u16 = 8082;
const HTTPS_PORT: u16 = 443;
const RTMP_PORT: u16 = 1935;
const SRT_PORT: u16 = 10080;
const RTC_PORT: u16 = 8000;

/// Everything an operator may set.
#[derive(Debug, Clone)]
pub struct Config {
    /// `EDGE_LISTEN`: address of the HTTP front; default `0.0.0.0:8082`. Port 0 takes a free one.
    pub listen: SocketAddr,
    /// `EDGE_TLS_LISTEN`, `EDGE_TLS_CERT` and `EDGE_TLS_KEY`: HTTPS with the clients' routes only; default none.
    pub tls: Option<TlsListener>,
    /// `EDGE_TCP_CONGESTION`: `bbr` (default) or `system`.
    pub congestion: Congestion,
    /// `EDGE_BASE_URL`: origin written into `Location`, without a path; default: made from each request.
    pub base_url: Option<Url>,
    /// `EDGE_CORS_ORIGINS`: origins whose pages may call; default `*`.
    pub cors: CorsOrigins,
    /// `TRUSTED_PROXIES`: whose `X-Forwarded-For` is believed; default loopback.
    pub trusted_proxies: TrustedProxies,
    /// `EDGE_HOOKS_FROM`: where media nodes' hooks may come from; default loopback and private networks.
    pub hooks_from: Networks,
    /// `EDGE_METRICS_FROM`: who may read `/metrics`; default loopback and private networks.
    pub metrics_from: Networks,
    /// `EDGE_AUTH`: `token` (default) or `open`.
    pub auth: AuthMode,
    pub token_issuers: Vec<TokenIssuer>,
    /// `EDGE_RATE_LIMIT`: `{per second}:{burst}` of each kind of request from one address, or `off`; default `50:200`. Publishing
    /// gets a fifth of it.
    pub rate_limit: RateLimit,
    /// `EDGE_VIEWER_RATE_LIMIT`: the same for viewers who have a valid token or need none; default `500:10000`.
    pub viewer_rate_limit: RateLimit,
    /// `EDGE_SECRET`, `EDGE_SECRET_PREVIOUS`: the cluster secret, at least [`SECRET_LEN_MIN`] bytes; default: read from Redis.
    pub secret: Option<Keyring>,
    pub redis: kit::kv::RedisConfig,
    /// `CONTROL_API_URL`: comma list of control-api origins; default: the ones alive in Redis.
    pub controls: Vec<Url>,
    /// `SRS_UPSTREAM`: media nodes in addition to the enrolled ones; at most [`UPSTREAMS_MAX`], default none.
    ///
    /// For a node that is also enrolled, this overrides the address, weight, zone and region.
    pub upstreams: Vec<Upstream>,
    /// `EDGE_ZONE`: nodes of this zone are preferred for new streams; default: all alike.
    pub zone: Option<String>,
    pub region: Option<Region>,
    /// `EDGE_ADVERTISE_URL`: how the cluster reaches this edge; default the listen address, or this machine's own when that is a wildcard.
    pub advertise: Option<Url>,
    pub drain: DrainSettings,
    pub limits: LoadLimits,
    pub media: MediaSettings,
    pub srt: SrtSettings,
    pub turn: Option<TurnSettings>,
    pub callbacks: CallbackUrls,
    /// `EDGE_HLS_CACHE`: MiB of memory for live HLS segments, [`HLS_CACHE_MIB`]; default 256.
    pub hls_cache_bytes: u64,
    /// `EDGE_HLS_CDN`: anonymous viewers share playlists and have no sessions; default false.
    pub hls_cdn: bool,
    /// `EDGE_HLS_BLOCKED_MAX`: the limit on requests that wait for a future part or playlist; default 20,000.
    pub hls_blocked_max: usize,
    /// `EDGE_BUFFER_MEMORY`: MiB for the media buffers of all streams, [`BUFFER_MEMORY_MIB`]; default 512.
    pub buffer_memory_bytes: usize,
    /// `EDGE_FFMPEG`: the program that transcodes, and makes thumbnails and downloads of MPEG-TS recordings, or `off`; default `ffmpeg` from the `PATH`.
    pub ffmpeg: Ffmpeg,
    pub transcode: TranscodeSettings,
    pub recordings: Option<RecordingsConfig>,
    /// `OUTPUT_NETWORKS`: private networks that restreams may be sent to; default none.
    pub output_networks: Networks,
    /// `SOURCE_NETWORKS`: private networks that sources may be pulled from; default none.
    pub source_networks: Networks,
    /// `LOG_FORMAT`: `json` (default) or `text`.
    pub log_format: LogFormat,
    /// `RUST_LOG`.
    pub log_filter: Option<String>,
    /// Where traces of sessions go.
    pub otlp: Option<Otlp>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MediaSettings {
    /// `WEBRTC_TCP`: `on` (default), or `off`: answers then carry no TCP candidate, and the port is open for UDP only.
    pub webrtc_tcp: bool,
    /// `WEBRTC_TCP_LISTEN`: where ICE-TCP is accepted instead of [`Self::webrtc`].
    pub webrtc_tcp_listen: Option<SocketAddr>,
    /// `WEBRTC_TCP_PUBLIC_ADDR`: like [`Self::webrtc_public`], for TCP candidates.
    pub webrtc_tcp_public: Vec<PublicAddr>,
    /// `WEBRTC_PUBLIC_ADDR`: `ip[:port]` list put into answers; default: the listen address.
    pub webrtc_public: Vec<PublicAddr>,
    /// `EDGE_RTMP_LISTEN`, or `off`; default `0.0.0.0:1935`.
    pub rtmp: Option<SocketAddr>,
    /// `RTMP_TLS_CERT`, `RTMP_TLS_KEY` and `EDGE_RTMPS_LISTEN`; default none.
    pub rtmps: Option<TlsListener>,
    /// `EDGE_SRT_LISTEN`, UDP, or `off`; default `0.0.0.0:10080`.
    pub srt: Option<SocketAddr>,
    /// `EDGE_RTC_LISTEN`, UDP and TCP; default `0.0.0.0:8000`.
    pub webrtc: SocketAddr,
}

impl MediaSettings {
    fn read(env: &mut Env) -> Self {
        let media = Self {
            webrtc_tcp: env.read("WEBRTC_TCP", switch).unwrap_or(true),
            webrtc_tcp_listen: env.read("WEBRTC_TCP_LISTEN", |text| address(text, HTTPS_PORT)),
            webrtc_tcp_public: env.list("WEBRTC_TCP_PUBLIC_ADDR"),
            webrtc_public: env.list("WEBRTC_PUBLIC_ADDR"),
            rtmp: listen(env, "EDGE_RTMP_LISTEN", RTMP_PORT),
            rtmps: TlsListener::rtmps(env),
            srt: listen(env, "EDGE_SRT_LISTEN", SRT_PORT),
            webrtc: env
                .read("EDGE_RTC_LISTEN", |text| address(text, RTC_PORT))
                .unwrap_or_else(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, RTC_PORT))),
        };
        if !media.webrtc_tcp && (media.webrtc_tcp_listen.is_some() || !media.webrtc_tcp_public.is_empty()) {
            env.mistake("WEBRTC_TCP", "is off, but WEBRTC_TCP_LISTEN or WEBRTC_TCP_PUBLIC_ADDR is set");
        }
        media
    }
}

/// Which origins' pages may call the edge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CorsOrigins {
    /// All of them: `*`.
    Any,
    /// These, as browsers write them in `Origin`.
    List(Vec<String>),
}

impl FromStr for CorsOrigins {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim() == "*" {
            return Ok(Self::Any);
        }
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        parts
            .map(|part| origin(part).map(|url| url.origin().ascii_serialization()))
            .collect::<Result<_, _>>()
            .map(Self::List)
    }
}

/// Who may publish and play.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AuthMode {
    /// Holders of a token or stream key; public and unlisted streams are played by anybody.
    #[default]
    Token,
    /// Anybody publishes and plays every stream there is: for a closed network.
    Open,
}

impl FromStr for AuthMode {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "token" => Ok(Self::Token),
            "open" => Ok(Self::Open),
            _ => Err("must be `token` or `open`"),
        }
    }
}

/// TCP's congestion control for clients of HTTP and RTMP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Congestion {
    /// BBR, where the kernel allows it.
    Bbr,
    System,
}

impl FromStr for Congestion {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "bbr" => Ok(Self::Bbr),
            "system" => Ok(Self::System),
            _ => Err("must be `bbr` or `system`"),
        }
    }
}

/// An address put into SDP answers, with a port if it is not the listener's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublicAddr {
    pub ip: std::net::IpAddr,
    /// The port, if it differs.
    pub port: Option<u16>,
}

impl FromStr for PublicAddr {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let whole = text.parse::<SocketAddr>().map(|at| Self { ip: at.ip(), port: Some(at.port()) });
        whole
            .or_else(|_| text.parse().map(|ip| Self { ip, port: None }))
            .map_err(|_| "must be ip or ip:port, comma-separated")
    }
}

/// Reads an origin: `http` or `https`, a host, no path, query or user.
fn origin(text: &str) -> Result<Url, &'static str> {
    const WHY: &str = "must be an origin like https://live.example.com, without a path";
    let url: Url = text.parse().map_err(|_| WHY)?;
    let bare = url.path() == "/" && url.query().is_none() && url.fragment().is_none() && url.username().is_empty();
    let scheme = matches!(url.scheme(), "http" | "https");
    if bare && scheme && url.host().is_some() && url.password().is_none() { Ok(url) } else { Err(WHY) }
}

/// Reads `host:port` with a numeric host, or `:port`.
fn address(text: &str, port: u16) -> Result<SocketAddr, String> {
    let any = |port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
    let short = text.strip_prefix(':').and_then(|rest| rest.parse().ok()).map(any);
    short.or_else(|| text.parse().ok()).ok_or_else(|| format!("must be an address like 0.0.0.0:{port}"))
}

/// Reads where to listen: nowhere, if it is `off`.
fn listen(env: &mut Env, name: &'static str, port: u16) -> Option<SocketAddr> {
    let set = env.read(name, |text| if text == "off" { Ok(None) } else { address(text, port).map(Some) });
    set.unwrap_or(Some(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))))
}

fn switch(text: &str) -> Result<bool, String> {
    match text {
        "on" => Ok(true),
        "off" => Ok(false),
        _ => Err("must be `on` or `off`".to_owned()),
    }
}

fn secret(env: &mut Env) -> Option<Keyring> {
    let mut one = |name: &'static str| {
        let text = env.secret(name)?;
        if text.expose_secret().len() < SECRET_LEN_MIN {
            env.mistake(name, &format!("must have at least {SECRET_LEN_MIN} bytes"));
        }
        Some(ClusterSecret::from_edge_secret(text.expose_secret()))
    };
    let current = one("EDGE_SECRET");
    let previous = one("EDGE_SECRET_PREVIOUS");
    if current.is_none() && previous.is_some() {
        env.mistake("EDGE_SECRET_PREVIOUS", "is set without EDGE_SECRET");
    }
    Some(Keyring { current: current?, previous })
}

fn mebibytes<T: TryFrom<u64>>(text: &str, (least, most): (u64, u64)) -> Result<T, String> {
    let mib = text.parse().ok().filter(|mib| (least..=most).contains(mib));
    mib.and_then(|mib: u64| (mib << 20).try_into().ok()).ok_or_else(|| format!("must be whole MiB, {least} to {most}"))
}

impl Config {
    /// How the cluster reaches an edge that is bound to `bound`.
    pub fn advertised(&self, bound: SocketAddr) -> String {
        match &self.advertise {
            Some(url) => url.origin().ascii_serialization(),
            None if bound.ip().is_unspecified() => {
                format!("http://{}", SocketAddr::new(kit::net::own_address(), bound.port()))
            }
            None => format!("http://{bound}"),
        }
    }

    /// Reads the settings from `env`. The error lists every invalid setting at once, without its value.
    pub fn read(mut env: Env) -> Result<Self, EnvError> {
        let env_mut = &mut env;
        let http = env_mut.read("EDGE_LISTEN", |text| address(text, HTTP_PORT));
        let media = MediaSettings::read(env_mut);
        let controls = env_mut.read("CONTROL_API_URL", |text| {
            let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
            parts.map(|part| origin(part).map_err(str::to_owned)).collect::<Result<Vec<_>, _>>()
        });
        let config = Self {
            listen: http.unwrap_or_else(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, HTTP_PORT))),
            tls: TlsListener::https(env_mut),
            congestion: env_mut.or("EDGE_TCP_CONGESTION", Congestion::Bbr),
            base_url: env_mut.read("EDGE_BASE_URL", |text| origin(text).map_err(str::to_owned)),
            cors: env_mut.or("EDGE_CORS_ORIGINS", CorsOrigins::Any),
            trusted_proxies: env_mut.or("TRUSTED_PROXIES", TrustedProxies::default()),
            hooks_from: env_mut.or("EDGE_HOOKS_FROM", Networks::private()),
            metrics_from: env_mut.or("EDGE_METRICS_FROM", Networks::private()),
            auth: env_mut.or("EDGE_AUTH", AuthMode::Token),
            token_issuers: env_mut.read("TOKEN_ISSUERS", issuers::read).unwrap_or_default(),
            rate_limit: env_mut.or("EDGE_RATE_LIMIT", RateLimit::default()),
            viewer_rate_limit: env_mut.or("EDGE_VIEWER_RATE_LIMIT", RateLimit::VIEWERS),
            secret: secret(env_mut),
            redis: kit::kv::RedisConfig::read(env_mut),
            controls: controls.unwrap_or_default(),
            upstreams: env_mut.read("SRS_UPSTREAM", upstream::parse_list).unwrap_or_default(),
            zone: env_mut.text("EDGE_ZONE"),
            region: Region::read(env_mut),
            advertise: env_mut.read("EDGE_ADVERTISE_URL", |text| origin(text).map_err(str::to_owned)),
            drain: DrainSettings::read(env_mut),
            limits: LoadLimits::read(env_mut),
            media,
            srt: SrtSettings::read(env_mut),
            turn: TurnSettings::read(env_mut),
            callbacks: CallbackUrls::read(env_mut),
            hls_cache_bytes: env_mut.read("EDGE_HLS_CACHE", |text| mebibytes(text, HLS_CACHE_MIB)).unwrap_or(256 << 20),
            hls_cdn: env_mut.or("EDGE_HLS_CDN", false),
            hls_blocked_max: env_mut
                .optional::<NonZeroU32>("EDGE_HLS_BLOCKED_MAX")
                .map_or(20_000, |max| max.get() as usize),
            buffer_memory_bytes: env_mut
                .read("EDGE_BUFFER_MEMORY", |text| mebibytes(text, BUFFER_MEMORY_MIB))
                .unwrap_or(512 << 20),
            recordings: recordings::read(env_mut),
            output_networks: env_mut.or("OUTPUT_NETWORKS", Networks::default()),
            source_networks: env_mut.or("SOURCE_NETWORKS", Networks::default()),
            ffmpeg: Ffmpeg::read(env_mut),
            transcode: TranscodeSettings::read(env_mut),
            log_format: env_mut.or("LOG_FORMAT", LogFormat::Json),
            log_filter: env_mut.text("RUST_LOG"),
            otlp: Otlp::read(env_mut, "edge-gateway", BEGINS_TRACES),
        };
        env.finish(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(vars: &[(&str, &str)]) -> Result<Config, EnvError> {
        Config::read(Env::new(vars.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))))
    }

    #[test]
    fn documented_defaults_are_the_defaults() {
        use kit::settings::{ReadBy, defaults};
        let unset = format!("{:?}", read(&[]).unwrap());
        for default in defaults(&[ReadBy::Edge, ReadBy::Both]) {
            assert_eq!(format!("{:?}", read(&[default]).unwrap()), unset, "{default:?}");
        }
    }

    #[test]
    fn the_guides_two_settings_are_enough() {
        let config = read(&[("SRS_UPSTREAM", "http://127.0.0.1:1985"), ("REDIS_ADDR", "127.0.0.1:6379")]).unwrap();
        assert_eq!(config.listen, "0.0.0.0:8082".parse().unwrap());
        assert_eq!(config.cors, CorsOrigins::Any);
        assert_eq!(config.auth, AuthMode::Token);
        assert_eq!(config.advertised("10.0.0.7:8082".parse().unwrap()), "http://10.0.0.7:8082");
        assert!(!config.advertised(config.listen).contains("0.0.0.0"));
        assert!(config.secret.is_none() && config.controls.is_empty());
        let on = |port: u16| Some(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)));
        assert_eq!([config.media.rtmp, config.media.srt, Some(config.media.webrtc)], [on(1935), on(10080), on(8000)]);
    }

    #[test]
    fn all_mistakes_are_reported_together_and_without_values() {
        let error = read(&[
            ("SRS_UPSTREAM", "ftp://hunter2"),
            ("EDGE_LISTEN", "hunter2"),
            ("EDGE_BASE_URL", "https://a.example/rtc"),
            ("EDGE_SECRET", "hunter2"),
            ("EDGE_AUTH", "hunter2"),
            ("EDGE_HOOKS_FROM", "hunter2"),
            ("EDGE_RTMP_LISTEN", "hunter2"),
            ("CONTROL_API_URL", "hunter2"),
            ("EDGE_ADVERTISE_URL", "hunter2"),
            ("EDGE_DRAIN_SECONDS", "601"),
            ("EDGE_DRAIN_DEADLINE_SECONDS", "604801"),
            ("EDGE_CPU_LIMIT", "101"),
            ("EDGE_BANDWIDTH_LIMIT", "1.5G"),
            ("EDGE_SOCKET_BUFFER", "208k"),
            ("EDGE_HLS_CACHE", "1"),
            ("EDGE_BUFFER_MEMORY", "1"),
        ])
        .unwrap_err();
        assert_eq!(error.lines().len(), 16, "{error}");
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }

    #[test]
    fn nodes_may_come_from_the_cluster_alone() {
        let config = read(&[("EDGE_ZONE", "fra"), ("EDGE_ADVERTISE_URL", "http://edge-1:80/")]).unwrap();
        assert!(config.upstreams.is_empty());
        assert_eq!(config.zone.as_deref(), Some("fra"));
        assert_eq!(config.advertised(config.listen), "http://edge-1");
        assert_eq!((config.drain.notice.as_secs(), config.drain.deadline.as_secs()), (5, 0));
    }

    #[test]
    fn media_listeners_move_and_are_switched_off() {
        let config = read(&[
            ("SRS_UPSTREAM", "http://127.0.0.1:1985"),
            ("EDGE_RTMP_LISTEN", ":1936"),
            ("EDGE_SRT_LISTEN", "off"),
        ])
        .unwrap();
        assert_eq!(config.media.rtmp, Some("0.0.0.0:1936".parse().unwrap()));
        assert_eq!(config.media.srt, None);
    }

    #[test]
    fn origins_are_written_as_browsers_write_them() {
        let list: CorsOrigins = "https://A.example:443, http://b.example:8080/".parse().unwrap();
        assert_eq!(list, CorsOrigins::List(vec!["https://a.example".into(), "http://b.example:8080".into()]));
        assert!("a.example".parse::<CorsOrigins>().is_err());
    }
}
