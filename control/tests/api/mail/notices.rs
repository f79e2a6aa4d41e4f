//! Mail to an audience, and about problems.

use super::{SITE, Server};
use crate::media::Scene;
use serde_json::json;

#[actix_web::test]
async fn managers_invite_the_audience_and_announce_the_replay() {
    let scene = Scene::start("private").await;
    let (mut server, address) = Server::start(&["off"]).await;
    let url = format!("smtp://{address}?tls=off");
    let path = scene.path("/announcements");
    let owner = Some(&scene.owner);
    scene.control().get(&path, owner).await.is_problem(409, "mail-off");
    let open = scene.test.another(&[SITE, ("SMTP_URL", &url)]).await;
    open.post(&path, owner, json!({ "kind": "invitation" })).await.is_problem(403, "mail-restricted");
    open.stop().await;
    let control = scene.test.another(&[SITE, ("SMTP_URL", &url), ("REGISTRATION", "closed")]).await;
    let announce = async |kind: &str| control.post(&path, owner, json!({ "kind": kind })).await;
    announce("invitation").await.is_problem(422, "invalid-value");

    let ann = scene.control().user("ann").await;
    let eve = scene.control().user("eve").await;
    scene.control().admin("root").await;
    let audience = json!({ "users": [ann.email, eve.email, "new@example.org"] });
    scene.configure(json!({ "title": "<b>Q3</b> für alle", "audience": audience })).await.is(200);
    let block = "INSERT INTO blocked_viewers (stream_id, user_id) SELECT s.id, u.id FROM streams s, users u";
    scene.test.database.run(&format!("{block} WHERE email = '{}'", eve.email)).await;
    scene.test.database.run("UPDATE streams SET starts_at = '2030-01-07 09:30Z'").await;
    announce("replay").await.is_problem(422, "invalid-value");
    assert_eq!(announce("invitation").await.is(200).body["latest"][0]["recipients"], 2);
    let messages = [server.next().await, server.next().await];
    for to in [ann.email.as_str(), "new@example.org"] {
        let message = messages.iter().find(|message| message["recipients"] == json!([to])).unwrap();
        assert_eq!(message["subject"], "Invitation: <b>Q3</b> für alle");
        assert!(message["text"].to_string().contains(&format!("{}/watch/{}", SITE.1, scene.stream)), "{message}");
        assert!(message["files"][0].to_string().contains("DTSTART:20300107T093000Z"), "{message}");
    }
    scene.publish_replay(scene.finished(0).await).await;
    for status in [200, 200, 200, 429] {
        announce("replay").await.is(status);
    }
    assert_eq!(server.next().await["subject"], "Replay: <b>Q3</b> für alle");
    control.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_problem_is_reported_once_and_again_when_it_ends() {
    let (mut server, address) = Server::start(&["off"]).await;
    let url = format!("smtp://{address}?tls=off");
    let settings = [SITE, ("SMTP_URL", &url), ("PROBLEM_MAIL_TO", "ops@example.org")];
    let test = crate::helpers::Test::start_with(&settings).await;
    let second = test.another(&settings).await;
    let root = test.control.admin("root").await;
    let path = format!("/v1/streams/{}", test.control.stream(&root, "private").await.stream.id);
    test.control.put(&format!("{path}/source"), Some(&root), json!({ "url": "rtsp://192.0.2.1/1" })).await.is(200);
    let subscribe = "INSERT INTO webhooks (url, events, secret, paused_until) VALUES ('', '{problem.started,problem.ended}', '', 'infinity')";
    test.database.run(subscribe).await;
    for (change, deliveries) in [
        ("streams SET record = true, rehearsal = true", 0),
        ("problems SET started_at = now() - interval '31 seconds' WHERE key LIKE 'not_recording/%'", 1),
        ("streams SET rehearsal = false", 1),
        ("streams SET rehearsal = true", 1),
        ("streams SET rehearsal = false", 1),
        ("problems SET seen_at = now() - interval '61 seconds' WHERE key LIKE 'not_recording/%'", 2),
    ] {
        test.database.run(&format!("UPDATE {change}")).await;
        tokio::try_join!(test.control.parts.jobs.report_problems(), second.parts.jobs.report_problems()).unwrap();
        assert_eq!(test.database.count("deliveries").await, deliveries, "{change}");
        assert_eq!(test.database.count("notices").await, deliveries, "{change}");
    }
    let messages = [server.next().await, server.next().await];
    for subject in ["Keystone: 1 problem started", "Keystone: 1 problem ended"] {
        let message = messages.iter().find(|message| message["subject"] == subject).unwrap();
        assert!(message["text"].to_string().contains("is not recording, because it is in rehearsal"), "{message}");
    }
    second.stop().await;
    test.stop().await;
}

#[actix_web::test]
async fn an_owner_is_told_once_that_the_monthly_traffic_is_low() {
    let scene = Scene::start("public").await;
    let (mut server, address) = Server::start(&["off"]).await;
    let control = scene.test.another(&[SITE, ("SMTP_URL", &format!("smtp://{address}?tls=off"))]).await;
    let root = control.admin("root").await;
    crate::usage::report(&scene, 1, 0, 900).await;
    for limit in [1_000, 1_100] {
        control
            .put(
                &format!("/v1/users/{}/quota", scene.owner.token.user.id),
                Some(&root),
                json!({ "monthly_sent_bytes": limit }),
            )
            .await
            .is(200);
    }
    assert_eq!(scene.test.database.count("notices").await, 1);
    let message = server.next().await;
    assert_eq!(message["subject"], "Keystone: you have used 80% of this month's traffic");
    assert_eq!(message["recipients"], json!([scene.owner.email]));
    control.stop().await;
    scene.stop().await;
}
