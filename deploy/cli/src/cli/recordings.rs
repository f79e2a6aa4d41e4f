//! `keystone recordings`.

use super::ids;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// What can be done with recordings.
#[derive(Debug, Subcommand)]
pub enum RecordingsCommand {
    /// List the recordings of a stream, newest first.
    List {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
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
    /// Download a recording as MP4. If it is still running, the file ends at the present moment.
    Download {
        #[command(flatten)]
        recording: RecordingArgs,
        /// Where to save it [default: STREAM-RECORDING.mp4]. An existing file is replaced.
        file: Option<PathBuf>,
    },
    /// Give a private recording the same visibility as its stream.
    Publish {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Make a recording private: it needs a token even while its stream is public.
    Unpublish {
        #[command(flatten)]
        recording: RecordingArgs,
    },
    /// Delete a recording and its files.
    Delete {
        #[command(flatten)]
        recording: RecordingArgs,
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
