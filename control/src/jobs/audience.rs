//! Repeats what a change of rights does at once, in case its request failed halfway or a viewer was just being admitted.

use crate::{
    ports::Ports,
    revocations::revoke_listed,
    store::pg::{streams, tokens},
    tokens::announce_revoked,
};
use cluster::{
    Failure,
    claims::{Claims, SessionSelector, ports::Leases as _},
};
use proto::session::EndReason;
use std::time::Duration;

const REHEARSALS_LEASE: Duration = Duration::from_millis(1_500);
const TOKENS_LEASE: Duration = Duration::from_secs(55);

pub(super) async fn clear_rehearsals(ports: &Ports, claims: &Claims<Ports>) -> Result<(), Failure> {
    if !ports.lease("rehearsals", REHEARSALS_LEASE).await {
        return Ok(());
    }
    for stream in streams::rehearsing(&ports.pg).await? {
        let ended = claims.end_sessions(&SessionSelector::Viewers(stream.id.clone()), EndReason::StreamMoved).await?;
        if ended > 0 {
            tracing::info!(stream = %stream.id, ended, "disconnected the viewers of a stream in rehearsal");
        }
    }
    Ok(())
}

pub(super) async fn revoke_lapsed(ports: &Ports, claims: &Claims<Ports>) -> Result<(), Failure> {
    if ports.lease("audience", TOKENS_LEASE).await {
        announce_revoked(&ports.cache, claims, tokens::revoke_lapsed(&ports.pg, None, None).await?).await?;
        // A database may have been restored without any command of ours.
        announce_revoked(&ports.cache, claims, revoke_listed(&ports.pg, &ports.kv).await?).await?;
    }
    Ok(())
}
