//! The two versions of an upgrade, and the folder from which the cluster runs one of them.

use super::{observer::Observer, row::Kind};
use anyhow::{Context as _, ensure};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::process::Command;

/// A stopped process stays listed until its registration expires.
const LISTING_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct Programs {
    pub(super) previous: PathBuf,
    pub(super) current: PathBuf,
    pub(super) installed: PathBuf,
}

impl Programs {
    /// Installs the version that an upgrade or a rollback leads to.
    pub(super) fn install_for(&self, kind: Kind) -> anyhow::Result<()> {
        self.install(if kind == Kind::Rollback { &self.previous } else { &self.current })
    }

    /// Replaces the files by renaming, because they may be running.
    pub(super) fn install(&self, from: &Path) -> anyhow::Result<()> {
        std::fs::create_dir_all(&self.installed)?;
        for program in ["control-api", "edge-gateway"] {
            let new = self.installed.join(format!("{program}.new"));
            std::fs::copy(from.join(program), &new).with_context(|| from.join(program).display().to_string())?;
            std::fs::rename(new, self.installed.join(program))?;
        }
        Ok(())
    }

    /// Fails unless every control-api and edge reports the installed version.
    pub(super) async fn check_running(&self, observer: &Observer) -> anyhow::Result<()> {
        let output = Command::new(self.installed.join("control-api")).arg("--version").output().await?;
        let output = String::from_utf8(output.stdout)?;
        let version = output.split_whitespace().nth(1).context("control-api prints no version")?;
        let control = observer.controls.first().context("there is no control-api")?;
        for path in ["/v1/controls", "/v1/edges"] {
            let is_replaced = async |_: &Observer| {
                let list = control.get(path).await.unwrap_or_default();
                let runs_it =
                    |item: &serde_json::Value| item["version"].as_str().is_some_and(|it| it.starts_with(version));
                list["items"].as_array().is_some_and(|items| !items.is_empty() && items.iter().all(runs_it))
            };
            ensure!(
                observer.until(LISTING_TIMEOUT, is_replaced).await.is_some(),
                "{path} lists a version other than {version}"
            );
        }
        Ok(())
    }
}
