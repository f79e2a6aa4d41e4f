//! The encoder is killed while a player plays, and returns later. The player must then play well again, without a reload.

use super::{JUDGED_SECONDS, capture, judge_window, name, report};
use crate::{
    cli::HlsPlayer,
    expected::{Results, SLACK},
    matrix::{
        cell::in_real_time,
        clip::Clip,
        judge::{Fault, Verdict},
        lab::poll,
        programme::Programme,
    },
    trial::Place,
};
use anyhow::Context as _;
use std::{path::Path, time::Duration};
use tokio::process::Child;

/// Longer than any dropout here.
pub(super) const RECONNECT_WINDOW_SECONDS: &str = "40";
const START_TIMEOUT: Duration = Duration::from_secs(45);
/// A player's last frame is at most this long before the end of its time.
const END_MARGIN_SECONDS: u32 = 2;

struct Dropout {
    /// From the player's first frames to the encoder's end.
    lead_seconds: u32,
    away_seconds: u32,
    /// From the encoder's start to the judged seconds. It includes the wait for a keyframe.
    recovery_seconds: u32,
}

const SHORT: Dropout = Dropout { lead_seconds: 0, away_seconds: 10, recovery_seconds: 16 };
/// More gaps than video.js loads in a row. It waits until they have left the playlist.
const LONG: Dropout = Dropout { lead_seconds: 0, away_seconds: 26, recovery_seconds: 26 };
/// A dropout within video.js's first GOP is an expected failure, so it gets the same ones later too.
const LATE_SHORT: Dropout = Dropout { lead_seconds: 4, ..SHORT };
const LATE_LONG: Dropout = Dropout { lead_seconds: 4, ..LONG };

pub(super) struct Encoder {
    pub(super) programme: Programme,
    pub(super) ingest: String,
    pub(super) process: Child,
}

pub(super) async fn play_all(
    place: &Place,
    players: &[HlsPlayer],
    url: &str,
    mut encoder: Encoder,
    results: &mut Results,
) {
    for &player in players {
        let dropouts: &[Dropout] =
            if player == HlsPlayer::VideoJs { &[SHORT, LONG, LATE_SHORT, LATE_LONG] } else { &[SHORT] };
        for dropout in dropouts {
            let prefix = if dropout.lead_seconds > 0 { "late-" } else { "" };
            let label = format!("{prefix}dropout-{}s-{}", dropout.away_seconds, name(&player));
            let case = Box::pin(dropout.play(place, player, url, &label, &mut encoder));
            report(&label, "audio", case, in_real_time, results).await;
        }
    }
}

impl Dropout {
    async fn play(
        &self,
        place: &Place,
        player: HlsPlayer,
        url: &str,
        label: &str,
        encoder: &mut Encoder,
    ) -> anyhow::Result<Verdict> {
        let seconds = self.lead_seconds + self.away_seconds + self.recovery_seconds + JUDGED_SECONDS;
        // Each creates this file with its first frames.
        let started =
            place.data.join(label).with_extension(if player == HlsPlayer::Ffmpeg { "index" } else { "started" });
        if started.exists() {
            std::fs::remove_file(&started)?;
        }
        let playing = capture(place, player, url, label, seconds, &["--dropout"]);
        let (playback, interruption) = tokio::join!(playing, self.interrupt(encoder, &started));
        let mut playback = playback?;
        interruption?;

        let first_ms = playback.frames.first().ok_or(Fault::NoVideo)?.at_ms;
        let last = *playback.frames.iter().rfind(|frame| frame.number.is_some()).ok_or(Fault::NoVideo)?;
        let played = (last.at_ms - first_ms) / 1_000.0;
        // The clip loops, so frames from before the dropout can have the same numbers.
        let from_ms = last.at_ms - f64::from(JUDGED_SECONDS + 2 * END_MARGIN_SECONDS) * 1_000.0;
        playback.frames.retain(|frame| frame.at_ms >= from_ms);
        let end = last.number.ok_or(Fault::NoVideo)? / Clip::CLEAN.frame_rate;
        let start = end.checked_sub(JUDGED_SECONDS).context("the video does not continue")?;
        let mut verdict = judge_window(player, &playback, start..end);
        if played < f64::from(seconds - END_MARGIN_SECONDS) {
            let message = format!("the video ends after {played:.0} of {seconds} s");
            // FFmpeg counts the media's time, so it ends early only if it gives up.
            let has_given_up =
                player == HlsPlayer::Ffmpeg || played < f64::from(seconds - END_MARGIN_SECONDS) - SLACK.as_secs_f64();
            verdict.faults.push(if has_given_up { Fault::Other(message) } else { Fault::Slow(message) });
        }
        Ok(verdict)
    }

    async fn interrupt(&self, encoder: &mut Encoder, started: &Path) -> anyhow::Result<()> {
        poll(START_TIMEOUT, async || started.exists().then_some(())).await.context("the player does not start")?;
        tokio::time::sleep(Duration::from_secs(self.lead_seconds.into())).await;
        encoder.process.kill().await?;
        tokio::time::sleep(Duration::from_secs(self.away_seconds.into())).await;
        encoder.process = encoder.programme.publish(&encoder.ingest)?;
        Ok(())
    }
}
