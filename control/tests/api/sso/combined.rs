//! Companies whose provider, proxy and mail server have random habits. A failure names its seed.

use super::{
    habits::{TOLERATED, group_shapes},
    provider::{ALGORITHMS, Habit},
    *,
};
use crate::{
    mail::{Certificates, LOGIN, Server},
    media::Scene,
};
use proptest::{
    prelude::*,
    sample::{select, subsequence},
    strategy::ValueTree as _,
    test_runner::{RngAlgorithm, TestRng, TestRunner},
};

const SITE: &str = "https://live.example.org:8443";
const CLIENT: &str = "198.51.100.7";
const PEOPLE: usize = 8;
const HOSTS: [&str; 3] = ["live.example.org", "live.example.org:8443", "upstream:8081"];
/// Plain, with a port, through two proxies, and after an entry that the client made up.
const FORWARDED_FOR: [&str; 4] = [CLIENT, "198.51.100.7:50123", "198.51.100.7, 127.0.0.2", "192.0.2.1,198.51.100.7"];
const PROXY_HEADERS: [(&str, &str); 3] =
    [("x-forwarded-proto", "http"), ("x-forwarded-host", "live.example.org"), ("authorization", "Basic dXNlcjpwYXNz")];

struct Dice(TestRunner);

impl Dice {
    fn new(seed: u8) -> Self {
        Self(TestRunner::new_with_rng(ProptestConfig::default(), TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32])))
    }

    fn one<T: Clone + std::fmt::Debug + 'static>(&mut self, of: &[T]) -> T {
        select(of.to_vec()).new_tree(&mut self.0).unwrap().current()
    }

    fn some<T: Clone + std::fmt::Debug + 'static>(&mut self, of: &[T]) -> Vec<T> {
        subsequence(of.to_vec(), 0..=of.len()).new_tree(&mut self.0).unwrap().current()
    }
}

/// Someone signs in through the proxy, and opens an event for their address and one for their group.
async fn arrive(scene: &Scene, sso: &Sso, dice: &mut Dice, email: &str, is_trusted: bool) {
    let mut habits = dice.some(&TOLERATED);
    habits.push(Habit::Algorithm(dice.one(&ALGORITHMS)));
    let claim = dice.one(&["email", "email", "upn", "preferred_username"]);
    let verified = dice.one(&[json!(true), json!("true"), json!(false), Value::Null]);
    let spelling = dice.one(&[email.to_owned(), email.to_uppercase()]);
    let mut claims =
        json!({ "sub": email, claim: spelling, "email_verified": verified, "groups": dice.one(&group_shapes()) });
    let mut userinfo = json!({ "sub": email });
    match dice.one(&["token", "userinfo", "no userinfo"]) {
        "userinfo" => std::mem::swap(&mut claims, &mut userinfo),
        "no userinfo" => habits.push(Habit::UserinfoStatus(dice.one(&[401, 500]))),
        _ => {}
    }
    sso.provider.adopt(&habits);
    let mut browser = sso.browser();
    browser.headers = dice.some(&PROXY_HEADERS);
    browser.headers.extend([("host", dice.one(&HOSTS)), ("x-forwarded-for", dice.one(&FORWARDED_FOR))]);
    let case = format!("{email} in {claim}, verified: {verified}, {habits:?}, {:?}", browser.headers);

    let flow = dice.one(&[browser.begin().await, browser.begin().await]);
    assert_eq!(flow["redirect_uri"], format!("{SITE}/api/v1/auth/oidc/callback"), "{case}");
    let session = browser.finish(&flow, claims, userinfo).await;
    if verified == false && !is_trusted {
        assert_eq!(session.unwrap_err(), "email-unverified", "{case}");
        return;
    }
    let session = session.expect(&case);
    assert_eq!(sso.control.get("/v1/auth/sign-ins", Some(&session)).await.body["items"][0]["ip"], CLIENT, "{case}");
    let is_verified = is_trusted || claim == "email" && !verified.is_null();
    for (audience, is_member) in [(json!({ "users": [email] }), is_verified), (json!({ "groups": ["admins"] }), true)] {
        scene.configure(json!({ "audience": audience })).await.is(200);
        assert_eq!(scene.join(&session).await.status, if is_member { 200 } else { 403 }, "{case}");
    }
}

async fn company(seed: u8) {
    let mut dice = Dice::new(seed);
    let certificates = Certificates::new();
    let mode = dice.one(&["starttls", "tls"]);
    let habits = dice.some(&["full-name", "greylist", "busy", "hang-up", "login-only", "self-signed", "one-message"]);
    let (mut server, address) = Server::start(&[&[mode, &certificates.path("")], &habits[..]].concat()).await;
    let is_trusted = seed % 2 == 1;
    let settings = [
        ("SITE_URL", SITE),
        ("OIDC_TRUST_EMAIL", &is_trusted.to_string()),
        ("SMTP_URL", &format!("{}://{LOGIN}{address}", if mode == "tls" { "smtps" } else { "smtp" })),
        ("SMTP_CA_FILE", &certificates.path(if habits.contains(&"self-signed") { "self.pem" } else { "ca.pem" })),
    ];
    let scene = Scene::start("private").await;
    let sso = Sso::start(&scene.test, &settings).await;
    for number in 0..PEOPLE {
        Box::pin(arrive(&scene, &sso, &mut dice, &format!("seed{seed}.{number}@example.org"), is_trusted)).await;
    }
    let root = scene.control().admin("root").await;
    sso.control.post("/v1/users", Some(&root), json!({ "email": "guest@example.org" })).await.is(201);
    let message = server.retried(&scene.test, &format!("seed {seed}, {mode}, {habits:?}")).await;
    assert!(message["text"].as_str().unwrap().contains(&format!("{SITE}/reset#")), "seed {seed}: {message}");
    drop(sso);
    scene.stop().await;
}

#[actix_web::test]
async fn random_habits_work_together() {
    for seed in 0..2 {
        Box::pin(company(seed)).await;
    }
}

#[actix_web::test]
async fn urls_follow_the_site_url_and_an_untrusted_proxy_is_reported() {
    let test = Test::start_with(&[("SITE_URL", SITE), ("TRUSTED_PROXIES", "10.0.0.1")]).await;
    let id = test.control.stream(&test.control.user("ann").await, "public").await.stream.id;
    for host in HOSTS {
        let get = async |path: &str| {
            send(test.control.request(Method::GET, path).header("host", host).header("x-forwarded-for", CLIENT))
                .await
                .is(200)
                .body
        };
        let playback = get(&format!("/v1/streams/{id}/playback")).await;
        assert!(
            playback.as_object().unwrap().values().all(|url| url.as_str().unwrap().starts_with(SITE)),
            "{playback}"
        );
        assert!(get(&format!("/v1/oembed?url={SITE}/watch/{id}")).await["html"].as_str().unwrap().contains(SITE));
        assert_eq!(
            get("/v1/site/connection").await,
            json!({ "address": "127.0.0.1", "untrusted_proxy": true, "site_url": SITE })
        );
    }
    test.stop().await;
}

mod all_only {
    #[actix_web::test]
    async fn many_random_habits_work_together() {
        for seed in 2..14 {
            Box::pin(super::company(seed)).await;
        }
    }
}
