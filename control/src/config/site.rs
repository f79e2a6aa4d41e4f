//! The site's branding and defaults.

use crate::domain::stream;
use kit::env::Env;
use proto::api::{Rendition, Site, VideoMode};
use proto::stream::Latency;
use url::Url;

const NAME_CHARS_MAX: usize = 40;
const LOGO_BYTES_MAX: u64 = 256 * 1024;

/// An image that is loaded at startup.
#[derive(Debug, Clone)]
pub struct Logo {
    /// Media type.
    pub kind: &'static str,
    pub bytes: actix_web::web::Bytes,
}

/// `SITE_NAME`, `SITE_COLOR`, `SITE_PANEL_URL`, `SITE_LOGO`, `DEFAULT_LADDER`, `DEFAULT_LATENCY`; and whether the edges have a `RECORDINGS_URL`.
#[derive(Debug, Clone)]
pub struct SiteConfig {
    /// Without the logo's URL.
    pub site: Site,
    pub logo: Option<Logo>,
}

pub(super) fn read(env: &mut Env) -> SiteConfig {
    let site = Site {
        name: env.read("SITE_NAME", name).unwrap_or_else(|| "Keystone".to_owned()),
        color: env.read("SITE_COLOR", color),
        panel: env.read("SITE_PANEL_URL", panel),
        sources_for_users: false,
        company_login: env.text("OIDC_ISSUER").is_some(),
        recordings: env.read("RECORDINGS_URL", recordings).unwrap_or(false),
        default_ladder: env.read("DEFAULT_LADDER", ladder).unwrap_or_default(),
        default_latency: env.read("DEFAULT_LATENCY", latency).unwrap_or_default(),
        mail: env.text("SMTP_URL").is_some(),
        views_disabled: false,
        default_video: env.read("DEFAULT_VIDEO", video),
        logo: None,
    };
    SiteConfig { site, logo: env.read("SITE_LOGO", logo) }
}

fn recordings(raw: &str) -> Result<bool, String> {
    const SCHEMES: [&str; 12] =
        ["file", "memory", "s3", "s3a", "gs", "az", "adl", "azure", "abfs", "abfss", "http", "https"];
    match Url::parse(raw) {
        _ if raw.trim() == "off" => Ok(false),
        Ok(url) if SCHEMES.contains(&url.scheme()) => Ok(true),
        _ => Err("must be off, or a URL like file:///var/lib/keystone/recordings or s3://bucket/path".to_owned()),
    }
}

fn ladder(raw: &str) -> Result<Vec<Rendition>, String> {
    if raw.trim() == "none" {
        return Ok(Vec::new());
    }
    let renditions: Option<Vec<_>> = raw.split(',').map(|name| Rendition::parse(name.trim())).collect();
    renditions
        .and_then(|renditions| stream::ladder(&renditions).ok())
        .ok_or_else(|| "must be none, or a comma-separated list of 1080p, 720p, 480p, 360p, 240p and 144p".to_owned())
}

fn latency(raw: &str) -> Result<Latency, String> {
    Latency::parse(raw.trim()).ok_or_else(|| "must be low, mobile or standard".to_owned())
}

fn video(raw: &str) -> Result<VideoMode, String> {
    VideoMode::parse(raw.trim()).ok_or_else(|| "must be original or h264".to_owned())
}

fn name(raw: &str) -> Result<String, String> {
    if raw.chars().count() <= NAME_CHARS_MAX && !raw.chars().any(char::is_control) {
        Ok(raw.to_owned())
    } else {
        Err(format!("must have at most {NAME_CHARS_MAX} characters"))
    }
}

fn color(raw: &str) -> Result<String, String> {
    let digits = raw.strip_prefix('#').filter(|digits| digits.len() == 6);
    if digits.is_some_and(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit())) {
        Ok(raw.to_ascii_lowercase())
    } else {
        Err("must be a color like #0c6f66".to_owned())
    }
}

/// Accepts an HTTPS URL or a same-origin path. The page's content security policy allows no other frames.
fn panel(raw: &str) -> Result<String, String> {
    let own = raw.starts_with('/') && !raw.starts_with("//");
    if own || Url::parse(raw).is_ok_and(|url| url.scheme() == "https") {
        Ok(raw.to_owned())
    } else {
        Err("must be an https:// URL, or a path on the page's own origin like /chat".to_owned())
    }
}

fn logo(raw: &str) -> Result<Logo, String> {
    let kind = match raw.rsplit_once('.').map(|(_, ending)| ending) {
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("webp") => "image/webp",
        _ => return Err("must be the path of an .svg, .png or .webp file".to_owned()),
    };
    let size = std::fs::metadata(raw).map_err(|error| format!("cannot be read: {error}"))?.len();
    if size > LOGO_BYTES_MAX {
        return Err(format!("is larger than {} kB", LOGO_BYTES_MAX / 1024));
    }
    let bytes = std::fs::read(raw).map_err(|error| format!("cannot be read: {error}"))?;
    Ok(Logo { kind, bytes: bytes.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panel_urls_must_satisfy_the_content_security_policy() {
        assert!(panel("https://chat.example.com/room?x=1").is_ok());
        assert!(panel("/chat").is_ok());
        for bad in ["http://chat.example.com", "//chat.example.com", "javascript:alert(1)", "chat"] {
            assert!(panel(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_default_ladder_is_a_list_of_presets() {
        assert_eq!(ladder("240p, 720p,240p").unwrap(), [Rendition::P720, Rendition::P240]);
        assert_eq!(ladder("none").unwrap(), []);
        for bad in ["source", "720", "720p,", "720p 480p"] {
            assert!(ladder(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn colors_are_six_digits() {
        assert_eq!(color("#0C6F66").unwrap(), "#0c6f66");
        for bad in ["0c6f66", "#fff", "#0c6f6g", "red;}"] {
            assert!(color(bad).is_err(), "{bad}");
        }
    }
}
