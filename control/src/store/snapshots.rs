//! Shares a stream's status between its viewers, so that PostgreSQL's load does not grow with the audience.
//!
//! Each stream has a budget of [`READS`]. Within it, every request reads PostgreSQL. Beyond it, requests share the latest read, which is
//! at most a second old. A start, an end or a change of rights discards that read at once.

mod waiting;

use super::pg::{
    Pg, StoreError, StoreResult, access,
    recordings::{
        self,
        timeline::{self, Excerpt},
    },
    status::{self, NEWEST_RECORDINGS, Status},
    tokens,
};
use kit::rate::Rate;
use moka::{policy::EvictionPolicy, sync::Cache};
use parking_lot::Mutex;
use proto::{
    StreamId, TokenId, UserId,
    access::{Relation, Who},
    api::Recording,
};
use std::{
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};
use time::OffsetDateTime;
use tokio::sync::OnceCell;
use waiting::Waiting;

/// Each stream's budget of PostgreSQL reads. `every` is in milliseconds.
pub const READS: Rate = Rate { every: 1_000, burst: 10 };
const STREAMS_MAX: u64 = 20_000;
const TOKENS_MAX: u64 = 200_000;
const MEMBERS_MAX: u64 = 200_000;
/// How long a change of an account may take to show in the lists of a busy public stream. Its media is always checked anew.
const MEMBER_LIFETIME: Duration = Duration::from_secs(60);
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);

/// One read for many requests. They share its failure too, instead of each waiting for a timeout in turn.
#[derive(Debug)]
struct SharedRead<T>(OnceCell<Option<T>>);

impl<T> Default for SharedRead<T> {
    fn default() -> Self {
        Self(OnceCell::new())
    }
}

impl<T: Send + Sync> SharedRead<T> {
    async fn get(&self, read: impl Future<Output = StoreResult<T>> + Send) -> StoreResult<&T> {
        let mut failure = None;
        let value = self.0.get_or_init(|| async { read.await.map_err(|error| failure = Some(error)).ok() }).await;
        value.as_ref().ok_or_else(|| failure.unwrap_or_else(|| StoreError::Unavailable("a shared read failed".into())))
    }
}

/// Which of a snapshot's lists a relation gets.
fn view(relation: Relation) -> usize {
    relation.min(Relation::Manager) as usize
}

#[derive(Debug)]
pub struct Snapshot {
    pub status: Status,
    /// By [`view`].
    recordings: [SharedRead<Vec<Recording>>; 4],
    timelines: [SharedRead<Excerpt>; 4],
}

impl Snapshot {
    pub async fn read(pg: &Pg, id: &StreamId) -> StoreResult<Option<Arc<Self>>> {
        Ok(status::get(pg, id)
            .await?
            .map(|status| Arc::new(Self { status, recordings: Default::default(), timelines: Default::default() })))
    }

    pub const fn id(&self) -> &StreamId {
        &self.status.stream.details.id
    }

    fn member_key(&self, user: UserId) -> (StreamId, OffsetDateTime, UserId) {
        (self.id().clone(), self.status.stream.details.updated_at, user)
    }

    /// The timeline of the default range, read on first use. Later callers share that result, whatever their `range`.
    pub async fn recent_timeline(&self, pg: &Pg, relation: Relation, range: &Range<u64>) -> StoreResult<&Excerpt> {
        self.timelines[view(relation)].get(timeline::excerpt(pg, self.id(), relation, range)).await
    }

    /// At most [`NEWEST_RECORDINGS`], read on first use.
    pub async fn newest_recordings(&self, pg: &Pg, relation: Relation) -> StoreResult<&[Recording]> {
        let read = recordings::list(pg, self.id(), relation, None, NEWEST_RECORDINGS);
        self.recordings[view(relation)].get(read).await.map(Vec::as_slice)
    }
}

#[derive(Debug, Default)]
struct Slot {
    /// The state of [`READS`].
    free_at: u64,
    latest: Arc<SharedRead<Option<Arc<Snapshot>>>>,
    waiting: Waiting,
}

pub struct Snapshots {
    started: Instant,
    streams: Cache<StreamId, Arc<Mutex<Slot>>>,
    /// What a token gives, under one value of [`Status::revocations`].
    tokens: Cache<(TokenId, String), Option<Relation>>,
    /// An account's relation to a stream, as of the stream's last change.
    members: Cache<(StreamId, OffsetDateTime, UserId), Relation>,
}

proto::debug_fields!(Snapshots {});

impl Default for Snapshots {
    fn default() -> Self {
        let lru = EvictionPolicy::lru;
        Self {
            started: Instant::now(),
            streams: Cache::builder()
                .max_capacity(STREAMS_MAX)
                .eviction_policy(lru())
                .time_to_idle(IDLE_TIMEOUT)
                .build(),
            tokens: Cache::builder().max_capacity(TOKENS_MAX).eviction_policy(lru()).time_to_idle(IDLE_TIMEOUT).build(),
            members: Cache::builder().max_capacity(MEMBERS_MAX).time_to_live(MEMBER_LIFETIME).build(),
        }
    }
}

impl Snapshots {
    /// Returns the stream if it exists, and whether another request has read it.
    pub async fn get(&self, pg: &Pg, id: &StreamId) -> StoreResult<Option<(Arc<Snapshot>, bool)>> {
        let slot = self.streams.get_with_by_ref(id, Arc::default);
        let (latest, is_shared) = {
            let mut slot = slot.lock();
            let budget = READS.take(slot.free_at, self.now_ms());
            if let Ok(free_at) = budget {
                slot.free_at = free_at;
                slot.latest = Arc::default();
            }
            (Arc::clone(&slot.latest), budget.is_err())
        };
        Ok(latest.get(Snapshot::read(pg, id)).await?.clone().map(|snapshot| (snapshot, is_shared)))
    }

    /// Later requests get neither the latest read nor one that is in progress.
    pub fn discard(&self, id: &StreamId) {
        if let Some(slot) = self.streams.get(id) {
            slot.lock().latest = Arc::default();
        }
    }

    /// What a token gives, if it was issued and is not revoked. The caller checks its signature, scope and expiry.
    pub async fn holder(&self, pg: &Pg, snapshot: &Snapshot, token: TokenId) -> StoreResult<Option<Relation>> {
        if snapshot.status.stream.details.owner_disabled {
            return Ok(None);
        }
        let key = (token, snapshot.status.revocations.clone());
        if let Some(relation) = self.tokens.get(&key) {
            return Ok(relation);
        }
        let who = tokens::facts(pg, snapshot.id(), token).await?;
        let relation = who.and_then(|who| who.relation());
        // The token of a disabled owner works again when they are enabled, and no revocation marks that.
        let may_return = who.is_some() && relation.is_none();
        if !may_return {
            self.tokens.insert(key, relation);
        }
        Ok(relation)
    }

    /// What an account may see as a viewer of the stream.
    pub async fn member(&self, pg: &Pg, snapshot: &Snapshot, user: UserId) -> StoreResult<Relation> {
        let account = access::account_of(pg, snapshot.id(), user).await?;
        let relation = Who::signed_in(&account).relation().unwrap_or(Relation::Public).min(Relation::Token);
        self.members.insert(snapshot.member_key(user), relation);
        Ok(relation)
    }

    /// The last answer of [`Self::member`], unless the stream has changed since.
    pub fn recent_member(&self, snapshot: &Snapshot, user: UserId) -> Option<Relation> {
        self.members.get(&snapshot.member_key(user))
    }

    /// See [`Waiting::poll`].
    pub fn count_waiting(&self, id: &StreamId) {
        if let Some(slot) = self.streams.get(id) {
            slot.lock().waiting.poll(self.now_ms());
        }
    }

    /// This process's share of the players that were waiting for the stream.
    pub fn waiting(&self, id: &StreamId) -> u64 {
        self.streams.get(id).map_or(0, |slot| slot.lock().waiting.players(self.now_ms()))
    }

    /// The same for each stream that has any.
    pub fn all_waiting(&self) -> std::collections::HashMap<StreamId, u64> {
        let counts =
            self.streams.iter().map(|(id, slot)| (StreamId::clone(&id), slot.lock().waiting.players(self.now_ms())));
        counts.filter(|(_, players)| *players > 0).collect()
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}
