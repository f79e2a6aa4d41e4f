//! Pulls RTSP: by TCP if the camera can, and otherwise by UDP or multicast.

mod connection;
mod playback;
mod ports;
mod setup;

use super::{error::Error, sink::Sink};
use crate::net::outbound::Outbound;
use playback::Playback;
use pull::auth::Login;
use setup::{Delivery, Target};
use std::time::Duration;
use tokio::time::sleep;
use url::Url;

/// Some cameras agree to TCP and then send nothing. After this long, UDP is tried as well.
const TCP_TIMEOUT: Duration = Duration::from_secs(4);

pub(super) async fn pull(
    outbound: &Outbound,
    mut url: Url,
    login: Option<&Login>,
    sink: &mut Sink,
) -> Result<(), Error> {
    // UniFi Protect's addresses ask for SRTP inside TLS, and work without it.
    if url.scheme() == "rtsps" && url.query() == Some("enableSrtp") {
        url.set_query(None);
    }
    let mut playback = Box::pin(start(Target { outbound, url, login })).await?;
    playback.run(sink).await
}

/// Returns once media arrives.
async fn start(target: Target<'_>) -> Result<Playback, Error> {
    let by_udp = async || target.play(&[Delivery::Udp]).await?.with_media().await;
    let playback = target.play(&[Delivery::Tcp, Delivery::Udp, Delivery::Multicast]).await?;
    if !playback.may_change_to_udp() {
        return playback.with_media().await;
    }
    let fallback = async {
        sleep(TCP_TIMEOUT).await;
        Box::pin(by_udp()).await
    };
    let error = tokio::select! {
        result = playback.with_media() => match result {
            Err(error @ Error::Closed) => error,
            result => return result,
        },
        Ok(playback) = fallback => return Ok(playback),
    };
    Box::pin(by_udp()).await.or(Err(error))
}
