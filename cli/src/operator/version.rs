//! Explains a response that cannot be read. This command reads only the responses of its own minor version.

use super::client::ClientError;
use reqwest::Method;
use supervisor::api::Api;

/// As the API states its version: without the commit.
pub(super) const OWN: &str = env!("CARGO_PKG_VERSION");

/// The error for a response of `api` that does not fit its type. It names the server's version, if that is the cause.
pub(super) async fn explain_unreadable(api: &Api, why: String) -> ClientError {
    // Every release serves this document, to anyone.
    let document = api.value(Method::GET, "/openapi.json", None).await.unwrap_or_default();
    explain(document["info"]["version"].as_str(), why)
}

fn explain(server: Option<&str>, why: String) -> ClientError {
    match server {
        Some(server) if minor(server).eq(minor(OWN)) => {
            ClientError::UnexpectedResponse(format!("unexpected response from control-api: {why}"))
        }
        Some(server) => ClientError::OtherVersion { server: server.to_owned() },
        None => ClientError::UnexpectedResponse(format!(
            "unexpected response from control-api, which may run another minor version than this command's {OWN}: {why}"
        )),
    }
}

fn minor(version: &str) -> impl Iterator<Item = &str> {
    version.split('.').take(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_versions_are_blamed_only_if_they_differ() {
        let message = |server| explain(server, "missing field `id`".to_owned()).to_string();
        let other = message(Some("0.5.0"));
        assert!(other.contains("0.5.0") && other.contains(OWN) && !other.contains("missing"), "{other}");
        let patched = format!("{}.{}.99", env!("CARGO_PKG_VERSION_MAJOR"), env!("CARGO_PKG_VERSION_MINOR"));
        assert_eq!(message(Some(&patched)), "unexpected response from control-api: missing field `id`");
        let unknown = message(None);
        assert!(unknown.contains(OWN) && unknown.contains("missing field `id`"), "{unknown}");
    }
}
