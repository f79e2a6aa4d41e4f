//! `keystone up`: a cluster until Ctrl-C.

use crate::{
    args::Up,
    cluster::Cluster,
    config::Config,
    dotenv,
    env_file::EnvFile,
    https, observe,
    paths::{EmbeddedWebUi, repository},
    plan::{ClusterError, Options, Scope},
    proxy,
    public::Public,
    report, restart, say,
    settings::{self, Target},
};
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// Runs the command. Exit code 0 after Ctrl-C or SIGTERM.
pub async fn run(args: Up, config: Config, embedded_web_ui: Option<EmbeddedWebUi>) -> anyhow::Result<ExitCode> {
    let (config, public) = match with_settings(&args, &config) {
        Ok(settings) => settings,
        Err(mistakes) => {
            mistakes.iter().for_each(|mistake| say::note(&format!("keystone: {mistake}")));
            return Ok(ExitCode::from(kit::env::EXIT_CODE));
        }
    };
    let root = repository(&std::env::current_dir()?);
    let scope = if args.deps_only { Scope::Deps } else { Scope::All };
    let cancel = cancel_on_signal()?;
    let options = Options {
        public,
        embedded_web_ui,
        https: args.https,
        prints_link: true,
        ..args.cluster.options(&root, &config, scope)
    };
    let mut cluster = match Cluster::start(options, &config, &cancel).await {
        Ok(cluster) => cluster,
        Err(ClusterError::Cancelled) => return Ok(ExitCode::SUCCESS),
        Err(error) => return Err(error.into()),
    };
    let print = if args.json { say::note } else { say::out };
    for line in report::table(&cluster).into_iter().chain(report::notices(cluster.plan(), &config)) {
        print(&line);
    }
    https::instructions(cluster.plan())?.iter().for_each(|line| print(line));
    if args.deps_only {
        let file = root.join(".env");
        dotenv::write(&file, cluster.plan())?;
        say::out(&format!(
            "settings written to {}: now `make run-control`, `make run-gateway`, `make run-web`",
            file.display()
        ));
    }
    if args.observe {
        let specs = observe::specs(cluster.plan(), &config)?;
        let names = specs.iter().map(|spec| spec.name.clone()).collect::<Vec<_>>();
        cluster.children().start(specs).await?;
        let ports = cluster.plan().ports;
        print(&format!("prometheus: http://127.0.0.1:{}/alerts", ports.prometheus()));
        if names.iter().any(|name| name.starts_with("grafana")) {
            print(&format!("grafana: http://127.0.0.1:{}/dashboards", ports.grafana()));
        } else {
            print("Grafana is not installed. Import deploy/grafana/*.json into your own.");
        }
    }
    if args.json {
        say::out(&report::json(&cluster).to_string());
    } else if !args.public {
        say::out("Ctrl-C stops everything.");
    }
    tokio::select! {
        () = cancel.cancelled() => {}
        () = restart::keep_running(cluster.children(), args.restart_delay.unwrap_or_default()) => {}
    }
    finish(cluster).await;
    Ok(ExitCode::SUCCESS)
}

/// Adds `--env-file` and the services' settings to `config`, and prints which are used. The error has one line per mistake.
fn with_settings(args: &Up, config: &Config) -> Result<(Config, Option<Public>), Vec<String>> {
    let origin = args.env_file.as_ref().map(|path| path.display().to_string()).unwrap_or_default();
    let mut entries = Vec::new();
    if let Some(path) = &args.env_file {
        let file = EnvFile::read(path).map_err(|error| vec![error.to_string()])?;
        if !file.errors.is_empty() {
            return Err(file.error_messages(path));
        }
        if file.entries.is_empty() {
            say::note(&format!("{origin} contains no settings."));
        }
        entries = file.entries;
    }
    let (vars, unknown) = settings::known_entries(&origin, entries);
    let target = Target { public: args.public, edges: args.cluster.edge };
    let (config, notices) =
        settings::configure(config, (&origin, vars), target).map_err(|error| vec![format!("{origin}: {error}")])?;
    unknown.iter().chain(&notices).for_each(|notice| say::note(notice));
    let mistakes = proxy::mistakes(&config.settings);
    if !mistakes.is_empty() {
        return Err(mistakes);
    }
    let public = if args.public { Some(Public::of(&config).map_err(|mistake| vec![mistake])?) } else { None };
    if let Some(warning) =
        public.as_ref().and_then(|public| public.certificate.as_ref()?.warning(std::time::SystemTime::now()))
    {
        say::note(&warning);
    }
    Ok((config, public))
}

/// Stops the cluster in order, and prints which children had to be killed.
pub async fn finish(cluster: Cluster) {
    let killed = cluster.stop().await;
    if !killed.is_empty() {
        say::note(&format!("Killed, because they did not stop in time: {}", killed.join(", ")));
    }
}

/// Fires at the first SIGINT, SIGTERM or SIGHUP. Further ones are ignored, because every shutdown step has a deadline.
pub fn cancel_on_signal() -> std::io::Result<CancellationToken> {
    let cancel = CancellationToken::new();
    let mut signals =
        [signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?, signal(SignalKind::hangup())?];
    let fire = cancel.clone();
    tokio::spawn(async move {
        let [interrupt, terminate, hangup] = &mut signals;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        fire.cancel();
        // The handlers stay installed, so that a second Ctrl-C cannot terminate this process before its children.
        std::future::pending::<()>().await;
    });
    Ok(cancel)
}
