//! The task of one publisher: it waits on standby if another encoder is on air, then keeps the push alive and reports silence.

use super::{Claim, Transport, Upstream, push::Push};
use crate::{
    cluster::Cluster,
    error::ApiError,
    sessions::Session,
    stream::{Demand, Stream},
};
use kit::kv::Cmd;
use media::source::{Silence, SilenceChange};
use proto::{
    SessionId,
    internal::{
        EdgeSession, ReserveRequest, STANDBY_INTERVAL, SilenceReport, StandbyAnswer, StandbyRequest, StandbyState,
    },
    keys,
    session::Protocol,
};
use std::{
    cell::RefCell,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep;

/// Starts what runs for a stream while its publisher is on air at this edge.
pub(crate) type OnAir = Arc<dyn Fn(&Stream) -> Vec<Demand> + Send + Sync>;

/// A publisher that was admitted while another encoder is on air.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Standby {
    /// False for a primary encoder that has returned after a takeover.
    pub(crate) backup: bool,
}

impl Standby {
    pub(crate) fn request(self, cluster: &Cluster, record: &EdgeSession, state: StandbyState) -> StandbyRequest {
        let EdgeSession { id, stream, protocol, credential, client, .. } = record.clone();
        let edge = cluster.edge.clone();
        StandbyRequest { stream, session: id, edge, protocol, credential, client, backup: self.backup, state }
    }
}

pub(crate) struct Publisher {
    pub(crate) upstream: Arc<Upstream>,
    pub(crate) stream: Stream,
    pub(crate) session: Arc<Session>,
    pub(crate) standby: Option<Standby>,
    pub(crate) on_air: OnAir,
}

impl Publisher {
    /// Hands the publisher to its stream's actor. `transport` takes its media to its node, unless its listener relays that.
    pub(crate) async fn start<T: Transport + Send + 'static>(self, transport: Option<T>) -> Result<(), ApiError> {
        let Self { upstream, stream, session, standby, on_air } = self;
        session.standby.store(standby.is_some(), Ordering::Relaxed);
        stream.check(&session).await?;
        stream.clone().spawn(async move || {
            let task = Task { upstream, stream, session, standby, on_air, silence: RefCell::default() };
            tokio::select! {
                () = task.publish(transport) => {}
                () = task.report_silence() => {}
            }
            task.stream.refresh();
        });
        Ok(())
    }
}

struct Task {
    upstream: Arc<Upstream>,
    stream: Stream,
    session: Arc<Session>,
    standby: Option<Standby>,
    on_air: OnAir,
    silence: RefCell<Silence>,
}

impl Task {
    /// Runs until the session ends.
    async fn publish(&self, transport: Option<impl Transport>) {
        let Some(transport) = transport else {
            self.session.ended.run_until_cancelled(self.stay_on_air()).await;
            return;
        };
        let mut push = Push::new(&self.upstream, &self.session, transport);
        if let Some(standby) = self.standby {
            self.stand_by(standby, &mut push).await;
        }
        tokio::select! {
            biased;
            () = self.stay_on_air() => {}
            () = push.run() => {}
        }
        push.transport.close().await;
    }

    /// Holds the stream's packager and renditions once media can arrive. Never returns.
    async fn stay_on_air(&self) {
        self.session.connected().await;
        self.stream.refresh();
        let _demands = self.session.is_on_air().then(|| (self.on_air)(&self.stream));
        std::future::pending().await
    }

    /// Never returns.
    async fn report_silence(&self) {
        let Session { record, activity, standby, .. } = &*self.session;
        loop {
            sleep(Silence::SAMPLE_INTERVAL).await;
            self.silence.borrow_mut().sample(activity.take());
            if standby.load(Ordering::Relaxed) {
                continue;
            }
            let silent_ms = match self.silence.borrow_mut().report() {
                Some(SilenceChange::Silent(duration)) => Some(u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)),
                Some(SilenceChange::Resumed) => None,
                None => continue,
            };
            let report = SilenceReport { stream: record.stream.clone(), session: record.id, silent_ms };
            match self.upstream.cluster.control.silence(&report).await {
                Ok(()) => self.silence.borrow_mut().delivered(),
                Err(error) => tracing::debug!(session.id = %record.id, %error, "cannot report a publisher's silence"),
            }
        }
    }

    /// Renews the standby lease until the publisher is on air or its session has ended.
    async fn stand_by(&self, standby: Standby, push: &mut Push<'_, impl Transport>) {
        let (EdgeSession { id, stream, .. }, mut changed) = (&self.session.record, self.stream.encoders_changed());
        while !self.session.ended.is_cancelled() {
            let state = if self.silence.borrow().is_receiving() { StandbyState::Ready } else { StandbyState::Silent };
            let interval = if self.awaits_client() { Silence::SAMPLE_INTERVAL } else { STANDBY_INTERVAL };
            let answer = self.renew(standby, state).await;
            // control-api does not know the tokens of other issuers, and may be down.
            if self.session.bounds.expires_at.is_some_and(|at| at <= kit::clock::unix()) {
                tracing::info!(session.id = %id, stream.id = %stream, "the token of a standby encoder has expired");
                self.upstream.cluster.replica.learn_closed(*id);
                break;
            }
            match answer {
                StandbyAnswer::Wait => {}
                StandbyAnswer::End => return self.upstream.cluster.replica.learn_closed(*id),
                StandbyAnswer::TakeOver { replaces } => match self.take_over(standby, replaces, push).await {
                    Ok(()) => return tracing::info!(session.id = %id, stream.id = %stream, "standby encoder took over"),
                    Err(error) => {
                        tracing::warn!(session.id = %id, stream.id = %stream, %error, "standby encoder cannot take over");
                        // The attempt causes events itself, which must not trigger the next one at once.
                        changed.mark_unchanged();
                    }
                },
            }
            tokio::select! {
                () = sleep(interval) => {}
                Ok(()) = changed.changed() => {}
                () = self.session.ended.cancelled() => {}
            }
        }
        self.renew(standby, StandbyState::Closed).await;
    }

    /// A WHIP client without media may have connected to another edge, which then holds the lease.
    fn awaits_client(&self) -> bool {
        self.session.record.protocol == Protocol::Webrtc && !self.silence.borrow().has_started()
    }

    async fn renew(&self, standby: Standby, state: StandbyState) -> StandbyAnswer {
        let (cluster, record) = (&self.upstream.cluster, &self.session.record);
        if self.awaits_client() {
            return StandbyAnswer::Wait;
        }
        if record.protocol == Protocol::Webrtc {
            // control-api lists no session for a standby, so other edges serve its URL by this key.
            let ttl = if state == StandbyState::Closed { 0 } else { keys::DESCRIPTION_TTL_SECONDS };
            if let Err(error) =
                cluster.kv.one(Cmd::expire(&keys::webrtc_session(&record.id), Duration::from_secs(ttl))).await
            {
                tracing::debug!(session.id = %record.id, %error, "cannot renew a standby's session URL");
            }
        }
        cluster.control.standby(&standby.request(cluster, record, state)).await.unwrap_or_else(|error| {
            tracing::debug!(session.id = %record.id, %error, "cannot renew a standby lease");
            StandbyAnswer::Wait
        })
    }

    async fn take_over(
        &self,
        standby: Standby,
        replaces: Option<SessionId>,
        push: &mut Push<'_, impl Transport>,
    ) -> Result<(), ApiError> {
        let (cluster, record) = (&self.upstream.cluster, self.session.record.clone());
        let request = ReserveRequest {
            region: None,
            stream: record.stream,
            session: record.id,
            edge: cluster.edge.clone(),
            nodes: Vec::new(),
            protocol: record.protocol,
            credential: record.credential,
            client: Some(record.client),
            takeover: false,
            backup: standby.backup,
            replaces,
            srt: None,
        };
        let claim = Claim::reserve(cluster, request, &[]).await?;
        if let Err(error) = push.publish(&claim.instance(), claim.placement.epoch).await {
            claim.release(error).await;
            return Err(error.into());
        }
        claim.confirm(&self.upstream);
        self.session.standby.store(false, Ordering::Relaxed);
        Ok(())
    }
}
