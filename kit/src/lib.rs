//! Infrastructure that both services share: settings, problem documents, telemetry, shutdown, and database clients.
//!
//! Stream and session logic does not belong here. The messages between the services are in `proto`.

pub mod clock;
pub mod env;
pub mod jwks;
pub mod kv;
pub mod loss;
pub mod metrics;
pub mod net;
pub mod otlp;
pub mod permits;
pub mod pg;
pub mod problem;
pub mod process;
pub mod random;
pub mod rate;
pub mod refusals;
pub mod settings;
pub mod shutdown;
pub mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;
pub mod tls;
pub mod token;
pub mod truncation;

/// The version that programs print and report; packages and images add the commit (scripts/package.sh, Dockerfile.app).
pub const VERSION: &str = match option_env!("KEYSTONE_VERSION") {
    Some(version) => version,
    None => env!("CARGO_PKG_VERSION"),
};
