//! Share links of a private stream: a short code that is exchanged for a play token.
use crate::helpers::{Control, Test, TestResponse, until};
use kit::token::MediaKeys;
use proto::{StreamId, api::IssuedToken, keys, secret::PublishedSecrets};
use serde_json::{Value, json};

async fn open(control: &Control, stream: &StreamId, code: &str) -> TestResponse {
    control.post(&format!("/v1/streams/{stream}/tokens:open"), None, json!({ "code": code })).await
}

#[actix_web::test]
async fn a_link_opens_its_stream_until_it_is_revoked_or_expires() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let id = control.stream(&ann, "private").await.stream.id;
    let other = control.stream(&ann, "private").await.stream.id;
    let tokens = format!("/v1/streams/{id}/tokens");
    let make = async || -> IssuedToken {
        let body = json!({ "action": "play", "ttl_seconds": 86_400, "link": true, "name": " Press " });
        control.post(&tokens, Some(&ann), body).await.is(201).read()
    };
    let link = make().await;
    let expiring = make().await;
    let code = link.code.clone().unwrap();
    assert_eq!(code.len(), 16);
    let listed = control.get(&tokens, Some(&ann)).await.is(200).body;
    let listed = listed["items"].as_array().unwrap().iter().find(|token| token["id"] == json!(link.info.id));
    assert_eq!(listed.unwrap()["name"], "Press");

    let answer = open(control, &id, &code).await.is(200);
    assert_eq!(answer.header("cache-control"), Some("no-store"));
    let opened: IssuedToken = answer.read();
    assert_eq!((opened.info.id, opened.code), (link.info.id, None));
    let kv = &control.parts.ports.kv;
    let secrets: PublishedSecrets =
        until("secrets are published", async || kv.json(keys::SECRETS).await.unwrap()).await;
    let claims = MediaKeys::new(&secrets.token_keys).verify(&opened.token, kit::clock::unix()).unwrap();
    assert_eq!((claims.jti, &claims.stream, claims.exp - claims.iat), (link.info.id, &id, 4 * 3600));
    control.get(&format!("/v1/streams/{id}?token={}", opened.token), None).await.is(200);

    let refused = open(control, &id, "0123456789abcdef").await;
    assert_eq!(refused.is_problem(403, "link-invalid").body["detail"], "this link is invalid or has expired");
    open(control, &other, &code).await.is_problem(403, "link-invalid");
    open(control, &StreamId::parse("nosuchstream").unwrap(), &code).await.is_problem(403, "link-invalid");
    open(control, &id, &link.info.id.to_string()).await.is_problem(403, "link-invalid");

    control.delete(&format!("{tokens}/{}", link.info.id), Some(&ann)).await.is(204);
    open(control, &id, &code).await.is_problem(403, "link-invalid");
    control.get(&format!("/v1/streams/{id}?token={}", opened.token), None).await.is_problem(404, "stream-not-found");
    let late = expiring.code.unwrap();
    open(control, &id, &late).await.is(200);
    test.database.run("UPDATE tokens SET expires_at = now()").await;
    open(control, &id, &late).await.is_problem(403, "link-invalid");
    test.stop().await;
}

#[actix_web::test]
async fn a_code_is_shown_once_stored_hashed_and_rate_limited() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let id = control.stream(&ann, "private").await.stream.id;
    let tokens = format!("/v1/streams/{id}/tokens");
    let made = control.post(&tokens, Some(&ann), json!({ "action": "play", "link": true })).await.is(201).body;
    let code = made["code"].as_str().unwrap();
    let plain = control.post(&tokens, Some(&ann), json!({ "action": "play" })).await.is(201).body;
    assert_eq!(plain.get("code"), None);
    let all = control.get(&tokens, Some(&ann)).await.is(200).body;
    let links: Vec<&Value> = all["items"].as_array().unwrap().iter().filter(|token| token["link"] == true).collect();
    assert_eq!((links.len(), &links[0]["id"]), (1, &made["id"]), "the page lists links, not its players' tokens");
    assert!(!control.get(&tokens, Some(&ann)).await.is(200).body.to_string().contains(code));
    let client = control.parts.ports.pg.get().await.unwrap();
    let row = client.query_typed_one("SELECT code_hash FROM tokens WHERE code_hash IS NOT NULL", &[]).await.unwrap();
    assert_eq!(row.get::<_, String>(0), proto::secret::sha256_hex(code.as_bytes()));
    drop(client);
    for body in
        [json!({ "action": "publish", "link": true }), json!({ "action": "play", "link": true, "single_use": true })]
    {
        assert_eq!(control.post(&tokens, Some(&ann), body).await.is(422).body["field"], "link");
    }
    for _ in 0..60 {
        open(control, &id, "wrong").await.is_problem(403, "link-invalid");
    }
    let limited = until("the rate limit applies", async || {
        Some(open(control, &id, "wrong").await).filter(|answer| answer.status == 429)
    })
    .await;
    limited.is_problem(429, "rate-limited");
    test.stop().await;
}
