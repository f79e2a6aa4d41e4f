//! control-api: who may do what, who is live, and what the media nodes ask.
//!
//! `http` has the handlers; each names the parts it works with (`accounts`, `streams`, `tokens` and more) among its arguments. [`app`] makes the parts from the
//! bottom up. What the cluster decides is in the crate `cluster`, which reaches stores and media nodes by [`ports`]. Rules are pure, in `domain`; all SQL is
//! in `store`. No module needs one that needs it.

pub mod accounts;
pub mod app;
pub mod cli;
mod clock;
pub mod config;
pub mod domain;
pub mod edge_sessions;
pub mod error;
pub mod event_bus;
pub mod http;
pub mod jobs;
pub mod limits;
pub mod mail;
pub mod metrics;
pub mod monitor;
pub mod nodes;
pub mod oidc;
pub mod outputs;
pub mod password;
pub mod ports;
pub mod quotas;
pub mod routes;
mod scheduler;
pub mod secrets;
pub mod sessions;
pub mod sources;
pub mod srs;
pub mod store;
pub mod streams;
pub mod tokens;
pub mod webhooks;
