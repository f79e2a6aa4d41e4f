//! The commands of `keystone streams` for running an event.

use super::ids;
use clap::{Args, Subcommand};
use std::time::Duration;
use supervisor::args::seconds;

#[derive(Debug, Subcommand)]
pub enum AccessCommand {
    /// Change a stream's settings.
    Set {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        #[command(flatten)]
        settings: StreamSettings,
    },
    /// List, add or remove the colleagues who can run a stream.
    Managers {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// Add this account. Unless you are an administrator, it is pending until it accepts.
        #[arg(long, value_name = "EMAIL")]
        add: Option<String>,
        /// Remove this account, and revoke the keys, tokens and links that it made.
        #[arg(long, value_name = "EMAIL")]
        remove: Option<String>,
    },
    /// Agree to manage a stream. It then appears in your lists, and its owner can transfer it to you.
    Accept {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Hand a stream and its recordings to a manager who has accepted. The previous owner becomes a manager.
    Transfer {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// The new owner's email.
        email: String,
    },
    /// Show or replace the accounts that may watch a private stream.
    Audience {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        #[command(flatten)]
        audience: AudienceArgs,
    },
    /// Print a link that lasts through an event and its replay. It is shown only once.
    Invite {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// The guest's name.
        #[arg(long)]
        name: Option<String>,
        /// Your own id of the guest, for attendance and revocation.
        #[arg(long, value_name = "ID")]
        viewer_id: Option<String>,
    },
    /// Revoke a viewer's tokens and links, and disconnect them. A signed-in viewer is also blocked.
    RevokeViewer {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// As in sessions, views and attendance.
        viewer_id: String,
    },
    /// Start a rehearsal, which only managers can watch.
    Rehearse {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// End the rehearsal, and open the stream to its viewers.
    GoLive {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Mail the invitation, or the news of the replay, to a stream's audience.
    Announce {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// What to send.
        #[arg(value_parser = ["invitation", "replay"])]
        kind: String,
    },
    /// Publish a recording as a stream's replay, or withdraw it.
    Replay {
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// The recording's id.
        #[arg(value_parser = ids::id, required_unless_present = "withdraw")]
        recording: Option<String>,
        /// A later recording in which the replay ends. `--to` then counts from its start.
        #[arg(long, value_name = "RECORDING", value_parser = ids::id)]
        through: Option<String>,
        /// Where the replay starts in the recording, e.g. `90s`.
        #[arg(long, value_name = "TIME", value_parser = position)]
        from: Option<Duration>,
        /// Where it ends.
        #[arg(long, value_name = "TIME", value_parser = position)]
        to: Option<Duration>,
        /// Who may play it. Without `--from` and `--to`, its trim stays [default: `audience` if the stream is private, and otherwise `everyone`].
        #[arg(long = "for", value_name = "WHOM", value_parser = ["audience", "everyone"])]
        published_for: Option<String>,
        /// Make the replay a draft again.
        #[arg(long, conflicts_with_all = ["recording", "through", "from", "to", "published_for"])]
        withdraw: bool,
    },
}

#[derive(Debug, Args)]
#[group(required = true)]
pub struct StreamSettings {
    /// Record the publisher's own video codec, or a conversion to H.264.
    #[arg(long, value_parser = ["original", "h264", "default"])]
    pub video: Option<String>,
    /// A text for the watch page and the calendar file.
    #[arg(long, value_name = "TEXT")]
    pub summary: Option<String>,
    /// When it starts, in RFC 3339.
    #[arg(long, value_name = "TIME")]
    pub starts_at: Option<String>,
    /// Its planned length.
    #[arg(long, value_name = "MINUTES")]
    pub duration_minutes: Option<u32>,
    /// Record its broadcasts.
    #[arg(long, value_name = "BOOL")]
    pub record: Option<bool>,
    /// Keep new recordings as drafts until they are published. Turning it off opens the drafts to viewers.
    #[arg(long, value_name = "BOOL")]
    pub review_recordings: Option<bool>,
    /// How many may watch it at once. 0 removes it.
    #[arg(long, value_name = "COUNT")]
    pub max_viewers: Option<u32>,
    /// The audience for which edges are wanted before its start. 0 removes it.
    #[arg(long, value_name = "COUNT")]
    pub expected_viewers: Option<u32>,
}

#[derive(Debug, Args)]
pub struct AudienceArgs {
    /// Every account, except those that registered themselves.
    #[arg(long)]
    pub signed_in: bool,
    /// The members of this SSO group. Can be repeated.
    #[arg(long = "group", value_name = "NAME")]
    pub groups: Vec<String>,
    /// The accounts with these emails.
    #[arg(long, value_name = "EMAILS", value_delimiter = ',')]
    pub users: Vec<String>,
    /// Remove the audience.
    #[arg(long, conflicts_with_all = ["signed_in", "groups", "users"])]
    pub none: bool,
}

/// A duration such as `90s`, or a position as `recordings download` takes it.
fn position(text: &str) -> Result<Duration, &'static str> {
    seconds(text).or_else(|_| {
        Duration::try_from_secs_f64(super::recordings::seconds(text)?).map_err(|_| "the position is too large")
    })
}
