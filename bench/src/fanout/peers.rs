//! Viewers per core at an edge, SRS and MediaMTX, which take turns serving the same clip.

use super::{Sample, sample};
use crate::{
    cluster::{root, until},
    ffmpeg::Clip,
    lone_edge::LoneEdge,
    mediamtx::MediaMtx,
    process::{Process, beside},
    report::{Report, median},
    srs::Srs,
    viewers::{crowd, leave},
};
use std::path::Path;
use trials::{media::SessionHandle, trial::Scratch};

const VIEWERS: usize = 150;
const ROUNDS: usize = 3;
/// MediaMTX does not convert AAC, so its viewers would get no audio from RTMP.
const OPUS: [&str; 6] = ["-c:a", "libopus", "-b:a", "48k", "-compression_level", "0"];

pub(super) struct Input {
    title: &'static str,
    x264: &'static str,
    /// Per viewer and second, at 30 fps.
    messages_max: f64,
    /// The edge should serve this many times the viewers of SRS, and of MediaMTX.
    targets: [f64; 2],
}

pub(super) const ONE_SLICE: Input =
    Input { title: "150 WHEP viewers of 720p at 2 Mbit/s", x264: "", messages_max: 35.0, targets: [4.5, 5.5] };
pub(super) const EIGHT_SLICES: Input = Input {
    title: "150 WHEP viewers of 720p at 2 Mbit/s in eight slices",
    x264: "-tune zerolatency -threads 8",
    messages_max: 120.0,
    targets: [3.5, 3.5],
};

struct Server<'a> {
    name: &'static str,
    process: &'a Process,
    url: String,
    /// The edge should serve this many times its viewers.
    target: f64,
}

pub(super) async fn run(input: &Input, baseline: Option<&Path>) -> anyhow::Result<Report> {
    let dir = Scratch::new("fanout");
    let clip = Clip::encode_with(&dir, 1, "1280x720", "2M", input.x264).await?;
    let srs = Srs::start(dir.path()).await?;
    let mediamtx = MediaMtx::for_whep(&root()?).await?;
    let (edge, stream) = LoneEdge::with_program(&beside("edge-gateway")?, &srs, &[]).await?;
    let baseline = match baseline {
        Some(program) => Some(LoneEdge::with_program(&program.canonicalize()?, &srs, &[]).await?.0),
        None => None,
    };
    let _encoders = [clip.publish(&srs.rtmp_url(&stream))?, clip.publish_with(&OPUS, &mediamtx.srt_url(0))?];
    let mut servers = vec![Server { name: "edge", process: &edge.process, url: edge.whep(&stream), target: 1.0 }];
    servers.extend(baseline.iter().map(|edge| Server {
        name: "baseline",
        process: &edge.process,
        url: edge.whep(&stream),
        target: 1.0,
    }));
    servers.push(Server {
        name: "SRS",
        process: &srs.process,
        url: srs.url("whep", &stream),
        target: input.targets[0],
    });
    servers.push(Server {
        name: "MediaMTX",
        process: &mediamtx.process,
        url: mediamtx.whep_url(0),
        target: input.targets[1],
    });

    let mut results = Vec::new();
    for server in &servers {
        let viewer = first_viewer(&server.url).await?;
        results.push((sample(server.process, &viewer).await?.cores, Vec::new()));
        leave(viewer).await?;
    }
    let mut messages = Vec::new();
    for _ in 0..ROUNDS {
        for (server, (fixed, samples)) in servers.iter().zip(&mut results) {
            let viewers = crowd(std::slice::from_ref(&server.url), VIEWERS).await?;
            let all = sample(server.process, &viewers).await?;
            if server.name == "edge" {
                messages.push(edge.messages_per_second(super::SAMPLE_DURATION).await? / VIEWERS as f64);
            }
            samples.push(Sample { cores: (all.cores - *fixed) / (VIEWERS - 1) as f64, ..all });
            leave(viewers).await?;
        }
    }

    let mut report = Report::new(input.title);
    report.add_wanted("edge: messages per viewer", median(&messages), "1/s", input.messages_max);
    for (index, (Server { name, target, .. }, (_, samples))) in servers.iter().zip(&results).enumerate() {
        let middle = |figure: fn(&Sample) -> f64| median(&samples.iter().map(figure).collect::<Vec<_>>());
        report.add(format!("{name}: viewers per core"), middle(|sample| 1.0 / sample.cores), "");
        let packets = middle(|sample| sample.packets_per_second / VIEWERS as f64);
        report.add(format!("{name}: packets per viewer"), packets, "1/s");
        report.add(format!("{name}: packets lost"), samples.iter().map(|sample| sample.lost as f64).sum(), "");
        if index > 0 {
            let ratios: Vec<_> = results[0].1.iter().zip(samples).map(|(edge, peer)| edge.cores / peer.cores).collect();
            report.add_wanted(
                format!("CPU per viewer, edge to {name}"),
                median(&ratios),
                "×",
                (1_000.0 / target).round() / 1_000.0,
            );
        }
    }
    Ok(report)
}

/// The first viewer of a stream whose encoder has just been started.
async fn first_viewer(url: &str) -> anyhow::Result<Vec<SessionHandle>> {
    let urls = [url.to_owned()];
    until("the stream can be played", async || match crowd(&urls, 1).await {
        Ok(viewers) => leave(viewers).await.map(|()| true),
        Err(_) => Ok(false),
    })
    .await?;
    crowd(&urls, 1).await
}
