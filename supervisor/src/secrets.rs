//! The secrets of a local cluster, generated once and stored in `secrets.json` (mode 0600).

use crate::data::{DataDir, DataError, at, write_private};
use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, path::Path};

pub const FILE: &str = "secrets.json";
/// Bytes of randomness in each secret.
const SECRET_BYTES: usize = 32;

/// What `secrets.json` holds. All secrets are URL-safe text.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secrets {
    /// Identifies this cluster's files outside its data directory. Not secret, but generated with the secrets.
    pub cluster: String,
    /// `JWT_SECRET` of control-api. Its loss makes the sealed signing keys in the database unreadable.
    pub jwt: String,
    /// Password of PostgreSQL's `keystone` user.
    pub postgres: String,
    pub redis: String,
    /// Initial password of the first administrator.
    pub admin: String,
    /// Node id → its secret.
    pub nodes: BTreeMap<String, String>,
}

proto::debug_fields!(Secrets { cluster });

impl Secrets {
    /// Reads the stored secrets, generates those missing for `nodes`, and saves the result.
    ///
    /// # Panics
    ///
    /// If the system's random number generator fails.
    pub fn load(data: &DataDir, nodes: impl Iterator<Item = String>) -> Result<Self, DataError> {
        let mut secrets = Self::read(data.root())?.unwrap_or_else(Self::generate);
        for id in nodes {
            secrets.nodes.entry(id).or_insert_with(random_text);
        }
        let text = serde_json::to_vec_pretty(&secrets).expect("a struct of texts has a JSON form");
        write_private(&data.join(FILE), &text)?;
        Ok(secrets)
    }

    /// The secrets in a data directory, which may be in use.
    pub fn read(root: &Path) -> Result<Option<Self>, DataError> {
        let path = root.join(FILE);
        match std::fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes)
                .map(Some)
                .map_err(|error| DataError::Damaged { path, why: format!("line {}", error.line()) }),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(at(&path)(error)),
        }
    }

    /// Random secrets for a new cluster.
    pub fn generate() -> Self {
        Self {
            cluster: random_text().to_ascii_lowercase().chars().filter(char::is_ascii_alphanumeric).take(16).collect(),
            jwt: random_text(),
            postgres: random_text(),
            redis: random_text(),
            admin: random_text(),
            nodes: BTreeMap::new(),
        }
    }
}

/// 43 random URL-safe characters.
///
/// # Panics
///
/// If the system's random number generator fails, because there is no safe fallback.
pub fn random_text() -> String {
    let mut bytes = [0; SECRET_BYTES];
    aws_lc_rs::rand::fill(&mut bytes).expect("the system's random source works");
    BASE64URL_NOPAD.encode(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_persist_and_are_generated_for_new_nodes() {
        let dir = std::env::temp_dir().join(format!("keystone-secrets-{}", std::process::id()));
        let data = DataDir::open(&dir).unwrap();
        let first = Secrets::load(&data, ["node-0".to_owned()].into_iter()).unwrap();
        let second = Secrets::load(&data, ["node-0".to_owned(), "node-1".to_owned()].into_iter()).unwrap();
        assert_eq!((&first.jwt, &first.nodes["node-0"]), (&second.jwt, &second.nodes["node-0"]));
        assert_eq!((second.nodes.len(), second.nodes["node-1"].len()), (2, 43));
        assert!(!format!("{second:?}").contains(&second.jwt));
        std::fs::write(data.join("secrets.json"), "{\"jwt\":1}").unwrap();
        assert!(matches!(Secrets::load(&data, std::iter::empty()), Err(DataError::Damaged { .. })));
        std::fs::remove_dir_all(&dir).unwrap();
    }
}
