//! The format and scopes of API keys.

use super::stream::key_name;
use cluster::Invalid;
use proto::api::{CreateApiKey, Scope, UserRole};

/// Distinguishes an API key from an access token.
pub const PREFIX: &str = "ksk_";
/// The number of letters and digits after the prefix: over 200 bits.
pub const SECRET_LEN: usize = 40;
pub const KEYS_PER_ACCOUNT_MAX: i64 = 20;

/// Validates a new key for an account with this role, and returns its name.
pub fn validate_new_key(body: &CreateApiKey, role: UserRole) -> Result<String, Invalid> {
    if body.scopes.is_empty() {
        return Err(Invalid { field: "scopes", rule: "must have at least one" });
    }
    let admin_only = [Scope::NodesRead, Scope::NodesWrite];
    if role != UserRole::Admin && body.scopes.iter().any(|scope| admin_only.contains(scope)) {
        return Err(Invalid { field: "scopes", rule: "nodes scopes are for administrators only" });
    }
    key_name(&body.name)
}

/// A route's read and write scopes. `None` if API keys cannot use it, as with account and password routes.
pub fn scopes_of(route: &str) -> Option<(Scope, Scope)> {
    let mut parts = route.strip_prefix("/v1/")?.split(['/', ':']);
    let resource = parts.next()?;
    let part = parts.nth(1).unwrap_or_default();
    match (resource, part) {
        // A key must not give away more than its own scopes.
        ("streams", "managers" | "transfer") => None,
        ("streams", "tokens" | "blocked" | "clips") => Some((Scope::TokensRead, Scope::TokensWrite)),
        ("streams", "sessions" | "end" | "views" | "views.csv" | "attendance" | "attendance.csv") | ("sessions", _) => {
            Some((Scope::SessionsRead, Scope::SessionsWrite))
        }
        ("streams" | "drills" | "sources" | "schedule" | "streamers" | "pictures" | "broadcasts" | "history", _) => {
            Some((Scope::StreamsRead, Scope::StreamsWrite))
        }
        ("recordings", _) if route == "/v1/recordings" => Some((Scope::StreamsRead, Scope::StreamsWrite)),
        ("usage" | "usage.csv", _) => Some((Scope::StreamsRead, Scope::StreamsRead)),
        ("events", _) => Some((Scope::EventsRead, Scope::EventsRead)),
        ("webhooks", _) => Some((Scope::WebhooksRead, Scope::WebhooksWrite)),
        ("cluster" | "problems" | "nodes" | "edges" | "controls" | "diagnostics" | "recordings", _) => {
            Some((Scope::NodesRead, Scope::NodesWrite))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_need_the_scope_of_their_resource() {
        let read = |route| scopes_of(route).map(|(read, _)| read.as_str());
        for (route, scope) in [
            ("/v1/streams", "streams:read"),
            ("/v1/streams/{stream}", "streams:read"),
            ("/v1/streams/{stream}:rotate-key", "streams:read"),
            ("/v1/streams/{stream}/tokens", "tokens:read"),
            ("/v1/streams/{stream}/tokens/{token}", "tokens:read"),
            ("/v1/streams/{stream}/sessions", "sessions:read"),
            ("/v1/streams/{stream}/views/summary", "sessions:read"),
            ("/v1/streams/{stream}/views.csv", "sessions:read"),
            ("/v1/streams/{stream}/attendance", "sessions:read"),
            ("/v1/streams/{stream}/attendance.csv", "sessions:read"),
            ("/v1/sessions/{session}", "sessions:read"),
            ("/v1/nodes/{node}:drain", "nodes:read"),
        ] {
            assert_eq!(read(route), Some(scope), "{route}");
        }
        for closed in ["/v1/auth/me", "/v1/auth/api-keys", "/v1/users", "/v1/audit", "/internal/v1/claims", "/metrics"]
        {
            assert_eq!(read(closed), None, "{closed}");
        }
    }
}
