//! SSO with the token shapes of common providers, and the rules for who gets which account.

mod addresses;
mod combined;
mod habits;
mod provider;

use crate::helpers::{Control, Session, Test, client, send, signed, until};
use control::{
    accounts::Client,
    domain::sso::{Policy, Refusal},
    error::ApiError,
};
use proto::api::UserRole;
use provider::{Provider, SECRET};
use reqwest::{Method, Response, header, redirect};
use serde_json::{Value, json};
use std::collections::HashMap;

type Parameters = HashMap<String, String>;

fn parameters(text: &str) -> Parameters {
    url::form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

fn location(response: &Response) -> Parameters {
    parameters(response.headers()[header::LOCATION].to_str().unwrap().split(['?', '#']).nth(1).unwrap())
}

/// A control-api with closed registration and its own provider.
pub(crate) struct Sso {
    http: reqwest::Client,
    pub(crate) control: Control,
    provider: Provider,
}

struct Browser<'a> {
    sso: &'a Sso,
    /// Oldest first.
    cookies: Vec<String>,
    /// What a proxy adds to each request.
    headers: Vec<(&'static str, &'static str)>,
}

impl Browser<'_> {
    async fn request(&mut self, method: Method, path: &str) -> Response {
        let mut request =
            self.sso.http.request(method, format!("{}{path}", self.sso.control.url)).header("x-keystone", "1");
        for (name, value) in &self.headers {
            request = request.header(*name, *value);
        }
        let response = request.header(header::COOKIE, self.cookies.join("; ")).send().await.unwrap();
        for line in response.headers().get_all(header::SET_COOKIE) {
            let cookie = line.to_str().unwrap().split(';').next().unwrap();
            self.cookies.retain(|old| old.split('=').next() != cookie.split('=').next());
            self.cookies.extend((!cookie.ends_with('=')).then(|| cookie.to_owned()));
        }
        response
    }

    /// Returns the authorization request.
    async fn begin(&mut self) -> Parameters {
        location(&self.request(Method::GET, "/v1/auth/oidc?to=/watch/a").await)
    }

    /// The error is the code that the sign-in page receives.
    async fn finish(&mut self, flow: &Parameters, claims: Value, userinfo: Value) -> Result<Session, String> {
        let code = self.sso.provider.authorize(&flow["nonce"], claims, userinfo);
        let finished =
            self.request(Method::GET, &format!("/v1/auth/oidc/callback?code={code}&state={}", flow["state"])).await;
        if let Some(problem) = location(&finished).remove("problem") {
            return Err(problem);
        }
        let refreshed = self.request(Method::POST, "/v1/auth/refresh?session=cookie").await;
        assert_eq!(refreshed.status(), 200);
        Ok(Session { email: String::new(), token: refreshed.json().await.unwrap() })
    }
}

impl Sso {
    pub(crate) async fn start(test: &Test, more: &[(&str, &str)]) -> Self {
        Self::at(Provider::start(), test, more).await
    }

    async fn at(provider: Provider, test: &Test, more: &[(&str, &str)]) -> Self {
        let settings = [
            ("OIDC_ISSUER", &*provider.issuer),
            ("OIDC_CLIENT_ID", "keystone"),
            ("OIDC_CLIENT_SECRET", SECRET),
            ("REGISTRATION", "closed"),
        ];
        let http = client().redirect(redirect::Policy::none()).build().unwrap();
        Self { http, control: test.another(&[&settings, more].concat()).await, provider }
    }

    fn browser(&self) -> Browser<'_> {
        Browser { sso: self, cookies: Vec::new(), headers: Vec::new() }
    }

    async fn sign_in_with(&self, claims: Value, userinfo: Value) -> Result<Session, String> {
        let mut browser = self.browser();
        let flow = browser.begin().await;
        browser.finish(&flow, claims, userinfo).await
    }

    pub(crate) async fn sign_in(&self, changes: Value) -> Result<Session, String> {
        self.sign_in_with(ann(changes), json!({})).await
    }
}

fn with(mut claims: Value, mut changes: Value) -> Value {
    claims.as_object_mut().unwrap().append(changes.as_object_mut().unwrap());
    claims
}

fn ann(changes: Value) -> Value {
    with(json!({ "sub": "a", "email": "ann@example.org", "email_verified": true }), changes)
}

#[actix_web::test]
async fn the_tokens_of_common_providers_sign_in() {
    let test = Test::start().await;
    let providers: HashMap<String, Value> = serde_json::from_str(include_str!("../fixtures/sso.json")).unwrap();
    for (name, provider) in providers {
        let settings = [
            ("OIDC_ADMIN_GROUP", "admin_group"),
            ("OIDC_GROUPS_CLAIM", "groups_claim"),
            ("OIDC_ALLOWED_DOMAINS", "domains"),
            ("OIDC_TRUST_EMAIL", "trust_email"),
        ];
        let settings = settings.map(|(setting, field)| (setting, provider[field].as_str().unwrap_or_default()));
        let sso = Sso::start(&test, &settings).await;
        let user = sso
            .sign_in_with(provider["id_token"].clone(), provider.get("userinfo").cloned().unwrap_or_else(|| json!({})))
            .await
            .expect(&name)
            .token
            .user;
        assert_eq!((&*user.email, &*user.display_name, user.sso), ("ann@example.org", "Ann Lee", true), "{name}");
        assert_eq!(user.role == UserRole::Admin, provider["admin_group"].is_string(), "{name}");
        test.database.run("DELETE FROM users").await;
    }
    test.stop().await;
}

#[actix_web::test]
async fn identity_is_issuer_plus_subject() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[]).await;
    let root = test.control.admin("root").await;
    let id = sso.sign_in(json!({})).await.unwrap().token.user.id;
    assert_eq!(sso.sign_in(json!({ "sub": "b" })).await.unwrap_err(), "sso-account-conflict");
    assert_eq!(sso.sign_in(json!({ "email": "renamed@example.org" })).await.unwrap().token.user.id, id);
    let other = Sso::start(&test, &[]).await;
    assert_ne!(other.sign_in(json!({ "email": "eve@example.org" })).await.unwrap().token.user.id, id);
    test.control.delete(&format!("/v1/users/{id}/sso"), Some(&root)).await.is(204);
    assert_eq!(sso.sign_in(json!({ "sub": "b", "email": "renamed@example.org" })).await.unwrap().token.user.id, id);
    test.stop().await;
}

#[actix_web::test]
async fn a_link_without_an_issuer_adopts_the_configured_one() {
    let test = Test::start().await;
    let id = test.control.user("old").await.token.user.id;
    test.database.run("UPDATE users SET company_subject = encode(sha256('a'), 'hex')").await;
    let sso = Sso::start(&test, &[]).await;
    let bound = format!("users WHERE company_issuer = '{}'", sso.provider.issuer);
    until("the issuer is stored", async || (test.database.count(&bound).await == 1).then_some(())).await;
    assert_eq!(sso.sign_in(json!({})).await.unwrap().token.user.id, id);
    test.stop().await;
}

#[actix_web::test]
async fn linking_needs_a_verified_email_and_revokes_sharing() {
    let test = Test::start().await;
    let control = &test.control;
    let squatter = test.control.user("ann").await;
    let id = control.stream(&squatter, "private").await.stream.id;
    let path = |rest: &str| format!("/v1/streams/{id}/{rest}");
    let link = control.post(&path("tokens"), Some(&squatter), json!({ "action": "play", "link": true })).await.is(201);
    let output = json!({ "name": "Copy", "url": "rtmp://example.com/live", "stream_key": "k" });
    control.post(&path("outputs"), Some(&squatter), output).await.is(201);

    let sso = Sso::start(&test, &[]).await;
    let unverified = json!({ "sub": "a", "email": "ann@example.org" });
    let another_email = json!({ "email": "eve@example.org", "email_verified": true });
    assert_eq!(sso.sign_in_with(unverified.clone(), another_email).await.unwrap_err(), "email-unverified");
    let owner = sso.sign_in_with(with(unverified, json!({ "xms_edov": true })), json!({})).await.unwrap();
    control
        .post(&path("tokens:open"), None, json!({ "code": link.body["code"] }))
        .await
        .is_problem(403, "link-invalid");
    assert_eq!(control.get(&path("outputs"), Some(&owner)).await.is(200).body["items"][0]["enabled"], false);
    test.stop().await;
}

#[actix_web::test]
async fn an_email_that_is_marked_unverified_never_signs_in() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[]).await;
    let unmarked = json!({ "sub": "a", "email": "ann@example.org" });
    for flag in [json!({ "email_verified": false }), json!({ "email_verified": "false" }), json!({ "xms_edov": false })]
    {
        let marked = with(unmarked.clone(), flag);
        assert_eq!(sso.sign_in_with(marked.clone(), json!({})).await.unwrap_err(), "email-unverified");
        assert_eq!(sso.sign_in_with(unmarked.clone(), marked).await.unwrap_err(), "email-unverified");
    }
    assert_eq!(test.database.count("users").await, 0);
    sso.sign_in(json!({})).await.unwrap();
    assert_eq!(sso.sign_in(json!({ "email_verified": false })).await.unwrap_err(), "email-unverified", "when linked");
    test.stop().await;
}

#[actix_web::test]
async fn a_verified_owner_wins_over_an_unverified_link() {
    let test = Test::start().await;
    let control = &test.control;
    let sso = Sso::start(&test, &[]).await;
    let unmarked = async |subject: &str| sso.sign_in(json!({ "sub": subject, "email_verified": null })).await;
    let stranger = unmarked("stranger").await.unwrap();
    let path = format!("/v1/streams/{}", control.stream(&stranger, "private").await.stream.id);
    control.post(&format!("{path}/tokens"), Some(&stranger), json!({ "action": "play" })).await.is(201);
    test.database.run("UPDATE tokens SET expires_at = now()").await;
    assert_eq!(unmarked("other").await.unwrap_err(), "sso-account-conflict");

    let owner = sso.sign_in(json!({})).await.unwrap();
    assert_eq!(owner.token.user.id, stranger.token.user.id);
    control.patch(&path, Some(&stranger), json!({ "title": "Mine" })).await.is(401);
    assert_eq!(test.database.count("tokens WHERE revoked_at IS NULL").await, 0, "sessions outlast their token");
    assert_eq!(unmarked("stranger").await.unwrap_err(), "sso-account-conflict");
    unmarked("a").await.unwrap();
    assert_eq!(sso.sign_in(json!({ "sub": "b" })).await.unwrap_err(), "sso-account-conflict", "it stays verified");

    test.database.run("UPDATE users SET company_verified = NULL").await;
    assert_eq!(
        sso.sign_in(json!({ "sub": "b" })).await.unwrap_err(),
        "sso-account-conflict",
        "an older release's link"
    );
    test.stop().await;
}

#[actix_web::test]
async fn domains_and_groups_are_checked_at_every_sign_in() {
    let test = Test::start().await;
    let sso =
        Sso::start(&test, &[("OIDC_ALLOWED_DOMAINS", "@Example.org, example.net"), ("OIDC_REQUIRED_GROUP", "staff")])
            .await;
    sso.sign_in(json!({ "groups": "staff" })).await.unwrap();
    for (claims, problem) in [
        (json!({}), "sso-not-allowed"),
        (json!({ "groups": ["/former/staff"] }), "sso-not-allowed"),
        (json!({ "groups": "staff", "email": "ann@notexample.org" }), "sso-not-allowed"),
        (json!({ "groups": "staff", "email_verified": false }), "email-unverified"),
        (json!({ "_claim_names": { "groups": "src1" } }), "sso-groups-overage"),
    ] {
        assert_eq!(sso.sign_in(claims).await.unwrap_err(), problem);
    }
    test.stop().await;
}

#[actix_web::test]
async fn google_creates_no_accounts_under_closed_registration_without_a_domain() {
    let test = Test::start_with(&[("REGISTRATION", "closed")]).await;
    let accounts = &test.control.parts.accounts;
    let client = Client::new([127, 0, 0, 1].into(), b"");
    let identify =
        |policy: &Policy, changes| policy.identify("https://accounts.google.com", ann(changes).as_object().unwrap());
    let anyone = identify(&Policy::default(), json!({})).unwrap();
    assert!(matches!(accounts.sign_in_as(&anyone, &client).await, Err(ApiError::RegistrationClosed)));
    let policy = Policy { allowed_domains: vec!["example.org".to_owned()], ..Policy::default() };
    assert_eq!(identify(&policy, json!({})), Err(Refusal::Domain), "a personal account with a company address");
    accounts.sign_in_as(&identify(&policy, json!({ "hd": "example.org" })).unwrap(), &client).await.unwrap();
    test.stop().await;
}

#[actix_web::test]
async fn odd_names_sign_in_and_a_recent_sign_in_deletes_the_account() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[]).await;
    let delete = async |who: &Session| {
        send(signed(sso.control.request(Method::DELETE, "/v1/auth/me"), Some(who)).json(&json!({}))).await
    };
    for (name, shown) in [(String::new(), "ann".to_owned()), ("x".repeat(81), "x".repeat(80))] {
        let old = sso.sign_in(json!({ "name": name })).await.unwrap();
        assert_eq!(old.token.user.display_name, shown);
        test.database.run("UPDATE refresh_families SET created_at = now() - interval '11 minutes'").await;
        delete(&old).await.is_problem(403, "reauthentication-needed");
        delete(&sso.sign_in(json!({})).await.unwrap()).await.is(204);
    }
    delete(&test.control.user("bob").await).await.is_problem(400, "bad-request");
    test.stop().await;
}

#[actix_web::test]
async fn a_company_signs_in_from_one_address() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[("REGISTRATION", "open")]).await;
    for n in 0..80 {
        let signed_in = sso.sign_in(json!({ "sub": format!("s{n}"), "email": format!("u{n}@example.org") })).await;
        assert_eq!(signed_in.err(), None, "colleague {n}");
    }
    sso.control.stop().await;
    test.stop().await;
}
