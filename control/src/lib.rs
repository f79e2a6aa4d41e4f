//! control-api: authorization, the state of live streams, and the hooks of media nodes.
//!
//! `http` has the handlers, which take the components that they use (`accounts`, `streams`, `tokens` and others) as arguments. [`app`]
//! builds the components. Cluster decisions are in the `cluster` crate, which reaches stores and media nodes through [`ports`]. Pure rules
//! are in `domain`, and all SQL is in `store`. Modules have no circular dependencies.
//!
//! `routes` is the table of HTTP routes. `sessions` holds the sessions of publishers and viewers, while logins are in `accounts`.

pub mod access;
pub mod accounts;
pub mod app;
mod clear;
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
pub mod outbox;
pub mod outputs;
pub mod password;
pub mod ports;
pub mod problems;
pub mod quotas;
pub mod revocations;
pub mod routes;
pub mod scaling;
mod scheduler;
pub mod secrets;
pub mod sessions;
pub mod shares;
pub mod sources;
pub mod srs;
pub mod store;
pub mod streams;
pub mod tokens;
pub mod upgrade;
pub mod webhooks;
