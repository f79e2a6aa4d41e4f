//! Plans the connections to an RTMP server that a source pulls from.
//!
//! A URL does not say where the application ends and the stream's name begins, so there are several plans to try. Adobe
//! and Limelight servers ask for a login by refusing a connection, and the next one answers in its query.

use crate::{
    auth::{Denied, Login},
    text,
};
use data_encoding::{BASE64, HEXLOWER};
use md5::{Digest as _, Md5};
use proto::{
    session::Role,
    wire::rtmp::session::{Connect, Plan},
};
use url::Url;

/// Servers recognize players by it.
const PLAYER: &str = "LNX 9,0,124,2";

/// The ways to divide a path into application and stream name, the likeliest first.
pub fn plans(url: &Url) -> Vec<Plan> {
    let path = url.path().trim_matches('/');
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let plan = |app: String, name| {
        let tc_url = format!("{}://{}/{app}", url.scheme(), url.authority());
        Plan {
            role: Role::Play,
            name,
            connect: Connect { flash_ver: PLAYER.to_owned(), app, tc_url, ..Connect::default() },
        }
    };
    let slashes: Vec<_> = path.match_indices('/').map(|(at, _)| at).collect();
    let mut cuts = vec![slashes.last(), slashes.get(1), slashes.first()];
    cuts.retain(Option::is_some);
    cuts.dedup();
    let parts = cuts.into_iter().filter_map(|at| Some((path.get(..*at?)?, path.get(at? + 1..)?)));
    let mut plans: Vec<_> = parts.map(|(app, name)| plan(app.to_owned(), format!("{name}{query}"))).collect();
    if plans.is_empty() {
        // Wowza's addresses have the form `app?token/name`.
        plans.extend(query.rsplit_once('/').map(|(query, name)| plan(format!("{path}{query}"), name.to_owned())));
        plans.push(plan(format!("{path}{query}"), String::new()));
    }
    plans
}

/// The plan for the next connection, after `original` or an earlier answer was refused with this description. `None` if that is no challenge.
pub fn answer(original: &Plan, description: &str, login: Option<&Login>, nonce: u32) -> Result<Option<Plan>, Denied> {
    let field = |name| text::field(description, "?&;[] ", name).filter(|value| !value.is_empty());
    let Some(method) = field("authmod") else { return Ok(None) };
    let (user, password) = login.ok_or(Denied::NoLogin)?;
    let nonce = format!("{nonce:08x}");
    let app = &original.connect.app;
    let proof = match (method, field("reason")) {
        ("adobe" | "llnw", None) => String::new(),
        ("adobe", Some("needauth")) => {
            let hash = |parts: [&str; 3]| BASE64.encode(&Md5::digest(parts.concat()));
            let secret = hash([user, field("salt").unwrap_or_default(), password]);
            let response = hash([&secret, field("opaque").or(field("challenge")).unwrap_or_default(), &nonce]);
            let opaque = field("opaque").map(|opaque| format!("&opaque={opaque}")).unwrap_or_default();
            format!("&challenge={nonce}&response={response}{opaque}")
        }
        ("llnw", Some("needauth")) => {
            let hash = |text: String| HEXLOWER.encode(&Md5::digest(text));
            let theirs = field("nonce").unwrap_or_default();
            let target = hash(format!("publish:/{app}{}", if app.contains('/') { "" } else { "/_definst_" }));
            let secret = hash(format!("{user}:live:{password}"));
            let response = hash(format!("{secret}:{theirs}:00000001:{nonce}:auth:{target}"));
            format!("&nonce={theirs}&cnonce={nonce}&nc=00000001&response={response}")
        }
        ("adobe" | "llnw", Some(_)) => return Err(Denied::Password),
        _ => return Err(Denied::Method),
    };
    let query = format!("{}authmod={method}&user={user}{proof}", if app.contains('?') { '&' } else { '?' });
    let mut plan = original.clone();
    plan.connect.app += &query;
    plan.connect.tc_url += &query;
    Ok(Some(plan))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_query_belongs_to_the_last_part_of_the_path() {
        for (path, expected) in [
            ("cam?user=u&pass=p", &["cam?user=u&pass=p "][..]),
            ("live/cam?key=a/b", &["live cam?key=a/b"]),
            ("live?token/cam", &["live?token cam", "live?token/cam "]),
            ("a/b/c/d", &["a/b/c d", "a/b c/d", "a b/c/d"]),
        ] {
            let plans = plans(&format!("rtmp://a.example/{path}").parse().unwrap());
            assert_eq!(
                plans.iter().map(|plan| format!("{} {}", plan.connect.app, plan.name)).collect::<Vec<_>>(),
                expected
            );
        }
    }
}
