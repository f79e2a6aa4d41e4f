//! Default locations of the data directory and the web UI.

use crate::{
    config::Config,
    data::{DataError, at},
};
use std::path::{Path, PathBuf};

/// Where the package and the archive keep the web UI, below their prefix.
const PACKAGED_WEB_UI: &str = "share/keystone/web";
/// Where an embedded web UI is unpacked, below the data directory.
pub(crate) const EMBEDDED_WEB_UI: &str = "caddy/web";

/// The data directory without `--data`: `.keystone` of the checkout around `cwd`, an existing `cwd/.keystone`, or the user's data directory.
pub fn default_data_dir(cwd: &Path, config: &Config) -> PathBuf {
    let root = repository(cwd);
    let local = root.join(".keystone");
    match &config.data_home {
        Some(home) if !is_checkout(&root) && !local.exists() => home.join("keystone"),
        Some(_) | None => local,
    }
}

/// The web UI that belongs to the executable `program`: that of its package, or of the checkout it was built in.
pub(crate) fn web_root_of(program: &Path) -> Option<PathBuf> {
    let dir = program.parent()?;
    let candidates = [dir.parent()?.join(PACKAGED_WEB_UI), repository(dir).join("web/dist")];
    candidates.into_iter().find(|root| root.join("index.html").is_file())
}

/// A web UI compiled into the executable: relative paths and contents.
#[derive(Clone, Copy)]
pub struct EmbeddedWebUi(pub &'static [(&'static str, &'static [u8])]);

proto::debug_fields!(EmbeddedWebUi {});

impl EmbeddedWebUi {
    /// Replaces `root` with these files, so that none of another version remain.
    pub(crate) fn unpack(self, root: &Path) -> Result<(), DataError> {
        if root.exists() {
            std::fs::remove_dir_all(root).map_err(at(root))?;
        }
        for (name, contents) in self.0 {
            let file = root.join(name);
            std::fs::create_dir_all(file.parent().unwrap_or(root)).map_err(at(&file))?;
            std::fs::write(&file, contents).map_err(at(&file))?;
        }
        Ok(())
    }
}

/// The checkout that contains `from`, or else `from` itself.
pub fn repository(from: &Path) -> PathBuf {
    from.ancestors().find(|dir| is_checkout(dir)).unwrap_or(from).to_path_buf()
}

fn is_checkout(dir: &Path) -> bool {
    dir.join("supervisor/Cargo.toml").is_file()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(name: &str, files: &'static [(&'static str, &'static [u8])]) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("keystone-paths-{}-{name}", std::process::id()));
        EmbeddedWebUi(files).unpack(&dir).unwrap();
        dir
    }

    #[test]
    fn data_dir_precedence() {
        let dir = tree("data", &[("checkout/supervisor/Cargo.toml", b""), ("existing/.keystone/version", b"1")]);
        let resolve = |cwd: &str, xdg: &str| {
            let vars = [("HOME".into(), "/home/ada".into()), ("XDG_DATA_HOME".into(), xdg.into())];
            default_data_dir(&dir.join(cwd), &Config::read(&vars.into()).unwrap())
        };
        assert_eq!(resolve("checkout/deploy", "/xdg"), dir.join("checkout/.keystone"));
        assert_eq!(resolve("existing", "/xdg"), dir.join("existing/.keystone"));
        assert_eq!(resolve("empty", "/xdg"), Path::new("/xdg/keystone"));
        for ignored in ["", "relative"] {
            assert_eq!(resolve("empty", ignored), Path::new("/home/ada/.local/share/keystone"));
        }
        assert_eq!(default_data_dir(&dir, &Config::default()), dir.join(".keystone"));
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn web_root_is_relative_to_the_executable() {
        let dir = tree(
            "web",
            &[
                ("usr/share/keystone/web/index.html", b""),
                ("checkout/supervisor/Cargo.toml", b""),
                ("checkout/web/dist/index.html", b""),
            ],
        );
        assert_eq!(web_root_of(&dir.join("usr/bin/keystone")), Some(dir.join("usr/share/keystone/web")));
        assert_eq!(web_root_of(&dir.join("checkout/target/debug/keystone")), Some(dir.join("checkout/web/dist")));
        assert_eq!(web_root_of(&dir.join("other/bin/keystone")), None);
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn unpack_removes_files_of_the_previous_version() {
        let dir = tree("unpack", &[("assets/old.js", b"old")]);
        EmbeddedWebUi(&[("assets/new.js", b"new")]).unpack(&dir).unwrap();
        assert_eq!(std::fs::read(dir.join("assets/new.js")).unwrap(), b"new");
        assert!(!dir.join("assets/old.js").exists());
        std::fs::remove_dir_all(dir).unwrap();
    }
}
