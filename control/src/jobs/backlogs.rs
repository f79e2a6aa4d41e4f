//! Measures the work that is waiting or failing, for the metrics.

use crate::{
    ports::Ports,
    store::pg::{diagnostics, sources},
};
use cluster::Failure;

pub(super) async fn measure(ports: &Ports) -> Result<(), Failure> {
    let webhooks = diagnostics::webhooks(&ports.pg).await?;
    let restreams = diagnostics::restreams(&ports.pg).await?;
    let metrics = &ports.metrics.media;
    metrics.webhook_pending.set(webhooks.pending.try_into()?);
    metrics.webhook_oldest.set(webhooks.oldest_pending_seconds.try_into()?);
    metrics.restreams_failing.set(restreams.failing.try_into()?);
    metrics.sources_failing.set(sources::failing(&ports.pg, 1).await?.1);
    Ok(())
}
