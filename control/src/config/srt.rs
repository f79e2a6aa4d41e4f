//! Notices the removed list of nodes with an SRT passphrase.

use crate::store::encrypted_nodes::STEP;
use kit::env::Env;

/// Whether the operator has said if edges accept unencrypted SRT. The list also kept such callers out, so it is not just ignored.
pub(super) fn is_encryption_decided(env: &mut Env) -> bool {
    let is_decided = env.optional::<bool>("EDGE_SRT_REQUIRE_ENCRYPTION").is_some();
    if !is_decided && env.text("NODES_SRT_ENCRYPTED").is_some() {
        env.mistake("NODES_SRT_ENCRYPTED", &format!("no longer exists. {STEP}"));
    }
    is_decided
}
