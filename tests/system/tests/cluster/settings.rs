//! `keystone up` with settings from the environment and from `--env-file`.
use crate::support::{Scratch, program};
use serde_json::{Value, json};
use std::{path::Path, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
};

const START_TIMEOUT: Duration = Duration::from_secs(120);
const LOGO: &str = r#"<svg xmlns="http://www.w3.org/2000/svg"/>"#;

fn keystone_up(dir: &Path, env_file: &str) -> Command {
    std::fs::write(dir.join("site.env"), env_file).unwrap();
    let mut command = Command::new(program("keystone"));
    command.args("up --control 1 --edge 1 --nodes 1 --port-base free --data data --env-file site.env".split(' '));
    command.current_dir(dir).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

#[tokio::test]
async fn settings_reach_the_services_and_other_stores_are_not_used() {
    kit::tls::install_provider();
    let dir = Scratch::new("settings");
    std::fs::write(dir.path().join("logo.svg"), LOGO).unwrap();
    let file = "\u{feff}# Our site\r\nexport SITE_NAME=\"Acme Live\" # shown\r\nSITE_LOGO=logo.svg\r\n\
                EDGE_METRICS_FROM=192.0.2.0/24\r\nNODES_CIDR=192.0.2.0/24\r\nSITE_COLOUR=hunter2\r\n";
    let elsewhere = dir.path().join("elsewhere");
    let mut child = keystone_up(dir.path(), file)
        .envs([("REGISTRATION", "closed"), ("SITE_NAME", "Shell"), ("DATABASE_URL_DIRECT", "hunter2")])
        .envs([("DATABASE_URL", "hunter2"), ("REDIS_URL", "hunter2"), ("JWT_SECRET", "hunter2")])
        .env("RECORDINGS_URL", format!("file://{}", elsewhere.display()))
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut table = Vec::new();
    while let Some(line) = tokio::time::timeout(START_TIMEOUT, lines.next_line()).await.unwrap().unwrap() {
        if line.starts_with("Ctrl-C") {
            break;
        }
        table.push(line);
    }
    assert!(!table.is_empty(), "{:?}", child.wait_with_output().await);
    let url = |row: &str| table.iter().find_map(|line| line.strip_prefix(row)?.split_whitespace().next()).unwrap();
    let api = format!("{}/api/v1", url("web "));
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    let get = async |url: String| http.get(url).send().await.unwrap();

    assert_eq!(get(format!("{api}/site")).await.json::<Value>().await.unwrap()["name"], "Acme Live");
    assert_eq!(get(format!("{api}/site/logo")).await.text().await.unwrap(), LOGO);
    assert_eq!(get(format!("{}/metrics", url("edge-0 "))).await.status(), 404);
    let account = json!({"email": "ada@example.org", "password": "a long enough password", "display_name": "Ada"});
    assert_eq!(http.post(format!("{api}/auth/register")).json(&account).send().await.unwrap().status(), 403);

    assert!(Command::new("kill").arg(child.id().unwrap().to_string()).status().await.unwrap().success());
    let notices = String::from_utf8(child.wait_with_output().await.unwrap().stderr).unwrap();
    for wanted in [
        "site.env, line 6: ignored SITE_COLOUR",
        "Ignoring DATABASE_URL, DATABASE_URL_DIRECT, JWT_SECRET, REDIS_URL from the environment",
        "Ignoring RECORDINGS_URL from the environment",
        "Using EDGE_METRICS_FROM, NODES_CIDR, SITE_LOGO, SITE_NAME from site.env",
    ] {
        assert!(notices.contains(wanted), "{wanted} is not in:\n{notices}");
    }
    assert!(!notices.contains("hunter2") && !table.concat().contains("hunter2"), "{notices}");
    assert!(!elsewhere.exists() && dir.path().join("data/recordings").exists());
}

#[tokio::test]
async fn bad_lines_stop_the_start_and_are_not_quoted() {
    let dir = Scratch::new("bad-settings");
    let output =
        keystone_up(dir.path(), "SITE_NAME=Acme\nhunter2\nOIDC_CLIENT_SECRET='hunter2\n").output().await.unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(64), "{errors}");
    assert!(errors.contains("site.env, line 2: expected NAME=value") && errors.contains("line 3: the closing quote"));
    assert!(!errors.contains("hunter2") && !dir.path().join("data").exists(), "{errors}");
}
