//! nginx as an HLS cache.

use crate::process::Process;
use anyhow::{Context as _, ensure};
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};
use supervisor::config::Config;

const CDN_CONFIG: &str = "deploy/nginx/hls-cache.conf";

/// Starts nginx on `port` as the cheapest cache of `origin`: playlists for a second and media for an hour, whatever their headers say.
pub(crate) fn start_cache(port: u16, origin: SocketAddr, workers: usize, dir: &Path) -> anyhow::Result<Process> {
    let cached = |pattern: &str, valid: &str| {
        format!(
            "location ~ {pattern} {{ proxy_pass http://{origin}; proxy_cache hls; proxy_cache_valid 200 {valid}; }}"
        )
    };
    let cache = format!(
        "proxy_cache_path {}/cache keys_zone=hls:10m max_size=256m; proxy_cache_lock on; proxy_cache_use_stale updating;
        proxy_ignore_headers Cache-Control Vary; proxy_cache_key $request_uri$http_accept_encoding;",
        dir.display()
    );
    let other = format!("location / {{ proxy_pass http://{origin}; }}");
    launch(
        workers,
        dir,
        &(cache + &server(port, &[other, cached("[.]m3u8$", "1s"), cached("[.]m4s$", "1h")].join("\n"))),
    )
}

/// Starts nginx in front of `edges` with the configuration that the repository `root` ships. `tls` has `site.pem` and `site.key`.
pub(crate) fn start_cdn(
    listen: SocketAddr,
    edges: &[SocketAddr],
    tls: Option<&Path>,
    root: &Path,
    dir: &Path,
) -> anyhow::Result<Process> {
    let mut config = fs::read_to_string(root.join(CDN_CONFIG)).context(CDN_CONFIG)?;
    let certificate = tls.map(|tls| format!(" {}/site", tls.display()));
    let secure = certificate.into_iter().flat_map(|files| {
        [
            ("# ssl_certificate /etc/keystone/site", format!("ssl_certificate{files}")),
            ("# ssl_certificate_key /etc/keystone/site", format!("ssl_certificate_key{files}")),
        ]
    });
    let changes = [
        (
            "server 127.0.0.1:8082 max_fails=0;",
            edges.iter().map(|edge| format!("server {edge} max_fails=0;")).collect::<Vec<_>>().concat(),
        ),
        ("listen 8090;", format!("listen {listen}{};", if tls.is_some() { " ssl" } else { "" })),
        ("/var/lib/nginx/keystone-hls", dir.join("cache").display().to_string()),
    ];
    for (shipped, local) in changes.into_iter().chain(secure) {
        ensure!(config.contains(shipped), "{CDN_CONFIG} does not contain `{shipped}`");
        config = config.replace(shipped, &local);
    }
    launch(std::thread::available_parallelism()?.get(), dir, &config)
}

fn server(port: u16, locations: &str) -> String {
    format!("server {{ listen 127.0.0.1:{port} backlog=1024; {locations} }}")
}

fn launch(workers: usize, dir: &Path, http: &str) -> anyhow::Result<Process> {
    let prefix = dir.display().to_string();
    let temporary: String = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|of| format!("{of}_temp_path {prefix}/{of};"))
        .concat();
    let config = format!(
        "daemon off;
worker_processes {workers};
pid {prefix}/nginx.pid;
error_log {prefix}/nginx-error.log error;
events {{ worker_connections 4096; }}
http {{
    access_log off;
    {temporary}
    sendfile on;
    tcp_nopush on;
    client_body_buffer_size 64k;
    keepalive_requests 100000000;
    {http}
}}
"
    );
    let file = format!("{prefix}/nginx.conf");
    fs::write(&file, config)?;
    // Debian keeps it where only root looks.
    let sbin = PathBuf::from("/usr/sbin/nginx");
    let program = if sbin.exists() { Some(sbin) } else { Config::from_process()?.on_path("nginx") };
    let program = program.context("nginx is missing: run `apt-get install nginx-light`")?;
    Process::start(&program, &["-p", &prefix, "-c", &file], &[], &dir.join("nginx.log"))
}
