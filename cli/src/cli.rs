//! The command line.

mod access;
mod backup;
mod clips;
mod drill;
mod edges;
mod ids;
mod ladder;
mod recordings;
mod streams;
mod tokens;
mod usage;
mod users;
mod webhooks;

pub use access::{AccessCommand, AudienceArgs, StreamSettings};
pub use backup::{Backup, Restore};
pub use clips::{ClipsCommand, CreateClip};
pub use drill::Drill;
pub use edges::EdgesCommand;
pub use ladder::Ladder;
pub use recordings::{ClipArgs, RecordingArgs, RecordingsCommand};
pub use streams::{SourceArgs, StreamsCommand};
pub use tokens::{CreateToken, TokensCommand};
pub use usage::UsageArgs;
pub use users::{Limit, QuotaArgs, UsersCommand};
pub use webhooks::WebhooksCommand;

use clap::{Args, Parser, Subcommand};
use std::{path::PathBuf, time::Duration};
use supervisor::args::{Up, seconds};

/// Manage a Keystone cluster, or run one on this machine.
#[derive(Debug, Parser)]
#[command(name = "keystone", version = kit::VERSION, arg_required_else_help = true)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a cluster on this machine until Ctrl-C.
    Up(Up),
    /// Save the database, secrets and recordings of `keystone up` to a file, also while streams are live.
    Backup(Backup),
    /// Restore a backup into a data directory for `keystone up`.
    Restore(Restore),
    /// Sign in to a cluster. The other commands then use it.
    Login(Login),
    /// Sign out of a cluster.
    Logout {
        #[command(flatten)]
        api: ApiArgs,
    },
    /// Show whether the cluster is healthy, with its nodes, edges, streams and sessions.
    ///
    /// Exits with 1 unless it says OK.
    Status(Status),
    /// List, add, drain and remove media nodes.
    Nodes {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: NodesCommand,
    },
    /// List and drain edges.
    Edges {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: EdgesCommand,
    },
    /// List, invite, disable and enable users, reset passwords and set quotas.
    Users {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: UsersCommand,
    },
    /// List, create, import, show, end and delete streams.
    Streams {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: StreamsCommand,
    },
    /// List, create and revoke tokens for playing or publishing a stream.
    Tokens {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: TokensCommand,
    },
    /// Show time live, time watched, traffic, storage and transcoding for each day.
    Usage(UsageArgs),
    /// List, start, stop, download and delete recordings of a stream.
    Recordings {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: RecordingsCommand,
    },
    /// List, create and revoke links to one interval of a stream's recordings.
    Clips {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: ClipsCommand,
    },
    /// List, create, test and delete webhooks, and inspect their deliveries.
    Webhooks {
        #[command(flatten)]
        api: ApiArgs,
        #[command(subcommand)]
        command: WebhooksCommand,
    },
    /// Show a live stream's codecs, frame rate, keyframe interval and backup encoder, with warnings and how to fix them.
    Health {
        #[command(flatten)]
        api: ApiArgs,
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Show or change the smaller renditions that a stream is transcoded to.
    Ladder {
        #[command(flatten)]
        api: ApiArgs,
        /// The stream's id or watch URL.
        #[arg(value_parser = ids::stream)]
        stream: String,
        /// Renditions such as `720p,480p,240p`, `none`, or `default` for the installation's ladder.
        #[arg(long, value_name = "LADDER")]
        set: Option<Ladder>,
    },
    /// Explain which node a stream is on, or would be placed on.
    Route {
        #[command(flatten)]
        api: ApiArgs,
        /// The stream's id or watch URL. It doesn't have to be live.
        #[arg(value_parser = ids::stream)]
        stream: String,
    },
    /// Disconnect a session.
    Kick {
        #[command(flatten)]
        api: ApiArgs,
        /// The session's id, as shown by `keystone status`.
        #[arg(value_parser = ids::id)]
        session: String,
    },
    /// Check the cluster for problems and show how to fix them.
    Doctor(Doctor),
    /// Publish a test stream, watch it at every edge through failovers, and show latency, gaps and lost frames.
    Drill(Drill),
    /// Exit with 0 if a URL answers 200; for container health checks.
    #[command(hide = true)]
    Probe {
        /// The URL.
        url: String,
    },
    /// Write the man pages and shell completions into a folder; for packages.
    #[command(hide = true)]
    Manual {
        /// The folder.
        dir: PathBuf,
    },
}

/// Which cluster an operator's command uses: that of `KEYSTONE_API` and `KEYSTONE_TOKEN`, of `keystone login`, or of `keystone up`.
#[derive(Debug, Clone, Default, Args)]
pub struct ApiArgs {
    /// Login profile to use, for working with several clusters.
    #[arg(long, value_name = "NAME", global = true, conflicts_with = "data")]
    pub profile: Option<String>,
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
    /// Data directory of a cluster started by `keystone up` [default: the one that `keystone up` uses].
    #[arg(long, value_name = "DIR", global = true)]
    pub data: Option<PathBuf>,
}

/// `keystone login`.
#[derive(Debug, Args)]
pub struct Login {
    #[command(flatten)]
    pub api: ApiArgs,
    /// URL of the cluster, such as `https://media.example`.
    pub url: String,
    /// Account email [default: prompt]. The password is read from the terminal or standard input.
    #[arg(long)]
    pub email: Option<String>,
}

/// `keystone status`.
#[derive(Debug, Args)]
pub struct Status {
    #[command(flatten)]
    pub api: ApiArgs,
    /// Refresh every 2 s until Ctrl-C.
    #[arg(long, conflicts_with = "json")]
    pub watch: bool,
    /// How many sessions to list.
    #[arg(long, value_name = "N", default_value_t = 20)]
    pub sessions: u16,
}

/// `keystone doctor`. What it compares with are the settings of the services, in its environment or in a file.
#[derive(Debug, Clone, Default, Args)]
pub struct Doctor {
    #[command(flatten)]
    pub api: ApiArgs,
    /// File with the services' settings, one `NAME=value` per line; overrides the environment.
    #[arg(long, value_name = "FILE")]
    pub env_file: Option<PathBuf>,
}

/// What can be done with nodes.
#[derive(Debug, Subcommand)]
pub enum NodesCommand {
    /// List all nodes.
    List,
    /// Show the details of a node.
    Show {
        /// The node's id.
        #[arg(value_parser = ids::id)]
        node: String,
    },
    /// Add a node and print its secret. The secret is shown only once.
    Add(Box<AddNode>),
    /// Stop placing new streams on a node. Its current streams stay.
    Cordon {
        /// The node's id.
        #[arg(value_parser = ids::id)]
        node: String,
        /// Proceed even if no other node accepts streams.
        #[arg(long)]
        force: bool,
    },
    /// Move a node's streams to other nodes, and disconnect the remaining sessions at the deadline.
    Drain {
        /// The node's id.
        #[arg(value_parser = ids::id)]
        node: String,
        /// Time until the remaining sessions are disconnected, e.g. `90s` or `30m` [default: set by control-api].
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        deadline: Option<Duration>,
        /// Don't wait until the node is empty.
        #[arg(long)]
        no_wait: bool,
        /// Proceed even if no other node accepts streams.
        #[arg(long)]
        force: bool,
    },
    /// Let a cordoned or drained node accept streams again.
    Undrain {
        /// The node's id.
        #[arg(value_parser = ids::id)]
        node: String,
    },
    /// Remove a node from the cluster.
    Remove {
        /// The node's id.
        #[arg(value_parser = ids::id)]
        node: String,
        /// Remove it even if it has streams; they are disconnected.
        #[arg(long)]
        force: bool,
    },
    /// Create a new secret for a node and print it. The old one stays valid for the overlap period.
    RotateSecret {
        /// The node's id.
        #[arg(value_parser = ids::id)]
        node: String,
        /// How long the old secret works, e.g. `60m` [default: set by control-api].
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        overlap: Option<Duration>,
    },
}

/// `keystone nodes add`. Addresses are `host:port` as processes of the cluster reach them.
#[derive(Debug, Default, Args)]
pub struct AddNode {
    /// The node's id: `server_id` in its srs.conf.
    #[arg(value_parser = ids::id)]
    pub node: String,
    /// Address of the HTTP API. Without it, the node's heartbeat provides the addresses.
    #[arg(long, value_name = "HOST:PORT")]
    pub api: Option<String>,
    /// Address of the HTTP server (HTTP-FLV).
    #[arg(long, value_name = "HOST:PORT")]
    pub http: Option<String>,
    /// Address for RTMP.
    #[arg(long, value_name = "HOST:PORT")]
    pub rtmp: Option<String>,
    /// Address for SRT. Edges do not use it.
    #[arg(long, value_name = "HOST:PORT")]
    pub srt: Option<String>,
    /// Address for WebRTC.
    #[arg(long, value_name = "HOST:PORT")]
    pub rtc: Option<String>,
    /// Numeric address to which the node sends hooks and heartbeats [default: control-api's own].
    #[arg(long, value_name = "IP:PORT")]
    pub hooks_to: Option<String>,
    /// Share of the streams, relative to other nodes.
    #[arg(long, value_name = "N")]
    pub weight: Option<u8>,
    /// Zone or data centre.
    #[arg(long)]
    pub zone: Option<String>,
    /// Region, as in the `EDGE_REGION` of the edges there.
    #[arg(long)]
    pub region: Option<String>,
    /// Address at which clients can reach the node directly; can be repeated.
    #[arg(long, value_name = "ADDRESS")]
    pub public: Vec<String>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_has_json_output() {
        for command in Cli::command().get_subcommands().filter(|command| !command.is_hide_set()) {
            let flag = command.get_arguments().find(|arg| arg.get_long() == Some("json"));
            assert!(flag.is_some_and(|flag| flag.is_global_set() || !command.has_subcommands()), "{command}");
        }
    }

    /// This program is in the production image, so load tests, attack tests and the built-in node belong elsewhere.
    #[test]
    fn only_operator_commands_are_included() {
        let command = Cli::command();
        let names: Vec<_> = command.get_subcommands().map(clap::Command::get_name).collect();
        assert_eq!(
            names,
            [
                "up",
                "backup",
                "restore",
                "login",
                "logout",
                "status",
                "nodes",
                "edges",
                "users",
                "streams",
                "tokens",
                "usage",
                "recordings",
                "clips",
                "webhooks",
                "health",
                "ladder",
                "route",
                "kick",
                "doctor",
                "drill",
                "probe",
                "manual"
            ]
        );
    }

    #[test]
    fn the_data_flag_is_accepted_in_any_position() {
        let cli =
            Cli::try_parse_from(["keystone", "nodes", "drain", "n1", "--deadline", "2m", "--data", "/d"]).unwrap();
        let Command::Nodes { api, command: NodesCommand::Drain { node, deadline, no_wait, .. } } = cli.command else {
            panic!("another command");
        };
        assert_eq!((api.data, node.as_str(), no_wait), (Some("/d".into()), "n1", false));
        assert_eq!(deadline, Some(Duration::from_secs(120)));
    }
}
