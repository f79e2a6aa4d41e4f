//! `keystone streams`.

use super::ids;
use clap::{ArgGroup, Args, Subcommand};

/// What can be done with streams.
#[derive(Debug, Subcommand)]
pub enum StreamsCommand {
    /// List your streams, newest first.
    List {
        /// List the streams of all accounts; for administrators.
        #[arg(long)]
        all: bool,
        /// List the streams that you have been asked to manage.
        #[arg(long, conflicts_with = "all")]
        offered: bool,
    },
    /// Create a stream, and print its key and URLs. The key is shown only once.
    Create {
        /// The stream's title.
        title: String,
        /// Who may watch.
        #[arg(long, default_value = "private", value_parser = ["public", "unlisted", "private"])]
        visibility: String,
        /// Record its broadcasts.
        #[arg(long)]
        record: bool,
    },
    /// Create a stream for each camera of a CSV file. If a row is invalid, nothing changes. Known addresses are skipped.
    Import {
        /// It needs the columns `name` and `url`. `-` reads standard input.
        file: std::path::PathBuf,
        /// Only show what would happen.
        #[arg(long)]
        dry_run: bool,
        /// Give the streams of known addresses the names in the file.
        #[arg(long)]
        rename: bool,
        /// How long the recordings of new cameras are kept, unless their row has `retention_days`.
        #[arg(long, value_name = "DAYS")]
        retention_days: Option<u32>,
    },
    /// Delete a stream with its source, keys and recordings. This cannot be undone.
    Delete {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Show a stream's state and URLs.
    Show {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Show, set or remove what an edge pulls and publishes as a stream: a camera, another server, or recordings.
    Source(SourceArgs),
    /// Show the stream's cover to viewers and restreams while its encoder is away.
    Slate {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// `on` or `off`.
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// End a stream's broadcast and disconnect its encoders. The stream and its keys stay.
    End {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    #[command(flatten)]
    Access(super::AccessCommand),
}

/// `keystone streams source`.
#[derive(Args)]
#[command(group = ArgGroup::new("input").args(["url", "recordings"]))]
pub struct SourceArgs {
    /// The stream's id or watch URL.
    #[arg(value_parser = ids::stream)]
    pub stream: String,
    /// An RTSP, SRT, RTMP, HTTP or multicast address. `-` reads it from standard input, which keeps its password out of the shell's history.
    pub url: Option<String>,
    /// Accept only the TLS certificate with this SHA-256, such as a camera's self-signed one.
    #[arg(long, value_name = "SHA256", requires = "url")]
    pub fingerprint: Option<String>,
    /// Play these recordings instead, in this order.
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    pub recordings: Vec<String>,
    /// When the first recording starts, in RFC 3339. Default: now.
    #[arg(long, value_name = "TIME", requires = "recordings")]
    pub start_at: Option<String>,
    /// Start again after the last recording.
    #[arg(long = "loop", requires = "recordings")]
    pub repeats: bool,
    /// Also play private recordings on a stream that is not private, and drafts on one with an audience.
    #[arg(long, requires = "recordings")]
    pub allow_private: bool,
    /// Pull only while somebody watches.
    #[arg(long, requires = "input")]
    pub on_demand: bool,
    /// Stand by for the stream's encoder.
    #[arg(long, requires = "input")]
    pub backup: bool,
    /// Pull only from edges with this zone.
    #[arg(long, requires = "input")]
    pub zone: Option<String>,
    /// Remove the source, and end its broadcast.
    #[arg(long, conflicts_with = "input")]
    pub remove: bool,
}

proto::debug_fields!(SourceArgs { stream, recordings });
