//! The built-in media node without the other development tools. It is installed as `keystone-devnode`.

use clap::Parser;
use std::process::ExitCode;

/// Keystone's built-in media node, started by `keystone up` where SRS is not installed. Not for production.
#[derive(Debug, Parser)]
#[command(name = "keystone-devnode", version = kit::VERSION)]
enum Command {
    /// Run one media node (the same as `keystone-dev devnode`).
    Devnode(devnode::Devnode),
}

#[tokio::main(flavor = "multi_thread")]
async fn main() -> ExitCode {
    let Command::Devnode(args) = Command::parse();
    supervisor::program::run("keystone-devnode", async |config| devnode::run(args, config).await).await
}
