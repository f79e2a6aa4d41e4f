//! The one list of what needs an administrator. The admin page, `status`, `doctor`, webhooks and mail all show it.

use crate::{
    config::Config,
    domain::{
        notice,
        problems::{not_recording, of_storage, restream_failed, source_failed, traffic_short},
    },
    error::ApiError,
    ports::Ports,
    store::{
        cache::entries,
        pg::{account_limits, notices, problems as store, recordings::retention, sources},
    },
};
use cluster::problems::{packet_loss, silent_controls, wrong_control_clock};
use kit::kv::Cmd;
use proto::{
    api::ClusterProblem,
    fleet::{ControlInfo, EdgeInfo},
    internal::RefusalsReport,
    keys,
    node::NodeState,
};

/// The most streams, webhooks or accounts that are listed for each kind of problem.
const STREAMS_MAX: i64 = 5_000;

/// What the stores refuse. It is known without either of them.
pub fn of_stores(ports: &Ports) -> Vec<ClusterProblem> {
    ports.refusals.lock().problems(kit::clock::unix_ms())
}

/// Tells every control-api what the stores refuse this one, whose address is `url`.
pub async fn share_refusals(ports: &Ports, url: &str) {
    let refusals = kit::refusals::recent();
    if refusals.is_empty() {
        return;
    }
    let report = RefusalsReport { service: format!("the control-api at {url}"), refusals };
    ports.refusals.lock().learn(report.clone(), kit::clock::unix_ms());
    let Some(caller) = ports.health.controls.caller() else { return };
    let others = ports.health.controls.others().into_iter();
    let targets: Vec<_> = others.map(|(id, url)| (id, format!("{url}/internal/v1/health"))).collect();
    // One that does not respond gets the next report.
    futures_util::future::join_all(targets.iter().map(|(id, url)| ports.post(id, &caller, url, &report))).await;
}

/// The faults of edges, control-apis and their links. They are known without PostgreSQL.
pub async fn of_services(ports: &Ports, edges: &[EdgeInfo]) -> Vec<ClusterProblem> {
    let now_ms = kit::clock::unix_ms();
    let mut problems = of_stores(ports);
    problems.extend(cluster::problems::problems(edges, now_ms));
    let controls = entries::<ControlInfo>(&ports.kv, keys::CONTROLS).await.unwrap_or_default();
    for (control, problem) in silent_controls(&controls, now_ms) {
        let stopped =
            ports.kv.one(Cmd::get(&keys::control_stopped(&control.id))).await.and_then(|reply| reply.json::<bool>());
        if matches!(stopped, Ok(None)) {
            problems.push(problem);
        }
    }
    let url = ports.health.controls.own_url();
    problems.extend(wrong_control_clock(&url, kit::clock::correction_ms()));
    problems.extend(packet_loss(&format!("the control-api at {url}"), &ports.lossy.names()));
    problems
}

/// Fails while a store is unavailable, because a shorter list would claim that problems have ended.
pub async fn all(ports: &Ports, config: &Config) -> Result<Vec<ClusterProblem>, ApiError> {
    let pg = &ports.pg;
    let mut found = of_nodes(ports);
    let edges: Vec<EdgeInfo> = entries(&ports.kv, keys::EDGES).await?;
    found.extend(of_services(ports, &edges).await);
    found.extend(of_storage(&retention::storage(pg, config).await?));
    found.extend(store::lost_standbys(pg, STREAMS_MAX).await?);
    found.extend(store::unrecorded(pg, STREAMS_MAX).await?.into_iter().map(not_recording));
    found.extend(sources::failing(pg, STREAMS_MAX).await?.0.into_iter().map(source_failed));
    found.extend(store::failing_restreams(pg, STREAMS_MAX).await?.into_iter().map(restream_failed));
    found.extend(store::failing_webhooks(pg, STREAMS_MAX).await?);
    let shortages = account_limits::shortages(pg, STREAMS_MAX).await?;
    found.extend(shortages.iter().map(|short| traffic_short(short.id, &short.handle, short.traffic)));
    Ok(found)
}

fn of_nodes(ports: &Ports) -> Vec<ClusterProblem> {
    let problem = |id: &proto::NodeId| {
        let state = ports.health.state(id).unwrap_or(NodeState::Joining);
        let detail = format!("node {id} is {}", state.as_str());
        (state != NodeState::Up).then(|| ClusterProblem::new("node_not_up", id.as_str(), detail))
    };
    ports.nodes.all().iter().filter_map(|(id, _)| problem(id)).collect()
}

/// Queues webhooks and mail for the problems that have started or ended. Every control-api runs it, because only each knows its own clock and links.
pub async fn report(ports: &Ports, config: &Config) -> Result<(), ApiError> {
    store::note_standbys(&ports.pg).await?;
    let found = all(ports, config).await?;
    let transaction = ports.pg.begin().await?;
    let changes = store::track(&transaction, &found).await?;
    if let Some(mailer) = &config.mail
        && !config.problem_mail_to.is_empty()
        && let Some(notice) = notice::problems(&changes.started, &changes.ended, &mailer.site_name, &mailer.origin)
    {
        notices::queue(&transaction, &notice, &config.problem_mail_to, None).await?;
    }
    Ok(transaction.commit().await?)
}
