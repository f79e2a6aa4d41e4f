//! Notices the removed list of nodes with an SRT passphrase.

use kit::env::Env;

pub(crate) const ENCRYPTION_STEP: &str = "On every edge, set EDGE_SRT_PASSPHRASE to the passphrase in srs.conf, and EDGE_SRT_REQUIRE_ENCRYPTION=true \
    (or false, to accept unencrypted SRT). Then confirm that by giving control-api the same EDGE_SRT_REQUIRE_ENCRYPTION";

/// Whether the operator has said if edges accept unencrypted SRT. The list also kept such callers out, so it is not just ignored.
pub(super) fn is_encryption_decided(env: &mut Env) -> bool {
    let is_decided = env.optional::<bool>("EDGE_SRT_REQUIRE_ENCRYPTION").is_some();
    if !is_decided && env.text("NODES_SRT_ENCRYPTED").is_some() {
        env.mistake("NODES_SRT_ENCRYPTED", &format!("no longer exists. {ENCRYPTION_STEP}"));
    }
    is_decided
}
