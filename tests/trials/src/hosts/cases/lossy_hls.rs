//! HLS on a lossy link, with BBR and with Cubic. Two players watch one stream at once, each at the TLS listener of its own edge.

use super::{Check, LIVE_PERCENT_MIN, with_target};
use crate::{
    hosts::{
        clients::{FRAME_RATE, HEALTHY_TIMEOUT, Lab, ingest_url},
        deployment::{CERTIFICATE, KEY, readiness_url},
        network::Host,
    },
    link::Conditions,
    matrix::{PlayerSettings, Programme, Screen, ffmpeg, poll},
};
use anyhow::{Context as _, ensure};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The bitrate of OBS's defaults. The noise makes the encoder use it.
const VIDEO: &str = "-vf scale=320:180:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                     -b:v 2500k -maxrate 2500k -bufsize 2500k";
const DISTANT: Conditions = Conditions { round_trip: Duration::from_millis(80), ..Conditions::PERFECT };
const LOSSY: Conditions = Conditions { loss_percent: 1, ..DISTANT };
const DURATION: Duration = Duration::from_secs(40);
const PORT: u16 = 8443;

struct Side {
    edge: Host,
    setting: &'static str,
    algorithm: &'static str,
}

/// The hosts' routes make Cubic the system's choice.
const SIDES: [Side; 2] = [
    Side { edge: Host::EdgeA, setting: "bbr", algorithm: "bbr" },
    Side { edge: Host::EdgeB, setting: "system", algorithm: "cubic" },
];

pub(super) async fn play(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    for side in &SIDES {
        side.start(lab).await?;
    }
    lab.deployment.until_nodes_are_up().await?;
    let programme = Programme::start(&lab.root, VIDEO).await?;
    let created = lab.stream().await?;
    let _encoder = programme.publish(&ingest_url(&created, Host::EdgeA))?;
    poll(HEALTHY_TIMEOUT, async || lab.live(&created).await).await.context("the stream does not go live")?;
    lab.network.set_access(DISTANT).await?;
    let browser = lab.viewers_browser("video").await?;
    let mut screens = Vec::new();
    for side in &SIDES {
        let url = format!("https://{}:{PORT}/live/{}.m3u8", side.edge.public(), created.stream.id);
        let mut screen = Screen::open(&browser, &programme, &url, PlayerSettings::Defaults).await?;
        let plays = async || screen.refresh().await.ok().filter(|()| screen.frames.len() > FRAME_RATE as usize);
        poll(HEALTHY_TIMEOUT, plays).await.context("hls.js does not play, even without loss")?;
        side.ensure_algorithm().await?;
        screens.push(screen);
    }

    lab.network.set_access(LOSSY).await?;
    let (bbr, cubic) = screens.split_at_mut(1);
    let (bbr, cubic) = tokio::try_join!(shown_percent(&mut bbr[0]), shown_percent(&mut cubic[0]))?;
    let figure = format!("hls.js shows {bbr:.0}% of the frames with BBR, and {cubic:.0}% with Cubic");
    Ok(vec![with_target(
        "at 80 ms with 1% loss, HLS freezes less with BBR",
        bbr >= LIVE_PERCENT_MIN,
        bbr > cubic,
        &figure,
    )])
}

impl Side {
    async fn start(&self, lab: &mut Lab) -> anyhow::Result<()> {
        let settings = format!(
            "EDGE_TLS_LISTEN=:{PORT}\nEDGE_TLS_CERT={CERTIFICATE}\nEDGE_TLS_KEY={KEY}\nEDGE_TCP_CONGESTION={}",
            self.setting
        );
        lab.deployment.restart(self.edge, &settings).await?;
        let is_ready = async || reqwest::get(readiness_url(self.edge)).await.ok()?.error_for_status().ok();
        poll(HEALTHY_TIMEOUT, is_ready).await.map(drop).context("an edge does not start with TLS")
    }

    async fn ensure_algorithm(&self) -> anyhow::Result<()> {
        let mut list = self.edge.command("ss", &format!("-tin state established sport = :{PORT}"));
        let sockets = String::from_utf8(ffmpeg::run(&mut list).await?)?;
        ensure!(sockets.contains(self.algorithm), "the kernel did not give the viewer {}: {sockets}", self.algorithm);
        Ok(())
    }
}

async fn shown_percent(screen: &mut Screen<'_>) -> anyhow::Result<f64> {
    screen.refresh().await?;
    screen.frames.clear();
    let start = Instant::now();
    sleep(DURATION).await;
    let sent = start.elapsed().as_secs_f64() * f64::from(FRAME_RATE);
    screen.refresh().await?;
    Ok(100.0 * screen.frames.len() as f64 / sent)
}
