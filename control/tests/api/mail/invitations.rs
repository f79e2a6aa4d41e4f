//! Lists of people, and pending invitations.

use super::*;
use crate::helpers::{send, signed};
use control::domain::people::{ListError, RowError, parse};

#[test]
fn lists_are_read_as_people_paste_and_save_them() {
    let read = |bytes: &[u8]| {
        let people = parse(bytes).unwrap().into_iter().map(|row| row.person.unwrap());
        people.map(|person| format!("{} {}", person.name, person.email.as_str())).collect::<Vec<_>>().join("|")
    };
    for (list, name) in [
        ("a@x.org\r\n\r\nb@x.org", "a"),
        ("a@x.org, b@x.org;", "a"),
        ("mailto:a@x.org b@x.org", "a"),
        ("Ann Lee <a@x.org>, b@x.org", "Ann Lee"),
        ("Lee, Ann <a@x.org>; 'b@x.org' <b@x.org>", "Lee, Ann"),
        ("\"Lee; Ann\" <a@x.org>,<b@x.org>", "Lee; Ann"),
        ("Ann\tO'Lee\ta@x.org\nb@x.org", "Ann O'Lee"),
        ("a@x.org,\"Lee, Ann\"\rb@x.org,", "Lee, Ann"),
        ("Ann Lee (a@x.org)\nb@x.org", "Ann Lee"),
        ("\u{feff}sep=;\nName;Vorname;E-Mail\nMüller;Jörg;a@x.org\n;;\n;;b@x.org", "Jörg Müller"),
        ("userPrincipalName,displayName,mail,note\nu@x.org,\"Ann \"\"A\"\"\",a@x.org,\"1\n2\"\n,,b@x.org", "Ann \"A\""),
        ("First Name [Required],Last Name [Required],Email Address [Required]\nAnn,Lee,a@x.org\n,,b@x.org", "Ann Lee"),
    ] {
        assert_eq!(read(list.as_bytes()), format!("{name} a@x.org|b b@x.org"), "{list}");
    }
    let utf16: Vec<_> = "\u{feff}name\temail\nАнна\ta@x.org".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(read(&utf16), "Анна a@x.org");
    for (list, error) in [
        ("a@x.org\nAnn Lee", RowError::Email),
        ("a@x.org\nAnn Lee,b@x.org,Sales", RowError::Ambiguous),
        ("a@x.org\nAnn,a@x.org,boss@x.org", RowError::Ambiguous),
        ("a@x.org\nA\u{202e}nn <b@x.org>", RowError::Name),
        ("email,name\na@x.org,Lee, Ann", RowError::Ambiguous),
        ("email,name\na@x.org,\"Ann\nb@x.org,Bob", RowError::Quote),
    ] {
        let row = parse(list.as_bytes()).unwrap().pop().unwrap();
        assert_eq!((row.line, row.person.unwrap_err()), (2, error), "{list}");
    }
    assert_eq!(parse(b"email\n").unwrap_err(), ListError::Empty);
    for entry in ["a@x.org\n", "a@x.org,", "a@x.org ", "<a@x.org>"] {
        assert_eq!(parse(entry.repeat(1_000).as_bytes()).unwrap().len(), 1_000);
        assert_eq!(parse(entry.repeat(1_001).as_bytes()).unwrap_err(), ListError::TooLong);
    }
}

#[actix_web::test]
async fn a_list_is_invited_once_or_not_at_all() {
    let (mut server, address) = Server::start(&["off", "", "one-message"]).await;
    let settings = [SITE, ("SMTP_URL", &format!("smtp://{address}?tls=off"))];
    let test = Test::start_with(&settings).await;
    let _second = test.another(&settings).await;
    let root = test.control.admin("root").await;
    let import = async |query: &str, list: &str| {
        let request = test.control.request(Method::POST, &format!("/v1/users:import?{query}"));
        send(signed(request, Some(&root)).body(list.to_owned())).await
    };
    let column = |report: &Value, name: &str| {
        report["rows"].as_array().unwrap().iter().map(|row| row[name].clone()).collect::<Vec<_>>()
    };
    let list = "Ann Lee <ann@example.org>\nbob@example.org\nANN@example.org\nRoot@example.org\n";
    let faulty = format!("{list}nobody");
    assert_eq!(
        column(&import("dry_run=true", &faulty).await.is(200).body, "outcome"),
        ["new", "new", "exists", "exists", "invalid"]
    );
    import("", &faulty).await.is_problem(400, "bad-request");
    assert_eq!(test.database.count("users").await, 1);

    let mut links = column(&import("watch_only=true", list).await.is(200).body, "url");
    assert_eq!(test.database.count("users WHERE watch_only AND display_name IN ('Ann Lee', 'bob')").await, 2);
    assert_eq!(column(&import("", list).await.is(200).body, "outcome"), ["exists"; 4]);
    for _ in 0..2 {
        let message = server.retried(&test, "a list").await;
        links.retain(|link| *link != format!("{}/reset#{}", SITE.1, code_in(&message)));
    }
    assert_eq!(links, [Value::Null, Value::Null]);
    test.stop().await;
}

#[actix_web::test]
async fn an_invitation_is_pending_until_accepted_and_survives_a_forgotten_password() {
    let (mut server, address) = Server::start(&["off"]).await;
    let test = Test::start_with(&[SITE, ("SMTP_URL", &format!("smtp://{address}?tls=off"))]).await;
    let control = &test.control;
    let root = control.admin("root").await;
    let created = control.post("/v1/users", Some(&root), json!({ "email": "ann@example.org" })).await.is(201).body;
    let again = format!("/v1/users/{}:invite", created["user"]["id"].as_str().unwrap());
    let invitation = async || {
        control.get("/v1/users?email=ann@example.org", Some(&root)).await.is(200).body["items"][0]["invitation"].take()
    };
    let check = async |message: &Value| {
        control.post("/v1/auth/password:check", None, json!({ "code": code_in(message) })).await
    };
    let first = server.next().await;
    test.database.run("UPDATE password_resets SET expires_at = now()").await;
    assert_eq!(invitation().await, json!({ "mail_queued": false }));
    control.post(&again, Some(&root), json!({})).await.is(200);
    let second = server.next().await;
    check(&first).await.is(403);

    forgot(control, "ann@example.org").await.is(204);
    let requested = server.next().await;
    assert_eq!(check(&requested).await.is(200).body["invited"], true);
    assert!(invitation().await["expires_at"].is_string());
    reset(control, code_in(&second)).await.is(204);
    check(&requested).await.is(403);
    assert!(invitation().await.is_null());
    control.post(&again, Some(&root), json!({})).await.is_problem(409, "not-invited");

    test.database.run("UPDATE users SET totp = 'sealed' WHERE email LIKE 'ann@%'").await;
    control.post(&again.replace("invite", "reset-password"), Some(&root), json!({})).await.is(200);
    server.next().await;
    forgot(control, "ann@example.org").await.is(204);
    reset(control, code_in(&server.next().await)).await.is(204);
    assert_eq!(
        test.database.count("users WHERE totp IS NOT NULL").await,
        1,
        "only the administrator's link removes it"
    );
    test.stop().await;
}
