//! The web UI's name and branding.
use crate::helpers::Test;
use reqwest::Method;
use serde_json::json;

#[actix_web::test]
async fn the_page_has_the_name_color_logo_and_panel_of_the_settings() {
    let test = Test::start().await;
    assert_eq!(
        test.control.get("/v1/site", None).await.is(200).body,
        json!({ "name": "Keystone", "recordings": false, "company_login": false, "default_ladder": [], "default_latency": "low", "default_video": "original" })
    );
    test.control.get("/v1/site/logo", None).await.is_problem(404, "route-not-found");

    let logo = concat!(env!("CARGO_MANIFEST_DIR"), "/../web/public/icon.svg");
    let settings = [
        ("SITE_NAME", "Harbor TV"),
        ("SITE_COLOR", "#A8324A"),
        ("SITE_PANEL_URL", "https://chat.example.com/"),
        ("SITE_LOGO", logo),
    ];
    let control = test.another(&settings).await;
    let site = json!({
        "name": "Harbor TV", "color": "#a8324a", "panel": "https://chat.example.com/", "recordings": false, "company_login": false, "logo": "/api/v1/site/logo",
        "default_ladder": [],
        "default_latency": "low", "default_video": "original"
    });
    assert_eq!(control.get("/v1/site", None).await.is(200).body, site);
    let answer = control.request(Method::GET, "/v1/site/logo").send().await.unwrap();
    assert_eq!(answer.headers()["content-type"], "image/svg+xml");
    assert!(answer.headers()["content-security-policy"].to_str().unwrap().contains("sandbox"));
    assert_eq!(answer.bytes().await.unwrap(), std::fs::read(logo).unwrap());

    // Link previews include the name too.
    let ann = control.user("ann").await;
    let made =
        control.post("/v1/streams", Some(&ann), json!({ "title": "Tide", "visibility": "public" })).await.is(201);
    let page = format!("/v1/streams/{}/preview", made.body["stream"]["id"].as_str().unwrap());
    let preview = control.request(Method::GET, &page).send().await.unwrap().text().await.unwrap();
    assert!(preview.contains(r#"<meta property="og:site_name" content="Harbor TV">"#), "{preview}");
    test.stop().await;
}
