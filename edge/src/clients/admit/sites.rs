//! Decides whether a page of another site may play a stream, by the list of sites that the stream's owner keeps.

use super::{Admission, Allowance, UNDECIDED};
use crate::error::ApiError;
use kit::kv::Cmd;
use moka::sync::Cache;
use proto::{StreamId, keys};
use std::{net::IpAddr, sync::Arc, time::Duration};

const LOOKUPS_MAX: u64 = 50_000;
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Sites {
    Any,
    Listed(Arc<[String]>),
    /// No store could tell.
    Unknown,
}

/// Recent site lists, each with the [`crate::cluster::replica::Replica::changes`] under which it is valid.
#[derive(Debug, Clone)]
pub(super) struct Lookups(Cache<StreamId, (Sites, u64)>);

impl Default for Lookups {
    fn default() -> Self {
        Self(Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(RECHECK_INTERVAL).build())
    }
}

impl Admission {
    /// Refuses a page whose origin the stream's owner has not listed. If no store can tell, only a viewer who `is_playing` passes.
    pub async fn check_site(
        &self,
        stream: &StreamId,
        origin: &str,
        client: IpAddr,
        is_playing: impl Fn() -> bool,
    ) -> Result<(), ApiError> {
        if self.is_open() {
            return Ok(());
        }
        let changes = self.replica.changes(stream);
        let recent = self.sites.0.get(stream).filter(|(_, at)| *at == changes).map(|(sites, _)| sites);
        let sites = match recent.filter(|sites| *sites != Sites::Unknown || is_playing()) {
            Some(sites) => sites,
            None => self.look_up_sites(stream, client, changes).await?,
        };
        match sites {
            Sites::Any => Ok(()),
            Sites::Listed(sites) if sites.iter().any(|site| site == origin) => Ok(()),
            Sites::Listed(_) => Err(ApiError::SiteNotAllowed),
            Sites::Unknown if is_playing() => Ok(()),
            Sites::Unknown => Err(UNDECIDED),
        }
    }

    async fn look_up_sites(&self, stream: &StreamId, client: IpAddr, changes: u64) -> Result<Sites, ApiError> {
        let allowance = Allowance::generous_if(self.replica.last_visibility(stream).is_some());
        let replies = self.ask_for_viewer("sites", client, allowance, vec![Cmd::get(&keys::stream(stream))]).await?;
        let sites = match self.still_visible(stream, replies.as_ref().and_then(|all| all.first()), changes).await? {
            Some(access) => access.allowed_sites.map_or(Sites::Any, |sites| Sites::Listed(sites.into())),
            None => Sites::Unknown,
        };
        self.sites.0.insert(stream.clone(), (sites.clone(), changes));
        Ok(sites)
    }
}
