//! What an open watch page costs apart from its video, beside a WHEP viewer without a page.

use super::{Broadcast, JOIN_INTERVAL, PLAY_TIMEOUT, RUNS, SETTLE, VIDEO, median_of};
use crate::report::Report;
use anyhow::ensure;
use futures_util::future::try_join_all;
use std::time::Duration;
use supervisor::say;
use tokio::{
    sync::watch,
    time::{interval, sleep},
};
use trials::scenarios::{Installation, LightPage, Viewer, WatchPage, browser};

const FEW_PAGES: u32 = 10;
const PAGES: u32 = 1_000;
const PAGES_PER_VIEWER: u32 = 5;
/// The page's longest polling interval, so that polls are spread evenly and each run has the same number.
const PERIOD: Duration = Duration::from_secs(15);
const CPU_RATIO_MAX: f64 = 0.25;
const STATEMENTS_RATIO_MAX: f64 = 1.2;

pub(super) async fn run(installation: &Installation, count: Option<u32>) -> anyhow::Result<Report> {
    let count = count.unwrap_or(PAGES);
    installation.log_statements().await?;
    let broadcast = Broadcast::start(installation, VIDEO, true).await?;
    let browser = browser(installation, 1).await?;
    let mut real = WatchPage::open(&browser, &broadcast.invitation).await?;
    real.until_playing(PLAY_TIMEOUT).await?;
    let (_, files) = watch::channel(real.files().await?);
    real.close().await?;
    browser.stop().await?;
    let first = Viewer::join(&broadcast.invitation, PLAY_TIMEOUT).await?;
    let open = async |count: u32| {
        let mut pages = Vec::new();
        let mut arrivals = interval(PERIOD / count);
        for _ in 0..count {
            arrivals.tick().await;
            pages.push(LightPage::without_video(&broadcast.invitation, &files, &first)?);
        }
        anyhow::Ok(pages)
    };

    let mut pages = open(FEW_PAGES).await?;
    let few = Load::measure(installation, "few pages").await?;
    ensure!(few.statements > 0.0, "PostgreSQL logs no statements");

    let viewers = broadcast.join(count / PAGES_PER_VIEWER, JOIN_INTERVAL, PLAY_TIMEOUT).await;
    let viewers = viewers.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let per_viewer = (Load::measure(installation, "viewers").await?.cores - few.cores) / viewers.len() as f64;
    let missing = median_of(&viewers, |viewer| viewer.counts()[0].missing_percent());
    try_join_all(viewers.into_iter().map(Viewer::leave)).await?;

    pages.extend(open(count - FEW_PAGES).await?);
    sleep(SETTLE).await;
    let many = Load::measure(installation, "many pages").await?;
    let per_page = (many.cores - few.cores) / f64::from(count - FEW_PAGES);
    let failed = pages.iter().filter(|page| !page.is_open() || page.failures() > 0).count();

    let mut report = Report::new("Open watch pages, whole installation");
    report.add_wanted("pages with a refusal or an error", failed as f64, "pages", 0.0);
    report.add_wanted("video that the viewers miss", missing, "%", 1.0);
    report.add("CPU of a page without video", per_page * 1e6, "µs/s");
    report.add("CPU of a WHEP viewer of 2 Mbit/s", per_viewer * 1e6, "µs/s");
    report.add_wanted("page / viewer", per_page / per_viewer, "×", CPU_RATIO_MAX);
    report.add(format!("memory with {FEW_PAGES} pages"), few.mib, "MiB");
    report.add(format!("memory with {count} pages"), many.mib, "MiB");
    report.add(format!("PostgreSQL's statements with {FEW_PAGES} pages"), few.statements, "/s");
    report.add(format!("PostgreSQL's statements with {count} pages"), many.statements, "/s");
    report.add_wanted("statements, many / few", many.statements / few.statements, "×", STATEMENTS_RATIO_MAX);
    Ok(report)
}

struct Load {
    cores: f64,
    mib: f64,
    /// Per second.
    statements: f64,
}

impl Load {
    async fn measure(installation: &Installation, name: &str) -> anyhow::Result<Self> {
        sleep(SETTLE).await;
        let mut runs = Vec::new();
        for _ in 0..RUNS {
            let statements = installation.statements()?;
            let usage = installation.usage()?;
            sleep(PERIOD).await;
            let statements = installation.statements()? - statements;
            let cost = installation.usage()?.since(&usage);
            say::note(&format!("{name}: {statements} statements; {cost}"));
            runs.push(Self {
                cores: cost.cores(),
                mib: cost.mib(),
                statements: statements as f64 / PERIOD.as_secs_f64(),
            });
        }
        Ok(Self {
            cores: median_of(&runs, |run| run.cores),
            mib: median_of(&runs, |run| run.mib),
            statements: median_of(&runs, |run| run.statements),
        })
    }
}
