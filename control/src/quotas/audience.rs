//! The quotas that edges enforce: an account's viewers and its monthly traffic.

use super::AccountQuotas;
use crate::{
    domain::{
        notice,
        quota::{Enforced, limits},
    },
    store::pg::{StoreResult, account_limits, notices, streams},
};
use proto::UserId;

impl AccountQuotas {
    pub(super) async fn viewers(&self, user: UserId) -> StoreResult<u64> {
        let streams = streams::of_owner(&self.pg, user).await?;
        Ok(self.sessions.viewers(&streams.iter().map(|facts| &facts.id).collect::<Vec<_>>()).iter().sum())
    }

    /// Tells edges the limits that have changed, of all accounts or `only` one, and warns the owners whose traffic runs out.
    pub async fn update_limits(&self, only: Option<UserId>) -> StoreResult<()> {
        for account in account_limits::candidates(&self.pg, &self.defaults, only).await? {
            let enforced = Enforced::of(&limits(&self.defaults, &account.overrides), account.sent_bytes);
            if enforced == account.enforced {
                continue;
            }
            let transaction = self.pg.begin().await?;
            if account_limits::set(&transaction, account.id, enforced).await?
                && enforced.traffic > account.enforced.traffic
                && let Some(mailer) = &self.mailer
            {
                let notice = notice::traffic(enforced.traffic, &mailer.site_name, &mailer.origin);
                notices::queue(&transaction, &notice, &[account.email], None).await?;
            }
            transaction.commit().await?;
            // The cached stream is deleted instead of rewritten, which would reveal the streams of a disabled account.
            // Edges then ask control-api.
            for facts in streams::of_owner(&self.pg, account.id).await? {
                self.cache.stream_hidden(&facts).await;
            }
        }
        Ok(())
    }
}
