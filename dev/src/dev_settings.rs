//! `keystone-dev dev-settings`: what `deploy/docker-compose.dev.yml` needs.

use std::process::ExitCode;
use supervisor::{
    config::{Config, Media},
    dotenv,
    paths::repository,
    plan::{Options, Plan, PortBase, Scope},
    tools::MediaChoice,
};

/// Writes what services and media nodes need when Docker runs the stores and the nodes (deploy/docker-compose.dev.yml).
pub fn write(config: &Config) -> anyhow::Result<ExitCode> {
    let root = repository(&std::env::current_dir()?);
    let options = Options {
        ports: PortBase::AsIs,
        // Nothing is looked for on this machine: the image brings SRS.
        media: Some(Media::Builtin),
        scope: Scope::Deps,
        ..Options::in_repository(&root)
    };
    let plan = Plan::make(options, config)?;
    let srs = MediaChoice::Srs { program: "srs".into(), version: String::new() };
    for node in &plan.nodes {
        node.prepare(&plan.data, &srs)?;
    }
    dotenv::write(&root.join(".env"), &plan)?;
    Ok(ExitCode::SUCCESS)
}
