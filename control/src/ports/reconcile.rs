//! The ports for reconciliation: the session table, placements and byte counts in Redis, and refilling Redis after data loss.

use super::{Ports, WATCH_TTL, read_watch, unavailable, watch_field, watch_text};
use crate::{
    domain::stream::Facts,
    store::{
        cache::{self, BEHIND, WHOLE},
        pg::{streams, tokens},
    },
};
use cluster::{
    Failure,
    claims::{ports::RedisUnavailable, rules::Watch},
    recovery::ports::{Contents, NodeRun, ReconcilePorts},
};
use gossip::OnNode;
use kit::kv::{Cmd, KvError, Reply, copies, placed};
use proto::{ClientId, NodeId, ServiceId, SessionId, StreamId, api::Token, fleet::Placement, keys};
use std::collections::HashMap;

impl ReconcilePorts for Ports {
    fn sessions_on(&self, node: &NodeId) -> Vec<OnNode> {
        self.sessions.of_node(node)
    }

    fn confirm_session(&self, id: SessionId) {
        self.sessions.confirm(id);
    }

    fn has_complete_table(&self) -> bool {
        self.sessions.ready()
    }

    fn runs(&self) -> Vec<NodeRun> {
        let heartbeats = self.nodes.all().into_iter().filter_map(|(_, info)| info);
        heartbeats.map(|info| NodeRun { node: info.id, service: info.service, uptime_s: info.uptime_s }).collect()
    }

    fn take_compare_all(&self) -> bool {
        self.sessions.take_compare_all()
    }

    async fn placements(&self, streams: &[&StreamId]) -> Result<Vec<Option<Placement>>, RedisUnavailable> {
        let commands = streams.iter().map(|stream| Cmd::get(&keys::placement(stream))).collect();
        let found = self.kv.run(commands).await.map_err(unavailable)?;
        found.iter().map(|reply| reply.json().map_err(unavailable)).collect()
    }

    async fn all_placements(&self) -> Result<Vec<Placement>, RedisUnavailable> {
        let all = placed::read_all(&self.kv).await.map_err(unavailable)?;
        // A stream that goes live at this moment is listed again when its placement is renewed.
        let ended = all.iter().filter(|(_, placement)| placement.is_none());
        let removal = ended.fold(Cmd::on("SREM", keys::PLACED), |command, (stream, _)| command.arg(stream.as_str()));
        if removal.args.len() > 1 {
            self.kv.one(removal).await.map_err(unavailable)?;
        }
        Ok(all.into_iter().filter_map(|(_, placement)| placement).collect())
    }

    async fn renew_placements(&self, streams: &[&StreamId]) -> Result<(), RedisUnavailable> {
        let list = (!streams.is_empty()).then(|| placed::list(streams.iter().copied()));
        let renewed = self.kv.run(streams.iter().map(|stream| cache::keep(stream)).chain(list).collect()).await;
        renewed.map(drop).map_err(unavailable)
    }

    async fn watches(&self, node: &NodeId, service: &ServiceId) -> Result<HashMap<ClientId, Watch>, RedisUnavailable> {
        let all = self.kv.one(Cmd::hgetall(&keys::node_watch(node))).await.and_then(Reply::map);
        let read = |(field, value): (&String, &bytes::Bytes)| {
            let client = field.strip_prefix(service.as_str())?.strip_prefix('/')?;
            Some((ClientId::parse(client).ok()?, read_watch(std::str::from_utf8(value).ok()?)?))
        };
        Ok(all.map_err(unavailable)?.iter().filter_map(read).collect())
    }

    async fn replace_watches(
        &self,
        node: &NodeId,
        service: &ServiceId,
        watches: HashMap<ClientId, Watch>,
    ) -> Result<(), RedisUnavailable> {
        let key = keys::node_watch(node);
        let write =
            |(client, watch): (ClientId, Watch)| Cmd::hset(&key, &watch_field(service, &client), watch_text(watch));
        let mut commands = vec![Cmd::del(&key)];
        commands.extend(watches.into_iter().map(write));
        commands.push(Cmd::expire(&key, WATCH_TTL));
        self.kv.run(commands).await.map(drop).map_err(unavailable)
    }

    async fn redis_contents(&self) -> Result<(Contents, u64), RedisUnavailable> {
        self.cache.catch_up().await;
        let mut reads = vec![copies::read_state()];
        reads.extend([keys::FILLED, keys::EVENTS_NUMBER, keys::VIEWER_EVENTS_NUMBER].map(Cmd::get));
        let replies = self.kv.run(reads).await.map_err(unavailable)?;
        let [state, found, numbers @ ..] = <[_; 4]>::try_from(replies).map_err(|_| unavailable(KvError::Shape))?;
        let contents = match found.text() {
            Some(WHOLE) if state.text() == Some(copies::TRUSTED) => Contents::Complete,
            Some(WHOLE | BEHIND) => Contents::Behind,
            _ => Contents::Lost,
        };
        Ok((contents, numbers.iter().filter_map(|number| number.text()?.parse::<u64>().ok()).sum()))
    }

    async fn mark_redis_lost(&self) -> Result<(), RedisUnavailable> {
        self.kv.run(vec![copies::distrust(), Cmd::del(keys::FILLED)]).await.map(drop).map_err(unavailable)
    }

    async fn mark_redis_complete(&self, events: u64) -> Result<(), RedisUnavailable> {
        let skip = Cmd::on("INCRBY", keys::EVENTS_NUMBER).num(events);
        self.kv.run(vec![skip, Cmd::set(keys::FILLED, WHOLE, None)]).await.map(drop).map_err(unavailable)
    }

    async fn refill_rights(&self, lost: bool, complete_ms: u64) -> Result<usize, Failure> {
        self.refill_changes().await?;
        crate::store::copies::compare_all(&self.pg, &self.kv).await?;
        self.refill_tokens(lost, complete_ms).await
    }

    fn count_refill(&self) {
        self.metrics.media.rebuilds.inc();
    }
}

const BATCH: i64 = 1_000;
const COMMANDS_MAX: usize = 1_000;

impl Ports {
    /// Refreshes recently changed streams, for which Redis may still have stale entries.
    async fn refill_changes(&self) -> Result<(), Failure> {
        let changed = streams::recently_changed(&self.pg).await?;
        let stream = |(facts, deleted): &(Facts, bool)| {
            if *deleted { Cmd::del(&keys::stream(&facts.id)) } else { cache::stream(facts) }
        };
        let commands: Vec<Cmd> = changed.iter().map(stream).collect();
        for part in commands.chunks(COMMANDS_MAX) {
            self.kv.run(part.to_vec()).await?;
        }
        Ok(())
    }

    /// Restores all unexpired tokens, and returns their number.
    async fn refill_tokens(&self, lost: bool, complete_ms: u64) -> Result<usize, Failure> {
        let mut after = None;
        let mut count = 0_usize;
        loop {
            let rows = tokens::unexpired(&self.pg, after, BATCH).await?;
            let Some(last) = rows.last() else { return Ok(count) };
            after = Some(last.id);
            let mut commands = Vec::with_capacity(rows.len());
            for row in &rows {
                if row.revoked_at.is_some() {
                    commands.extend(cache::revocation(row));
                } else if !lost || !row.single_use || is_new(row, complete_ms) {
                    commands.push(cache::token(&row.id, cache::unix(row.expires_at)));
                } else {
                    commands.push(cache::spent(&row.id, cache::unix(row.expires_at)));
                }
            }
            count = count.saturating_add(rows.len());
            if !commands.is_empty() {
                self.kv.run(commands).await?;
            }
        }
    }
}

/// Whether it was issued since this process last saw Redis intact. False if it never has (`complete_ms` is 0).
fn is_new(token: &Token, complete_ms: u64) -> bool {
    complete_ms > 0 && token.created_at.unix_timestamp_nanos() / 1_000_000 >= i128::from(complete_ms)
}
