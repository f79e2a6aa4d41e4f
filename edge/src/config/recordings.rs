//! Where recordings are stored.

mod options;

use kit::env::Env;
use object_store::ObjectStoreScheme;
use std::{fmt, path::PathBuf};
use url::Url;

#[derive(Clone, PartialEq, Eq)]
pub struct RecordingsConfig {
    /// `RECORDINGS_URL`: `file:///folder`, `s3://bucket/path`, `gs://bucket/path` or `az://container/path`; default `off`.
    pub url: Url,
    /// `RECORDINGS_SPOOL`: folder on this machine where segments wait for a bucket, or for a folder that is slow or failing; default `keystone/spool` in `XDG_STATE_HOME`.
    pub spool: PathBuf,
    /// `RECORDINGS_MIN_FREE_MB`: recordings stop when a disk has less free; default 1024, or a tenth of a smaller disk.
    pub min_free_bytes: Option<u64>,
    /// Credentials and addresses of the store.
    pub options: Vec<(String, String)>,
}

impl fmt::Debug for RecordingsConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordingsConfig")
            .field("url", &self.url.as_str())
            .field("spool", &self.spool)
            .finish_non_exhaustive()
    }
}

pub(super) fn read(env: &mut Env) -> Option<RecordingsConfig> {
    let url = env.read("RECORDINGS_URL", |text| (text != "off").then(|| url(text)).transpose())??;
    let spool = env.text("RECORDINGS_SPOOL").map(PathBuf::from).or_else(|| default_spool(env));
    if spool.is_none() {
        env.mistake(
            "RECORDINGS_SPOOL",
            "must name a persistent folder, because neither XDG_STATE_HOME nor HOME is set",
        );
    }
    let megabytes = |text: &str| text.parse::<u32>().map_err(|_| "must be a number of megabytes, like 1024".to_owned());
    let min_free_bytes = env.read("RECORDINGS_MIN_FREE_MB", megabytes).map(|megabytes| u64::from(megabytes) << 20);
    let options = options::read(env, &url);
    Some(RecordingsConfig { url, spool: spool?, min_free_bytes, options })
}

/// The spool can hold the only copy of a segment, so it must survive a reboot.
fn default_spool(env: &Env) -> Option<PathBuf> {
    let absolute = |name| env.text(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let state = absolute("XDG_STATE_HOME").or_else(|| Some(absolute("HOME")?.join(".local/state")))?;
    Some(state.join("keystone/spool"))
}

fn url(text: &str) -> Result<Url, String> {
    let stores = [
        ObjectStoreScheme::Local,
        ObjectStoreScheme::AmazonS3,
        ObjectStoreScheme::GoogleCloudStorage,
        ObjectStoreScheme::MicrosoftAzure,
    ];
    let url = Url::parse(text).ok().filter(|url| url.username().is_empty() && url.password().is_none());
    url.filter(|url| ObjectStoreScheme::parse(url).is_ok_and(|(scheme, _)| stores.contains(&scheme))).ok_or_else(|| {
        "must be like file:///folder, s3://bucket/path, gs://bucket/path or az://container/path, or off".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(vars: &[(&str, &str)]) -> Result<Option<RecordingsConfig>, String> {
        let mut env = Env::new(vars.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())));
        let read = read(&mut env);
        env.finish(read).map_err(|error| error.to_string())
    }

    #[test]
    fn a_store_has_its_credentials_and_shows_none() {
        assert_eq!(of(&[]), Ok(None));
        assert_eq!(of(&[("RECORDINGS_URL", "off")]), Ok(None));
        let key = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "hunter2")];
        let config = of(&[("RECORDINGS_URL", "s3://b/p"), key[0], key[1], ("HOME", "/home/ada")]).unwrap().unwrap();
        assert_eq!(config.options, key.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert!(!format!("{config:?}").contains("hunter2"));
    }

    #[test]
    fn the_default_spool_is_persistent_or_a_mistake() {
        let spool =
            |vars: &[_]| of(&[&[("RECORDINGS_URL", "file:///r")], vars].concat()).map(|read| read.unwrap().spool);
        let home = ("HOME", "/home/ada");
        assert_eq!(spool(&[home]), Ok("/home/ada/.local/state/keystone/spool".into()));
        assert_eq!(spool(&[home, ("XDG_STATE_HOME", "/state")]), Ok("/state/keystone/spool".into()));
        assert_eq!(spool(&[home, ("RECORDINGS_SPOOL", "/spool")]), Ok("/spool".into()));
        assert!(spool(&[]).unwrap_err().contains("RECORDINGS_SPOOL"));
    }

    #[test]
    fn other_addresses_are_mistakes() {
        for bad in ["recordings", "/srv/recordings", "ftp://host/x", "memory:///", "s3://user:hunter2@bucket/x"] {
            let why = of(&[("RECORDINGS_URL", bad)]).unwrap_err();
            assert!(why.contains("must be like") && !why.contains("hunter2"), "{bad}: {why}");
        }
    }
}
