//! Deletes Keystone's keys in Redis. `FLUSHDB` would also delete other programs' keys, and the manual's ACL denies it.

use kit::kv::{Cmd, Kv, KvError, Reply};
use proto::keys;
use std::collections::BTreeMap;

/// Keys per request.
const SCAN_COUNT: u32 = 200;
const PATTERN: &str = "ks:*";
/// `SCAN` has no key by which it could be routed to a shard, but a script has one.
const SCAN_SHARD: &str = "return redis.call('SCAN', unpack(ARGV))";
/// Enough keys to meet every one of a cluster's 16,384 slots.
const ROUTES_MAX: u32 = 400_000;

/// Returns how many it deleted. The list of revoked tokens stays, because nothing else has those of other issuers.
pub(crate) async fn clear(kv: &Kv) -> Result<usize, KvError> {
    let info = kv.one(Cmd::new("INFO").arg("cluster")).await?;
    if !info.text().is_some_and(|info| info.contains("cluster_enabled:1")) {
        return delete_scanned(kv, Cmd::new("SCAN")).await;
    }
    let mut deleted = 0;
    for route in routes(kv).await? {
        deleted += delete_scanned(kv, Cmd::eval(SCAN_SHARD, &route)).await?;
    }
    Ok(deleted)
}

async fn delete_scanned(kv: &Kv, command: Cmd) -> Result<usize, KvError> {
    let mut deleted = 0;
    let mut cursor = Some("0".to_owned());
    while let Some(at) = cursor {
        let page = kv.one(command.clone().arg(at).arg("MATCH").arg(PATTERN).arg("COUNT").num(SCAN_COUNT)).await?;
        let ScanPage { next, items } = ScanPage::parse(page)?;
        let stale = items.iter().filter(|key| *key != keys::REVOKED);
        deleted += kv.run(stale.map(|key| Cmd::del(key)).collect()).await?.len();
        cursor = next;
    }
    Ok(deleted)
}

/// One key of each primary.
async fn routes(kv: &Kv) -> Result<Vec<String>, KvError> {
    let mut primaries = BTreeMap::<_, Vec<_>>::new();
    for range in kv.one(Cmd::new("CLUSTER").arg("SLOTS")).await?.list()? {
        let range = range.list()?;
        let [first, last, Reply::List(primary), ..] = range.as_slice() else { return Err(KvError::Shape) };
        let id = primary.get(2).and_then(Reply::text).ok_or(KvError::Shape)?;
        primaries.entry(id.to_owned()).or_default().push(first.int()?..=last.int()?);
    }
    let mut routes = Vec::new();
    for key in (0..ROUTES_MAX).map(|number| keys::lease(&number.to_string())) {
        let slot = kv.one(Cmd::new("CLUSTER").arg("KEYSLOT").arg(&key)).await?.int()?;
        let missing = primaries.len();
        primaries.retain(|_, ranges| !ranges.iter().any(|range| range.contains(&slot)));
        if primaries.len() < missing {
            routes.push(key);
        }
        if primaries.is_empty() {
            return Ok(routes);
        }
    }
    Err(KvError::Shape)
}

/// A reply to `SCAN` or `ZSCAN`.
#[derive(Debug)]
pub(crate) struct ScanPage {
    /// The cursor, unless this is the last page.
    pub(crate) next: Option<String>,
    pub(crate) items: Vec<String>,
}

impl ScanPage {
    pub(crate) fn parse(reply: Reply) -> Result<Self, KvError> {
        let [cursor, items] = <[Reply; 2]>::try_from(reply.list()?).map_err(|_| KvError::Shape)?;
        let cursor = cursor.text().ok_or(KvError::Shape)?;
        Ok(Self { next: (cursor != "0").then(|| cursor.to_owned()), items: items.texts()? })
    }
}
