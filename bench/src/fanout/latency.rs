//! Encoder to screen by WHEP in Chromium. A cluster and MediaMTX get the same frames by RTMP at the same time.

use crate::{
    browser::{
        latency::{BASELINE, Source, Tally},
        with_browser,
    },
    cluster::{first_edge, public_stream, root, until_live, with_cluster},
    mediamtx::MediaMtx,
    report::{Report, median},
    viewers::{crowd, leave},
    wire::answers,
};
use local::ports::Shape;
use tokio::try_join;
use trials::matrix::edge_address;

const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };
const SESSIONS: usize = 3;
/// Enough for the edge to send audio together with video.
const CROWD: usize = 100;
const ADDED_MAX_MS: f64 = 20.0;

pub(super) async fn run() -> anyhow::Result<Report> {
    let (Source { programme, origin }, mediamtx) =
        (Source::start(BASELINE).await?, MediaMtx::for_whep(&root()?).await?);
    let [mut ours, mut theirs, mut crowded]: [Tally; 3] = Default::default();
    with_cluster(SHAPE, async |cluster, api| {
        let created = public_stream(api).await?;
        let ingest = format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key);
        let _encoders = [programme.publish(&ingest)?, programme.publish(&mediamtx.ingest_url(0))?];
        let urls = [format!("http://{}/rtc/v1/whep/{}", first_edge(cluster), created.stream.id), mediamtx.whep_url(0)];
        until_live(api, &created.stream.id).await?;
        answers(mediamtx.hls, &MediaMtx::playlist_path(0), &mediamtx.log).await?;
        with_browser(0, async |browser| {
            for _ in 0..SESSIONS {
                try_join!(
                    ours.watch(browser, cluster, &urls[0], origin),
                    theirs.watch(browser, cluster, &urls[1], origin)
                )?;
            }
            let others = crowd(&urls[..1], CROWD).await?;
            for _ in 0..SESSIONS {
                crowded.watch(browser, cluster, &urls[0], origin).await?;
            }
            leave(others).await
        })
        .await
    })
    .await?;
    let mut report = Report::new("encoder to screen by WHEP in Chromium");
    let [ours, theirs] = [ours, theirs].map(|tally| median(&tally.latencies));
    report.add("Keystone, median", ours, "ms");
    report.add("MediaMTX, median", theirs, "ms");
    report.add_wanted("difference", ours - theirs, "ms", ADDED_MAX_MS);
    report.add(format!("Keystone beside {CROWD} other viewers, median"), median(&crowded.latencies), "ms");
    Ok(report)
}
