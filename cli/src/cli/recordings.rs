//! `keystone recordings`.

use super::ids;
use clap::{Args, Subcommand};
use proto::api::timestamp;
use std::path::PathBuf;
use time::OffsetDateTime;

/// What can be done with recordings.
#[derive(Debug, Subcommand)]
pub enum RecordingsCommand {
    /// List the recordings of a stream, newest first.
    List {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// List those that retention has hidden, and that can still be restored.
        #[arg(long)]
        expired: bool,
    },
    /// Record a live stream from now on.
    Start {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Stop recording a stream. It stays live.
    Stop {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Download a recording as MP4. If it is still running, the file ends at the present moment. If it is being saved, this waits for up to a minute.
    Download {
        #[command(flatten)]
        recording: RecordingArgs,
        /// Where to save it [default: STREAM-RECORDING.mp4].
        file: Option<PathBuf>,
        /// Replace the file if it exists.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        clip: ClipArgs,
    },
    /// Show what is recorded of a stream between two times, and the gaps.
    Timeline {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// A time with its zone, such as 2026-12-01T14:00+01:00 [default: 24 hours before --to].
        #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
        from: Option<OffsetDateTime>,
        /// At most 32 days after --from [default: now].
        #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
        to: Option<OffsetDateTime>,
    },
    /// Download a time range as one MP4, across recordings.
    Export {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// Where to save it.
        file: PathBuf,
        /// Replace the file if it exists.
        #[arg(long)]
        force: bool,
        /// A time with its zone, such as 2026-12-01T14:00+01:00.
        #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
        from: OffsetDateTime,
        /// At most 25 hours after --from.
        #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
        to: OffsetDateTime,
    },
    /// Show or change how long a stream's recordings are stored. Those beyond a new limit expire at once, and can be restored during their grace period.
    Retention {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// Let recordings expire this many days after they end.
        #[arg(long)]
        days: Option<u32>,
        /// Let the oldest recordings expire beyond this many gigabytes.
        #[arg(long = "max-gb", value_name = "MAX_GB", value_parser = gigabytes)]
        max_bytes: Option<u64>,
        /// Remove the limits that this command does not set.
        #[arg(long)]
        reset: bool,
    },
    /// Exempt a recording from retention.
    Keep {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Let retention delete a kept recording again.
    Unkeep {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Bring back an expired recording, and keep it.
    Restore {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Let recordings expire again after a restore or a jump in time (administrators).
    ResumeExpiry,
    /// Give a private recording the same visibility as its stream.
    Publish {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Make a recording private: it needs a token even while its stream is public. A replay is withdrawn.
    Unpublish {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Delete a recording and its files.
    Delete {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Adopt an edge's recording store for the whole cluster (administrators). Recordings that are not in it cannot be played.
    AdoptStore {
        /// The edge's id, as shown by `keystone doctor`.
        #[arg(value_parser = ids::id)]
        edge: String,
    },
}

/// Which recording.
#[derive(Debug, Args)]
pub struct RecordingArgs {
    /// The stream's id or watch URL.
    #[arg(value_parser = ids::stream)]
    pub stream: String,
    /// The recording's id, as shown by `keystone recordings list`.
    #[arg(value_parser = ids::id)]
    pub recording: String,
}

/// Which part of a recording, in seconds.
#[derive(Debug, Args)]
pub struct ClipArgs {
    /// Start at the keyframe before this position: seconds, MM:SS or HH:MM:SS.
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    pub from: Option<f64>,
    /// End at this position.
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    pub to: Option<f64>,
}

pub(super) fn seconds(text: &str) -> Result<f64, &'static str> {
    let add = |total: f64, field: &str| {
        let value = field.parse::<f64>().ok().filter(|value| value.is_finite() && value.is_sign_positive())?;
        Some(total * 60.0 + value)
    };
    text.splitn(3, ':').try_fold(0.0, add).ok_or("use seconds, MM:SS or HH:MM:SS, such as 90 or 1:30")
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
fn gigabytes(text: &str) -> Result<u64, &'static str> {
    let number = text.parse::<f64>().ok().filter(|number| (0.001..=1e9).contains(number));
    number.map(|number| (number * 1e9).round() as u64).ok_or("use from 0.001 to 1e9 gigabytes, such as 500 or 0.5")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_seconds_or_clock_times() {
        assert_eq!(["12.5", "1:30", "2:00:01"].map(seconds), [Ok(12.5), Ok(90.0), Ok(7_201.0)]);
        assert!(["", "-1", "inf", "1m", "1:", "1:2:3:4"].map(seconds).iter().all(Result::is_err));
    }
}
