//! The operator's handlers that approve clients.

use kit::env::Env;
use url::Url;

#[derive(Clone, Default)]
pub struct CallbackUrls {
    /// `EDGE_ON_PUBLISH`.
    pub(crate) publish: Option<Url>,
    /// `EDGE_ON_PLAY`.
    pub(crate) play: Option<Url>,
}

// A URL may contain the handler's secret.
proto::debug_fields!(CallbackUrls {});

impl CallbackUrls {
    pub(super) fn read(env: &mut Env) -> Self {
        Self { publish: env.read("EDGE_ON_PUBLISH", http_url), play: env.read("EDGE_ON_PLAY", http_url) }
    }
}

fn http_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https") && !text.contains(' '));
    url.ok_or_else(|| "must be one http:// or https:// URL".to_owned())
}
