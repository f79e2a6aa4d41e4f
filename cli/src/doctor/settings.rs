//! The settings that the services have: `--env-file` over those in the folder of `keystone up`, or else over the environment.

use crate::cli::Doctor;
use kit::env::read_secret_files;
use std::{collections::BTreeMap, path::Path};
use supervisor::{config::Config, env_file::EnvFile, say, services::DOCTOR_FILE};

/// Settings by name. `folder` is the data directory, if the cluster may be one of `keystone up`.
pub(super) fn read(args: &Doctor, config: &Config, folder: Option<&Path>) -> anyhow::Result<BTreeMap<String, String>> {
    let mut settings = config.services.clone();
    // The shell's environment does not apply to a cluster that has its own settings.
    let is_meant = args.env_file.is_none() || args.api.data.is_some();
    if let Some(own) = folder.filter(|_| is_meant).and_then(|folder| variables(&folder.join(DOCTOR_FILE)).ok()) {
        settings = own;
    }
    if let Some(file) = &args.env_file {
        settings.extend(variables(file)?);
    }
    let mistakes = read_secret_files(&mut settings);
    anyhow::ensure!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    Ok(settings)
}

/// Reports bad lines and skips them: a file for Compose or systemd may use syntax that only those understand.
fn variables(path: &Path) -> std::io::Result<BTreeMap<String, String>> {
    let file = EnvFile::read(path)?;
    file.error_messages(path).iter().for_each(|message| say::note(&format!("Skipped {message}")));
    Ok(file.entries.into_iter().map(|entry| (entry.name, entry.value)).collect())
}
