//! This crate's WHIP client as a publisher.

use super::{ffmpeg, lab::Stream, publish::whip_url};
use crate::media::{self, PublishOptions};
use anyhow::{bail, ensure};
use std::{net::SocketAddr, path::Path, time::Duration};
use tokio::net::UdpSocket;
use tokio_util::sync::CancellationToken;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
const DATAGRAM_BYTES_MAX: usize = 2_048;

pub(super) async fn publish(
    stream: &Stream<'_>,
    file: &Path,
    lost_hellos: u32,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let extract = async |track: Option<&str>, options: &str| match track {
        Some(_) => ffmpeg::run(ffmpeg::command("-i").arg(file).args(options.split(' '))).await,
        None => Ok(Vec::new()),
    };
    let clip = stream.case.clip;
    let edge = stream.lab.ingest_rtc;
    let source = media::Source::Encoded {
        h264: extract(clip.video, "-c copy -bsf:v h264_mp4toannexb,h264_metadata=aud=insert -f h264 pipe:1")
            .await?
            .into(),
        ogg_opus: extract(clip.audio, "-vn -c copy -f ogg pipe:1").await?.into(),
        fps: clip.frame_rate,
    };
    let relay = UdpSocket::bind((edge.ip(), 0)).await?;
    let lossy = lost_hellos > 0;
    let options = PublishOptions {
        url: whip_url(stream),
        token: Some(stream.key.clone()),
        local_ip: Some(edge.ip()),
        via: lossy.then_some(relay.local_addr()?),
        dtls_passive: lossy,
        source,
        ..PublishOptions::default()
    };
    let session = async {
        let mut session = media::publish(options).await?;
        ensure!(session.connected(HANDSHAKE_TIMEOUT).await.is_ok(), "not connected within {HANDSHAKE_TIMEOUT:?}");
        if let Some(reason) = stop.run_until_cancelled(session.ended()).await {
            bail!("the session ended early: {}", reason.unwrap_or_default());
        }
        Ok(session.stop().await.map(drop)?)
    };
    let mut to_lose = lost_hellos;
    tokio::select! {
        result = session => result?,
        result = lose_hellos(&relay, edge, &mut to_lose) => result?,
    }
    ensure!(to_lose == 0, "the edge was not the DTLS client");
    Ok(())
}

/// Relays datagrams between a client and the edge, except for the edge's first `ClientHello` messages.
async fn lose_hellos(socket: &UdpSocket, edge: SocketAddr, to_lose: &mut u32) -> anyhow::Result<()> {
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let mut client = None;
    loop {
        let (length, from) = socket.recv_from(&mut buffer).await?;
        let datagram = &buffer[..length];
        // RFC 6347: content type 22 is a handshake, whose message type follows the 13-byte record header.
        let is_hello = datagram.first() == Some(&22) && datagram.get(13) == Some(&1);
        if from != edge {
            client = Some(from);
            socket.send_to(datagram, edge).await?;
        } else if is_hello && *to_lose > 0 {
            *to_lose -= 1;
        } else if let Some(client) = client {
            socket.send_to(datagram, client).await?;
        }
    }
}
