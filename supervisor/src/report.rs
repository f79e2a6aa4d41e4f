//! The table that `up` prints.

use crate::{
    admin::EMAIL,
    cluster::Cluster,
    config::Config,
    plan::{Plan, Scope, store_users},
    services::{control, is_off, is_private, with_settings},
    settings::Vars,
    tools::{GET_KEYSTONE, GET_SRS, MediaChoice},
};

/// One line per address, then the folder of the logs. A public cluster gets only the address of its web UI.
pub fn table(cluster: &Cluster) -> Vec<String> {
    let plan = cluster.plan();
    if plan.options.public.is_some() {
        return vec![format!("Keystone is up: {}", plan.web_origin())];
    }
    let mut rows: Vec<(String, String)> = Vec::new();
    if plan.options.scope == Scope::All {
        front(plan, &cluster.origin(), &mut rows);
    }
    nodes(plan, &mut rows);
    stores(plan, &mut rows);
    rows.push(("logs".into(), plan.data.join("log").display().to_string()));
    let width = rows.iter().map(|(what, _)| what.len()).max().unwrap_or_default();
    rows.into_iter().map(|(what, where_)| format!("{what:width$}  {where_}")).collect()
}

/// What `--json` prints in place of the table.
pub fn json(cluster: &Cluster) -> serde_json::Value {
    let plan = cluster.plan();
    let settings = Vars::from_iter(with_settings(plan, control(plan, &plan.origin())));
    let edges = (0..plan.options.shape.edges).map(|index| {
        serde_json::json!({
            "name": format!("edge-{index}"),
            "http_port": plan.ports.edge_http(index),
            "webrtc_port": plan.ports.edge_rtc(index),
            "rtmp_port": (!is_off(plan, "EDGE_RTMP_LISTEN")).then(|| plan.ports.edge_rtmp(index)),
        })
    });
    serde_json::json!({
        "edges": edges.collect::<Vec<_>>(),
        "web": plan.origin(),
        "https": plan.options.https_origin(plan.ports),
        "api": cluster.admin().api,
        "rtmp": settings.get("RTMP_BASE_URL"),
        "srt": settings.get("SRT_BASE_URL"),
        "data": plan.data.root().to_string_lossy(),
    })
}

fn front(plan: &Plan, origin: &str, rows: &mut Vec<(String, String)>) {
    let ports = plan.ports;
    let shape = plan.options.shape;
    rows.push(("web".into(), origin.to_owned()));
    rows.extend(Some(plan.site_origin()).filter(|site| site != origin).map(|site| ("site".into(), site)));
    rows.extend(plan.options.https_origin(ports).map(|origin| ("HTTPS".into(), origin)));
    rows.push(("API".into(), format!("{origin}/api/v1/streams   (docs: {origin}/api/docs)")));
    rows.push(("manual".into(), format!("{origin}/docs/")));
    rows.push(("WHIP, WHEP".into(), format!("{origin}/rtc/v1/whip/STREAM   {origin}/rtc/v1/whep/STREAM")));
    let at = |port| std::net::SocketAddr::new(plan.options.host, port);
    let has_rtmp = !is_off(plan, "EDGE_RTMP_LISTEN");
    let has_srt = !is_off(plan, "EDGE_SRT_LISTEN");
    if has_rtmp {
        let rtmp = at(ports.edge_rtmp(0));
        rows.push(("RTMP".into(), format!("rtmp://{rtmp}/live/STREAM?token=STREAM_KEY")));
        rows.push(("RTMP backup".into(), format!("rtmp://{rtmp}/live/STREAM?token=STREAM_KEY&backup=1")));
    }
    if plan.settings.contains_key("RTMP_TLS_CERT") && !plan.settings.contains_key("EDGE_RTMPS_LISTEN") {
        rows.push(("RTMPS".into(), format!("rtmps://{}/live/STREAM?token=STREAM_KEY", at(ports.edge_rtmps()))));
    }
    if has_srt {
        rows.push(("SRT".into(), format!("srt://{}?streamid=STREAM_KEY", at(ports.edge_srt(0)))));
    }
    for i in 0..shape.controls {
        rows.push((format!("control-{i}"), format!("http://127.0.0.1:{}", ports.control(i))));
    }
    for i in 0..shape.edges {
        let port = |is_on: bool, port: u16| if is_on { port.to_string() } else { "off".to_owned() };
        let rtmp = port(has_rtmp, ports.edge_rtmp(i));
        let srt = port(has_srt, ports.edge_srt(i));
        let media = format!("webrtc {}, rtmp {rtmp}, srt {srt}", at(ports.edge_rtc(i)));
        rows.push((format!("edge-{i}"), format!("http://127.0.0.1:{}   {media}", ports.edge_http(i))));
    }
    let reset = format!("keystone users reset-password {EMAIL} --data {}", plan.data.root().display());
    rows.push(("administrator".into(), format!("{EMAIL}   (to set its password: {reset})")));
}

/// What this cluster lacks, and how to get it.
pub fn notices(plan: &Plan, config: &Config) -> Vec<String> {
    let mut notices = Vec::new();
    if !is_private(&plan.options, &plan.settings) && !plan.settings.contains_key("REGISTRATION") {
        notices
            .push("Registration is closed. Invite users with `keystone users add`, or set REGISTRATION=open.".into());
    }
    if plan.options.public.as_ref().is_some_and(|public| public.listen.is_some())
        && !plan.settings.contains_key("TRUSTED_PROXIES")
    {
        notices.push(
            "Warning: all clients of a reverse proxy share one rate limit. Add its address to TRUSTED_PROXIES.".into(),
        );
    }
    if let MediaChoice::Builtin { why, .. } = &plan.media {
        notices.push(format!("Using the built-in media node ({why}). It is not for production."));
        notices.push(format!("{GET_SRS}."));
    }
    if plan.options.scope == Scope::All && !plan.options.web_root.join("index.html").exists() {
        notices.push(format!("The web UI is not in {}. {GET_KEYSTONE}.", plan.options.web_root.display()));
    }
    if config.on_path("ffmpeg").is_none() && !plan.settings.contains_key("EDGE_FFMPEG") {
        notices.push("ffmpeg is not on the PATH. Thumbnails and the built-in node's audio conversion need it.".into());
        notices.push("On Debian or Ubuntu, run `sudo apt install ffmpeg`.".into());
    }
    notices
}

fn nodes(plan: &Plan, rows: &mut Vec<(String, String)>) {
    let kind = match &plan.media {
        MediaChoice::Srs { program, version } => format!("SRS {version} ({})", program.display()),
        MediaChoice::Builtin { .. } => "built-in".to_owned(),
    };
    rows.push(("media nodes".into(), kind));
    for node in &plan.nodes {
        let p = plan.ports;
        let k = node.index;
        let mut ports = vec![format!("rtmp {}", p.node_rtmp(k)), format!("webrtc {}", p.node_rtc(k))];
        if matches!(plan.media, MediaChoice::Srs { .. }) {
            ports.push(format!("http {}", p.node_http(k)));
        }
        rows.push((format!("  {}", node.id()), format!("{}   {}", node.api_url(), ports.join(", "))));
    }
}

fn stores(plan: &Plan, rows: &mut Vec<(String, String)>) {
    let users = store_users(plan);
    let as_whom = if users.is_empty() { String::new() } else { format!("   (as {})", users.join(", ")) };
    rows.push((
        "PostgreSQL".into(),
        format!("127.0.0.1:{}   files in {}", plan.ports.postgres(), plan.postgres.dir().display()),
    ));
    rows.push((
        "Redis".into(),
        format!("127.0.0.1:{}   files in {}{as_whom}", plan.ports.redis(), plan.redis.dir.display()),
    ));
}
