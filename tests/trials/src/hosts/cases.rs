//! The cases.
//!
//! A case first sees that what it will check works without the fault. If that does not hold, or the fault does not take effect, it returns
//! an error.

mod access;
mod bare_hls;
mod failover;
mod lossy_hls;
mod nodes;
mod regions;
mod servers;
pub(super) mod table;

use super::{clients::Lab, deployment::Failure, redundancy::Standby};
use crate::{
    cli::HostsCase,
    expected::{Check, LIVE_PERCENT_MIN, SLACK, check, incomplete, measure, share, target, timed, with_target},
};
use nodes::NodeFault;

pub(super) async fn play(case: HostsCase, publishers: u16, lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    match case {
        HostsCase::DeadNode => Box::pin(servers::dead_node(lab)).await,
        HostsCase::DeadEdge => Box::pin(servers::dead_edge(lab)).await,
        HostsCase::EdgeKilled => Box::pin(failover::viewers_edge(lab, Failure::Killed)).await,
        HostsCase::EdgeFrozen => Box::pin(failover::viewers_edge(lab, Failure::Frozen)).await,
        HostsCase::BackupKilled => Box::pin(failover::publishers_edge(lab, Standby::Backup, Failure::Killed)).await,
        HostsCase::BackupFrozen => Box::pin(failover::publishers_edge(lab, Standby::Backup, Failure::Frozen)).await,
        HostsCase::TwinKilled => Box::pin(failover::publishers_edge(lab, Standby::Twin, Failure::Killed)).await,
        HostsCase::TwinFrozen => Box::pin(failover::publishers_edge(lab, Standby::Twin, Failure::Frozen)).await,
        HostsCase::EncoderKilled => Box::pin(failover::primary_encoder(lab, Failure::Killed)).await,
        HostsCase::EncoderFrozen => Box::pin(failover::primary_encoder(lab, Failure::Frozen)).await,
        HostsCase::NodeKilled => Box::pin(nodes::play(lab, publishers, NodeFault::Failed(Failure::Killed))).await,
        HostsCase::NodeFrozen => Box::pin(nodes::play(lab, publishers, NodeFault::Failed(Failure::Frozen))).await,
        HostsCase::NodeRestarted => Box::pin(nodes::play(lab, publishers, NodeFault::Restarted)).await,
        HostsCase::NodeDrained => Box::pin(nodes::play(lab, publishers, NodeFault::Drained)).await,
        HostsCase::BareHls => Box::pin(bare_hls::play(lab)).await,
        HostsCase::EdgesCut => Box::pin(failover::edges_cut(lab)).await,
        HostsCase::EncoderPause => Box::pin(failover::encoder_pause(lab)).await,
        HostsCase::OneAddress => Box::pin(access::one_address(lab)).await,
        HostsCase::LostHooks => Box::pin(servers::lost_hooks(lab)).await,
        HostsCase::LostHookProxy => Box::pin(servers::lost_hook_proxy(lab)).await,
        HostsCase::NodeCut => Box::pin(servers::node_cut(lab)).await,
        HostsCase::StoresCut => Box::pin(servers::stores_cut(lab)).await,
        HostsCase::WrongClock => Box::pin(servers::wrong_clock(lab)).await,
        HostsCase::Regions => Box::pin(regions::play(lab)).await,
        HostsCase::SlowLink => Box::pin(access::slow_link(lab)).await,
        HostsCase::LossyLink => Box::pin(access::lossy_link(lab)).await,
        HostsCase::LossyHls => Box::pin(lossy_hls::play(lab)).await,
        HostsCase::Outage => Box::pin(access::outage(lab)).await,
        HostsCase::StudioOutage => Box::pin(access::studio_outage(lab)).await,
        HostsCase::OnlyHttps => Box::pin(access::only_https(lab)).await,
        HostsCase::Tcp443 => Box::pin(access::tcp_443(lab)).await,
        HostsCase::Turn => Box::pin(access::turn(lab)).await,
        HostsCase::Ipv6 => Box::pin(access::ipv6(lab)).await,
        HostsCase::SmallMtu => Box::pin(access::small_mtu(lab)).await,
    }
}
