//! The metrics of one service: registered once, and listed for docs/metrics.md.

pub use prometheus::{Gauge, GaugeVec, Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

use parking_lot::Mutex;
use prometheus::{
    HistogramOpts, Opts, Registry, TextEncoder,
    core::Collector,
    proto::{MetricFamily, MetricType},
};
use std::{fmt::Write as _, sync::Arc};

/// Declares a struct of metrics and its `new`, which registers them in a [`MetricRegistry`].
///
/// Each has its kind, name, labels if any, and help; histograms have their upper bounds after a semicolon.
///
/// ```
/// kit::metrics! {
///     /// HTTP requests.
///     pub struct HttpMetrics {
///         requests: IntCounterVec("app_http_requests_total", ["status"], "HTTP requests answered."),
///         seconds: Histogram("app_http_request_seconds", "Time to answer a request."; [0.1, 1.0]),
///     }
/// }
/// let metrics = HttpMetrics::new(&kit::metrics::MetricRegistry::new());
/// metrics.requests.with_label_values(&["200"]).inc();
/// ```
#[macro_export]
macro_rules! metrics {
    ($(#[$meta:meta])* $vis:vis struct $group:ident {
        $($field:ident: $kind:ident($name:literal, $([$($label:literal),+],)? $help:literal $(; $bounds:expr)?),)+
    }) => {
        $(#[$meta])*
        #[derive(Debug, Clone)]
        $vis struct $group { $(#[doc = $help] $vis $field: $crate::metrics::$kind,)+ }

        impl $group {
            $vis fn new(registry: &$crate::metrics::MetricRegistry) -> Self {
                Self {
                    $($field: registry.add($name, &[$($($label),+)?], $help, &<[&[f64]]>::concat(&[$(&$bounds)?])),)+
                }
            }
        }
    };
}

/// A kind of metric that [`metrics!`] can declare.
pub trait Metric: Collector + Clone + 'static {
    fn make(opts: Opts, labels: &[&str], bounds: Vec<f64>) -> prometheus::Result<Self>;
}

macro_rules! kinds {
    ($($kind:ident($opts:ident, $labels:ident, $bounds:ident) $make:expr;)+) => {
        $(impl Metric for $kind {
            fn make($opts: Opts, $labels: &[&str], $bounds: Vec<f64>) -> prometheus::Result<Self> {
                $make
            }
        })+
    };
}

kinds! {
    Gauge(opts, _labels, _bounds) Self::with_opts(opts);
    IntGauge(opts, _labels, _bounds) Self::with_opts(opts);
    IntCounter(opts, _labels, _bounds) Self::with_opts(opts);
    GaugeVec(opts, labels, _bounds) Self::new(opts, labels);
    IntGaugeVec(opts, labels, _bounds) Self::new(opts, labels);
    IntCounterVec(opts, labels, _bounds) Self::new(opts, labels);
    Histogram(opts, _labels, bounds) Self::with_opts(HistogramOpts::from(opts).buckets(bounds));
    HistogramVec(opts, labels, bounds) Self::new(HistogramOpts::from(opts).buckets(bounds), labels);
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    pub name: String,
    /// `counter`, `gauge` or `histogram`.
    pub kind: &'static str,
    /// Label names, in declaration order.
    pub labels: Vec<String>,
    pub help: String,
}

impl Row {
    /// As a row of the table in docs/metrics.md.
    pub fn line(&self) -> String {
        let labels = self.labels.iter().map(|label| format!("`{label}`")).collect::<Vec<_>>().join(", ");
        let labels = if labels.is_empty() { "–".to_owned() } else { labels };
        format!("| `{}` | {} | {labels} | {} |", self.name, self.kind, self.help)
    }
}

/// A registry that can list its metrics. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct MetricRegistry {
    registry: Registry,
    rows: Arc<Mutex<Vec<Row>>>,
}

impl MetricRegistry {
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers a metric and returns it.
    ///
    /// # Panics
    ///
    /// If the name is invalid or already registered. Any startup or test reveals that bug.
    pub fn add<M: Metric>(&self, name: &str, labels: &[&str], help: &str, bounds: &[f64]) -> M {
        self.try_add(M::make(Opts::new(name, help), labels, bounds.to_vec())).expect("names are well formed and unique")
    }

    fn try_add<M: Metric>(&self, made: prometheus::Result<M>) -> prometheus::Result<M> {
        let made = made?;
        // A metric without children is collected as an empty family, which still knows its type.
        let kind = made.collect().first().map_or("untyped", type_name);
        let rows = made.desc().into_iter().map(|desc| Row {
            name: desc.fq_name.clone(),
            kind,
            labels: desc.variable_labels.clone(),
            help: desc.help.clone(),
        });
        self.rows.lock().extend(rows);
        self.registry.register(Box::new(made.clone()))?;
        Ok(made)
    }

    /// Registers the standard `process_*` metrics, the truncation counter, and the version as `{prefix}_build_info`.
    ///
    /// # Panics
    /// As [`MetricRegistry::add`].
    pub fn add_process(&self, prefix: &str, version: &str) {
        let process = Box::new(prometheus::process_collector::ProcessCollector::for_self());
        self.registry.register(process).expect("a service has one process");
        self.try_add(Ok(crate::truncation::TRUNCATIONS.clone())).expect("a service has one process");
        let info = format!("{prefix}_build_info");
        self.add::<IntGaugeVec>(&info, &["version"], "Always 1, labelled with the running version.", &[])
            .with_label_values(&[version])
            .set(1);
    }

    /// All metrics sorted by name, except the standard `process_*` ones.
    pub fn rows(&self) -> Vec<Row> {
        let mut rows = self.rows.lock().clone();
        rows.sort();
        rows
    }

    /// Everything in Prometheus's text format.
    pub fn text(&self) -> String {
        let mut out = String::new();
        if let Err(error) = TextEncoder::new().encode_utf8(&self.registry.gather(), &mut out) {
            tracing::error!(%error, "metrics cannot be written");
        }
        out
    }

    /// Checks that `page` (docs/metrics.md) has all of [`Self::rows`], and no other row whose name starts with
    /// `prefix`. Fails with a diff.
    pub fn compare(&self, page: &str, prefix: &str) -> Result<(), String> {
        let start = format!("| `{prefix}");
        let lines: Vec<String> = self.rows().iter().map(Row::line).collect();
        let is_own = |line: &&str| line.starts_with(&start) || lines.iter().any(|known| known == line);
        let documented: Vec<&str> = page.lines().filter(is_own).collect();
        let mut difference = String::new();
        for line in documented.iter().filter(|line| !lines.iter().any(|known| known == *line)) {
            writeln!(difference, "- {line}").map_err(|error| error.to_string())?;
        }
        for line in lines.iter().filter(|line| !documented.contains(&line.as_str())) {
            writeln!(difference, "+ {line}").map_err(|error| error.to_string())?;
        }
        if difference.is_empty() { Ok(()) } else { Err(format!("docs/metrics.md:\n{difference}")) }
    }
}

fn type_name(family: &MetricFamily) -> &'static str {
    match family.get_field_type() {
        MetricType::COUNTER => "counter",
        MetricType::GAUGE => "gauge",
        MetricType::HISTOGRAM => "histogram",
        MetricType::SUMMARY => "summary",
        MetricType::UNTYPED => "untyped",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::metrics! {
        struct Two {
            bs: IntCounterVec("b_total", ["kind"], "Bs."),
            times: Histogram("a_seconds", "As."; [1.0]),
        }
    }

    #[test]
    fn metrics_are_listed_before_their_first_sample() {
        let registry = MetricRegistry::new();
        let two = Two::new(&registry);
        registry.add_process("x", "1.2.3");
        let lines: Vec<String> = registry.rows().iter().map(Row::line).collect();
        let truncations = "| `keystone_truncations_total` | counter | `limit` | Times that a limit made the process leave entries out. |";
        let info = "| `x_build_info` | gauge | `version` | Always 1, labelled with the running version. |";
        assert_eq!(
            lines,
            ["| `a_seconds` | histogram | – | As. |", "| `b_total` | counter | `kind` | Bs. |", truncations, info]
        );
        let text = registry.text();
        assert!(text.contains("x_build_info{version=\"1.2.3\"} 1") && text.contains("process_open_fds"), "{text}");
        let page = format!("words\n{}\n| `a_old` | gauge | – | Gone. |\n", lines[0]);
        assert_eq!(
            registry.compare(&page, "a_").unwrap_err().lines().nth(1),
            Some("- | `a_old` | gauge | – | Gone. |")
        );
        assert_eq!(registry.compare(&lines.join("\n"), ""), Ok(()));
        two.bs.with_label_values(&["round"]).inc();
        two.times.observe(0.5);
        let text = registry.text();
        assert!(text.contains("b_total{kind=\"round\"} 1") && text.contains("a_seconds_bucket{le=\"1\"} 1"), "{text}");
        assert!(registry.try_add(IntCounter::new("a_seconds", "As.")).is_err(), "a name is taken");
    }
}
