//! Services of different minor versions do not run together.
//!
//! No service admits a client without the cluster's secrets, so those carry the check. control-api compares its version with the
//! database's whenever it loads them, and an edge compares its own with the one that is published with them. Both exit if it differs.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A version without its patch number, such as `0.6`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MinorVersion(String);

impl MinorVersion {
    /// This program's.
    pub fn own() -> Self {
        Self::of(env!("CARGO_PKG_VERSION"))
    }

    /// That of a cluster whose stores name none.
    pub fn unmarked() -> Self {
        Self::of(UNMARKED)
    }

    /// Of a version as programs report it, such as `0.6.1 (3bc687b3)`.
    pub fn of(version: &str) -> Self {
        Self(Vec::from_iter(version.split('.').take(2)).join("."))
    }

    pub fn is_own(&self) -> bool {
        *self == Self::own()
    }

    /// Whether it precedes this program's. False if it has no numbers.
    pub fn is_older(&self) -> bool {
        self.numbers().is_some_and(|numbers| Some(numbers) < Self::own().numbers())
    }

    /// Fails unless this program can run in a cluster of this version.
    pub fn require_own(self) -> Result<(), OtherVersion> {
        match (self.is_own(), self.is_older()) {
            (true, _) => Ok(()),
            (false, true) => Err(OtherVersion::Older),
            (false, false) => Err(OtherVersion::Newer(self)),
        }
    }

    fn numbers(&self) -> Option<(u32, u32)> {
        let (major, minor) = self.0.split_once('.')?;
        major.parse().ok().zip(minor.parse().ok())
    }
}

/// The last version that did not name itself in the stores.
const UNMARKED: &str = "0.5";

impl fmt::Display for MinorVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// The cluster has another minor version than this program.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OtherVersion {
    #[error(
        "the cluster is older than this program, which is Keystone {}: stop every control-api and edge, back up, and run \
         `control-api migrate` (docs/upgrade.md)",
        MinorVersion::own()
    )]
    Older,
    #[error(
        "the cluster is Keystone {0}, and this program is older: install {0}, or restore the backup from before the upgrade \
         (docs/upgrade.md)"
    )]
    Newer(MinorVersion),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::{ClusterSecret, PublishedSecrets, PublishedVersion};

    #[test]
    fn only_the_patch_number_and_the_commit_may_differ() {
        let own = MinorVersion::own();
        assert_eq!(MinorVersion::of(&format!("{own}.99 (3bc687b3)")).require_own(), Ok(()));
        assert_eq!(MinorVersion::of("0.5.0 (95dadf6f)").require_own(), Err(OtherVersion::Older));
        for newer in ["0.100", "99.0", "unknown"] {
            let error = MinorVersion::of(newer).require_own().unwrap_err();
            assert!(error.to_string().contains(&format!("install {newer},")), "{error}");
        }
    }

    #[test]
    fn version_0_5_and_this_one_share_no_secret() {
        let old: PublishedVersion =
            serde_json::from_str(r#"{"current":"a","stream_key":"b","token_keys":[]}"#).unwrap();
        assert!(old.version.is_older());
        let own = PublishedSecrets {
            version: MinorVersion::own(),
            current: "a".to_owned(),
            previous: None,
            stream_key: "b".to_owned(),
            token_keys: Vec::new(),
        };
        let json = serde_json::to_value(own).unwrap();
        assert_eq!(json.get("current"), None, "an edge of 0.5 requires this field");
        assert!(serde_json::from_value::<PublishedVersion>(json).unwrap().version.is_own());
        assert_ne!(ClusterSecret::from_edge_secret("text"), ClusterSecret::from_setting("text"));
    }
}
