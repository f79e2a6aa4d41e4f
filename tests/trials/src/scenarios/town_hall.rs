//! A company behind one address waits on the page of a private, recorded stream and watches when it starts. Then a tenth rewind.

use super::{
    chromium::{Shown, WatchPage, browser},
    client::Record,
    installation::{Installation, Invitation},
    page::LightPage,
    playout::{Gap, Playout},
    requests::{self, Requests},
    staff::{self, Employee},
};
use crate::{
    expected::{Check, incomplete, measure, share, target, timed},
    matrix::{Programme, poll},
    trial::{limits::SOCKET_BUFFER_BYTES, usage::Usage},
};
use anyhow::Context as _;
use futures_util::future::join_all;
use std::time::{Duration, Instant};
use supervisor::say;
use tokio::{
    sync::watch,
    time::{interval, sleep},
};

/// x264's defaults at 320 × 180: B-frames, and a keyframe every 250 frames.
const VIDEO: &str = "-c:v libx264";
const ARRIVING: Duration = Duration::from_secs(15);
const WAITING: Duration = Duration::from_secs(20);
const WATCHING: Duration = Duration::from_secs(60);
const REWINDING: Duration = Duration::from_secs(5);
/// Long enough to reach what was recorded after the rewind.
const REWOUND: Duration = Duration::from_secs(85);
/// Every n-th viewer rewinds.
const REWIND_STEP: u16 = 10;
const PLAY_TIMEOUT: Duration = Duration::from_secs(30);
/// A new session skips frames on its way from the last keyframe to the live edge.
const CATCH_UP: Duration = Duration::from_secs(2);
const MISSING_PERCENT_MAX: f64 = 1.0;
/// The rest allows for the start, and for a few seconds of fallback.
const PUSHED_PERCENT_MIN: u32 = 90;
const FAILURES_LISTED_MAX: usize = 8;

pub(super) async fn run(installation: &Installation, viewers: u16, checks: &mut Vec<Check>) -> anyhow::Result<()> {
    play(installation, &installation.invite(true).await?, viewers, &[], checks).await
}

pub(super) async fn run_by_hls(
    installation: &Installation,
    viewers: u16,
    checks: &mut Vec<Check>,
) -> anyhow::Result<()> {
    let invitation = installation.invite(true).await?.without_webrtc();
    play(installation, &invitation, viewers, &[], checks).await
}

pub(super) async fn run_signed_in(
    installation: &Installation,
    viewers: u16,
    checks: &mut Vec<Check>,
) -> anyhow::Result<()> {
    let invitation = installation.invite(true).await?;
    let mut phases = Phases::start(installation)?;
    let staff = staff::sign_in(installation, &invitation, viewers).await?;
    phases.end("signing in")?;
    play(installation, &invitation, viewers, &staff, checks).await
}

/// Without `staff`, the viewers follow the share link.
async fn play(
    installation: &Installation,
    invitation: &Invitation,
    viewers: u16,
    staff: &[Employee],
    checks: &mut Vec<Check>,
) -> anyhow::Result<()> {
    let buffer = installation.socket_buffer().await?;
    checks.push(measure("socket-buffer", buffer <= SOCKET_BUFFER_BYTES, &format!("{buffer} bytes")));
    // Encodes the clip before anybody waits.
    Programme::start(&installation.root, VIDEO).await?;
    let browser = browser(installation, 1).await?;
    let mut real = if staff.is_empty() {
        WatchPage::open(&browser, invitation).await?
    } else {
        WatchPage::open_signed_in(&browser, invitation).await?
    };
    let (loaded, files) = watch::channel(real.files().await?);
    let mut phases = Phases::start(installation)?;

    let mut pages = Vec::new();
    let mut arrivals = interval(ARRIVING / u32::from(viewers));
    for index in 0..usize::from(viewers) {
        arrivals.tick().await;
        pages.push(LightPage::open(invitation, &files, staff.get(index))?);
    }
    phases.end("arriving")?;
    sleep(WAITING).await;
    let open = pages.iter().filter(|page| page.is_open()).count();
    checks.push(measure("waiting", open == pages.len(), &format!("{open} of {viewers} pages are open")));
    phases.end("waiting")?;

    let programme = Programme::start(&installation.root, VIDEO).await?;
    let started = Instant::now();
    let _encoder = programme.publish(&invitation.stream.ingest.rtmp)?;
    let mut waited = start("chromium.live.start", &mut real, &programme, started, checks).await?;
    let all_play = async || pages.iter().all(|page| page.live().video.started.is_some()).then_some(());
    poll(PLAY_TIMEOUT.saturating_sub(started.elapsed()), all_play).await;
    phases.end("starting")?;
    sleep(WATCHING).await;
    checks.push(decoded("chromium.live.media", real.shown(&programme).await?));
    phases.end("watching")?;

    let rewound = Instant::now();
    match real.rewind().await {
        Ok(()) => waited += start("chromium.rewind.start", &mut real, &programme, rewound, checks).await?,
        Err(error) => checks.push(measure("chromium.rewind.start", false, &error.to_string())),
    }
    loaded.send_replace(real.files().await?);
    let mut rewinds = interval(REWINDING / u32::from(viewers.div_ceil(REWIND_STEP)));
    for page in pages.iter().step_by(REWIND_STEP.into()) {
        rewinds.tick().await;
        page.rewind();
    }
    sleep(REWOUND).await;
    let ended = Instant::now();
    let records: Vec<_> = pages.iter().map(LightPage::record).collect();
    checks.extend(judge(&records, started, ended));
    checks.extend((!invitation.has_webrtc).then(|| pushed(&records)));
    checks.push(alike(installation, &real.requests().await?, &records)?);
    checks.push(decoded("chromium.rewind.media", real.shown(&programme).await?));
    phases.end("rewound")?;
    if !staff.is_empty() {
        let chromium = (staff::CHROMIUM_EMAIL, started.elapsed().saturating_sub(waited));
        real.close().await?;
        let times = join_all(pages.into_iter().map(LightPage::leave)).await;
        let watched = staff.iter().map(|employee| employee.email.as_str()).zip(times).chain([chromium]).collect();
        checks.push(staff::attendance(installation, invitation, &watched).await?);
    }
    installation.edge_metrics().await.map(drop)
}

/// Prints what each phase has cost.
struct Phases<'a> {
    installation: &'a Installation,
    server: Usage,
    /// The server and the clients.
    all: Usage,
}

impl<'a> Phases<'a> {
    fn start(installation: &'a Installation) -> anyhow::Result<Self> {
        Ok(Self { installation, server: installation.usage()?, all: Usage::of(std::process::id())? })
    }

    fn end(&mut self, phase: &str) -> anyhow::Result<()> {
        let before = std::mem::replace(self, Self::start(self.installation)?);
        let server = self.server.since(&before.server);
        let clients = self.all.since(&before.all).cores() - server.cores();
        say::note(&format!("town-hall, {phase}: {server}; clients {clients:.2} cores"));
        Ok(())
    }
}

/// Returns how long the page has shown no video.
async fn start(
    name: &str,
    page: &mut WatchPage<'_>,
    programme: &Programme,
    since: Instant,
    checks: &mut Vec<Check>,
) -> anyhow::Result<Duration> {
    let check = match page.until_playing(PLAY_TIMEOUT.saturating_sub(since.elapsed())).await {
        Ok(_) => timed(name, since.elapsed(), PLAY_TIMEOUT, &format!("plays after {:.1?}", since.elapsed())),
        Err(error) => incomplete(name, &error),
    };
    checks.push(check);
    let waited = since.elapsed();
    sleep(CATCH_UP).await;
    page.shown(programme).await?;
    Ok(waited)
}

fn decoded(name: &str, Shown { video_missing_percent: video, audio_missing_percent: audio, .. }: Shown) -> Check {
    let figure = format!("misses {video:.2}% of frames and {audio:.2}% of audio");
    share(name, 100.0 - video.max(audio), 100.0 - MISSING_PERCENT_MAX, &figure)
}

fn judge(records: &[Record], started: Instant, ended: Instant) -> Vec<Check> {
    let mut live = Vec::new();
    let mut rewound = Vec::new();
    for record in records {
        live.push(Viewing { playout: record.live, from: started, until: record.rewound_at.unwrap_or(ended) });
        if let Some(from) = record.rewound_at {
            rewound.push(Viewing { playout: record.rewound, from, until: ended });
        }
    }
    let mut failures = Requests::new();
    for (failure, count) in records.iter().flat_map(|record| &record.failures) {
        *failures.entry(failure.clone()).or_default() += count;
    }
    let failed = records.iter().filter(|record| !record.failures.is_empty()).count();
    let mut failures = Vec::from_iter(failures);
    failures.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    failures.truncate(FAILURES_LISTED_MAX);
    let failures: String = failures.iter().map(|(failure, count)| format!("; {count} × {failure}")).collect();
    let refusals = measure("refusals", failed == 0, &format!("{failed} pages had a refusal or an error{failures}"));
    played("live", &live).into_iter().chain(played("rewind", &rewound)).chain([refusals]).collect()
}

/// What a viewer received, and the period in which it should have played.
struct Viewing {
    playout: Playout,
    from: Instant,
    until: Instant,
}

fn played(name: &str, viewers: &[Viewing]) -> [Check; 2] {
    let waits = || viewers.iter().filter_map(|Viewing { playout, from, .. }| Some(playout.video.started? - *from));
    let in_time = waits().filter(|wait| *wait <= PLAY_TIMEOUT).count();
    let all = viewers.len();
    let last = waits().max().unwrap_or_default();
    let start = format!("{in_time} of {all} play within {PLAY_TIMEOUT:?}; the longest wait was {last:.1?}");
    let missing = || {
        viewers.iter().map(|Viewing { playout, until, .. }| {
            [playout.video, playout.audio].map(|track| track.count(*until).missing_percent())
        })
    };
    let served = missing().filter(|[video, audio]| video.max(*audio) <= MISSING_PERCENT_MAX).count();
    let [video, audio] = [0, 1].map(|track| missing().map(|percent| percent[track]).fold(0.0, f64::max));
    let Gap { length, ended_after } =
        viewers.iter().map(|viewing| viewing.playout.video.longest_gap).max().unwrap_or_default();
    let media = format!(
        "{served} of {all} get 99%; the worst miss {video:.2}% of frames and {audio:.2}% of audio; \
         the longest gap in video was {length:.1?}, until {ended_after:.1?} after the first frame"
    );
    [
        measure(&format!("{name}.start"), in_time == all, &start),
        share(&format!("{name}.media"), 100.0 - video.max(audio), 100.0 - MISSING_PERCENT_MAX, &media),
    ]
}

/// Without this check, an audience that has fallen back to ordinary requests would pass.
fn pushed(records: &[Record]) -> Check {
    let pushed: u32 = records.iter().map(|record| record.parts_pushed).sum();
    let requested: u32 = records.iter().map(|record| record.parts_requested).sum();
    if pushed == 0 {
        return measure("pushed", false, "no part was pushed");
    }
    let percent = 100 * pushed / (pushed + requested);
    share("pushed", percent.into(), PUSHED_PERCENT_MIN.into(), &format!("{percent}% of the live parts were pushed"))
}

/// Compares Chromium with the light pages that did the same: they waited, watched and rewound.
fn alike(installation: &Installation, real: &Requests, records: &[Record]) -> anyhow::Result<Check> {
    let rewinders = records.iter().filter(|record| record.rewound_at.is_some());
    let light: Vec<_> = rewinders.map(|record| record.requests.clone()).collect();
    let first = light.first().context("nobody rewound")?;
    std::fs::write(installation.logs.join("requests.txt"), format!("Chromium {real:#?}\nA light page {first:#?}\n"))?;
    let differences = requests::differences(real, &light);
    let listed: String = differences.iter().map(|difference| format!("; {difference}")).collect();
    let figure = format!("light pages and Chromium differ in {} kinds of request{listed}", differences.len());
    if !requests::have_same_kinds(real, &light) {
        return Ok(measure("alike", false, &figure));
    }
    Ok(target("alike", differences.is_empty(), &figure))
}
