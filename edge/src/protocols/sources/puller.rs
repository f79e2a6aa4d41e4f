//! Chooses the protocol for an address.

use super::{error::Error, http, rtmp, rtsp, sink::Sink, srt, tls::Verifier, udp};
use crate::net::outbound::Outbound;
use kit::net::Networks;
use proto::internal::SourceAddress;
use pull::auth::Login;
use std::sync::Arc;
use tokio_rustls::rustls::client::{Resumption, WebPkiServerVerifier};
use url::Url;

pub(super) struct Puller {
    outbound: Outbound,
    authorities: Arc<WebPkiServerVerifier>,
}

impl Puller {
    pub(super) fn new(allowed: Networks) -> anyhow::Result<Self> {
        let mut tls = kit::tls::client_config(None).map_err(anyhow::Error::msg)?;
        // A resumed session would skip the check of a source's fingerprint.
        tls.resumption = Resumption::disabled();
        let roots = Arc::new(kit::tls::roots(None).map_err(anyhow::Error::msg)?);
        let authorities = WebPkiServerVerifier::builder_with_provider(roots, tls.crypto_provider().clone()).build()?;
        Ok(Self {
            outbound: Outbound { allowed, setting: "SOURCE_NETWORKS", tls: Arc::new(tls), pacing: None },
            authorities,
        })
    }

    /// `Ok` if the stream has ended regularly.
    pub(super) async fn pull(
        &self,
        address: &SourceAddress,
        login: Option<&Login>,
        sink: &mut Sink,
    ) -> Result<(), Error> {
        let url = Url::parse(&address.url).map_err(|_| Error::Address)?;
        let mut tls = (*self.outbound.tls).clone();
        let pin = url.host_str().zip(address.fingerprint.clone());
        let verifier = Verifier::install(&mut tls, self.authorities.clone(), pin)?;
        let outbound = &Outbound { tls: Arc::new(tls), pacing: sink.pacing.clone(), ..self.outbound.clone() };
        let result = match url.scheme() {
            "rtsp" | "rtsps" => Box::pin(rtsp::pull(outbound, url, login, sink)).await,
            "rtmp" | "rtmps" => Box::pin(rtmp::pull(outbound, &url, login, sink)).await,
            "http" | "https" => Box::pin(http::pull(outbound, url, login, sink)).await,
            "srt" => Box::pin(srt::pull(outbound, &url, sink)).await,
            "udp" | "rtp" => Box::pin(udp::pull(outbound, &url, sink)).await,
            _ => Err(Error::Address),
        };
        result.map_err(|error| verifier.refusal().unwrap_or(error))
    }
}
