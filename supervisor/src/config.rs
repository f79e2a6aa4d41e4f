//! Environment settings of the command-line programs. Nothing else in this crate reads the environment.

use crate::child::Env;
use clap::ValueEnum;
use std::{
    collections::BTreeMap,
    ffi::OsString,
    path::{Path, PathBuf},
};

/// Variables that every child inherits, besides the SSO settings. `keystone up` passes the services more (`settings.rs`).
pub(crate) const INHERITED: [&str; 39] = [
    "PATH",
    "LD_LIBRARY_PATH",
    "CUDA_VISIBLE_DEVICES",
    "LIBVA_DRIVER_NAME",
    "HOME",
    "LANG",
    "LC_ALL",
    "TZ",
    "TMPDIR",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "RUST_LOG",
    "RUST_BACKTRACE",
    "LOG_FORMAT",
    "OTEL_EXPORTER_OTLP_ENDPOINT",
    "OTEL_EXPORTER_OTLP_HEADERS",
    "OTEL_TRACES_SAMPLER_ARG",
    "SRS_LOG_LEVEL",
    "TOKEN_ISSUERS",
    "RECORDINGS_MIN_FREE_MB",
    "RECORDING_ROLLOVER_SECONDS",
    "RECORDING_SOURCE_ROLLOVER_SECONDS",
    "RECONNECT_WINDOW_SECONDS",
    "EDGE_BANDWIDTH_LIMIT",
    "EDGE_ON_PUBLISH",
    "EDGE_ON_PLAY",
    "EDGE_CPU_LIMIT",
    "EDGE_SOCKET_BUFFER",
    "EDGE_HLS_CACHE",
    "EDGE_HLS_CDN",
    "EDGE_SRT_PASSPHRASE",
    "EDGE_SRT_REQUIRE_ENCRYPTION",
    "EDGE_TRANSCODE_CORES",
    "EDGE_TRANSCODE_ENCODER",
    "DEFAULT_LADDER",
    "DEFAULT_LATENCY",
    "DEFAULT_VIDEO",
    "SOURCE_NETWORKS",
    "SOURCES_FOR_USERS",
];

/// What `keystone doctor` compares a cluster with (docs/config.md).
const SERVICE_SETTINGS: [&str; 24] = [
    "DATABASE_URL",
    "REDIS_URL",
    "REDIS_ADDR",
    "REDIS_PASSWORD",
    "REDIS_CA_FILE",
    "REDIS_SENTINEL_USERNAME",
    "REDIS_SENTINEL_PASSWORD",
    "JWT_SECRET",
    "JWT_SECRET_PREVIOUS",
    "EDGE_SECRET",
    "EDGE_SECRET_PREVIOUS",
    "NODES_BOOTSTRAP",
    "EDGE_BASE_URL",
    "HLS_BASE_URL",
    "RTMP_BASE_URL",
    "SRT_BASE_URL",
    "PUBLIC_API_PATH",
    "CONTROL_API_CORS_ORIGINS",
    "EDGE_AUTH",
    "EDGE_CORS_ORIGINS",
    "EDGE_RTC_LISTEN",
    "WEBRTC_PUBLIC_ADDR",
    "TURN_URLS",
    "TURN_SECRET",
];

/// Which media nodes a cluster runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Media {
    /// SRS if it is installed, otherwise the built-in node.
    #[default]
    Auto,
    /// Require SRS.
    Srs,
    /// The built-in node.
    Builtin,
}

/// Settings of the programs themselves.
#[derive(Clone, Default)]
pub struct Config {
    /// `KEYSTONE_MEDIA` (`auto`, `srs`, `builtin`; default `auto`).
    pub media: Media,
    /// `SRS_BIN`: the SRS to run instead of the one on the PATH.
    pub srs_bin: Option<PathBuf>,
    /// `KEYSTONE_BIN_DIR`: where our other programs are; default: beside the running program.
    pub bin_dir: Option<PathBuf>,
    /// `KEYSTONE_API`: the cluster's address or the base of its API, for the operator's commands; default: that of
    /// `keystone login` or `keystone up`.
    pub api: Option<String>,
    /// `KEYSTONE_TOKEN`: an access token or API key, for the operator's commands.
    pub token: Option<String>,
    /// `KEYSTONE_PROFILE`: which sign-in of `keystone login` the operator's commands use.
    pub profile: Option<String>,
    /// `XDG_CONFIG_HOME`, or `.config` in `HOME`.
    pub config_dir: Option<PathBuf>,
    /// `XDG_DATA_HOME`, or `.local/share` in `HOME`.
    pub data_home: Option<PathBuf>,
    /// Settings of the two services that are in this environment, for `keystone doctor`.
    pub services: BTreeMap<String, String>,
    /// `RUST_LOG`, for what this program itself logs.
    pub log_filter: Option<String>,
    /// `KEYSTONE_DOMAIN`: the name under which `keystone up --public` is reached.
    pub domain: Option<String>,
    /// `KEYSTONE_HTTP_LISTEN`: where `keystone up --public` serves a reverse proxy.
    pub http_listen: Option<String>,
    /// `PUBLIC_IP`: the address at which clients reach the WebRTC port of `keystone up --public`.
    pub public_ip: Option<String>,
    /// `KEYSTONE_TLS_CERT`: the operator's own certificate chain for the domain.
    pub tls_cert: Option<PathBuf>,
    /// `KEYSTONE_TLS_KEY`: its private key.
    pub tls_key: Option<PathBuf>,
    /// `PATH`, in order.
    pub path: Vec<PathBuf>,
    /// What children inherit: the listed names only.
    pub passed_on: Env,
    /// The whole environment, which the services of `keystone up --public` get.
    pub all: Env,
    /// The operator's settings for the services, which take precedence over the cluster's. Only `keystone up` selects any.
    pub settings: BTreeMap<String, String>,
}

// Some of it holds secrets.
proto::debug_fields!(Config { media, srs_bin });

/// A variable has an invalid value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("KEYSTONE_MEDIA must be auto, srs or builtin")]
pub struct ConfigError;

impl Config {
    /// Reads the process environment.
    pub fn from_process() -> Result<Self, ConfigError> {
        Self::read(&std::env::vars_os().collect())
    }

    /// Reads `vars` as the whole environment.
    pub fn read(vars: &BTreeMap<OsString, OsString>) -> Result<Self, ConfigError> {
        let get = |name: &str| vars.get(&OsString::from(name)).filter(|value| !value.is_empty());
        let media = get("KEYSTONE_MEDIA")
            .map_or(Ok(Media::Auto), |value| Media::from_str(&value.to_string_lossy(), false))
            .map_err(|_| ConfigError)?;
        let text = |name: &str| get(name).and_then(|value| value.to_str()).map(str::to_owned);
        Ok(Self {
            media,
            srs_bin: get("SRS_BIN").map(PathBuf::from),
            bin_dir: get("KEYSTONE_BIN_DIR").map(PathBuf::from),
            api: text("KEYSTONE_API"),
            token: text("KEYSTONE_TOKEN"),
            profile: text("KEYSTONE_PROFILE"),
            config_dir: get("XDG_CONFIG_HOME")
                .map(PathBuf::from)
                .or_else(|| get("HOME").map(|home| Path::new(home).join(".config"))),
            // The XDG Base Directory Specification says to ignore relative paths.
            data_home: get("XDG_DATA_HOME")
                .map(PathBuf::from)
                .filter(|dir| dir.is_absolute())
                .or_else(|| get("HOME").map(|home| Path::new(home).join(".local/share"))),
            services: SERVICE_SETTINGS
                .map(str::to_owned)
                .into_iter()
                .chain(kit::env::SECRETS.map(|name| format!("{name}_FILE")))
                .filter_map(|name| text(&name).map(|value| (name, value)))
                .collect(),
            domain: text("KEYSTONE_DOMAIN"),
            http_listen: text("KEYSTONE_HTTP_LISTEN"),
            public_ip: text("PUBLIC_IP"),
            tls_cert: get("KEYSTONE_TLS_CERT").map(PathBuf::from),
            tls_key: get("KEYSTONE_TLS_KEY").map(PathBuf::from),
            log_filter: text("RUST_LOG"),
            path: get("PATH").map(|path| std::env::split_paths(path).collect()).unwrap_or_default(),
            passed_on: INHERITED
                .into_iter()
                .chain(vars.keys().filter_map(|name| name.to_str()).filter(|name| name.starts_with("OIDC_")))
                .filter_map(|name| get(name).map(|value| (OsString::from(name), value.clone())))
                .collect(),
            all: vars.iter().filter(|(_, v)| !v.is_empty()).map(|(n, v)| (n.clone(), v.clone())).collect(),
            settings: BTreeMap::new(),
        })
    }

    /// The first executable file called `name` on the PATH.
    pub fn on_path(&self, name: &str) -> Option<PathBuf> {
        self.path.iter().map(|dir| dir.join(name)).find(|file| is_executable(file))
    }
}

/// Whether `file` is a regular file with any execute bit.
pub fn is_executable(file: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    file.metadata().is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vars(pairs: &[(&str, &str)]) -> BTreeMap<OsString, OsString> {
        pairs.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect()
    }

    #[test]
    fn an_empty_environment_means_the_defaults() {
        let config = Config::read(&vars(&[])).unwrap();
        assert_eq!((config.media, config.srs_bin, config.path.len()), (Media::Auto, None, 0));
    }

    #[test]
    fn an_unknown_media_setting_is_refused_and_an_empty_one_is_absent() {
        assert!(Config::read(&vars(&[("KEYSTONE_MEDIA", "SRS")])).is_err());
        assert_eq!(Config::read(&vars(&[("KEYSTONE_MEDIA", "")])).unwrap().media, Media::Auto);
    }

    #[test]
    fn children_inherit_listed_names_only() {
        let config =
            Config::read(&vars(&[("PATH", "/bin"), ("AWS_SECRET", "x"), ("OIDC_REQUIRED_GROUP", "staff")])).unwrap();
        assert_eq!(config.passed_on, [("PATH".into(), "/bin".into()), ("OIDC_REQUIRED_GROUP".into(), "staff".into())]);
        assert!(config.on_path("sh").is_some() && config.on_path("no-such-program").is_none());
    }
}
