//! The subset of SRS's HTTP API that the services use: `/api/v1/{versions,streams,clients}`, and its exporter's
//! metrics.
//!
//! As in SRS 5.0.216 (`srs_app_http_api.cpp`), errors are `{"code":N}` with status 200, an unknown path returns the
//! root listing, and `count` is at least 10.

use super::{
    heartbeat::memory_kib,
    http::{Call, HandlerResult, reply},
    identity::{Identity, VERSION},
    query::Query,
    registry::{Client, Registry, Stream, Transfer},
    shared::Node,
};
use hyper::{Method, StatusCode};
use serde_json::{Value, json};

/// SRS: `ERROR_RTMP_CLIENT_NOT_FOUND`.
const CLIENT_NOT_FOUND: u32 = 2049;
/// The minimum and default page size.
const PAGE_MIN: usize = 10;
/// The one virtual host.
const VHOST: &str = "vid-default";

pub(crate) async fn handle(node: Node, call: Call) -> HandlerResult {
    let path = call.path.trim_end_matches('/');
    if path == "/metrics" {
        return reply(StatusCode::OK, "text/plain; version=0.0.4", metrics(&node));
    }
    let kicked = match path.strip_prefix("/api/v1/clients/") {
        Some(id) if call.method == Method::DELETE => Some(node.kick(id).await),
        Some(_) | None => None,
    };
    let (name, value) = {
        let registry = node.registry();
        let query = Query::parse(&call.query);
        match path.strip_prefix("/api/v1/").unwrap_or_default() {
            "versions" => ("data", versions()),
            "streams" => ("streams", page(registry.streams.iter(), &query, |one| stream(&registry, one))),
            "clients" => ("clients", page(registry.clients.values(), &query, |one| client(&node, &registry, one))),
            path => match (kicked, path.strip_prefix("clients/").map(|id| registry.clients.get(id))) {
                (None, Some(Some(one))) => ("client", client(&node, &registry, one)),
                (Some(true), _) => ("client", Value::Null),
                (_, Some(_)) => ("code", CLIENT_NOT_FOUND.into()),
                (_, None) => ("urls", json!({"api": "the keystone-devnode subset of the SRS api"})),
            },
        }
    };
    let Identity { server_id, service_id, pid } = &node.identity;
    // The fields of every successful response.
    let mut body = json!({"code": 0, "server": server_id, "service": service_id, "pid": pid.to_string()});
    body[name] = value;
    reply(StatusCode::OK, "application/json", body.to_string())
}

fn versions() -> Value {
    // The numbers name the SRS API that the node implements.
    json!({"major": 5, "minor": 0, "revision": 0, "version": VERSION,
           "software": concat!("keystone-devnode/", env!("CARGO_PKG_VERSION"))})
}

/// The metrics of SRS's exporter, under the same names. It has no per-stream metrics.
fn metrics(node: &Node) -> String {
    let registry = node.registry();
    let Transfer { received, sent } = registry.traffic();
    let streams = registry.streams.values().filter(|stream| stream.active).count();
    let Identity { server_id, service_id, pid } = &node.identity;
    format!(
        "# TYPE srs_build_info gauge\nsrs_build_info{{server=\"{server_id}\",service=\"{service_id}\",pid=\"{pid}\",version=\"{VERSION}\"}} 1\n\
         # TYPE srs_cpu_percent gauge\nsrs_cpu_percent 0\n# TYPE srs_memory gauge\nsrs_memory {}\n\
         # TYPE srs_streams gauge\nsrs_streams {streams}\n# TYPE srs_clients gauge\nsrs_clients {}\n\
         # TYPE srs_receive_bytes_total counter\nsrs_receive_bytes_total {received}\n\
         # TYPE srs_send_bytes_total counter\nsrs_send_bytes_total {sent}\n",
        memory_kib(),
        registry.clients.len(),
    )
}

fn page<T>(items: impl Iterator<Item = T>, query: &Query, show: impl Fn(T) -> Value) -> Value {
    let number = |name: &str| query.get(name).and_then(|value| value.parse::<usize>().ok()).unwrap_or(0);
    items.skip(number("start")).take(number("count").max(PAGE_MIN)).map(show).collect()
}

fn stream(registry: &Registry, (url, stream): (&String, &Stream)) -> Value {
    let on = || registry.clients.values().filter(|client| client.subject.url == *url);
    let holder = stream.holder.as_ref().and_then(|id| registry.clients.get(id));
    let bytes: Transfer = on().map(|client| client.traffic.totals()).sum();
    let kbps: Transfer = on().map(Client::kbps).sum();
    let mut publish = json!({"active": stream.active});
    if stream.active
        && let Some(holder) = holder
    {
        publish["cid"] = holder.subject.client_id.clone().into();
    }
    json!({
        "id": stream.id, "name": stream.name, "vhost": VHOST, "app": stream.app,
        "tcUrl": holder.map_or("", |holder| holder.subject.tc_url.as_str()),
        "url": url, "live_ms": kit::clock::unix_ms(), "clients": on().count(), "frames": 0,
        "send_bytes": bytes.sent, "recv_bytes": bytes.received,
        "kbps": {"recv_30s": kbps.received, "send_30s": kbps.sent},
        "publish": publish,
    })
}

fn client(node: &Node, registry: &Registry, client: &Client) -> Value {
    let subject = &client.subject;
    let bytes = client.traffic.totals();
    let kbps = client.kbps();
    json!({
        "id": subject.client_id, "vhost": VHOST,
        "stream": registry.streams.get(&subject.url).map_or("", |stream| stream.id.as_str()),
        "ip": subject.ip, "pageUrl": subject.page_url, "swfUrl": "", "tcUrl": subject.tc_url, "url": subject.url,
        "name": subject.stream, "type": client.kind.as_str(), "publish": client.kind.publishes(),
        "alive": node.now().saturating_sub(client.since).as_secs_f64(),
        "send_bytes": bytes.sent, "recv_bytes": bytes.received,
        "kbps": {"recv_30s": kbps.received, "send_30s": kbps.sent},
    })
}
