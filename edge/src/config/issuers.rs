//! `TOKEN_ISSUERS`: external issuers whose tokens admit publishers and viewers, besides this cluster's own tokens.

use kit::net::is_trustworthy;
use serde::Deserialize;
use url::Url;

/// Issuers at most: each has its keys in memory.
const ISSUERS_MAX: usize = 16;

/// An entry of `TOKEN_ISSUERS`, a JSON list; default none.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenIssuer {
    /// The `iss` of its tokens.
    pub issuer: String,
    /// Where it publishes its keys (RFC 7517).
    pub jwks_url: String,
    /// The `aud` that its tokens must have.
    pub audience: String,
    /// The claim with the id of a stream, or a list of these; default `stream`.
    #[serde(default = "stream")]
    pub stream_claim: String,
}

fn stream() -> String {
    "stream".to_owned()
}

pub(super) fn read(text: &str) -> Result<Vec<TokenIssuer>, String> {
    // Serde's error message is dropped, because it may quote the value.
    let all: Vec<TokenIssuer> = serde_json::from_str(text).map_err(|_| {
        r#"must be a JSON list like [{"issuer":"https://login.example.com","jwks_url":"https://login.example.com/keys","audience":"live"}]"#
    })?;
    if all.len() > ISSUERS_MAX {
        return Err(format!("has more than {ISSUERS_MAX} issuers"));
    }
    // An attacker who could replace the keys in transit could sign tokens for every stream.
    if !all.iter().all(|issuer| Url::parse(&issuer.jwks_url).is_ok_and(|url| is_trustworthy(&url))) {
        return Err("needs https:// in each `jwks_url`".to_owned());
    }
    let named = |issuer: &TokenIssuer| all.iter().filter(|other| other.issuer == issuer.issuer).count() == 1;
    if all.iter().all(named) { Ok(all) } else { Err("has an issuer twice".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_issuers_with_keys_by_tls() {
        let one = |url: &str| format!(r#"{{"issuer":"i","jwks_url":"{url}","audience":"live"}}"#);
        let all = read(&format!("[{}]", one("https://a.example/keys"))).unwrap();
        assert_eq!((all.len(), &*all[0].stream_claim), (1, "stream"));
        assert!(read(&format!("[{}]", one("http://127.0.0.1:9000/keys"))).is_ok());
        assert!(read(&format!("[{}]", one("http://a.example/keys"))).unwrap_err().contains("https://"));
        assert!(read(&format!("[{0},{0}]", one("https://a.example/keys"))).unwrap_err().contains("twice"));
        assert!(!read(r#"[{"issuer":7,"hunter2":"x"}]"#).unwrap_err().contains("hunter2"));
    }
}
