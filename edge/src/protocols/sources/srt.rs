//! Calls an SRT listener, and receives its transport stream.

use super::{error::Error, segments::TransportStream, sink::Sink};
use crate::net::{
    libsrt::{Receiver, Socket},
    outbound::Outbound,
};
use percent_encoding::percent_decode_str;
use std::time::Duration;
use url::Url;

/// A greater `latency` is in microseconds, as FFmpeg and OBS write it.
const LATENCY_MS_MAX: u64 = 15_000;

/// Unlike in a form, `+` stands for itself.
fn parameter(url: &Url, name: &str) -> Option<String> {
    let value = url.query()?.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?;
    Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
}

pub(super) async fn pull(outbound: &Outbound, url: &Url, sink: &mut Sink) -> Result<(), Error> {
    let (host, port) = url.host_str().zip(url.port()).ok_or(Error::Address)?;
    let at = outbound
        .addresses(host, port)
        .await?
        .into_iter()
        .min_by_key(std::net::SocketAddr::is_ipv6)
        .ok_or(Error::Address)?;
    let latency = parameter(url, "latency").map(|text| text.parse::<u64>().map_err(|_| Error::Address)).transpose()?;
    let latency =
        latency.map(|number| Duration::from_millis(if number > LATENCY_MS_MAX { number / 1_000 } else { number }));
    let socket = Socket::connect(
        at,
        &parameter(url, "streamid").unwrap_or_default(),
        parameter(url, "passphrase").as_deref(),
        latency,
    )?;
    if !socket.connected().await {
        return Err(Error::NotAccepted);
    }
    let mut stream = TransportStream::default();
    let mut receiver = Receiver::new(socket, sink.pacing.clone().unwrap_or_default());
    loop {
        receiver.tick().await;
        let result = receiver.read();
        sink.send_all(stream.push(receiver.data())?).await?;
        if result.is_err() || (receiver.data().is_empty() && receiver.is_closed()) {
            return Err(Error::Closed);
        }
    }
}
