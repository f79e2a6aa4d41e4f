//! Reads an edge's Prometheus metrics.

use crate::wire::{Conn, get, text};
use anyhow::Context as _;
use std::net::SocketAddr;

pub(crate) struct Metrics(pub(crate) String);

impl Metrics {
    pub(crate) async fn scrape(edge: SocketAddr) -> anyhow::Result<Self> {
        Ok(Self(text(Conn::new(edge).request(&get("/metrics")).await?.body)?.to_owned()))
    }

    /// The sum of a metric's series whose labels contain `labels`. `None` if the edge does not export the metric.
    pub(crate) fn sum(&self, name: &str, labels: &str) -> anyhow::Result<Option<f64>> {
        let series = self.0.lines().filter(|line| line.split([' ', '{']).next() == Some(name) && line.contains(labels));
        let value = |line: &str| line.rsplit(' ').next().unwrap_or_default().parse::<f64>().context(line.to_owned());
        let sum = series.map(value).sum::<anyhow::Result<f64>>()?;
        Ok(self.0.contains(&format!("# TYPE {name} ")).then_some(sum))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_only_the_named_metric() {
        let metrics =
            Metrics("# TYPE a counter\na{route=\"x\"} 1\na{route=\"y\"} 2\n# TYPE ab gauge\nab 4\n".to_owned());
        let sums = [("a", ""), ("a", "route=\"y"), ("ab", ""), ("b", "")]
            .map(|(name, labels)| metrics.sum(name, labels).unwrap());
        assert_eq!(sums, [Some(3.0), Some(2.0), Some(4.0), None]);
    }
}
