//! Which address an SSO account has, and which audiences that opens.

use super::{provider::Habit, *};
use crate::media::Scene;

async fn list(scene: &Scene, email: &str) {
    for audience in [json!({ "groups": ["nobody"] }), json!({ "users": [email] })] {
        scene.configure(json!({ "audience": audience })).await.is(200);
    }
}

#[actix_web::test]
async fn a_verified_new_address_replaces_the_old_one() {
    let scene = Scene::start("private").await;
    let sso = Sso::start(&scene.test, &[]).await;
    let email_after = async |claims| sso.sign_in(claims).await.unwrap().token.user.email;
    list(&scene, "ann@example.org").await;
    let ann = sso.sign_in(json!({})).await.unwrap();
    let token = scene.join(&ann).await.is(200).body;
    assert_eq!(email_after(json!({ "email": "ceo@example.org", "email_verified": null })).await, "ann@example.org");
    assert_eq!(email_after(json!({ "email": "ANN@example.org" })).await, "ann@example.org");
    assert!(scene.accepts(&token).await);

    assert_eq!(email_after(json!({ "email": "lund@example.org" })).await, "lund@example.org");
    assert!(!scene.accepts(&token).await);
    scene.join(&ann).await.is_problem(403, "not-in-audience");
    list(&scene, "berg@example.org").await;
    assert_eq!(email_after(json!({ "email": "berg@example.org" })).await, "berg@example.org");
    scene.join(&ann).await.is(200);

    assert_eq!(email_after(json!({ "email": scene.owner.email })).await, "berg@example.org", "the new one is taken");
    list(&scene, "berg@example.org").await;
    scene.join(&ann).await.is_problem(403, "not-in-audience");
    scene.stop().await;
}

#[actix_web::test]
async fn an_unverified_address_opens_nothing_until_the_provider_is_trusted() {
    let scene = Scene::start("private").await;
    let sso = Sso::start(&scene.test, &[]).await;
    sso.provider.adopt(&[Habit::UserinfoStatus(401)]);
    let claims = |claim: &str| json!({ "sub": claim, claim: format!("{claim}@example.org") });
    for claim in ["email", "preferred_username", "upn"] {
        let who = sso.sign_in_with(claims(claim), json!({})).await.unwrap();
        let email = &who.token.user.email;
        list(&scene, email).await;
        assert_eq!(scene.join(&who).await.is_problem(403, "not-in-audience").body["field"], "email");
        scene.control().post(&scene.path("/managers"), Some(&scene.owner), json!({ "email": email })).await.is(422);
    }

    // As version 0.4 made such an account.
    scene.test.database.run("UPDATE users SET email_distrusted = false WHERE email = 'email@example.org'").await;
    list(&scene, "email@example.org").await;
    scene.join(&sso.sign_in_with(claims("email"), json!({})).await.unwrap()).await.is(200);

    let sso = Sso::at(sso.provider, &scene.test, &[("OIDC_TRUST_EMAIL", "true")]).await;
    list(&scene, "upn@example.org").await;
    scene.join(&sso.sign_in_with(claims("upn"), json!({})).await.unwrap()).await.is(200);
    sso.provider.adopt(&[Habit::UserinfoStatus(503)]);
    let in_outage = sso.sign_in_with(json!({ "sub": "email", "upn": "e17@example.org" }), json!({})).await.unwrap();
    assert_eq!(in_outage.token.user.email, "email@example.org");
    scene.stop().await;
}

#[actix_web::test]
async fn an_audience_of_groups_names_an_overage() {
    let scene = Scene::start("private").await;
    let sso = Sso::start(&scene.test, &[]).await;
    scene.configure(json!({ "audience": { "groups": ["staff"] } })).await.is(200);
    for (claims, field) in
        [(json!({ "_claim_names": { "groups": "src1" } }), json!("groups")), (json!({}), Value::Null)]
    {
        let ann = sso.sign_in(claims).await.unwrap();
        for refusal in [scene.join(&ann).await, sso.control.get(&scene.path(""), Some(&ann)).await] {
            assert_eq!(refusal.is_problem(403, "not-in-audience").body["field"], field);
        }
    }
    scene.stop().await;
}
