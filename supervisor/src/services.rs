//! Decides which settings control-api and edge-gateway get as child processes.
//!
//! The defaults follow from the plan, and the operator's settings replace them.

use crate::{
    child::Spec,
    env_file::quoted,
    node::Node,
    plan::{Options, Plan, Programs},
    proxy,
    public::Public,
    ready::Ready,
    settings::{LOOPBACK, Vars, without_file_suffix},
};
use std::{
    ffi::OsString,
    net::{IpAddr, Ipv6Addr, SocketAddr},
    path::Path,
    time::Duration,
};

/// The name of control-api's database.
pub const DATABASE: &str = "keystone";
/// The file in a cluster's folder with the services' settings at the last start, for `doctor`, `backup` and `restore`.
pub const DOCTOR_FILE: &str = "doctor.env";
/// Migrations of an empty database, and making the first administrator (argon2id on a slow machine).
const ONE_OFF_TIMEOUT: Duration = Duration::from_secs(120);
/// The origins of the web UI's development server (`npm run dev`).
const VITE_ORIGINS: &str = "http://localhost:5173,http://127.0.0.1:5173";
/// Settings that show that other machines reach a cluster on loopback, through a proxy or at another listener.
const EXPOSING: [&str; 8] = [
    "EDGE_BASE_URL",
    "EDGE_RTMPS_LISTEN",
    "EDGE_TLS_LISTEN",
    "HLS_BASE_URL",
    "RTMP_BASE_URL",
    "SITE_URL",
    "SRT_BASE_URL",
    "TRUSTED_PROXIES",
];

/// Name and value of one variable.
pub type Var = (&'static str, String);

/// Whether the operator has set `name` to `off`.
pub(crate) fn is_off(plan: &Plan, name: &str) -> bool {
    plan.settings.get(name).is_some_and(|value| value == "off")
}

/// Whether only this machine reaches the cluster. Only then is registration open by default.
pub(crate) fn is_private(options: &Options, settings: &Vars) -> bool {
    let is_exposing = |name: &&str| settings.get(*name).is_some_and(|value| value != "off");
    options.public.is_none() && options.host.is_loopback() && !EXPOSING.iter().any(is_exposing)
}

/// The settings that both services get.
fn both(plan: &Plan) -> Vec<Var> {
    let mut vars = vec![("TRUSTED_PROXIES", LOOPBACK.to_owned())];
    if !plan.options.public.as_ref().is_some_and(Public::has_redis) {
        vars.push(("REDIS_ADDR", plan.redis.address().to_string()));
        vars.push(("REDIS_PASSWORD", plan.redis.password.clone()));
    }
    vars.push(("RECORDINGS_URL", format!("file://{}", plan.data.join("recordings").display())));
    vars
}

/// With `--https` it is empty, so that URLs follow each request: a phone's page may not use HTTP, and encoders do not trust the local CA.
fn base_url(plan: &Plan, origin: &str) -> Var {
    ("EDGE_BASE_URL", if plan.options.https { String::new() } else { origin.to_owned() })
}

/// All settings of control-api but its listen address. `origin` is where clients reach everything.
pub fn control(plan: &Plan, origin: &str) -> Vec<Var> {
    let public = plan.options.public.as_ref();
    let nodes = &plan.nodes;
    let base = |scheme: &str, port| match public {
        Some(public) => public.base(scheme, port),
        None => format!("{scheme}://{}", SocketAddr::new(plan.options.host, port)),
    };
    let bootstrap = nodes.iter().map(|node| format!("{}:{}", node.id(), node.secret));
    let mut vars = both(plan);
    vars.extend([
        ("DATABASE_URL", plan.postgres.url(DATABASE)),
        ("JWT_SECRET", plan.secrets.jwt.clone()),
        ("NODES_BOOTSTRAP", bootstrap.collect::<Vec<_>>().join(",")),
        base_url(plan, origin),
        ("CONTROL_API_CORS_ORIGINS", if public.is_some() { origin } else { VITE_ORIGINS }.to_owned()),
    ]);
    if is_private(&plan.options, &plan.settings) {
        vars.push(("REGISTRATION", "open".to_owned()));
    }
    // A proxy may replace the request's host, or pass on one that the client made up.
    let is_proxied = |public: &Public| public.listen.is_some() || plan.settings.contains_key("TRUSTED_PROXIES");
    if public.is_some_and(is_proxied) && !plan.settings.contains_key("EDGE_BASE_URL") {
        vars.push(("SITE_URL", origin.to_owned()));
    }
    if !is_off(plan, "EDGE_RTMP_LISTEN") {
        vars.push(("RTMP_BASE_URL", base("rtmp", plan.ports.edge_rtmp(0))));
    }
    if !is_off(plan, "EDGE_SRT_LISTEN") {
        vars.push(("SRT_BASE_URL", base("srt", plan.ports.edge_srt(0))));
    }
    if public.is_none() {
        // The webhook receivers of a local cluster run on the same machine.
        vars.push(("WEBHOOK_NETWORKS", LOOPBACK.to_owned()));
    }
    vars
}

/// All settings of edge-gateway but its listen addresses. It finds the control-api processes in Redis.
pub fn edge(plan: &Plan, origin: &str) -> Vec<Var> {
    let mut vars = both(plan);
    vars.extend([
        ("SRS_UPSTREAM", plan.nodes.iter().map(Node::upstream).collect::<Vec<_>>().join(",")),
        base_url(plan, origin),
        ("RECORDINGS_SPOOL", plan.data.join("recordings-waiting").display().to_string()),
        // Gives Caddy time to notice. A single edge has no other to hand over to.
        ("EDGE_DRAIN_SECONDS", u8::from(plan.options.shape.edges > 1).to_string()),
    ]);
    if plan.options.public.is_none() {
        vars.push(("OUTPUT_NETWORKS", LOOPBACK.to_owned()));
    }
    if !plan.options.rate_limits {
        vars.push(("EDGE_RATE_LIMIT", "off".to_owned()));
        vars.push(("EDGE_VIEWER_RATE_LIMIT", "off".to_owned()));
    }
    vars
}

/// What `keystone doctor` compares the cluster with: the settings of both services, `NAME=value` a line.
pub fn for_doctor(plan: &Plan) -> String {
    let origin = plan.site_origin();
    let all = with_settings(plan, [control(plan, &origin), edge(plan, &origin), edge_listen(plan, 0)].concat());
    let line = |(name, value): (String, String)| {
        let is_plain = !value.contains(|letter: char| letter.is_whitespace() || "'\"#$".contains(letter));
        format!("{name}={}\n", if is_plain && value.is_ascii() { value } else { quoted(&value) })
    };
    all.into_iter().map(line).collect()
}

/// The operator's settings, followed by those of `defaults` that they do not replace.
pub fn with_settings(plan: &Plan, defaults: Vec<Var>) -> Vec<(String, String)> {
    let is_replaced = |name: &str| plan.settings.keys().any(|given| without_file_suffix(given) == name);
    let defaults = defaults.into_iter().filter(|(name, _)| !is_replaced(name));
    proxy::with_loopback(plan.settings.clone())
        .into_iter()
        .chain(defaults.map(|(name, value)| (name.to_owned(), value)))
        .collect()
}

/// Where control-api `i` listens: on loopback, Caddy and the nodes are there too.
pub fn control_listen(plan: &Plan, i: u16) -> Var {
    ("CONTROL_LISTEN", format!("127.0.0.1:{}", plan.ports.control(i)))
}

/// Where edge `i` listens: HTTP on loopback behind Caddy, media on the cluster's address.
pub fn edge_listen(plan: &Plan, i: u16) -> Vec<Var> {
    let public = plan.options.public.as_ref();
    let host = if public.is_some() { IpAddr::V6(Ipv6Addr::UNSPECIFIED) } else { plan.options.host };
    let media = |port| SocketAddr::new(host, port).to_string();
    let rtc = media(plan.ports.edge_rtc(i));
    let mut vars = vec![
        ("EDGE_LISTEN", format!("127.0.0.1:{}", plan.ports.edge_http(i))),
        ("EDGE_RTMP_LISTEN", media(plan.ports.edge_rtmp(i))),
        ("EDGE_SRT_LISTEN", media(plan.ports.edge_srt(i))),
        ("EDGE_RTC_LISTEN", rtc.clone()),
        ("WEBRTC_PUBLIC_ADDR", public.map_or(rtc, |public| public.address.clone().unwrap_or_default())),
    ];
    // The edge's default port would ignore `--host` and `--port-base`, and is the second edge's RTMP port.
    if public.is_none() && plan.settings.contains_key("RTMP_TLS_CERT") {
        vars.push(("EDGE_RTMPS_LISTEN", media(plan.ports.edge_rtmps())));
    }
    vars
}

/// control-api `i`, serving.
pub fn control_spec(plan: &Plan, programs: &Programs, i: u16) -> Spec {
    let mut vars = control(plan, &plan.site_origin());
    vars.push(control_listen(plan, i));
    let mut spec = service(plan, &format!("control-{i}"), &programs.control, vars, plan.ports.control(i));
    // Last, so that it overrides an inherited one.
    spec.env.push(("KEYSTONE_LOCAL_TOKEN".into(), plan.local_token.clone().into()));
    spec
}

/// edge-gateway `i`, serving.
pub fn edge_spec(plan: &Plan, programs: &Programs, i: u16) -> Spec {
    let vars = [edge(plan, &plan.site_origin()), edge_listen(plan, i)].concat();
    let mut spec = service(plan, &format!("edge-{i}"), &programs.edge, vars, plan.ports.edge_http(i));
    // There is one port each for RTMPS and HTTPS, and the first edge has them.
    for (_, listen) in
        spec.env.iter_mut().filter(|(name, _)| i > 0 && (name == "EDGE_RTMPS_LISTEN" || name == "EDGE_TLS_LISTEN"))
    {
        *listen = "off".into();
    }
    let drain = plan.settings.get("EDGE_DRAIN_SECONDS").and_then(|seconds| seconds.parse::<u16>().ok());
    spec.stop_within += Duration::from_secs(drain.map_or(0, u64::from));
    spec
}

/// A one-off command of control-api, such as `migrate`.
pub fn control_command(plan: &Plan, programs: &Programs, name: &str, args: &[&str]) -> Spec {
    Spec {
        name: name.to_owned(),
        args: args.iter().map(Into::into).collect(),
        log: plan.data.log(name),
        ready_within: ONE_OFF_TIMEOUT,
        ..control_spec(plan, programs, 0)
    }
}

fn service(plan: &Plan, name: &str, program: &Path, vars: Vec<Var>, port: u16) -> Spec {
    // A public cluster's services inherit the whole environment.
    let given = if plan.options.public.is_some() { &plan.environment } else { &plan.env };
    let is_setting = |name: &OsString| name.to_str().is_some_and(|name| plan.settings.contains_key(name));
    let given: Vec<_> = given.iter().filter(|(name, _)| !is_setting(name)).cloned().collect();
    let ours =
        with_settings(plan, vars).into_iter().filter(|(name, _)| given.iter().all(|(known, _)| known != name.as_str()));
    Spec {
        env: given.iter().cloned().chain(ours.map(|(name, value)| (name.into(), value.into()))).collect(),
        // Relative paths in settings are relative to the operator's working directory.
        dir: ".".into(),
        ready: Ready::Http { url: format!("http://127.0.0.1:{port}/readyz") },
        program: program.to_path_buf(),
        ..plan.spec(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_on_loopback_without_a_proxy_is_private() {
        let local = Options::in_repository(Path::new("/"));
        let with = |name: &str, value: &str| Vars::from([(name.to_owned(), value.to_owned())]);
        assert!(is_private(&local, &with("SITE_NAME", "Acme")) && is_private(&local, &with("EDGE_TLS_LISTEN", "off")));
        assert!(!is_private(&local, &with("SITE_URL", "https://live.example.com")));
        assert!(!is_private(&local, &with("TRUSTED_PROXIES", "127.0.0.1")));
        assert!(!is_private(&Options { host: [192, 168, 1, 20].into(), ..local.clone() }, &Vars::new()));
        assert!(!is_private(&Options { public: Some(Public::default()), ..local }, &Vars::new()));
    }
}
