//! The cluster's secrets: generated once, sealed in Postgres, held in memory, published to edges in Redis, rotated with overlap.
//!
//! Only services of the cluster's minor version get them ([`proto::version`]).

pub mod reseal;
pub mod rotate;
pub mod seal;

use crate::{
    config::Rotating,
    error::ApiError,
    store::pg::{
        Db, Pg, StoreError,
        secrets::{self as store, Kind, SecretRow},
    },
};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use data_encoding::BASE64URL_NOPAD;
use kit::{
    kv::{Cmd, Kv, KvError},
    token::{MediaKeys, MediaSigner},
};
use parking_lot::RwLock;
use proto::{
    event::Event,
    keys,
    secret::{ClusterSecret, Keyring, PublishedSecrets, SECRET_BYTES},
    token::PublicKey,
    version::{MinorVersion, OtherVersion},
};
use seal::{Opened, SealError, Sealer};
use secrecy::ExposeSecret as _;
use std::sync::Arc;
use uuid::Uuid;

#[derive(Debug, thiserror::Error)]
pub enum SecretsError {
    /// PostgreSQL is unavailable or not migrated yet. Retry later.
    #[error("the secrets cannot be read from Postgres")]
    Store(#[from] StoreError),
    /// The configured secrets cannot decrypt them; an operator must fix this.
    #[error(
        "the secrets in Postgres cannot be opened: set JWT_SECRET, or JWT_SECRET_PREVIOUS, to the secret they were sealed under"
    )]
    Seal(#[from] SealError),
    #[error(transparent)]
    Version(#[from] OtherVersion),
    /// A row has invalid contents.
    #[error("a secret in Postgres is damaged: {what}")]
    Damaged { what: &'static str },
}

#[derive(Debug)]
pub struct Secrets {
    pub keyring: Keyring,
    /// The secret that stream keys are checked with.
    pub stream_key: ClusterSecret,
    pub signer: MediaSigner,
    pub media: MediaKeys,
    /// The public keys for tokens, newest first.
    pub token_keys: Vec<PublicKey>,
}

impl Secrets {
    /// The secret for the check values of stream keys, in the form that [`proto::stream_key::StreamKey`] expects.
    pub fn stream_key_check(&self) -> Vec<u8> {
        // The encoded form is what edges get, so both sides take its bytes.
        BASE64URL_NOPAD.decode(self.stream_key.encode().as_bytes()).unwrap_or_default()
    }

    pub fn published(&self) -> PublishedSecrets {
        PublishedSecrets {
            version: MinorVersion::own(),
            current: self.keyring.current.encode(),
            previous: self.keyring.previous.as_ref().map(ClusterSecret::encode),
            stream_key: self.stream_key.encode(),
            token_keys: self.token_keys.clone(),
        }
    }
}

/// The purpose that a secret's seal is bound to.
fn purpose(kind: Kind, id: Uuid) -> String {
    format!("{} {}", kind.as_str(), id.simple())
}

fn open_all(sealer: &Sealer, rows: &[SecretRow]) -> impl Iterator<Item = Result<Opened, SealError>> {
    rows.iter().filter_map(move |row| {
        let kind = Kind::ALL.into_iter().find(|kind| kind.as_str() == row.kind)?;
        Some(sealer.open(&purpose(kind, row.id), &row.sealed))
    })
}

/// Locks and reads the secrets. Fails under a wrong `JWT_SECRET`: adding a secret then would leave no setting that opens them all.
async fn lock_verified(db: &impl Db, sealer: &Sealer) -> Result<Vec<SecretRow>, SecretsError> {
    store::lock(db).await?;
    let rows = store::all(db).await?;
    open_all(sealer, &rows).try_for_each(|opened| opened.map(drop))?;
    Ok(rows)
}

/// Generates missing secrets. Safe when several processes start at once.
pub async fn ensure(pg: &Pg, sealer: &Sealer) -> Result<(), SecretsError> {
    let transaction = pg.begin().await?;
    let rows = lock_verified(&transaction, sealer).await?;
    for kind in Kind::ALL {
        if !rows.iter().any(|row| row.kind == kind.as_str() && row.honoured_until.is_none()) {
            make(&transaction, sealer, kind, 0).await?;
            tracing::info!(kind = kind.as_str(), "generated a secret");
        }
    }
    transaction.commit().await?;
    Ok(())
}

async fn make(db: &impl Db, sealer: &Sealer, kind: Kind, active_in_seconds: i64) -> Result<(), SecretsError> {
    let id = Uuid::from_bytes(kit::random::bytes());
    let (plain, public) = match kind {
        Kind::Cluster | Kind::StreamKey => (kit::random::bytes::<SECRET_BYTES>().to_vec(), None),
        Kind::TokenKey => {
            let pair = Ed25519KeyPair::generate().map_err(|_| SecretsError::Damaged { what: "no key was made" })?;
            let der = pair.to_pkcs8v1().map_err(|_| SecretsError::Damaged { what: "no key was made" })?;
            (der.as_ref().to_vec(), Some(pair.public_key().as_ref().to_vec()))
        }
    };
    let sealed = sealer.seal(&purpose(kind, id), &plain)?;
    store::insert(db, id, kind, public.as_deref(), &sealed, active_in_seconds).await?;
    Ok(())
}

/// The cluster's secrets as this process last read them.
#[derive(Debug)]
pub struct SharedSecrets {
    pg: Pg,
    /// Seals the secrets that are written to the stores.
    pub sealer: Sealer,
    edge_secret: Option<Rotating>,
    last: RwLock<Option<Arc<Secrets>>>,
}

impl SharedSecrets {
    /// Does not load the secrets. `edge_secret` overrides the cluster secret.
    pub const fn new(pg: Pg, sealer: Sealer, edge_secret: Option<Rotating>) -> Self {
        Self { pg, sealer, edge_secret, last: RwLock::new(None) }
    }

    pub fn get(&self) -> Result<Arc<Secrets>, ApiError> {
        self.last.read().clone().ok_or(ApiError::NotReady)
    }

    /// Loads the secrets, generating missing ones and resealing those under the previous `JWT_SECRET`. On failure, the loaded secrets stay
    /// in use.
    pub async fn load(&self) -> Result<(), SecretsError> {
        let mut secrets = read(&self.pg, &self.sealer).await?;
        if let Some(edge) = &self.edge_secret {
            secrets.keyring = Keyring {
                current: ClusterSecret::from_edge_secret(edge.current.expose_secret()),
                previous: edge
                    .previous
                    .as_ref()
                    .map(|previous| ClusterSecret::from_edge_secret(previous.expose_secret())),
            };
        }
        *self.last.write() = Some(Arc::new(secrets));
        Ok(())
    }
}

async fn read(pg: &Pg, sealer: &Sealer) -> Result<Secrets, SecretsError> {
    if let Some(version) = store::cluster_version(pg).await? {
        version.require_own()?;
    }
    let mut rows = store::all(pg).await?;
    let missing = |kind: Kind| !rows.iter().any(|row| row.kind == kind.as_str() && row.active);
    if Kind::ALL.into_iter().any(missing) {
        ensure(pg, sealer).await?;
        rows = store::all(pg).await?;
    }
    let mut open = Vec::with_capacity(rows.len());
    for row in rows {
        let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.as_str() == row.kind) else { continue };
        let purpose = purpose(kind, row.id);
        let opened = sealer.open(&purpose, &row.sealed)?;
        if opened.stale {
            let again = sealer.seal(&purpose, &opened.plain)?;
            store::reseal(pg, row.id, &row.sealed, &again).await?;
            tracing::info!(kind = row.kind, "resealed a secret under the current JWT_SECRET");
        }
        open.push((kind, row, opened.plain));
    }
    assemble(&open)
}

/// Decides which secrets sign and which only verify. `rows` are newest first.
fn assemble(rows: &[(Kind, SecretRow, Vec<u8>)]) -> Result<Secrets, SecretsError> {
    let of = |wanted: Kind| rows.iter().filter(move |(kind, ..)| *kind == wanted);
    let current = |wanted: Kind| {
        of(wanted).find(|(_, row, _)| row.active).ok_or(SecretsError::Damaged { what: "one is missing" })
    };
    let symmetric = |plain: &[u8]| {
        let bytes = plain.try_into().map_err(|_| SecretsError::Damaged { what: "its length" })?;
        Ok::<_, SecretsError>(ClusterSecret::from_bytes(bytes))
    };
    let cluster = current(Kind::Cluster)?;
    // A new secret verifies even before it is active, because another process may reload first and sign with it.
    let other = of(Kind::Cluster).find(|(_, row, _)| row.id != cluster.1.id);
    let token = current(Kind::TokenKey)?;
    let token_keys: Vec<PublicKey> = of(Kind::TokenKey)
        .map(|(_, row, _)| PublicKey {
            kid: row.id.simple().to_string(),
            x: BASE64URL_NOPAD.encode(row.public_key.as_deref().unwrap_or_default()),
        })
        .collect();
    Ok(Secrets {
        keyring: Keyring {
            current: symmetric(&cluster.2)?,
            previous: other.map(|(_, _, plain)| symmetric(plain)).transpose()?,
        },
        stream_key: symmetric(&current(Kind::StreamKey)?.2)?,
        signer: MediaSigner::new(token.1.id.simple().to_string(), &token.2),
        media: MediaKeys::new(&token_keys),
        token_keys,
    })
}

/// Writes the secrets to Redis for the edges, and notifies them of a change.
pub async fn publish(kv: &Kv, secrets: &Secrets) -> Result<(), KvError> {
    let json = serde_json::to_string(&secrets.published()).map_err(|_| KvError::Shape)?;
    let before = kv.run(vec![Cmd::get(keys::SECRETS), Cmd::set(keys::SECRETS, &json, None)]).await?;
    if before.first().and_then(|reply| reply.text()) != Some(&json) {
        kv.one(crate::store::cache::event(&Event::SecretsChanged)).await?;
    }
    Ok(())
}
