//! SSO against a third-party OpenID provider.

use super::helpers::{Control, PASSWORD, Session, Test, until};
use reqwest::{Client, Method, StatusCode, header, redirect::Policy};
use serde_json::json;
use std::{
    collections::BTreeMap,
    process::{Child, Command, Stdio},
};
use url::Url;

const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/oidc.mjs");

struct Provider {
    issuer: String,
    child: Child,
}

impl Drop for Provider {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl Provider {
    /// For a control-api on this port.
    async fn start(control: u16) -> Self {
        let port = kit::testing::free_port();
        let redirect = format!("http://127.0.0.1:{control}/api/v1/auth/oidc/callback");
        let mut command = Command::new("node");
        command.args([PROGRAM, &port.to_string(), &redirect]).stdout(Stdio::null()).stderr(Stdio::null());
        let provider = Self { issuer: format!("http://127.0.0.1:{port}"), child: command.spawn().unwrap() };
        let at = format!("{}/.well-known/openid-configuration", provider.issuer);
        until("the provider responds", async || reqwest::get(&at).await.ok()).await;
        provider
    }
}

/// A minimal browser: it keeps cookies, follows redirects and submits forms.
struct Browser {
    http: Client,
    cookies: BTreeMap<String, String>,
    email: &'static str,
}

impl Browser {
    fn of(email: &'static str) -> Self {
        let http = Client::builder().redirect(Policy::none()).build().unwrap();
        Self { http, cookies: BTreeMap::new(), email }
    }

    /// Signs in, and returns the final URL.
    async fn sign_in(&mut self, control: &Control, to: &str) -> Url {
        let mut url = Url::parse(&format!("{}/v1/auth/oidc?to={to}", control.url)).unwrap();
        let mut form: Option<String> = None;
        for _ in 0..20 {
            // There is no proxy here to strip the path prefix.
            let at = url.as_str().replace("/api/v1/", "/v1/");
            let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let method = if form.is_some() { Method::POST } else { Method::GET };
            let request = self.http.request(method, at).header(header::COOKIE, cookies.join("; "));
            let request = request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
            let answer = request.body(form.take().unwrap_or_default()).send().await.unwrap();
            for line in answer.headers().get_all(header::SET_COOKIE) {
                let (name, value) = line.to_str().unwrap().split(';').next().unwrap().split_once('=').unwrap();
                self.cookies.insert(name.to_owned(), value.to_owned());
            }
            if let Some(next) = answer.headers().get(header::LOCATION) {
                url = url.join(next.to_str().unwrap()).unwrap();
                if url.path() == "/signin" {
                    return url;
                }
                continue;
            }
            assert_eq!(answer.status(), StatusCode::OK, "{url}");
            let text = answer.text().await.unwrap();
            let part = |begin: &str| text.split(begin).nth(1).unwrap().split('"').next().unwrap();
            url = url.join(part("action=\"")).unwrap();
            form = Some(format!("prompt={}&login={}&password=x", part("name=\"prompt\" value=\""), self.email));
        }
        panic!("too many redirects, ending at {url}");
    }

    /// The resulting sign-in of the web UI.
    async fn session(&self, control: &Control) -> Session {
        let cookie = format!("ks_refresh={}", self.cookies["ks_refresh"]);
        let request = control.request(Method::POST, "/v1/auth/refresh?session=cookie").header("x-keystone", "1");
        let answer = request.header(header::COOKIE, cookie).send().await.unwrap();
        assert_eq!(answer.status(), 200);
        Session { email: self.email.to_owned(), token: answer.json().await.unwrap() }
    }
}

async fn start(test: &Test) -> (Provider, Control) {
    let port = kit::testing::free_port();
    let provider = Provider::start(port).await;
    let control = test
        .another(&[
            ("CONTROL_LISTEN", &format!("127.0.0.1:{port}")),
            ("OIDC_ISSUER", &provider.issuer),
            ("OIDC_CLIENT_ID", "keystone"),
            ("OIDC_CLIENT_SECRET", "a secret: 100%"),
            ("OIDC_ADMIN_GROUP", "admins"),
            ("REGISTRATION", "closed"),
        ])
        .await;
    (provider, control)
}

#[actix_web::test]
async fn people_sign_in_with_the_companys_account() {
    let test = Test::start().await;
    test.control.get("/v1/auth/oidc", None).await.is_problem(404, "route-not-found");
    // An attacker has registered another person's email in advance.
    let waiting = test.control.user("ann").await;
    let key = json!({ "name": "Mine", "scopes": ["streams:write"] });
    test.control.post("/v1/auth/api-keys", Some(&waiting), key).await.is(201);
    let (_provider, control) = start(&test).await;
    assert_eq!(control.get("/v1/site", None).await.is(200).body["company_login"], true);

    let mut ann = Browser::of("ann@example.org");
    let page = ann.sign_in(&control, "/streams/cam").await;
    assert_eq!((page.query(), page.fragment()), (Some("from=company"), Some("/streams/cam")));
    let session = ann.session(&control).await;
    let me = control.get("/v1/auth/me", Some(&session)).await.is(200).body;
    assert_eq!((&me["email"], &me["role"]), (&json!("ann@example.org"), &json!("user")));
    assert_eq!(control.get("/v1/auth/api-keys", Some(&session)).await.is(200).body["items"], json!([]));
    let refresh = json!({ "refresh_token": waiting.token.refresh_token });
    control.post("/v1/auth/refresh", None, refresh).await.is_problem(401, "refresh-invalid");
    let known = json!({ "email": "ann@example.org", "password": PASSWORD });
    control.post("/v1/auth/login", None, known).await.is_problem(401, "bad-login");

    // The same person again, then a new user who is an admin.
    Browser::of("ann@example.org").sign_in(&control, "").await;
    let mut boss = Browser::of("boss@example.org");
    boss.sign_in(&control, "").await;
    let boss = boss.session(&control).await;
    let all = control.get("/v1/users", Some(&boss)).await.is(200).body;
    assert_eq!(all["items"].as_array().unwrap().len(), 2);
    let me = control.get("/v1/auth/me", Some(&boss)).await.is(200).body;
    assert_eq!((&me["display_name"], &me["role"]), (&json!("Ann of Accounting"), &json!("admin")));
    control.stop().await;
    test.stop().await;
}

#[actix_web::test]
async fn an_unverified_email_or_another_browsers_callback_is_rejected() {
    let test = Test::start().await;
    let (provider, control) = start(&test).await;
    test.control.user("new").await;
    let page = Browser::of("new@example.org").sign_in(&control, "").await;
    assert_eq!(page.query(), Some("problem=email-unverified"));

    let forged = control.request(Method::GET, "/v1/auth/oidc/callback?code=x&state=y");
    let client = Client::builder().redirect(Policy::none()).build().unwrap();
    let answer = client.execute(forged.build().unwrap()).await.unwrap();
    assert_eq!(answer.headers()["location"], "/signin?problem=company-login-failed");

    drop(provider);
    let fresh = test.another(&[
        ("OIDC_ISSUER", "http://127.0.0.1:9"),
        ("OIDC_CLIENT_ID", "keystone"),
        ("OIDC_CLIENT_SECRET", "x"),
    ]);
    let fresh = fresh.await;
    let page = Browser::of("ann@example.org").sign_in(&fresh, "").await;
    assert_eq!(page.query(), Some("problem=company-login-failed"), "the provider is unreachable");
    fresh.stop().await;
    control.stop().await;
    test.stop().await;
}
