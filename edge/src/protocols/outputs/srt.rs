//! Restreams by SRT, as a caller.

use super::{END_WITHIN, OutputError, Shared};
use crate::protocols::srt::{Sender, Socket};
use proto::internal::OutputWork;
use std::{
    pin::pin,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::{sync::watch, time::timeout};
use url::Url;

/// libsrt gives up after 3 s.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// Sends a stream until its output changes (`true`) or is no longer assigned to this edge (`false`).
pub(super) async fn send(
    shared: &Shared,
    item: &OutputWork,
    work: &mut watch::Receiver<OutputWork>,
) -> Result<bool, OutputError> {
    let mut watched = shared.watch(item)?;
    let sent = AtomicU64::new(0);
    let mut stalled = pin!(shared.monitor(item, &sent));
    let connected = async {
        watched.ready().await;
        connect(shared, item).await
    };
    let socket = tokio::select! {
        socket = connected => socket?,
        error = &mut stalled => return Err(error),
        changed = work.changed() => return Ok(changed.is_ok()),
    };
    tracing::info!(stream.id = %item.stream, output = %item.id, "restream started");
    let mut sender = Sender::new(socket, |len| _ = sent.fetch_add(len, Ordering::Relaxed));
    let changed = tokio::select! {
        Err(_) = sender.remux(&mut watched) => return Err(OutputError::Closed),
        error = stalled => return Err(error),
        changed = work.changed() => changed,
    };
    drop(timeout(END_WITHIN, sender.flush()).await);
    Ok(changed.is_ok())
}

async fn connect(shared: &Shared, item: &OutputWork) -> Result<Socket, OutputError> {
    let url = Url::parse(&item.url).map_err(|_| OutputError::Address)?;
    let host = url.host_str().ok_or(OutputError::Address)?;
    let port = url.port().ok_or(OutputError::Address)?;
    let found = shared.outbound.addresses(host, port).await?;
    let at = *found.first().ok_or(OutputError::Address)?;
    let latency = item.latency_ms.map(|millis| Duration::from_millis(millis.into()));
    let socket =
        Socket::connect(at, &item.stream_key, item.passphrase.as_deref(), latency).map_err(OutputError::Srt)?;
    if timeout(CONNECT_TIMEOUT, socket.connected()).await == Ok(true) {
        Ok(socket)
    } else {
        Err(OutputError::NotAccepted)
    }
}
