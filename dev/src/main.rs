//! `keystone-dev`: the demo, the built-in media node, and stores for tests.

use clap::Parser;
use dev::{
    cli::{Cli, Command},
    demo, dev_settings, test_stores,
};
use std::process::ExitCode;

// Children end with the thread that started them, so all of them are started from this one.
#[tokio::main(flavor = "multi_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    supervisor::program::run("keystone-dev", async |config| match cli.command {
        Command::Demo(args) => Box::pin(demo::run(args, config)).await,
        Command::Devnode(args) => devnode::run(args, config).await,
        Command::DevSettings => dev_settings::write(&config),
        Command::TestStores(args) => test_stores::run(args, config).await,
    })
    .await
}
