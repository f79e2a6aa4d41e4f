//! Exports session traces by OTLP over HTTP with JSON (`OTEL_EXPORTER_OTLP_ENDPOINT`).
//!
//! The trace id is the session id, which is part of reservations and of the ticket that SRS's hooks return. The
//! client's POST at an edge, the reservation and the hooks at any control-api therefore form one trace, although SRS
//! does not propagate trace context. The id of the root span at the edge is derived from the session id, so other
//! processes can name it as their parent. Requests without a session are not exported.
//!
//! The encoding is OTLP 1.x's JSON mapping: ids in hexadecimal, timestamps as decimal strings.

use crate::{env::Env, shutdown::needs_restart};
use proto::SessionId;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use serde_json::{Value, json};
use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};
use tracing::{
    Event, Id, Level, Subscriber,
    field::{Field, Visit},
    span::{Attributes, Record},
};
use tracing_subscriber::{Layer, layer::Context, registry::LookupSpan};
use url::Url;

/// Maximum number of queued spans. Further ones are dropped, and their count is logged once the queue has emptied.
const QUEUE: usize = 4_096;
const BATCH: usize = 512;
/// How long a batch may take to fill.
const BATCH_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of an export request, and of the final flush at shutdown.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// The field that names the session.
const SESSION: &str = "session.id";

#[derive(Debug, Clone)]
pub struct Otlp {
    /// The collector, `http://host:4318`. `OTEL_EXPORTER_OTLP_ENDPOINT`.
    pub endpoint: Url,
    /// Sent with every request, such as the collector's key. `OTEL_EXPORTER_OTLP_HEADERS`.
    pub headers: HeaderMap,
    /// Fraction of sessions to trace. `OTEL_TRACES_SAMPLER_ARG`.
    pub share: f64,
    /// `service.name`.
    pub service: &'static str,
    /// Whether sessions start in this process, so that it creates the root spans.
    pub begins: bool,
}

impl Otlp {
    /// Reads the settings; `None` without a collector.
    pub fn read(env: &mut Env, service: &'static str, begins: bool) -> Option<Self> {
        let headers = env.read("OTEL_EXPORTER_OTLP_HEADERS", headers).unwrap_or_default();
        let share = env.read("OTEL_TRACES_SAMPLER_ARG", share).unwrap_or(1.0);
        Some(Self { endpoint: env.optional("OTEL_EXPORTER_OTLP_ENDPOINT")?, headers, share, service, begins })
    }
}

/// `name=value[,…]`, values percent-encoded, as OpenTelemetry defines it.
fn headers(text: &str) -> Result<HeaderMap, String> {
    let one = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        let query = format!("v={}", value.trim().replace('+', "%2B"));
        let (_, value) = url::form_urlencoded::parse(query.as_bytes()).next()?;
        let mut value = HeaderValue::from_str(&value).ok()?;
        value.set_sensitive(true);
        Some((HeaderName::try_from(name.trim()).ok()?, value))
    };
    text.split(',').map(one).collect::<Option<_>>().ok_or_else(|| "must be name=value[,name=value]".to_owned())
}

fn share(text: &str) -> Result<f64, String> {
    let share = text.parse().ok().filter(|share| (0.0..=1.0).contains(share));
    share.ok_or_else(|| "must be between 0 and 1".to_owned())
}

/// Whether a session is traced. This depends only on its id, so all processes agree.
fn sampled(session: SessionId, share: f64) -> bool {
    let sample = session.as_bytes().iter().rev().take(4).fold(0_u32, |sum, byte| (sum << 8) | u32::from(*byte));
    f64::from(sample) < share * (f64::from(u32::MAX) + 1.0)
}

/// Flushes the exporter at shutdown.
#[derive(Debug)]
pub struct Flush(mpsc::Sender<Message>);

impl Flush {
    /// Exports the queued spans, with a timeout.
    pub async fn finish(self) {
        let (done, sent) = oneshot::channel();
        if self.0.send(Message::End(done)).await.is_ok() {
            // The collector may be unavailable.
            tokio::time::timeout(EXPORT_TIMEOUT, sent).await.ok();
        }
    }
}

enum Message {
    Span(Value),
    End(oneshot::Sender<()>),
}

/// Collects spans; see [`start`].
pub struct Spans {
    to: mpsc::Sender<Message>,
    begins: bool,
    share: f64,
    dropped: Arc<AtomicU64>,
}

proto::debug_fields!(Spans { begins });

/// The layer, and the task that sends what it collects. Call it in a tokio runtime.
pub fn start(otlp: &Otlp) -> Result<(Spans, Flush), String> {
    let path = format!("{}/v1/traces", otlp.endpoint.as_str().trim_end_matches('/'));
    let url = Url::parse(&path).map_err(|_| "OTEL_EXPORTER_OTLP_ENDPOINT: not an address".to_owned())?;
    let client = reqwest::Client::builder()
        .timeout(EXPORT_TIMEOUT)
        .default_headers(otlp.headers.clone())
        .build()
        .map_err(|error| error.to_string())?;
    let (to, mut spans) = mpsc::channel(QUEUE);
    let dropped = Arc::<AtomicU64>::default();
    let layer = Spans { to: to.clone(), begins: otlp.begins, share: otlp.share, dropped: dropped.clone() };
    let service = otlp.service;
    tokio::spawn(
        async move { while needs_restart("traces", send(&mut spans, &dropped, &client, &url, service)).await {} },
    );
    Ok((layer, Flush(to)))
}

/// The state of an open span.
struct Open {
    id: [u8; 8],
    started_at: SystemTime,
    session: Option<SessionId>,
    fields: Vec<Value>,
    failed: bool,
}

impl Visit for Open {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == SESSION {
            self.session = SessionId::parse(value).ok();
        }
        self.fields.push(attribute(field.name(), value));
    }
}

fn attribute(name: &str, value: &str) -> Value {
    json!({"key": name, "value": {"stringValue": value}})
}

fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

/// The id of a session's root span: the second half of the session id, which is random and so not zero.
fn root_span_id(session: SessionId) -> [u8; 8] {
    let mut id = [0; 8];
    id.iter_mut().zip(session.as_bytes().iter().skip(8)).for_each(|(to, from)| *to = *from);
    id
}

fn nanos(at: SystemTime) -> String {
    at.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos().to_string()
}

impl<S> Layer<S> for Spans
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        let mut open = Open {
            id: crate::random::bytes(),
            started_at: SystemTime::now(),
            session: None,
            fields: Vec::new(),
            failed: false,
        };
        attributes.record(&mut open);
        span.extensions_mut().insert(open);
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        if let Some(open) = span.extensions_mut().get_mut::<Open>() {
            values.record(open);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        if *event.metadata().level() != Level::ERROR {
            return;
        }
        if let Some(span) = context.event_span(event)
            && let Some(open) = span.extensions_mut().get_mut::<Open>()
        {
            open.failed = true;
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        let Some(span) = context.span(&id) else { return };
        let Some(open) = span.extensions_mut().remove::<Open>() else { return };
        let above = |span: &tracing_subscriber::registry::SpanRef<'_, S>| {
            span.extensions().get::<Open>().map(|open| (open.id, open.session))
        };
        let parents: Vec<_> = span.scope().skip(1).filter_map(|span| above(&span)).collect();
        let Some(session) = open.session.or_else(|| parents.iter().find_map(|(_, session)| *session)) else { return };
        if !sampled(session, self.share) {
            return;
        }
        // In the process that opens sessions, the outermost span is the root. Its children must use that id too.
        let root = |outermost: bool, own: [u8; 8]| if outermost && self.begins { root_span_id(session) } else { own };
        let id = root(parents.is_empty(), open.id);
        let parent = match parents.first() {
            Some((own, _)) => hex(&root(parents.len() == 1, *own)),
            None if self.begins => String::new(),
            None => hex(&root_span_id(session)),
        };
        let status = if open.failed { json!({"code": 2}) } else { json!({}) };
        let made = json!({
            "traceId": hex(session.as_bytes()), "spanId": hex(&id), "parentSpanId": parent, "name": span.name(),
            "kind": if parents.is_empty() { 2 } else { 1 }, "startTimeUnixNano": nanos(open.started_at),
            "endTimeUnixNano": nanos(SystemTime::now()), "attributes": open.fields, "status": status,
        });
        if self.to.try_send(Message::Span(made)).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn send(
    spans: &mut mpsc::Receiver<Message>,
    dropped: &AtomicU64,
    client: &reqwest::Client,
    url: &Url,
    service: &'static str,
) {
    let mut reached = true;
    let mut ended = None;
    while ended.is_none() {
        let mut batch = Vec::new();
        let Some(first) = spans.recv().await else { return };
        let deadline = Instant::now() + BATCH_TIMEOUT;
        let mut next = Some(first);
        while let Some(message) = next.take() {
            match message {
                Message::Span(span) => batch.push(span),
                Message::End(done) => ended = Some(done),
            }
            if ended.is_none() && batch.len() < BATCH {
                next = tokio::time::timeout_at(deadline, spans.recv()).await.unwrap_or_default();
            }
        }
        if !batch.is_empty() {
            let body = json!({"resourceSpans": [{
                "resource": {"attributes": [attribute("service.name", service)]},
                "scopeSpans": [{"scope": {"name": "keystone"}, "spans": batch}],
            }]});
            let sent = client.post(url.clone()).json(&body).send().await.and_then(reqwest::Response::error_for_status);
            if reached && sent.is_err() {
                tracing::warn!("cannot export to OTEL_EXPORTER_OTLP_ENDPOINT; dropping traces until it responds");
            }
            reached = sent.is_ok();
        }
        if spans.is_empty() {
            let dropped = dropped.swap(0, Ordering::Relaxed);
            if dropped > 0 {
                tracing::warn!(dropped, "spans were not exported: the collector is too slow");
            }
        }
    }
    if let Some(done) = ended {
        // The receiver may have timed out.
        done.send(()).ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;
    use tracing_subscriber::layer::SubscriberExt as _;

    const ID: [u8; 16] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16];

    fn layer(begins: bool) -> (Spans, mpsc::Receiver<Message>) {
        let (to, spans) = mpsc::channel(16);
        (Spans { to, begins, share: 1.0, dropped: Arc::default() }, spans)
    }

    fn taken(spans: &mut mpsc::Receiver<Message>) -> Vec<Value> {
        std::iter::from_fn(|| match spans.try_recv() {
            Ok(Message::Span(span)) => Some(span),
            Ok(Message::End(_)) | Err(_) => None,
        })
        .collect()
    }

    #[test]
    fn spans_of_two_processes_form_one_trace() {
        let session = SessionId::from_bytes(ID);
        let (edge, mut of_edge) = layer(true);
        tracing::subscriber::with_default(tracing_subscriber::registry().with(edge), || {
            let request = tracing::info_span!("request", session.id = tracing::field::Empty, request.id = "r1");
            let _entered = request.enter();
            request.record("session.id", tracing::field::display(session));
            tracing::info_span!("srs.post").in_scope(|| tracing::error!("no answer"));
        });
        let (control, mut of_control) = layer(false);
        tracing::subscriber::with_default(tracing_subscriber::registry().with(control), || {
            tracing::info_span!("request", route = "/metrics").in_scope(|| ());
            tracing::info_span!("request", session.id = %session).in_scope(|| ());
        });
        let edge = taken(&mut of_edge);
        let control = taken(&mut of_control);
        let [post, request] = edge.as_slice() else { panic!("{edge:?}") };
        let [hook] = control.as_slice() else { panic!("what belongs to no session is not exported: {control:?}") };
        for span in [post, request, hook] {
            assert_eq!(span["traceId"], "0102030405060708090a0b0c0d0e0f10");
        }
        assert_eq!((&request["spanId"], &request["parentSpanId"]), (&"090a0b0c0d0e0f10".into(), &"".into()));
        assert_eq!((&post["parentSpanId"], &hook["parentSpanId"]), (&request["spanId"], &request["spanId"]));
        assert_eq!((&post["status"]["code"], &request["status"]), (&2.into(), &json!({})));
        assert!(request["attributes"].to_string().contains("r1"));
        let time = |span: &Value, name: &str| span[name].as_str().unwrap().parse::<u128>().unwrap();
        assert!(time(request, "startTimeUnixNano") <= time(post, "startTimeUnixNano"));
        assert!(time(post, "endTimeUnixNano") <= time(request, "endTimeUnixNano"));
    }

    #[test]
    fn sampling_follows_the_ratio_and_is_deterministic() {
        let ids = (0..1_000_u32).map(|n| {
            SessionId::from_bytes([n.wrapping_mul(2_654_435_761).to_be_bytes(); 4].concat().try_into().unwrap())
        });
        let traced = ids.filter(|id| sampled(*id, 0.25)).count();
        assert!((200..300).contains(&traced), "{traced}");
        assert!(sampled(SessionId::from_bytes([255; 16]), 1.0) && !sampled(SessionId::from_bytes([0; 16]), 0.0));
        assert!(share("1.5").is_err() && share("NaN").is_err() && headers("a").is_err() && headers("a=b%0Ac").is_err());
    }

    #[actix_web::test]
    async fn dropped_spans_are_logged_while_the_process_runs() {
        let endpoint = format!("http://{}", crate::testing::free_address());
        let mut env = Env::new([("OTEL_EXPORTER_OTLP_ENDPOINT".to_owned(), endpoint)]);
        let (spans, flush) = start(&Otlp::read(&mut env, "edge-gateway", true).unwrap()).unwrap();
        let log = Arc::new(Log::default());
        let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(log.clone());
        let _subscribed = tracing::subscriber::set_default(tracing_subscriber::registry().with(spans).with(lines));
        for _ in 0..QUEUE + 7 {
            tracing::info_span!("request", session.id = %SessionId::from_bytes(ID)).in_scope(|| ());
        }
        flush.finish().await;
        let text = String::from_utf8(log.0.lock().unwrap().clone()).unwrap();
        assert!(text.contains("too slow dropped=7"), "{text}");
    }

    #[derive(Default)]
    struct Log(Mutex<Vec<u8>>);

    impl std::io::Write for &Log {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[actix_web::test]
    async fn all_batches_reach_the_collector() {
        let seen: Arc<Mutex<Vec<Value>>> = Arc::default();
        let keep = seen.clone();
        let server = actix_web::HttpServer::new(move || {
            let keep = keep.clone();
            let take = move |request: actix_web::HttpRequest, body: actix_web::web::Json<Value>| {
                let keep = keep.clone();
                assert_eq!(request.headers().get("x-key").unwrap(), "a b");
                async move {
                    keep.lock().unwrap().push(body.into_inner());
                    "{}"
                }
            };
            actix_web::App::new().route("/otlp/v1/traces", actix_web::web::post().to(take))
        });
        let server = server.workers(1).disable_signals().bind(("127.0.0.1", 0)).unwrap();
        let port = server.addrs()[0].port();
        let running = server.run();
        let handle = running.handle();
        tokio::spawn(running);
        let endpoint = format!("http://127.0.0.1:{port}/otlp");
        let set =
            [("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint), ("OTEL_EXPORTER_OTLP_HEADERS", "x-key=a%20b,x-other=c".into())];
        let mut env = Env::new(set.map(|(name, value)| (name.to_owned(), value)));
        let (spans, flush) = start(&Otlp::read(&mut env, "edge-gateway", true).unwrap()).unwrap();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(spans), || {
            tracing::info_span!("request", session.id = %SessionId::from_bytes(ID)).in_scope(|| ());
        });
        flush.finish().await;
        let seen = seen.lock().unwrap().clone();
        let resource = &seen[0]["resourceSpans"][0];
        assert_eq!(resource["resource"]["attributes"][0]["value"]["stringValue"], "edge-gateway");
        assert_eq!(resource["scopeSpans"][0]["spans"][0]["name"], "request");
        handle.stop(false).await;
    }
}
