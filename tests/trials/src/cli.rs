//! The command line.

use crate::{chaos::Kind, hostile::Attack};
use clap::{Args, Parser, Subcommand, ValueEnum};
use std::{path::PathBuf, time::Duration};
use supervisor::{args::seconds, config::Media};

/// A part of the matrix shares one cluster, and takes a few minutes.
pub(crate) const MATRIX_PARTS: u16 = 24;

/// End-to-end tests of whole clusters.
#[derive(Debug, Parser)]
#[command(name = "keystone-trials", version, arg_required_else_help = true)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Inject faults into a cluster under load, and report their impact.
    Chaos(Chaos),
    /// Publish what encoders send to a cluster of real SRS nodes, and judge every output as a viewer would.
    Matrix(Matrix),
    /// Run a cluster across network namespaces, with faults between its hosts.
    Hosts(Hosts),
    /// Run whole jobs on an installation with the shipped defaults.
    Scenarios(Scenarios),
    /// Play a stream live and recorded in third-party HLS players (tests/clients/README.md).
    Players(Players),
    /// Send floods and malformed input to a local edge, and measure the impact on its viewers.
    Hostile(Hostile),
    /// Run `keystone drill` repeatedly, with its default limits.
    Drill(Drill),
    /// Print the arguments of every trial, one to a line.
    List,
    /// Run an RTSP camera on loopback, and print its address. It serves every path.
    Camera {
        /// Send HEVC instead of H.264.
        #[arg(long)]
        hevc: bool,
    },
}

/// `keystone-trials chaos`.
#[derive(Debug, Clone, Args)]
pub struct Chaos {
    /// control-api processes.
    #[arg(long, value_name = "N", default_value_t = 3)]
    pub control: u16,
    /// edge-gateway processes.
    #[arg(long, value_name = "M", default_value_t = 3)]
    pub edge: u16,
    /// Media nodes.
    #[arg(long, value_name = "K", default_value_t = 4)]
    pub nodes: u16,
    /// Publishers, each with its own stream.
    #[arg(long, value_name = "N", default_value_t = scaled(60))]
    pub publishers: u16,
    /// Viewers, distributed among the streams.
    #[arg(long, value_name = "N", default_value_t = scaled(200))]
    pub viewers: u16,
    /// The kind of media node. Default: `KEYSTONE_MEDIA`.
    #[arg(long, value_name = "KIND")]
    pub media: Option<Media>,
    /// Only these faults, in this order.
    #[arg(long, value_name = "FAULT", value_delimiter = ',')]
    pub only: Vec<Kind>,
    /// How many times to inject each fault.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub runs: u16,
    /// How long Redis is stopped.
    #[arg(long, value_name = "TIME", value_parser = seconds, default_value = "60s")]
    pub redis_outage: Duration,
    /// Write the table as Markdown here.
    #[arg(long, value_name = "FILE")]
    pub write: Option<PathBuf>,
    /// Keep the cluster's folder, with all logs.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

/// `keystone-trials matrix`.
#[derive(Debug, Clone, Args)]
pub struct Matrix {
    /// Only these cases, as named in the report, and the control. `srt-*` selects by prefix.
    #[arg(long, value_name = "CASE", value_delimiter = ',')]
    pub only: Vec<String>,
    /// Only one of the parts into which `list` divides the cases, and the control.
    #[arg(long, value_name = "N", conflicts_with = "only", value_parser = clap::value_parser!(u16).range(1..=MATRIX_PARTS.into()))]
    pub part: Option<u16>,
    /// Publish these media files instead, and compare each output with FFmpeg's decode of the file.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub file: Vec<PathBuf>,
    /// How many cases play at once. Each needs more than one core.
    #[arg(long, value_name = "N", default_value_t = default_jobs(), value_parser = clap::value_parser!(u16).range(1..=16))]
    pub jobs: u16,
    /// Write the table as Markdown here.
    #[arg(long, value_name = "FILE")]
    pub write: Option<PathBuf>,
    /// Keep the clusters' folders, with all logs and captures.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

/// `keystone-trials hosts`.
#[derive(Debug, Clone, Args)]
pub struct Hosts {
    /// Only these cases.
    #[arg(long, value_name = "CASE", value_delimiter = ',')]
    pub only: Vec<HostsCase>,
    /// Only the table's faults whose names start like this, such as `cut.edge-a`, `dies` or `all`. By default, all cases and the whole table run.
    #[arg(long, value_name = "PREFIX", value_delimiter = ',')]
    pub faults: Vec<String>,
    /// Cases that run at once. Each needs one or two cores.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    pub jobs: u8,
    /// WHIP publishers in the cases in which their node fails or drains.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..), default_value_t = scaled(20))]
    pub publishers: u16,
    /// Keep the logs of each case here.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// How the program calls itself inside the namespaces of a case.
    #[arg(long, hide = true, requires = "data")]
    pub inside: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HostsCase {
    /// The stream's media node dies silently.
    DeadNode,
    /// An edge dies silently behind the balancer.
    DeadEdge,
    /// The viewers' edge is killed.
    EdgeKilled,
    /// The viewers' edge freezes.
    EdgeFrozen,
    /// The publisher's edge is killed, and a backup encoder is connected to the other.
    BackupKilled,
    /// The same with a frozen edge.
    BackupFrozen,
    /// The publisher's edge is killed, and the same encoder also feeds the other.
    TwinKilled,
    /// The same with a frozen edge.
    TwinFrozen,
    /// The primary encoder is killed, and a backup encoder is connected.
    EncoderKilled,
    /// The same with an encoder that freezes, and keeps its connection.
    EncoderFrozen,
    /// The node of about half of the WHIP publishers is killed.
    NodeKilled,
    /// The same with a frozen node.
    NodeFrozen,
    /// The same with a node that is stopped and started.
    NodeRestarted,
    /// The same with a drained node.
    NodeDrained,
    /// hls.js plays without the watch page, while the node and then the packaging edge are killed.
    BareHls,
    /// The two edges cannot reach each other for 25 s.
    EdgesCut,
    /// The encoder pauses for 5 s.
    EncoderPause,
    /// A balancer sends the client's UDP to one edge, and its TCP to the other.
    OneAddress,
    /// One of the edges that take the nodes' hooks is killed.
    LostHooks,
    /// A node's hook proxy is killed.
    LostHookProxy,
    /// The viewers' edge cannot reach the stream's node.
    NodeCut,
    /// control-api and the stores are unreachable for 25 s.
    StoresCut,
    /// An edge's clock is three minutes behind.
    WrongClock,
    /// Three edges and a node are in a second region, 150 ms away with 1% loss.
    Regions,
    /// The viewer's link is slower than the stream.
    SlowLink,
    /// The viewer is 150 ms away and loses 1%, 5%, and bursts of 200 ms.
    LossyLink,
    /// HLS viewers are 80 ms away and lose 1%, with BBR and with Cubic. The kernel must offer both.
    LossyHls,
    /// The viewer is offline for 2, 5 and 15 s, and its HTTP for 5 s more.
    Outage,
    /// The same for the studio.
    StudioOutage,
    /// The client's firewall allows only TCP port 443.
    OnlyHttps,
    /// The same, and the edges accept ICE-TCP on that port.
    #[value(name = "tcp-443")]
    Tcp443,
    /// The same, with a TURN server on that port.
    Turn,
    /// The client connects by IPv6.
    Ipv6,
    /// The client's path has an MTU of 1,280 bytes.
    SmallMtu,
}

/// `keystone-trials scenarios`.
#[derive(Debug, Clone, Args)]
pub struct Scenarios {
    /// Only these scenarios.
    #[arg(long, value_name = "SCENARIO", value_delimiter = ',')]
    pub only: Vec<Scenario>,
    /// The cameras of `month`.
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u16).range(4..=60))]
    pub cameras: u16,
    /// The audience of `town-hall`.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=2_000), default_value_t = scaled(1_000))]
    pub viewers: u16,
    /// Only the faults of `broadcast` whose names start like this, such as `frozen.edge` or `killed`.
    #[arg(long, value_name = "PREFIX", value_delimiter = ',')]
    pub faults: Vec<String>,
    /// The encoder of `broadcast` has the manual's settings instead of its defaults: no B-frames, and a keyframe every 2 s.
    #[arg(long)]
    pub tuned_encoder: bool,
    #[command(flatten)]
    pub build: Build,
    /// Keep the logs and the data directory of each scenario here.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// How the program calls itself inside the namespaces of a scenario.
    #[arg(long, hide = true)]
    pub inside: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Scenario {
    /// A company behind one address waits for a private stream, watches it, and a tenth rewind.
    TownHall,
    /// The same in browsers without WebRTC, so that the whole audience plays by HLS.
    HlsTownHall,
    /// Imported cameras with 30 days of history record to a folder, while they, the disk and the server fail.
    Month,
    /// The same with an S3 server.
    MonthS3,
    /// `town-hall` for a signed-in audience, whose attendance is checked too.
    StaffTownHall,
    /// One encoder feeds two edges, while each service is in turn frozen, and then killed.
    Broadcast,
}

/// The build of Keystone to install.
#[derive(Debug, Clone, Args)]
pub struct Build {
    /// Install keystone, control-api and edge-gateway from this folder, such as those of a release.
    #[arg(long, value_name = "DIR")]
    pub programs: Option<PathBuf>,
    /// Install this web UI instead of web/dist.
    #[arg(long, value_name = "DIR")]
    pub web: Option<PathBuf>,
}

/// `keystone-trials players`.
#[derive(Debug, Clone, Args)]
pub struct Players {
    /// Only these players.
    #[arg(long, value_name = "PLAYER", value_delimiter = ',')]
    pub only: Vec<HlsPlayer>,
    /// Only these inputs.
    #[arg(long, value_name = "INPUT", value_delimiter = ',')]
    pub input: Vec<HlsInput>,
    /// Keep the cluster's folder, with all logs and traces.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HlsPlayer {
    HlsJs,
    Shaka,
    VideoJs,
    Chromium,
    Firefox,
    Webkit,
    Ffmpeg,
    Playbin,
    Playbin3,
    Vlc,
    Mpv,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HlsInput {
    /// B-frames, and a keyframe every 2 s.
    ShortGop,
    /// x264's defaults: B-frames, and a keyframe every 250 frames.
    X264,
    /// A keyframe every 2 s, from an encoder that drops out once for each player.
    Dropout,
}

/// `keystone-trials hostile`.
#[derive(Debug, Clone, Args)]
pub struct Hostile {
    /// Only these attacks.
    #[arg(long, value_name = "ATTACK", value_delimiter = ',')]
    pub only: Vec<Attack>,
    /// The duration of each attack.
    #[arg(long, value_name = "TIME", value_parser = seconds, default_value = "10s")]
    pub lasts: Duration,
    /// The kind of media node. Default: `KEYSTONE_MEDIA`.
    #[arg(long, value_name = "KIND")]
    pub media: Option<Media>,
    /// Write the table as Markdown here.
    #[arg(long, value_name = "FILE")]
    pub write: Option<PathBuf>,
    /// Keep the cluster's folder, with all logs.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

/// `keystone-trials drill`.
#[derive(Debug, Clone, Args)]
pub struct Drill {
    /// How many rounds to run.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..))]
    pub rounds: u16,
    /// Keep the cluster's folder, with all logs.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

fn cores() -> u16 {
    std::thread::available_parallelism().map_or(1, |cores| u16::try_from(cores.get()).unwrap_or(u16::MAX))
}

/// The share of a full load for this machine. A full load fills two cores, so with five it leaves half of the machine free.
fn scaled(full: u16) -> u16 {
    const FULL_LOAD_CORES: u16 = 5;
    full * cores().min(FULL_LOAD_CORES) / FULL_LOAD_CORES
}

fn default_jobs() -> u16 {
    (cores() / 2).clamp(1, 4)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_command_line_is_consistent() {
        use clap::CommandFactory;
        super::Cli::command().debug_assert();
    }
}
