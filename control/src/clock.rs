//! Keeps this control-api on the cluster's time.

use kit::kv::Kv;
use proto::keys;
use time::OffsetDateTime;

pub(crate) fn now() -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + kit::clock::since_epoch()
}

pub(crate) async fn check(kv: &Kv) {
    kit::clock::check(kv, keys::EDGES).await;
}
