//! The user that a child runs as. PostgreSQL refuses to run as root, so root runs the stores as their own users.

use std::{
    os::unix::fs::{MetadataExt, PermissionsExt, chown},
    path::{Path, PathBuf},
};

/// The user that a child runs as.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunAs {
    Us,
    /// As another user, which only root can do.
    Other {
        name: String,
        uid: u32,
        gid: u32,
    },
}

/// When running as root, the user that the store's package created, if any. Otherwise the current user.
pub fn of_store(name: &str) -> RunAs {
    if our_uid() != 0 {
        return RunAs::Us;
    }
    let known = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    find(&known, name).unwrap_or(RunAs::Us)
}

/// Our effective user id.
pub fn our_uid() -> u32 {
    rustix::process::geteuid().as_raw()
}

fn find(passwd: &str, name: &str) -> Option<RunAs> {
    passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        if fields.next() != Some(name) {
            return None;
        }
        let mut ids = fields.skip(1).map(str::parse);
        Some(RunAs::Other { name: name.to_owned(), uid: ids.next()?.ok()?, gid: ids.next()?.ok()? })
    })
}

impl RunAs {
    /// The resulting user id.
    pub fn uid(&self) -> u32 {
        match self {
            Self::Us => our_uid(),
            Self::Other { uid, .. } => *uid,
        }
    }

    /// Makes `dir` (its parents exist), of mode 0700 and owned by this user.
    pub fn make_dir(&self, dir: &Path) -> std::io::Result<()> {
        std::fs::create_dir_all(dir)?;
        std::fs::set_permissions(dir, std::fs::Permissions::from_mode(0o700))?;
        self.own(dir)
    }

    /// Makes this user the owner of a file or folder.
    pub fn own(&self, path: &Path) -> std::io::Result<()> {
        match self {
            Self::Us => Ok(()),
            Self::Other { uid, gid, .. } => chown(path, Some(*uid), Some(*gid)),
        }
    }

    /// The first ancestor of the absolute `path` that this user cannot traverse.
    pub fn inaccessible_ancestor(&self, path: &Path) -> Option<PathBuf> {
        let Self::Other { uid, gid, .. } = self else { return None };
        let mut ways: Vec<_> = path.ancestors().collect();
        ways.reverse();
        ways.into_iter()
            .find(|dir| dir.metadata().is_ok_and(|meta| !may_pass(&meta, *uid, *gid)))
            .map(Path::to_path_buf)
    }
}

/// Supplementary groups are left out: the answer may be too strict, never too lax.
fn may_pass(meta: &std::fs::Metadata, uid: u32, gid: u32) -> bool {
    let bit = if meta.uid() == uid {
        0o100
    } else if meta.gid() == gid {
        0o010
    } else {
        0o001
    };
    meta.mode() & bit != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_by_its_whole_name() {
        let passwd =
            "postgresx:x:1:1::/:/x\npostgres:x:104:109:PostgreSQL:/var/lib/postgresql:/bin/bash\nbad:x:a:b::/:/x\n";
        assert_eq!(find(passwd, "postgres"), Some(RunAs::Other { name: "postgres".into(), uid: 104, gid: 109 }));
        assert_eq!(find(passwd, "bad"), None);
        assert_eq!(find(passwd, "nobody"), None);
    }

    #[test]
    fn a_private_folder_blocks_only_other_users() {
        let dir = std::env::temp_dir().join(format!("keystone-barred-{}", std::process::id()));
        std::fs::create_dir_all(dir.join("inside")).unwrap();
        std::fs::set_permissions(&dir, std::fs::Permissions::from_mode(0o700)).unwrap();
        let other = RunAs::Other { name: "x".into(), uid: 4_000_000, gid: 4_000_000 };
        assert_eq!(other.inaccessible_ancestor(&dir.join("inside")), Some(dir.clone()));
        assert_eq!(RunAs::Us.inaccessible_ancestor(&dir.join("inside")), None);
        std::fs::remove_dir_all(&dir).unwrap();
    }
}
