//! `keystone streams`.

use super::ids;
use clap::Subcommand;

/// What can be done with streams.
#[derive(Debug, Subcommand)]
pub enum StreamsCommand {
    /// List your streams, newest first.
    List {
        /// List the streams of all accounts; for administrators.
        #[arg(long)]
        all: bool,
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
    /// Show a stream's state and URLs.
    Show {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// End a stream's broadcast and disconnect its encoders. The stream and its keys stay.
    End {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
}
