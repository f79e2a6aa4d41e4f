//! Retries, and what failures say.

use super::*;
use crate::helpers::until;

#[actix_web::test]
async fn temporary_failures_are_retried_after_a_restart() {
    let (mut server, address) = Server::start(&["off", "", "full-name", "busy", "greylist", "hang-up"]).await;
    let settings =
        [SITE, ("SMTP_URL", &format!("smtp://{address}?tls=off")), ("SMTP_FROM", "Acme, Inc. <live@example.org>")];
    let test = Test::start().await;
    let first = test.another(&settings).await;
    forgot(&first, &test.control.user("ann").await.email).await.is(204);
    let waiting = "mail_queue m WHERE error LIKE '%421%' AND due_at < now() + interval '1 minute'";
    until("the first attempt fails", async || (test.database.count(waiting).await == 1).then_some(())).await;
    first.stop().await;
    let row = test
        .database
        .client()
        .await
        .query_one("SELECT m::text || encode(code, 'escape') FROM mail_queue m", &[])
        .await
        .unwrap();

    let _second = test.another(&settings).await;
    let message = server.retried(&test, "after a restart").await;
    assert_eq!(message["from"], "\"Acme, Inc.\" <live@example.org>");
    assert!(!row.get::<_, &str>(0).contains(code_in(&message)));
    until("the queue is empty", async || (test.database.count("mail_queue").await == 0).then_some(())).await;
    reset(&test.control, code_in(&message)).await.is(204);
    test.stop().await;
}

#[actix_web::test]
async fn refused_messages_and_void_links_are_not_sent_again() {
    let (mut server, address) = Server::start(&["off", "", "greylist"]).await;
    let test = Test::start_with(&[SITE, ("SMTP_URL", &format!("smtp://{address}?tls=off"))]).await;
    let control = &test.control;
    let root = control.admin("root").await;
    let invite = async |email: &str| {
        control.post("/v1/users", Some(&root), json!({ "email": email })).await.is(201).body["reset"].take()
    };
    let refused = invite("unknown@example.org").await;
    assert!(refused["mailed"] == false && refused["mail_queued"].is_null(), "{refused}");
    let listed = control.get("/v1/users?email=unknown@example.org", Some(&root)).await.body;
    assert!(listed["items"][0]["invitation"]["mail_error"].as_str().unwrap().contains("No such user"));
    let used = invite("ann@example.org").await;
    assert!(used["mailed"] == false && used["mail_queued"] == true, "{used}");
    reset(control, used["code"].as_str().unwrap()).await.is(204);
    let report = control.get("/v1/diagnostics/integrations", Some(&root)).await.is(200).body["mail"].take();
    assert!(report["error"].is_null() && report["queued"] == 0 && report["failed"] == 1, "{report}");

    test.database.run("UPDATE mail_queue SET due_at = now(), error = NULL").await;
    invite("bob@müller.example").await;
    assert_eq!(server.retried(&test, "greylisted").await["recipients"], json!(["bob@xn--mller-kva.example"]));
    test.stop().await;
}

#[actix_web::test]
async fn a_test_message_arrives_or_names_what_to_change() {
    let certificates = Certificates::new();
    let test = Test::start().await;
    let root = test.control.admin("root").await;
    for (mode, habit, url, trusted, advice) in [
        ("starttls", "self-signed", "smtp://LOGIN127.0.0.1", "self.pem", None),
        ("tls", "login-only", "smtps://LOGIN127.0.0.1", "ca.pem", None),
        ("starttls", "self-signed", "smtp://LOGIN127.0.0.1", "ca.pem", Some("does not match SMTP_CA_FILE")),
        ("tls", "", "smtps://LOGIN127.0.0.1", "self.pem", Some("does not match SMTP_CA_FILE")),
        ("tls", "", "smtps://LOGINlocalhost", "ca.pem", Some("not valid for name")),
        ("starttls", "", "smtp://a:hunter2@127.0.0.1", "ca.pem", Some("password in SMTP_URL")),
        ("starttls", "", "smtps://127.0.0.1", "ca.pem", Some("needs smtp://")),
        ("tls", "", "smtp://127.0.0.1", "ca.pem", Some("needs smtps://")),
    ] {
        let (mut server, address) = Server::start(&[mode, &certificates.path(""), habit]).await;
        let url = address.replace("127.0.0.1", &url.replace("LOGIN", LOGIN));
        let control = test.another(&[SITE, ("SMTP_URL", &url), ("SMTP_CA_FILE", &certificates.path(trusted))]).await;
        if let Some(advice) = advice {
            let error = control.get("/v1/diagnostics/integrations", Some(&root)).await.is(200).body["mail"]["error"]
                .to_string();
            assert!(error.contains(advice) && !error.contains("hunter2"), "{url}: {error}");
            continue;
        }
        let send = async |email: &str| {
            control.post("/v1/mail:test", Some(&root), json!({ "email": email })).await.is(200).body
        };
        assert!(send("unknown@example.org").await["error"].as_str().unwrap().contains("550"));
        assert_eq!(send("it@example.org").await, json!({}));
        assert_eq!(server.next().await["subject"], "Test message from Keystone");
    }
    test.stop().await;
}
