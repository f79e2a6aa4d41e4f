//! Health, metrics, request ids, CORS and the OpenAPI document.
use crate::helpers::{Test, send, until};
use reqwest::Method;

#[actix_web::test]
async fn health_metrics_and_docs() {
    let test = Test::start().await;
    let control = &test.control;
    control.get("/healthz", None).await.is(200);
    let ready = until("it is ready", async || {
        let answer = control.get("/readyz", None).await;
        // Without Redis it is ready too.
        (answer.status == 200 && answer.body["redis"] == "ok").then_some(answer.body)
    })
    .await;
    assert_eq!((&ready["sessions"], &ready["postgres"], &ready["secrets"]), (&"ok".into(), &"ok".into(), &"ok".into()));
    control.get("/v1/streams/nosuchstream", None).await.is_problem(404, "stream-not-found");
    control.get("/nowhere", None).await.is_problem(404, "route-not-found");
    let line = "keystone_control_http_requests_total{method=\"GET\",route=\"/v1/streams/{stream}\",status=\"404\"}";
    assert!(control.metric(line).await >= 1.0);
    let unmatched = "keystone_control_http_requests_total{method=\"GET\",route=\"unmatched\",status=\"404\"}";
    assert!(control.metric(unmatched).await >= 1.0);

    let described = control.get("/openapi.json", None).await.is(200).body;
    assert!(described["openapi"].as_str().unwrap().starts_with("3.1"), "{}", described["openapi"]);
    assert_eq!(described["servers"][0]["url"], "/api");
    let to = control.get("/docs", None).await;
    assert_eq!(to.status, 200, "reqwest followed the redirect");
    let page = control.request(Method::GET, "/docs/").send().await.unwrap().text().await.unwrap();
    assert!(page.contains("swagger") && !page.contains("https://"), "{page}");
    let start =
        control.request(Method::GET, "/docs/swagger-initializer.js").send().await.unwrap().text().await.unwrap();
    assert!(start.contains("../openapi.json"), "{start}");
    control.get("/docs/nothing.js", None).await.is_problem(404, "route-not-found");
    test.stop().await;
}

#[actix_web::test]
async fn counters_of_alerts_start_at_zero() {
    let test = Test::start().await;
    let scrape = test.control.request(Method::GET, "/metrics").send().await.unwrap().text().await.unwrap();
    let rules = include_str!("../../../deploy/prometheus/rules.yml");
    assert_eq!(kit::testing::unmatched_selectors(rules, "keystone_control_", &scrape), [""; 0]);
    // These alerts select by regular expressions.
    for series in [
        r#"keystone_control_hooks_total{action="on_publish",verdict="token"} 0"#,
        r#"keystone_control_http_requests_total{method="POST",route="/v1/streams",status="503"} 0"#,
    ] {
        assert!(scrape.lines().any(|line| line == series), "{series}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn request_ids_are_returned() {
    let test = Test::start().await;
    let own = send(test.control.request(Method::GET, "/healthz").header("x-request-id", "mine-1")).await;
    assert_eq!(own.header("x-request-id"), Some("mine-1"));
    let replaced = send(test.control.request(Method::GET, "/nowhere").header("x-request-id", "not mine")).await;
    assert_eq!(replaced.header("x-request-id").map(str::len), Some(32));
    test.stop().await;
}

#[actix_web::test]
async fn cors_allows_the_configured_origins() {
    let test = Test::start_with(&[("CONTROL_API_CORS_ORIGINS", "https://app.example")]).await;
    let preflight = |origin: &'static str| {
        let request = test.control.request(Method::OPTIONS, "/v1/streams").header("origin", origin);
        let request = request.header("access-control-request-method", "POST");
        request.header("access-control-request-headers", "authorization,content-type,idempotency-key,x-keystone")
    };
    let good = send(preflight("https://app.example")).await.is(200);
    assert_eq!(good.header("access-control-allow-origin"), Some("https://app.example"));
    assert_eq!(good.header("access-control-allow-credentials"), Some("true"));
    let bad = send(preflight("https://evil.example")).await;
    assert_eq!(bad.header("access-control-allow-origin"), None);
    let refused = send(test.control.request(Method::GET, "/nowhere").header("origin", "https://app.example")).await;
    refused.is_problem(404, "route-not-found");
    assert_eq!(refused.header("access-control-allow-origin"), Some("https://app.example"));
    test.stop().await;
}

#[actix_web::test]
async fn any_page_reads_what_the_player_needs_without_credentials() {
    let test = Test::start_with(&[("CONTROL_API_CORS_ORIGINS", "https://app.example")]).await;
    let from = |origin: &str, method, path: &str| test.control.request(method, path).header("origin", origin);
    for path in ["/v1/streams/cam1", "/v1/streams/cam1/recordings"] {
        let stranger = send(from("https://blog.example", Method::GET, path)).await;
        assert_eq!(stranger.header("access-control-allow-origin"), Some("*"), "{path}");
        assert_eq!(stranger.header("access-control-allow-credentials"), None, "{path}");
        let listed = send(from("https://app.example", Method::GET, path)).await;
        assert_eq!(listed.header("access-control-allow-origin"), Some("https://app.example"), "{path}");
        let preflight = from("https://blog.example", Method::OPTIONS, path)
            .header("access-control-request-method", "GET")
            .header("access-control-request-headers", "authorization");
        assert_eq!(send(preflight).await.header("access-control-allow-origin"), None, "{path}");
    }
    for (method, path) in
        [(Method::DELETE, "/v1/streams/cam1"), (Method::GET, "/v1/streams/cam1/keys"), (Method::GET, "/v1/streams")]
    {
        let answer = send(from("https://blog.example", method, path)).await;
        assert_eq!(answer.header("access-control-allow-origin"), None, "{path}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn without_cors_settings_a_page_of_our_own_origin_works() {
    let test = Test::start().await;
    let answer = send(test.control.request(Method::GET, "/v1/streams").header("origin", "https://own.example")).await;
    assert_eq!(answer.is(200).header("access-control-allow-origin"), None);
    test.stop().await;
}

#[actix_web::test]
async fn an_open_event_stream_does_not_delay_shutdown() {
    let test = Test::start().await;
    let ann = test.control.user("ann").await;
    let request = crate::helpers::signed(test.control.request(Method::GET, "/v1/events"), Some(&ann));
    let mut events = request.send().await.unwrap();
    assert!(events.chunk().await.unwrap().is_some());
    let began = std::time::Instant::now();
    test.stop().await;
    assert!(began.elapsed() < std::time::Duration::from_secs(5), "{:?}", began.elapsed());
}

#[actix_web::test]
async fn a_control_api_whose_task_panics_stops_and_names_it() {
    use cluster::claims::ports::Process as _;
    let test = Test::start().await;
    let settings = crate::helpers::settings(&test.database.url, &test.redis.url(), &[]);
    let app = control::app::App::build(settings).await.unwrap();
    let port = app.port();
    app.parts().ports.spawn(async { panic!("on purpose") });
    let ended = tokio::time::timeout(std::time::Duration::from_secs(60), app.run(std::future::pending())).await;
    assert_eq!(ended.unwrap().unwrap_err().to_string(), "task `work on a node` panicked");
    assert_eq!(test.panics.take(), 1);
    assert!(std::net::TcpStream::connect(("127.0.0.1", port)).is_err());
    test.stop().await;
}
