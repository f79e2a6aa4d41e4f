//! Decides whether a page of another site may play a stream, by the list of sites that the stream's owner keeps.

use super::{Admission, Allowance};
use crate::error::ApiError;
use kit::kv::Cmd;
use moka::sync::Cache;
use proto::{StreamId, keys};
use std::{net::IpAddr, sync::Arc, time::Duration};

const LOOKUPS_MAX: u64 = 50_000;
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

type Sites = Option<Arc<[String]>>;

/// Recent site lists, each with the [`crate::cluster::replica::Replica::changes`] under which it is valid.
#[derive(Debug, Clone)]
pub(super) struct Lookups(Cache<StreamId, (Sites, u64)>);

impl Default for Lookups {
    fn default() -> Self {
        Self(Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(RECHECK_INTERVAL).build())
    }
}

impl Admission {
    /// Refuses a page whose origin the stream's owner has not listed. If neither Redis nor control-api can tell, only the credential counts.
    pub async fn check_site(&self, stream: &StreamId, origin: &str, client: IpAddr) -> Result<(), ApiError> {
        if self.is_open() {
            return Ok(());
        }
        let changes = self.replica.changes(stream);
        let sites = if let Some((sites, _)) = self.sites.0.get(stream).filter(|(_, at)| *at == changes) {
            sites
        } else {
            let allowance = Allowance::generous_if(self.replica.visibility(stream).is_some());
            let replies =
                self.ask_for_viewer("sites", client, allowance, vec![Cmd::get(&keys::stream(stream))]).await?;
            let access = self.still_visible(stream, replies.as_ref().and_then(|all| all.first()), changes).await?;
            let sites: Sites = access.and_then(|access| access.allowed_sites).map(Arc::from);
            self.sites.0.insert(stream.clone(), (sites.clone(), changes));
            sites
        };
        if sites.is_none_or(|sites| sites.iter().any(|site| site == origin)) {
            Ok(())
        } else {
            Err(ApiError::SiteNotAllowed)
        }
    }
}
