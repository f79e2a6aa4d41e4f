//! Invitations and forgotten passwords, against aiosmtpd.

mod invitations;
mod notices;
mod queue;

use crate::{
    helpers::{Control, Test, TestResponse},
    postgres::certificate,
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{path::PathBuf, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    process::{Child, ChildStdout, Command},
};

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../.keystone/venv/bin/python");
const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/smtp.py");
const SITE: (&str, &str) = ("SITE_URL", "https://live.example.org");
const NEW_PASSWORD: &str = "a newly chosen password";
pub(crate) const LOGIN: &str = "live%40example.org:p%40ss%2Fword@";

/// A folder with `ca`, `server`, which that has signed, and `self`, as `openssl req -x509` makes it by default.
pub(crate) struct Certificates(PathBuf);

impl Certificates {
    pub(crate) fn new() -> Self {
        let folder = std::env::temp_dir().join(format!("keystone-smtp-{}", uuid::Uuid::new_v4()));
        std::fs::create_dir(&folder).unwrap();
        certificate(&folder, "ca", "");
        certificate(&folder, "self", "");
        certificate(
            &folder,
            "server",
            "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1",
        );
        Self(folder)
    }

    pub(crate) fn path(&self, file: &str) -> String {
        self.0.join(file).display().to_string()
    }
}

impl Drop for Certificates {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

pub(crate) struct Server {
    lines: Lines<BufReader<ChildStdout>>,
    _child: Child,
}

impl Server {
    /// Also returns its address.
    pub(crate) async fn start(args: &[&str]) -> (Self, String) {
        let child = Command::new(PYTHON).arg(PROGRAM).args(args).stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let mut child = child.expect("`make setup` installs aiosmtpd");
        let mut server = Self { lines: BufReader::new(child.stdout.take().unwrap()).lines(), _child: child };
        let address = format!("127.0.0.1:{}", server.next().await);
        (server, address)
    }

    /// The next message, without the waits between attempts.
    pub(crate) async fn retried(&mut self, test: &Test, case: &str) -> Value {
        for _ in 0..600 {
            // Clearing the error keeps this from ending the lease of the next attempt.
            test.database
                .run("UPDATE mail_queue SET due_at = now(), error = NULL WHERE error IS NOT NULL AND code IS NOT NULL")
                .await;
            if let Ok(message) = tokio::time::timeout(Duration::from_millis(100), self.next()).await {
                return message;
            }
        }
        panic!("no mail arrives: {case}");
    }

    async fn next(&mut self) -> Value {
        let line =
            tokio::time::timeout(Duration::from_secs(30), self.lines.next_line()).await.expect("no mail arrives");
        serde_json::from_str(&line.unwrap().expect("aiosmtpd has exited")).unwrap()
    }
}

fn code_in(message: &Value) -> &str {
    let mut lines = message["text"].as_str().unwrap().lines();
    lines.find_map(|line| line.strip_prefix("https://live.example.org/reset#")).unwrap()
}

async fn forgot(control: &Control, email: &str) -> TestResponse {
    let request = control.request(Method::POST, "/v1/auth/password:forgot").header("x-forwarded-host", "other.example");
    crate::helpers::send(request.json(&json!({ "email": email }))).await
}

async fn reset(control: &Control, code: &str) -> TestResponse {
    control.post("/v1/auth/password:reset", None, json!({ "code": code, "password": NEW_PASSWORD })).await
}

#[actix_web::test]
async fn invitations_arrive_by_tls_and_never_without_it() {
    let certificates = Certificates::new();
    let ca = certificates.path("ca.pem");
    let test = Test::start().await;
    let root = test.control.admin("root").await;
    for (name, mode, scheme, login, ca, arrives) in [
        ("starttls", "starttls", "smtp", "live%40example.org:p%40ss%2Fword@", &*ca, true),
        ("tls", "tls", "smtps", "live%40example.org:p%40ss%2Fword@", &ca, true),
        ("wrong-password", "starttls", "smtp", "live%40example.org:wrong@", &ca, false),
        ("unknown-ca", "starttls", "smtp", "live%40example.org:p%40ss%2Fword@", "", false),
        ("no-starttls", "off", "smtp", "", &ca, false),
    ] {
        let (mut server, address) = Server::start(&[mode, &certificates.path("")]).await;
        let url = format!("{scheme}://{login}{address}");
        let control =
            test.another(&[SITE, ("SMTP_URL", &url), ("SMTP_CA_FILE", ca), ("SITE_NAME", "Müller <TV>")]).await;
        let email = format!("{name}@example.org");
        let created = control.post("/v1/users", Some(&root), json!({ "email": email })).await.is(201).body;
        let code = created["reset"]["code"].as_str().unwrap();
        assert_eq!(created["reset"]["mailed"], arrives, "{name}");
        assert_eq!(created["reset"]["url"], format!("https://live.example.org/reset#{code}"));
        if arrives {
            let message = server.next().await;
            assert_eq!((&message["recipients"], code_in(&message)), (&json!([email]), code));
            assert_eq!(message["subject"], "Your invitation to Müller <TV>");
            assert_eq!(message["from"], "\"Müller <TV>\" <noreply@live.example.org>");
            assert!(message["content-type"].as_str().unwrap().starts_with("text/plain"));
        }
        let check = async || control.post("/v1/auth/password:check", None, json!({ "code": code })).await;
        assert_eq!(check().await.is(200).body["email"], email);
        reset(&control, code).await.is(204);
        check().await.is_problem(403, "reset-invalid");
        control.stop().await;
    }
    test.stop().await;
}

#[actix_web::test]
async fn a_forgotten_password_reveals_no_account_and_keeps_the_second_factor() {
    let (mut server, address) = Server::start(&["off"]).await;
    let test = Test::start_with(&[SITE, ("SMTP_URL", &format!("smtp://{address}?tls=off"))]).await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let gone = control.user("gone").await;
    let sso = control.user("sso").await;
    test.database.run("UPDATE users SET disabled_at = now() WHERE email LIKE 'gone@%'").await;
    test.database.run("UPDATE users SET company_subject = 'x' WHERE email LIKE 'sso@%'").await;
    for email in ["nobody@example.org", &gone.email, &sso.email] {
        for _ in 0..3 {
            forgot(control, email).await.is(204);
        }
        forgot(control, email).await.is_problem(429, "rate-limited");
    }
    forgot(control, &ann.email.to_uppercase()).await.is(204);
    let message = server.next().await;
    assert_eq!(message["recipients"], json!([ann.email]));
    assert_eq!(test.database.count("password_resets").await, 1);
    control.login(&ann.email).await;
    reset(control, code_in(&message)).await.is(204);
    control.post("/v1/auth/login", None, json!({ "email": ann.email, "password": NEW_PASSWORD })).await.is(200);

    test.database.run("UPDATE users SET totp = 'sealed' WHERE email LIKE 'ann@%'").await;
    forgot(control, &ann.email).await.is(204);
    reset(control, code_in(&server.next().await)).await.is(204);
    assert_eq!(test.database.count("users WHERE totp IS NOT NULL").await, 1);
    test.stop().await;
}

#[actix_web::test]
async fn without_mail_a_company_accepts_whole_links_from_one_address() {
    let test = Test::start_with(&[("EDGE_BASE_URL", SITE.1)]).await;
    let control = &test.control;
    let root = test.control.admin("root").await;
    forgot(control, &root.email).await.is_problem(404, "route-not-found");
    let path = format!("/v1/users/{}:reset-password", control.user("ann").await.token.user.id);
    for _ in 0..30 {
        let made = control.post(&path, Some(&root), json!({})).await.is(200).body;
        assert!(made.get("mailed").is_none());
        reset(control, made["url"].as_str().unwrap().strip_prefix("https://live.example.org/reset#").unwrap())
            .await
            .is(204);
    }
    test.stop().await;
}

#[test]
fn invalid_settings_are_reported_without_the_password() {
    for url in
        ["http://u:hunter2@host", "smtp://u:hunter2/x@host", "smtp://u:hunter2@host?tls=maybe", "smtp://hunter2@host"]
    {
        let vars =
            [("SMTP_URL", url), ("SMTP_FROM", "nobody")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let error = control::config::Config::from_env(kit::env::Env::new(vars)).unwrap_err().to_string();
        assert!(["SMTP_URL", "SMTP_FROM", "SITE_URL"].iter().all(|name| error.contains(name)), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}
