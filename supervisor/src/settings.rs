//! Which of the operator's settings `keystone up` passes to the services, and what it reports about the others.
//!
//! The names come from [`kit::settings`], so a documented setting is passed on unless a rule here says otherwise.

use crate::{
    config::{Config, ConfigError, INHERITED},
    env_file::Entry,
    proxy,
};
use kit::settings::{ReadBy, names};
use std::{collections::BTreeMap, net::SocketAddr};

const SERVICES: [ReadBy; 3] = [ReadBy::Control, ReadBy::Edge, ReadBy::Both];

/// Caddy and the media nodes of a local cluster connect from here.
pub(crate) const LOOPBACK: &str = "127.0.0.0/8,::1/128";
/// Lists that must include [`LOOPBACK`].
const NEEDS_LOOPBACK: [&str; 2] = ["EDGE_HOOKS_FROM", "NODES_CIDR"];
/// Prefixes of the settings that select and unlock PostgreSQL and Redis. `JWT_SECRET` encrypts keys in PostgreSQL.
const STORES: [&str; 3] = ["DATABASE_URL", "JWT_SECRET", "REDIS_"];
/// Settings that follow from the command line's ports and numbers of processes.
const LAYOUT: [&str; 11] = [
    "CONTROL_ADVERTISE_URL",
    "CONTROL_API_URL",
    "CONTROL_LISTEN",
    "EDGE_ADVERTISE_URL",
    "EDGE_LISTEN",
    "EDGE_RTC_LISTEN",
    "EDGE_RTMP_LISTEN",
    "EDGE_SRT_LISTEN",
    "NODES_BOOTSTRAP",
    "PUBLIC_API_PATH",
    "SRS_UPSTREAM",
];
/// A source with one of these describes another cluster, as a checkout's `.env` or a server's `edge.env` does.
const STORE_ADDRESSES: [&str; 3] = ["DATABASE_URL", "REDIS_ADDR", "REDIS_URL"];
/// Settings that would send this cluster's recordings or clients to that other cluster, or share its secret.
const PER_CLUSTER: [&str; 10] = [
    "EDGE_BASE_URL",
    "EDGE_SECRET",
    "EDGE_SECRET_PREVIOUS",
    "HLS_BASE_URL",
    "RECORDINGS_SPOOL",
    "RECORDINGS_URL",
    "RTMP_BASE_URL",
    "SITE_URL",
    "SRT_BASE_URL",
    "WEBRTC_PUBLIC_ADDR",
];
const PUBLIC_ONLY: [&str; 5] =
    ["KEYSTONE_DOMAIN", "KEYSTONE_HTTP_LISTEN", "KEYSTONE_TLS_CERT", "KEYSTONE_TLS_KEY", "PUBLIC_IP"];
/// Prefixes of the credentials for `RECORDINGS_URL`.
const BUCKET_CREDENTIALS: [&str; 3] = ["AWS_", "AZURE_", "GOOGLE_"];

/// Variables by name. Values may be secrets.
pub type Vars = BTreeMap<String, String>;

/// The kind of cluster that the settings are for.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// With `--public`, no setting is ignored as conflicting with the cluster's own.
    pub public: bool,
    pub edges: u16,
}

/// The result of [`select`].
#[derive(Default)]
pub struct Selection {
    /// What the services get in place of the cluster's defaults.
    pub settings: Vars,
    /// For the operator. They contain names, never values.
    pub notices: Vec<String>,
}

proto::debug_fields!(Selection { notices });

/// `JWT_SECRET` for `JWT_SECRET_FILE`, and any other name unchanged.
pub(crate) fn without_file_suffix(name: &str) -> &str {
    name.strip_suffix("_FILE").filter(|secret| kit::env::SECRETS.contains(secret)).unwrap_or(name)
}

fn is_service_setting(name: &str) -> bool {
    proxy::outgoing_name(name).is_some() || names(&SERVICES).any(|documented| documented == without_file_suffix(name))
}

fn is_bucket_credential(name: &str) -> bool {
    BUCKET_CREDENTIALS.iter().any(|prefix| name.starts_with(prefix))
}

fn is_known(name: &str) -> bool {
    is_bucket_credential(name)
        || PUBLIC_ONLY.contains(&name)
        || INHERITED.contains(&name)
        || is_service_setting(name)
        || names(&[ReadBy::Cli]).any(|documented| documented == name)
}

/// The known variables among the entries of the file `origin`, and a notice for each other entry.
pub fn known_entries(origin: &str, entries: Vec<Entry>) -> (Vars, Vec<String>) {
    let (known, unknown): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| is_known(&entry.name));
    let notice = |Entry { line, name, .. }: Entry| {
        let upper = name.to_ascii_uppercase();
        if is_known(&upper) {
            format!("{origin}, line {line}: ignored {name}. Did you mean {upper}?")
        } else if name == upper {
            format!("{origin}, line {line}: ignored {name}, which is not a setting.")
        } else {
            // A stray line of base64 parses as a name, too.
            format!("{origin}, line {line}: ignored, because it names no setting.")
        }
    };
    (known.into_iter().map(|entry| (entry.name, entry.value)).collect(), unknown.into_iter().map(notice).collect())
}

/// Why a local cluster cannot use a setting, if it cannot.
fn conflict(name: &str, value: &str, other_cluster: bool, edges: u16) -> Option<&'static str> {
    let has_port = || value.split(',').any(|address| address.trim().parse::<SocketAddr>().is_ok());
    if value == "off" && ["EDGE_RTMP_LISTEN", "EDGE_SRT_LISTEN", "RECORDINGS_URL"].contains(&name) {
        None
    } else if STORES.iter().any(|prefix| name.starts_with(prefix)) {
        Some("this cluster has its own PostgreSQL, Redis and secrets. Only --public uses others")
    } else if LAYOUT.contains(&name) {
        Some("this cluster sets its own addresses and media nodes. See --host, --port-base and --nodes")
    } else if PUBLIC_ONLY.contains(&name) {
        Some("only --public uses this")
    } else if other_cluster && PER_CLUSTER.contains(&name) {
        Some("next to DATABASE_URL, REDIS_URL or REDIS_ADDR, this describes another cluster. Remove those to use it")
    } else if name == "WEBRTC_PUBLIC_ADDR" && edges > 1 && has_port() {
        Some("each edge has its own port. Omit the port, or use --edge 1")
    } else {
        None
    }
}

/// Selects the services' settings from named sources. A later source takes precedence, also with an empty value.
pub fn select(sources: &[(&str, Vars)], target: Target) -> Selection {
    let mut selection = Selection::default();
    let mut credentials = Vars::new();
    for (index, (origin, vars)) in sources.iter().enumerate() {
        let given = || vars.iter().filter(|(_, value)| !value.is_empty());
        let other_cluster = given().any(|(name, _)| STORE_ADDRESSES.contains(&without_file_suffix(name)));
        let mut used = Vec::new();
        let mut ignored = BTreeMap::<_, Vec<_>>::new();
        for (name, value) in given().filter(|(name, _)| !sources.iter().skip(index + 1).any(|(_, v)| has(v, name))) {
            if is_bucket_credential(name) {
                credentials.insert(name.clone(), value.clone());
            } else if is_service_setting(name) || PUBLIC_ONLY.contains(&name.as_str()) {
                let setting = without_file_suffix(name);
                if !target.public
                    && let Some(why) = conflict(setting, value, other_cluster, target.edges)
                {
                    ignored.entry(why).or_default().push(name.as_str());
                } else {
                    // Of a proxy variable in both cases, the upper one comes first and counts.
                    let key = proxy::outgoing_name(name).unwrap_or(name).to_owned();
                    selection.settings.entry(key).or_insert_with(|| value.clone());
                    used.push(name.as_str());
                }
            }
        }
        if !used.is_empty() {
            selection.notices.push(format!("Using {} from {origin}.", used.join(", ")));
        }
        let notice = |(why, names): (&str, Vec<&str>)| format!("Ignoring {} from {origin}: {why}.", names.join(", "));
        selection.notices.extend(ignored.into_iter().map(notice));
    }
    if selection.settings.get("RECORDINGS_URL").is_some_and(|url| url != "off") {
        selection.settings.extend(credentials);
        selection.notices.push("Recordings are stored at RECORDINGS_URL, not in the data directory.".to_owned());
    }
    for name in NEEDS_LOOPBACK {
        if !target.public
            && let Some(list) = selection.settings.get_mut(name).filter(|list| !list.contains(LOOPBACK))
        {
            *list = format!("{list},{LOOPBACK}");
            selection.notices.push(format!("Adding loopback to {name}, for Caddy and the media nodes."));
        }
    }
    selection
}

/// Whether `vars` has the setting `name`, directly or as a file.
fn has(vars: &Vars, name: &str) -> bool {
    let setting = |name| proxy::outgoing_name(name).unwrap_or_else(|| without_file_suffix(name));
    vars.keys().any(|other| setting(other) == setting(name))
}

/// Applies an env file over the environment in `config`, and selects the services' settings from both.
///
/// # Errors
/// The file sets one of the program's own settings to an invalid value.
pub fn configure(
    config: &Config,
    (origin, file): (&str, Vars),
    target: Target,
) -> Result<(Config, Vec<String>), ConfigError> {
    let inherited = config.all.iter().filter(|(name, _)| !name.to_str().is_some_and(|name| has(&file, name)));
    let merged = inherited.cloned().chain(file.iter().map(|(name, value)| (name.into(), value.into()))).collect();
    let environment =
        config.all.iter().filter_map(|(name, value)| Some((name.to_str()?.to_owned(), value.to_str()?.to_owned())));
    let Selection { settings, notices } = select(&[("the environment", environment.collect()), (origin, file)], target);
    Ok((Config { settings, ..Config::read(&merged)? }, notices))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{config::Media, env_file::EnvFile};

    const LOCAL: Target = Target { public: false, edges: 2 };
    const PUBLIC: Target = Target { public: true, edges: 1 };

    fn vars(pairs: &[(&str, &str)]) -> Vars {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn selected(pairs: &[(&str, &str)], target: Target) -> Selection {
        select(&[("the environment", vars(pairs))], target)
    }

    /// Every setting of the services, and the file form of each secret.
    fn documented() -> Vec<String> {
        names(&SERVICES).map(str::to_owned).chain(kit::env::SECRETS.map(|name| format!("{name}_FILE"))).collect()
    }

    #[test]
    fn every_documented_setting_is_passed_on_or_documented_as_overridden() {
        let (_, exceptions) = include_str!("../../docs/config.md").split_once("\n## keystone up").unwrap();
        let is_exception = |name: &str| {
            let row = |row: &&str| row.starts_with("| ignored |");
            let mut terms = exceptions.lines().filter(row).flat_map(|row| row.split('`').skip(1).step_by(2));
            terms.any(|term| term == name || term.strip_suffix('*').is_some_and(|prefix| name.starts_with(prefix)))
        };
        assert!(documented().len() > 100);
        for name in documented() {
            let Selection { settings, notices } = selected(&[(&name, "hunter2")], LOCAL);
            let passed = settings.get(&name).is_some_and(|value| value.starts_with("hunter2"));
            assert_eq!(passed, !is_exception(without_file_suffix(&name)), "{name}");
            let verb = if passed { "Using" } else { "Ignoring" };
            assert!(notices[0].starts_with(&format!("{verb} {name} from the environment")), "{notices:?}");
            assert!(!notices.concat().contains("hunter2"), "{notices:?}");
            assert_eq!(selected(&[(&name, "hunter2")], PUBLIC).settings, vars(&[(&name, "hunter2")]));
        }
    }

    #[test]
    fn rules_name_documented_settings() {
        for name in [&LAYOUT[..], &PER_CLUSTER, &NEEDS_LOOPBACK, &STORE_ADDRESSES].concat() {
            assert!(is_service_setting(name), "{name}");
        }
    }

    #[test]
    fn another_clusters_stores_and_urls_are_ignored() {
        let theirs = [("RECORDINGS_URL", "s3://production"), ("AWS_SECRET_ACCESS_KEY", "x"), ("EDGE_BASE_URL", "x")];
        for address in ["DATABASE_URL", "DATABASE_URL_FILE", "REDIS_URL", "REDIS_ADDR"] {
            let selection = selected(&[&theirs[..], &[(address, "x"), ("SITE_NAME", "Acme")]].concat(), LOCAL);
            assert_eq!(selection.settings, vars(&[("SITE_NAME", "Acme")]));
            assert!(selection.notices.concat().contains("Ignoring EDGE_BASE_URL, RECORDINGS_URL"), "{selection:?}");
        }
        // The shell's database does not discredit a file.
        let selection = select(&[("the environment", vars(&[("DATABASE_URL", "x")])), ("a.env", vars(&theirs))], LOCAL);
        assert_eq!(selection.settings, vars(&theirs));
        assert!(selection.notices.concat().contains("Recordings are stored at RECORDINGS_URL"));
    }

    #[test]
    fn some_rules_depend_on_the_value() {
        let off = [("EDGE_SRT_LISTEN", "off"), ("EDGE_RTMP_LISTEN", "off"), ("WEBRTC_PUBLIC_ADDR", "192.0.2.1,::1")];
        assert_eq!(selected(&off, LOCAL).settings, vars(&off));
        let port = [("WEBRTC_PUBLIC_ADDR", "192.0.2.1:9000")];
        assert_eq!(selected(&port, LOCAL).settings, Vars::new());
        assert_eq!(selected(&port, Target { edges: 1, ..LOCAL }).settings, vars(&port));
        let nodes = selected(&[("NODES_CIDR", "10.0.0.0/8")], LOCAL);
        assert_eq!(nodes.settings["NODES_CIDR"], "10.0.0.0/8,127.0.0.0/8,::1/128");
        assert!(nodes.notices[1].starts_with("Adding loopback to NODES_CIDR"));
    }

    #[test]
    fn file_overrides_and_unsets_the_environment() {
        let shell = [("SITE_NAME", "Shell"), ("EDGE_HLS_CDN", "true"), ("OIDC_CLIENT_SECRET", "x"), ("EDITOR", "vi")];
        let config = Config::read(&shell.map(|(name, value)| (name.into(), value.into())).into()).unwrap();
        let wanted = [("SITE_NAME", "File"), ("OIDC_CLIENT_SECRET_FILE", "secret")];
        let file = vars(&[&wanted[..], &[("EDGE_HLS_CDN", ""), ("KEYSTONE_MEDIA", "builtin")]].concat());
        let (config, notices) = configure(&config, ("a.env", file), LOCAL).unwrap();
        assert_eq!((config.settings, config.media), (vars(&wanted), Media::Builtin));
        assert_eq!(config.passed_on, [("OIDC_CLIENT_SECRET_FILE".into(), "secret".into())]);
        assert_eq!(notices, ["Using OIDC_CLIENT_SECRET_FILE, SITE_NAME from a.env."]);
    }

    #[test]
    fn a_files_proxy_replaces_the_environments_in_either_case() {
        let shell = vars(&[("HTTPS_PROXY", "shell"), ("http_proxy", "shell"), ("no_proxy", ".example")]);
        let file = vars(&[("https_proxy", "file"), ("HTTP_PROXY", "")]);
        let selection = select(&[("the environment", shell), ("a.env", file)], LOCAL);
        assert_eq!(selection.settings, vars(&[("HTTPS_PROXY", "file"), ("NO_PROXY", ".example")]));
    }

    #[test]
    fn unknown_names_get_a_notice_and_the_last_entry_counts() {
        let text = b"SITE_NAME=A\nREGISTRATON=closed\nsite_color=x\nc2VjcmV0Cg==\nSITE_NAME=B\nAWS_REGION=eu";
        let (known, notices) = known_entries("a.env", EnvFile::parse(text).entries);
        assert_eq!(known, vars(&[("SITE_NAME", "B"), ("AWS_REGION", "eu")]));
        let wanted = [
            "a.env, line 2: ignored REGISTRATON, which is not a setting.",
            "a.env, line 3: ignored site_color. Did you mean SITE_COLOR?",
            "a.env, line 4: ignored, because it names no setting.",
        ];
        assert_eq!(notices, wanted);
    }
}
