//! Rate limits, bodies that never end, sign-in floods.
use crate::helpers::{Control, PASSWORD, Test, send, until};
use control::limits::LOGIN_FROM_NEW_ADDRESSES;
use futures_util::{StreamExt as _, stream};
use kit::kv::Cmd;
use proto::{keys, secret::sha256_hex};
use reqwest::Method;
use serde_json::json;
use std::{
    collections::BTreeMap,
    net::IpAddr,
    time::{Duration, Instant},
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// A tenth of a flood of 10,000 suffices: the rate limit bounds the number of hashes, whatever the number of attempts.
#[actix_web::test]
async fn a_flood_of_sign_ins_is_rejected_cheaply_without_affecting_others() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let began = Instant::now();
    let tries = stream::iter(0..1_000).map(|n| {
        let email = if n % 2 == 0 { ann.email.clone() } else { format!("nobody{n}@example.org") };
        let request = control.request(Method::POST, "/v1/auth/login").header("x-forwarded-for", "203.0.113.9");
        send(request.json(&json!({ "email": email, "password": format!("guess number {n}") })))
    });
    let answers: Vec<_> = tries.buffer_unordered(32).collect().await;
    let mut counts = BTreeMap::new();
    for answer in &answers {
        *counts.entry(answer.status.as_u16()).or_insert(0) += 1;
        if answer.status == 429 {
            answer.is_problem(429, "rate-limited");
            assert!(answer.header("retry-after").unwrap().parse::<u64>().unwrap() >= 1);
        }
    }
    let allowed = 20 + began.elapsed().as_secs() / 3 + 1;
    assert!(control.parts.accounts.hasher.checked() <= allowed, "{counts:?} in {:?}", began.elapsed());
    assert!(control.metric("keystone_control_rate_limited_total{limit=\"login\"}").await >= 900.0);
    // Another user signs in from another address.
    let bob = json!({ "email": "bob@example.org", "password": PASSWORD });
    control.post("/v1/auth/register", None, bob.clone()).await.is(201);
    control.post("/v1/auth/login", None, bob).await.is(200);
    test.stop().await;
}

/// The status of a sign-in attempt from an address.
async fn login_from(control: &Control, address: &str, email: &str, password: &str) -> u16 {
    let request = control.request(Method::POST, "/v1/auth/login").header("x-forwarded-for", address);
    send(request.json(&json!({ "email": email, "password": password }))).await.status.as_u16()
}

#[actix_web::test]
async fn an_attackers_wrong_passwords_do_not_lock_the_owner_out() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let mut refused = 0;
    for n in 0..16 {
        // One household has a whole /64.
        let address = format!("2001:db8:0:1::{n}");
        refused += u32::from(login_from(control, &address, &ann.email.to_uppercase(), "guess guess").await == 429);
    }
    assert!((5..=6).contains(&refused), "{refused}");
    assert_eq!(login_from(control, "2001:db8:0:2::1", &ann.email, PASSWORD).await, 200);
    // They do not block the owner's password change either.
    let body = json!({ "current_password": PASSWORD, "password": "another long password" });
    control.post("/v1/auth/password", Some(&ann), body).await.is(204);
    test.stop().await;
}

/// An attacker has used all but three of the attempts that new addresses share.
#[actix_web::test]
async fn one_account_is_guarded_against_many_addresses() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let rule = LOGIN_FROM_NEW_ADDRESSES;
    let key = keys::limit_by_id(rule.name, &sha256_hex(ann.email.as_bytes()));
    let used_up = kit::clock::unix_ms() + rule.every_ms * (rule.burst - 3);
    control.parts.ports.kv.one(Cmd::set(&key, used_up.to_string(), None)).await.unwrap();
    let mut allowed = 0;
    for n in 0..8 {
        allowed += u32::from(login_from(control, &format!("203.0.113.{n}"), &ann.email, "guess guess").await == 401);
    }
    assert!((3..=4).contains(&allowed), "{allowed}");
    // The owner signed in from here before.
    control.login(&ann.email).await;
    test.stop().await;
}

#[actix_web::test]
async fn reads_are_limited_and_probes_are_not() {
    let test = Test::start().await;
    let control = &test.control;
    let stranger: IpAddr = "203.0.113.9".parse().unwrap();
    let ask = async |path: &str, address: &str| {
        send(control.request(Method::GET, path).header("x-forwarded-for", address)).await
    };
    for path in ["/v1/streams", "/v1/streams/x", "/v1/streams/x/playback", "/v1/auth/register", "/openapi.json"] {
        until("a read is refused", async || {
            // Exhausts the address's burst. It refills by one every 10 ms, so a slow machine needs another attempt.
            while control.parts.limits.take_read(None, stranger).is_ok() {}
            let answer = ask(path, "203.0.113.9").await;
            (answer.status == 429)
                .then(|| answer.is_problem(429, "rate-limited").header("retry-after").unwrap().to_owned())
        })
        .await;
    }
    while control.parts.limits.take_read(None, stranger).is_ok() {}
    assert_eq!(ask("/healthz", "203.0.113.9").await.status, 200);
    assert_eq!(ask("/v1/streams", "203.0.113.10").await.status, 200);
    test.stop().await;
}

#[actix_web::test]
async fn an_unknown_email_costs_as_much_as_a_wrong_password() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    // Counted instead of timed, because the machine may be busy. Each check is a full argon2id run (src/password.rs).
    for email in [ann.email.as_str(), "nobody@example.org"] {
        let before = control.parts.accounts.hasher.checked();
        let body = json!({ "email": email, "password": "guess guess" });
        control.post("/v1/auth/login", None, body).await.is_problem(401, "bad-login");
        assert_eq!(control.parts.accounts.hasher.checked() - before, 1, "{email}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn writes_are_rate_limited_per_user() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let id = control.stream(&ann, "public").await.stream.id;
    let body = json!({ "title": "x" });
    let path = format!("/v1/streams/{id}");
    let answers = futures_util::future::join_all((0..90).map(|_| control.patch(&path, Some(&ann), body.clone()))).await;
    assert!(answers.iter().any(|answer| answer.status == 429));
    assert!(answers.iter().filter(|answer| answer.status == 200).count() >= 55);
    control.stream(&bob, "public").await;
    control.get(&path, Some(&ann)).await.is(200);
    test.stop().await;
}

#[actix_web::test]
async fn an_endless_body_times_out() {
    let test = Test::start().await;
    let address = test.control.url.strip_prefix("http://").unwrap().to_owned();
    let mut socket = tokio::net::TcpStream::connect(&address).await.unwrap();
    let head = "POST /v1/auth/login HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
    socket.write_all(head.as_bytes()).await.unwrap();
    let began = Instant::now();
    let mut answer = Vec::new();
    let mut buffer = [0; 4096];
    let drip = async {
        loop {
            // One byte per second defeats an idle timeout.
            socket.write_all(b"1\r\n \r\n").await.ok();
            match tokio::time::timeout(Duration::from_secs(1), socket.read(&mut buffer)).await {
                Ok(Ok(0) | Err(_)) => break,
                Ok(Ok(got)) => {
                    answer.extend_from_slice(&buffer[..got]);
                    break;
                }
                Err(_) => {}
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(15), drip).await.unwrap();
    assert!(String::from_utf8_lossy(&answer).starts_with("HTTP/1.1 408"), "{}", String::from_utf8_lossy(&answer));
    assert!(began.elapsed() < Duration::from_secs(13));
    until("others are served", async || (test.control.get("/healthz", None).await.status == 200).then_some(())).await;
    test.stop().await;
}
