//! A self-signed certificate for the servers of a benchmark.

use anyhow::ensure;
use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};
use tokio::process::Command;
use trials::scenarios::SITE;

/// The paths of two PEM files. The certificate is valid for loopback and for the site of an installation.
pub(crate) struct Certificate {
    pub(crate) chain: PathBuf,
    pub(crate) key: PathBuf,
}

impl Certificate {
    /// Writes `site.pem` and `site.key` into `dir`.
    pub(crate) async fn create(dir: &Path) -> anyhow::Result<Self> {
        let args = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=bench -keyout site.key -out site.pem \
             -addext subjectAltName=IP:127.0.0.1,DNS:{SITE} -addext basicConstraints=CA:FALSE"
        );
        let output = Command::new("openssl").args(args.split_whitespace()).current_dir(dir).output().await?;
        ensure!(output.status.success(), "openssl: {}", String::from_utf8_lossy(&output.stderr));
        let certificate = Self { chain: dir.join("site.pem"), key: dir.join("site.key") };
        // An installation runs as another user.
        for file in [&certificate.chain, &certificate.key] {
            fs::set_permissions(file, fs::Permissions::from_mode(0o644))?;
        }
        Ok(certificate)
    }
}
