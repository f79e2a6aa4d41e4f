//! What providers and browsers do, one habit at a time.

use super::{
    provider::{
        ALGORITHMS,
        Habit::{self, *},
    },
    *,
};
use control::{domain::sso::token::Expected, oidc::Flow};

pub(super) const TOLERATED: [Habit; 8] = [
    DiscoveryMoved,
    ClockAhead(120),
    ClockAhead(-90),
    NamedKeys,
    SloppyKeys,
    UndecodedBasic,
    RegisteredForPost,
    SignedUserinfo,
];

/// The ways to say that someone is in `admins`.
pub(super) fn group_shapes() -> [Value; 5] {
    let many =
        (0..400).map(|number| format!("CN={number:040},OU=Groups,DC=example,DC=org")).chain(["admins".to_owned()]);
    [
        json!("admins"),
        json!([7, "/admins"]),
        json!({ "admins": { "31": "example.org" } }),
        json!([{ "name": "admins" }]),
        many.collect(),
    ]
}

#[actix_web::test]
async fn tolerated_habits_sign_in_with_their_role() {
    let test = Test::start().await;
    test.control.admin("root").await;
    let sso = Sso::start(&test, &[("OIDC_ADMIN_GROUP", "admins")]).await;
    let single = TOLERATED.into_iter().chain(ALGORITHMS.map(Algorithm)).map(|habit| vec![habit]);
    for habits in single.chain([
        vec![UndecodedBasic, BasicOnly],
        vec![SloppyKeys, Algorithm("RS256")],
        vec![NamedKeys],
        vec![NamedKeys],
    ]) {
        sso.provider.adopt(&habits);
        let session = sso
            .sign_in_with(json!({ "sub": 7, "groups": null }), ann(json!({ "sub": "7", "groups": ["admins"] })))
            .await;
        assert_eq!(session.map(|session| session.token.user.role), Ok(UserRole::Admin), "{habits:?}");
    }
    let role = async |groups| sso.sign_in(json!({ "sub": "7", "groups": groups })).await.unwrap().token.user.role;
    for groups in group_shapes() {
        assert_eq!(role(json!({ "admins": false })).await, UserRole::User);
        assert_eq!(role(groups).await, UserRole::Admin);
    }
    test.stop().await;
}

#[actix_web::test]
async fn each_refusal_names_its_check() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[("OIDC_ADMIN_GROUP", "admins")]).await;
    let oidc = sso.control.parts.accounts.company.as_ref().unwrap();
    let refuses = async |habit: Habit, claims: Value, userinfo: Value, reason: &str| {
        sso.provider.adopt(&[habit]);
        let flow = Flow::new(String::new(), String::new());
        let code = sso.provider.authorize(&flow.nonce, ann(claims), userinfo);
        let logged = kit::telemetry::chain(&ApiError::from(oidc.finish(&flow, &code).await.expect_err(reason)));
        assert!(logged.contains(reason) && !logged.contains(SECRET), "{reason}: {logged}");
    };
    for (habit, reason) in [
        (DiscoveryElsewhere, "another origin"),
        (Algorithm("HS256"), "algorithm HS256"),
        (Algorithm("none"), "algorithm none"),
        (ClockAhead(600), "(`nbf`); compare the provider's clock"),
        (ClockAhead(-700), "(`exp`); compare the provider's clock"),
        (UnpublishedKey, "ID token is not valid: its signature"),
        (ForgedUserinfo, "userinfo is not valid: its signature"),
        (ExpiredSecret, "OIDC_CLIENT_SECRET"),
        (UserinfoStatus(401), "userinfo endpoint responded with status 401"),
    ] {
        refuses(habit, json!({}), json!({}), reason).await;
    }
    for claim in ["iss", "aud", "exp", "nonce", "email"] {
        for value in [json!("other"), Value::Null] {
            refuses(NamedKeys, json!({ claim: value }), json!({}), claim).await;
        }
    }
    refuses(NamedKeys, json!({ "aud": ["keystone", "other"], "azp": "other" }), json!({}), "`azp`").await;
    refuses(NamedKeys, json!({ "email_verified": false }), json!({}), "OIDC_TRUST_EMAIL").await;
    for claim in ["iss", "aud", "sub"] {
        refuses(SignedUserinfo, json!({}), json!({ claim: "other" }), &format!("`{claim}`")).await;
    }
    test.stop().await;
}

#[test]
fn only_google_may_omit_its_scheme() {
    for (host, is_valid) in [("accounts.google.com", true), ("login.example.org", false)] {
        let claims = json!({ "iss": host, "aud": "us", "exp": "100", "nonce": "n" });
        let expected = Expected { issuer: &format!("https://{host}"), client_id: "us" };
        assert_eq!(expected.check_id_token(claims.as_object().unwrap(), "n", 99).is_ok(), is_valid);
    }
}

#[actix_web::test]
async fn tabs_are_independent_and_their_cookies_are_bounded() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[]).await;
    let mut browser = sso.browser();
    browser.cookies.push("malformed".to_owned());
    for _ in 0..30 {
        browser.begin().await;
    }
    let flows = [browser.begin().await, browser.begin().await];
    let denied = format!("/v1/auth/oidc/callback?error=access_denied&state={}", browser.begin().await["state"]);
    assert!(browser.cookies.join("; ").len() < 6_000);
    assert_eq!(
        browser.request(Method::GET, &denied).await.headers()["location"],
        "/signin?problem=sso-not-allowed#/watch/a"
    );
    for flow in &flows {
        assert_eq!(sso.browser().finish(flow, ann(json!({})), json!({})).await.unwrap_err(), "company-login-failed");
        browser.finish(flow, ann(json!({})), json!({})).await.unwrap();
        assert_eq!(browser.finish(flow, ann(json!({})), json!({})).await.unwrap_err(), "company-login-failed");
    }

    assert!(!browser.begin().await.contains_key("prompt"));
    assert_eq!(browser.request(Method::POST, "/v1/auth/logout?session=cookie").await.status(), 204);
    browser.begin().await;
    let flow = browser.begin().await;
    assert_eq!(flow["prompt"], "login", "until a sign-in succeeds");
    browser.finish(&flow, ann(json!({})), json!({})).await.unwrap();
    assert!(!browser.begin().await.contains_key("prompt"));
    test.stop().await;
}

#[actix_web::test]
async fn an_administrator_sees_their_claims_and_the_providers_faults() {
    let test = Test::start().await;
    let sso = Sso::start(&test, &[("OIDC_ADMIN_GROUP", "admins")]).await;
    let root = sso.sign_in(json!({ "groups": ["/admins"], "odd": "\0" })).await.unwrap();
    for name in ["b", "c", "d", "e"] {
        sso.sign_in_with(json!({ "sub": name, "upn": format!("{name}@example.org") }), json!({})).await.unwrap();
    }
    assert_eq!(test.database.count("users WHERE sso_claims IS NOT NULL").await, 1);
    let own = sso.control.get("/v1/auth/me/claims", Some(&root)).await.is(200).body;
    assert!(own["role"] == "admin" && own["groups"] == json!(["admins"]), "{own}");
    assert!(own["claims"]["groups"] == json!(["/admins"]) && own["claims"]["nonce"].is_null(), "{own}");
    let check = async || sso.control.get("/v1/diagnostics/integrations", Some(&root)).await.is(200).body;
    let report = check().await;
    assert!(report["sso"]["error"].is_null() && report["sso"]["unverified_accounts"] == 4, "{report}");
    assert_eq!(report["shared_address"], "127.0.0.1");
    for (habit, reason) in [(ExpiredSecret, "OIDC_CLIENT_SECRET"), (Algorithm("HS256"), "HS256")] {
        sso.provider.adopt(&[habit]);
        assert!(check().await["sso"]["error"].as_str().unwrap().contains(reason));
    }
    test.stop().await;
}
