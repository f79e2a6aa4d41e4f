//! A whole cluster on one machine, from real parts: for development, demonstration and tests, and with
//! `keystone up --public` for production.
//!
//! [`cluster::Cluster::start`] is the one entry that `keystone up`, the demo, trials and whole-system tests share.

pub mod admin;
pub mod api;
pub mod args;
mod authority;
pub mod caddy;
pub mod certificate;
pub mod child;
pub mod children;
pub mod cluster;
pub mod config;
pub mod data;
pub mod dotenv;
pub mod encoder;
pub mod env_file;
pub mod https;
pub mod node;
pub mod observe;
pub mod paths;
pub mod plan;
pub mod ports;
pub mod postgres;
pub mod program;
mod proxy;
pub mod public;
pub mod ready;
mod redact;
pub mod redis;
pub mod report;
pub mod restart;
pub mod restored;
pub mod say;
pub mod secrets;
pub mod services;
pub mod settings;
pub mod template;
pub mod tools;
pub mod up;
pub mod users;
