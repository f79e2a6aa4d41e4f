//! Logs: one subscriber, JSON lines for machines or text for people, filtered by `RUST_LOG`.

use crate::otlp::{self, Flush, Otlp};
use proto::{SessionId, StreamId};
use std::str::FromStr;
use tracing_subscriber::{EnvFilter, layer::SubscriberExt as _, util::SubscriberInitExt as _};

/// The log format (`LOG_FORMAT`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LogFormat {
    /// One JSON object per line.
    #[default]
    Json,
    /// Human-readable text.
    Text,
}

impl FromStr for LogFormat {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "json" => Ok(Self::Json),
            "text" => Ok(Self::Text),
            _ => Err("must be `json` or `text`"),
        }
    }
}

/// The default for `RUST_LOG`: Keystone's own events, and only warnings from libraries.
pub const FILTER_DEFAULT: &str = "warn,control=info,cluster=info,edge=info,kit=info,keystone=info,symphonia=off";

/// Starts logging to standard error. `filter` is the value of `RUST_LOG`, if set. With `otlp`, also exports traces and
/// returns a handle that flushes them.
pub fn start(format: LogFormat, filter: Option<&str>, otlp: Option<&Otlp>) -> Result<Option<Flush>, String> {
    let filter =
        EnvFilter::try_new(filter.unwrap_or(FILTER_DEFAULT)).map_err(|_| "RUST_LOG: not a filter".to_owned())?;
    let (spans, flush) = otlp.map(otlp::start).transpose()?.unzip();
    let registry = tracing_subscriber::registry().with(filter).with(spans);
    let started = match format {
        LogFormat::Json => {
            let layer = tracing_subscriber::fmt::layer().json().flatten_event(true).with_writer(std::io::stderr);
            registry.with(layer).try_init()
        }
        LogFormat::Text => registry.with(tracing_subscriber::fmt::layer().with_writer(std::io::stderr)).try_init(),
    };
    started.map_err(|_| "logging was started twice".to_owned())?;
    Ok(flush)
}

/// Records the stream and session on the current span, which must declare both fields.
pub fn record_session(stream: &StreamId, session: &SessionId) {
    let span = tracing::Span::current();
    span.record("stream.id", tracing::field::display(stream));
    span.record("session.id", tracing::field::display(session));
}

/// An error with its causes, outermost first, in one line of a log.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut line = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        line.push_str(": ");
        line.push_str(&cause.to_string());
        next = cause.source();
    }
    line
}
