//! Sources: their settings, whose addresses are sealed, and the edges' work.

use crate::{
    domain::{source::address, stream::Facts},
    error::ApiError,
    ports::Ports,
    sessions::traffic,
    store::pg::{
        audit::{self, Actor},
        pictures, sealed,
        sources::{self as store, Leased, Settings},
    },
};
use cluster::{
    Invalid,
    claims::{Claims, SessionSelector},
    sources::{Changes, Puller, assign},
};
use kit::kv::Cmd;
use proto::{
    EdgeId, StreamId,
    api::{EncoderRole, PutSource, Source, SourceMode, SourceState},
    fleet::{EdgeInfo, EdgeState, FLEET_ALIVE_MS},
    internal::{
        Cover, Schedule, SourceInput, SourceReport, SourceWork, SourcesRequest, source_credential, source_hash,
    },
    keys,
    session::EndReason,
};
use serde_json::json;
use std::sync::Arc;
use uuid::Uuid;

const RECORDINGS_MAX: usize = 100;
const ZONE_LEN_MAX: usize = 64;

#[derive(Debug)]
pub struct Sources {
    pub(crate) ports: Ports,
    pub(crate) claims: Arc<Claims<Ports>>,
}

impl Sources {
    pub async fn get(&self, stream: &StreamId) -> Result<Source, ApiError> {
        let mut source = store::get(&self.ports.pg, stream).await?.ok_or(ApiError::SourceNotFound)?;
        if source.state == SourceState::Waiting {
            let is_fit =
                |edge: &Puller| edge.silent_ms < FLEET_ALIVE_MS && (source.zone.is_none() || edge.zone == source.zone);
            let zone = source.zone.as_ref().map(|zone| format!(" in the zone {zone}")).unwrap_or_default();
            let has_edge = self.fleet().await?.iter().any(is_fit);
            source.error = (!has_edge).then(|| format!("No edge that pulls sources is running{zone}."));
        }
        Ok(source)
    }

    pub async fn put(&self, of: &Facts, body: &PutSource, by: &Actor) -> Result<Source, ApiError> {
        let invalid = |field, rule| Err(Invalid { field, rule }.into());
        let zone = body.zone.clone().filter(|zone| !zone.is_empty());
        if zone.as_ref().is_some_and(|zone| zone.chars().count() > ZONE_LEN_MAX || zone.chars().any(char::is_control)) {
            return invalid("zone", "must have at most 64 characters and no control characters");
        }
        let (stream, backup) = (&of.id, body.role == Some(EncoderRole::Backup));
        if backup && body.mode == SourceMode::OnDemand {
            return invalid("mode", "must be `always` for a backup, which has to be ready");
        }
        let transaction = self.ports.pg.begin().await?;
        let stored = store::lock(&transaction, stream).await?;
        let (id, mode) = (stored.as_ref().map_or_else(Uuid::new_v4, |stored| stored.id), body.mode);
        let empty = Settings {
            id,
            server: None,
            address: None,
            recordings: Vec::new(),
            consented: Vec::new(),
            withdrawn: Vec::new(),
            start_at: None,
            repeats: false,
            mode,
            backup,
            zone,
        };
        let settings = match (&body.url, &body.recordings, stored) {
            (Some(_), Some(_), _) => return invalid("url", "cannot be combined with `recordings`"),
            (_, None, _) if body.start_at.is_some() || body.repeats || body.allow_private => {
                return invalid("recordings", "are needed for `start_at`, `loop` and `allow_private`");
            }
            (Some(url), None, _) => {
                let (address, server) = address(url)?;
                let plain = serde_json::to_vec(&address).map_err(ApiError::internal)?;
                let sealed =
                    self.ports.secrets.sealer.seal(&sealed::SOURCE.purpose(id), &plain).map_err(ApiError::internal)?;
                Settings { server: Some(server), address: Some(sealed), ..empty }
            }
            (None, Some(ids), _) if !(1..=RECORDINGS_MAX).contains(&ids.len()) => {
                return invalid("recordings", "must list 1 to 100 recordings");
            }
            (None, Some(ids), _) => {
                let own = store::candidates(&transaction, stream, ids).await?;
                if !ids.iter().all(|id| own.contains_key(id)) {
                    return invalid("recordings", "must be finished recordings of the stream's owner");
                }
                if !body.allow_private && own.values().any(|it| it.needs_consent) {
                    return invalid(
                        "allow_private",
                        "must be set to play private recordings on a stream that is not private",
                    );
                }
                let consented =
                    own.iter().filter(|(_, it)| body.allow_private && it.is_private).map(|(id, _)| *id).collect();
                let start_at = Some(body.start_at.unwrap_or_else(crate::clock::now));
                Settings { recordings: ids.clone(), consented, start_at, repeats: body.repeats, ..empty }
            }
            (None, None, Some(stored)) => Settings { mode, backup, zone: empty.zone, ..stored },
            (None, None, None) => return invalid("url", "or `recordings` is required"),
        };
        store::put(&transaction, stream, &source_hash(stream), &settings).await?;
        let detail = json!({
            "server": settings.server, "recordings": settings.recordings.len(), "private_recordings": settings.consented,
            "mode": mode, "backup": backup,
        });
        audit::commit(transaction, by, "stream.set_source", ("stream", stream), detail).await?;
        self.get(stream).await
    }

    /// Also ends its broadcast, even if its edge cannot hear of this.
    pub async fn delete(&self, stream: &StreamId, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.ports.pg.begin().await?;
        if !store::delete(&transaction, stream).await? {
            return Err(ApiError::SourceNotFound);
        }
        audit::commit(transaction, by, "stream.delete_source", ("stream", stream), json!({})).await?;
        let publishers = SessionSelector::Credential(stream.clone(), source_credential(stream));
        self.claims.end_sessions(&publishers, EndReason::Kicked).await?;
        Ok(())
    }

    /// An authorized viewer wants a stream that is offline. Returns whether it has an on-demand source.
    pub async fn demand(&self, stream: &StreamId) -> Result<bool, ApiError> {
        Ok(store::demand(&self.ports.pg, std::slice::from_ref(stream)).await? > 0)
    }

    pub async fn slate(&self, stream: &StreamId) -> Result<Option<Cover>, ApiError> {
        Ok(pictures::slate(&self.ports.pg, stream).await?)
    }

    /// Takes an edge's reports, and returns what it is to pull.
    pub async fn work(&self, edge: &EdgeId, request: &SourcesRequest) -> Result<Vec<SourceWork>, ApiError> {
        let pg = &self.ports.pg;
        for report in &request.reports {
            store::report(pg, edge, report).await?;
        }
        // This comes first, because the demand may have expired while PostgreSQL was unavailable.
        self.extend_demand(&store::on_demand(pg, edge).await?).await?;
        let leases = store::renew(pg, edge).await?;
        if !leases.is_empty() {
            let fleet = self.fleet().await?;
            let Changes { take, give_up } = assign(edge, request, &leases, &fleet);
            let [take, give_up] = [take, give_up].map(|streams| streams.into_iter().cloned().collect::<Vec<_>>());
            if !take.is_empty() {
                store::take(pg, edge, &take).await?;
            }
            if !give_up.is_empty() {
                store::give_up(pg, edge, &give_up).await?;
            }
        }
        let mut work = Vec::new();
        for source in store::of_edge(pg, edge).await? {
            let (input, Leased { stream, settings, leaving, replaces, revision }) =
                (self.input(&source).await?, source);
            match input {
                Ok(input) => work.push(SourceWork {
                    stream,
                    input,
                    backup: settings.backup,
                    revision: Some(revision),
                    replaces,
                    leaving,
                }),
                Err(error) => {
                    let (state, error) = (SourceState::Failed, Some(error.to_owned()));
                    store::report(pg, edge, &SourceReport { stream, state, error, unreadable: Vec::new() }).await?;
                }
            }
        }
        Ok(work)
    }

    /// The inner error is for the stream's owner.
    async fn input(
        &self,
        Leased { stream, settings, .. }: &Leased,
    ) -> Result<Result<SourceInput, &'static str>, ApiError> {
        if let Some(address) = &settings.address {
            let opened = self.ports.secrets.sealer.open(&sealed::SOURCE.purpose(settings.id), address).ok();
            let address = opened.and_then(|opened| serde_json::from_slice(&opened.plain).ok());
            return Ok(address
                .map(SourceInput::Address)
                .ok_or("The stored address cannot be decrypted. Enter it again."));
        }
        let mut own = store::candidates(&self.ports.pg, stream, &settings.recordings).await?;
        // The triggers miss a recording that becomes private while the source is being set, and version 0.3 asks for no consent.
        for id in settings.recordings.iter().filter(|id| !settings.consented.contains(id)) {
            if own.get(id).is_some_and(|it| it.needs_consent) {
                own.remove(id);
                store::withdraw(&self.ports.pg, settings.id, *id).await?;
            }
        }
        let recordings: Vec<_> =
            settings.recordings.iter().filter_map(|id| Some((own.get(id)?.stream.clone(), *id))).collect();
        let start_ms =
            settings.start_at.and_then(|at| (at.unix_timestamp_nanos() / 1_000_000).try_into().ok()).unwrap_or(0);
        let schedule = (!recordings.is_empty()).then_some(Schedule { recordings, start_ms, repeats: settings.repeats });
        Ok(schedule.map(SourceInput::Recordings).ok_or("All of its recordings have been deleted or made private."))
    }

    /// Viewers behind a CDN have no sessions, but their edges' traffic shows them.
    async fn extend_demand(&self, streams: &[StreamId]) -> Result<(), ApiError> {
        let streams: Vec<_> = streams.iter().collect();
        let viewers = self.ports.sessions.viewers(&streams);
        let egress = if viewers.contains(&0) { traffic::egress(&self.ports.kv).await.ok() } else { None };
        let is_sent =
            |stream: &StreamId| egress.as_ref().and_then(|egress| egress.get(stream)).is_some_and(|kbps| *kbps > 0);
        let watched: Vec<_> = streams
            .into_iter()
            .zip(viewers)
            .filter(|(stream, viewers)| *viewers > 0 || is_sent(stream))
            .map(|(stream, _)| stream.clone())
            .collect();
        if !watched.is_empty() {
            store::demand(&self.ports.pg, &watched).await?;
        }
        Ok(())
    }

    /// Empty while Redis is unavailable, when leases alone decide.
    async fn fleet(&self) -> Result<Vec<Puller>, ApiError> {
        let Ok(entries) = self.ports.kv.one(Cmd::hgetall(keys::EDGES)).await.and_then(kit::kv::Reply::map) else {
            return Ok(Vec::new());
        };
        let (held, now_ms) = (store::held_by_edge(&self.ports.pg).await?, kit::clock::unix_ms());
        let edges = entries
            .values()
            .filter_map(|json| serde_json::from_slice::<EdgeInfo>(json).ok())
            .filter(|edge| edge.pulls_sources);
        let puller = |EdgeInfo { id, zone, state, seen_at_ms, .. }| {
            let held = held.get(&id).map_or(0, |held| usize::try_from(*held).unwrap_or(usize::MAX));
            Puller { id, zone, is_ready: state == EdgeState::Ready, silent_ms: now_ms.saturating_sub(seen_at_ms), held }
        };
        Ok(edges.map(puller).collect())
    }
}
