//! Where a restream goes: a public server URL, and secrets that are stored sealed.

use cluster::Invalid;
use proto::api::UpdateOutput;
use std::ops::RangeInclusive;
use url::Url;

const TEXT_LEN_MAX: usize = 500;
const LATENCY_MS: RangeInclusive<u32> = 20..=8_000;

#[derive(Clone, PartialEq, Eq)]
pub struct Destination {
    pub url: String,
    pub stream_key: String,
    pub passphrase: Option<String>,
}

proto::debug_fields!(Destination {});

impl Destination {
    /// Validates user input. A stream key pasted as part of the URL is moved out of it.
    pub fn new(url: &str, stream_key: &str, passphrase: Option<&str>) -> Result<Self, Invalid> {
        let url = server(url)?;
        let is_srt = url.scheme() == "srt";
        let (url, key) = split_key(url.as_str(), stream_key.trim());
        let is_printable = |text: &str| text.bytes().all(|b| b.is_ascii_graphic());
        if !(usize::from(!is_srt)..=TEXT_LEN_MAX).contains(&key.len()) || !is_printable(key) {
            let rule = "must have 1 to 500 printable ASCII characters without spaces";
            return Err(Invalid { field: "stream_key", rule });
        }
        if passphrase.is_some_and(|text| !is_srt || !proto::wire::srt::is_valid_passphrase(text)) {
            let rule = "is for SRT only, and must have 10 to 79 printable ASCII characters without spaces";
            return Err(Invalid { field: "passphrase", rule });
        }
        Ok(Self { url: url.to_owned(), stream_key: key.to_owned(), passphrase: passphrase.map(str::to_owned) })
    }

    /// Reads the format of [`Self::secrets`].
    pub fn stored(url: String, secrets: &str) -> Self {
        let mut lines = secrets.lines().map(str::to_owned);
        Self { url, stream_key: lines.next().unwrap_or_default(), passphrase: lines.next() }
    }

    /// The stream key, with the passphrase on a second line if there is one.
    pub fn secrets(&self) -> String {
        let key = &self.stream_key;
        self.passphrase.as_ref().map_or_else(|| key.clone(), |passphrase| format!("{key}\n{passphrase}"))
    }

    /// Applies a change. Secrets are write-only, so they do not follow the URL to another server.
    pub fn updated(&self, change: &UpdateOutput) -> Result<Self, Invalid> {
        let url = change.url.as_deref().unwrap_or(&self.url);
        let old = server(&self.url)?;
        let new = server(url)?;
        let passphrase = if new.scheme() == "srt" { self.passphrase.as_deref() } else { None };
        if (old.scheme(), old.host(), old.port()) != (new.scheme(), new.host(), new.port()) {
            let rule = "must be entered again when the server changes";
            if change.stream_key.is_none() && !self.stream_key.is_empty() {
                return Err(Invalid { field: "stream_key", rule });
            }
            if change.passphrase.is_none() && passphrase.is_some() {
                return Err(Invalid { field: "passphrase", rule });
            }
        }
        let passphrase = change.passphrase.as_deref().or(passphrase).filter(|text| !text.is_empty());
        Self::new(url, change.stream_key.as_deref().unwrap_or(&self.stream_key), passphrase)
    }
}

pub fn latency_ms(millis: u32) -> Result<u32, Invalid> {
    LATENCY_MS.contains(&millis).then_some(millis).ok_or(Invalid { field: "latency_ms", rule: "must be 20 to 8000" })
}

/// The only part of a URL that is safe to log.
pub fn host(url: &str) -> Option<String> {
    Url::parse(url).ok()?.host_str().map(str::to_owned)
}

/// Splits `rtmp://host/app/KEY` if the key field is empty or repeats `KEY`. Otherwise the last segment is an application instance.
fn split_key<'a>(url: &'a str, key: &'a str) -> (&'a str, &'a str) {
    let path = url.split('?').next().unwrap_or(url);
    let Some((base, _)) = path.rsplit_once('/').filter(|(base, _)| server(base).is_ok()) else { return (url, key) };
    let last = url.get(base.len() + 1..).unwrap_or_default();
    if key.is_empty() || key == last { (base, last) } else { (url, key) }
}

fn server(text: &str) -> Result<Url, Invalid> {
    let url = Url::parse(text.trim()).ok().filter(|url| url.as_str().len() <= TEXT_LEN_MAX);
    let good = url.filter(|url| {
        let names_stream = !url.path().trim_matches('/').is_empty();
        let names_server = match url.scheme() {
            "rtmp" | "rtmps" => names_stream,
            // The URL is not secret, so it must not carry the stream id or the passphrase.
            "srt" => !names_stream && url.port().is_some() && url.query().is_none(),
            _ => false,
        };
        let is_open = url.username().is_empty() && url.password().is_none();
        names_server && is_open && url.host_str().is_some_and(|host| !host.is_empty())
    });
    let rule =
        "must be a server like rtmps://a.rtmps.youtube.com/live2 or srt://live.example.com:9000, without a stream ID";
    good.ok_or(Invalid { field: "url", rule })
}
