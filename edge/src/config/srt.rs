//! SRT encryption for the whole installation.

use kit::env::Env;
use proto::wire::srt::PASSPHRASE_LEN;
use secrecy::{ExposeSecret as _, SecretString};

#[derive(Debug, Clone, Default)]
pub struct SrtSettings {
    /// `EDGE_SRT_PASSPHRASE`: for encrypted callers of streams without a passphrase of their own.
    pub passphrase: Option<SecretString>,
    /// `EDGE_SRT_REQUIRE_ENCRYPTION`: refuse callers without a passphrase; default false.
    pub require_encryption: bool,
}

impl SrtSettings {
    pub(super) fn read(env: &mut Env) -> Self {
        let passphrase = env.secret("EDGE_SRT_PASSPHRASE");
        if passphrase.as_ref().is_some_and(|text| !PASSPHRASE_LEN.contains(&text.expose_secret().len())) {
            env.mistake("EDGE_SRT_PASSPHRASE", "must have 10 to 79 bytes");
        }
        Self { passphrase, require_encryption: env.or("EDGE_SRT_REQUIRE_ENCRYPTION", false) }
    }
}
