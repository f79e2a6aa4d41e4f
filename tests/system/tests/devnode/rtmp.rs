//! RTMP into the built-in media node: hooks in SRS's order.

use crate::play::{enough, probe};
use crate::support::hooks::HookServer;
use crate::support::{PATIENCE, encoder, eventually};
use devnode::{DevNode, DevNodeConfig};

async fn node(hooks: &HookServer) -> DevNode {
    let mut config = DevNodeConfig::local("node-a");
    config.hook_url = Some(hooks.url.clone());
    devnode::start(config).await.unwrap()
}

fn rtmp(node: &DevNode) -> String {
    format!("rtmp://{}/live", node.endpoints().rtmp)
}

#[tokio::test]
async fn an_rtmp_publisher_is_counted_and_its_hooks_come_in_order() {
    let hooks = HookServer::yes().await;
    let node = node(&hooks).await;
    let mut encoder = encoder(&rtmp(&node), "cam?token=T&x=1");
    let publish = hooks.until("on_publish", |body| body["action"] == "on_publish").await;
    assert_eq!((&publish["param"], &publish["stream"]), (&"?token=T&x=1".into(), &"cam".into()));

    let found = tokio::time::timeout(PATIENCE, probe(&format!("{}/cam", rtmp(&node)))).await.unwrap();
    enough(&found, "h264", 45);

    let stream: serde_json::Value =
        reqwest::get(format!("{}/api/v1/streams", node.api_url())).await.unwrap().json().await.unwrap();
    let stream = &stream["streams"][0];
    assert!(stream["recv_bytes"].as_u64().unwrap() > 10_000, "{stream}");

    encoder.start_kill().unwrap();
    hooks.until("on_close", |body| body["action"] == "on_close" && body["client_id"] == publish["client_id"]).await;
    let publisher = publish["client_id"].clone();
    let own: Vec<_> = hooks.bodies().into_iter().filter(|body| body["client_id"] == publisher).collect();
    let actions: Vec<_> = own.iter().map(|body| body["action"].as_str().unwrap()).collect();
    assert_eq!(actions, ["on_connect", "on_publish", "on_unpublish", "on_close"]);
}

#[tokio::test]
async fn a_refused_or_busy_rtmp_publisher_is_cut_off_with_close_alone() {
    let hooks = HookServer::start(|body| match body["action"].as_str() {
        Some("on_publish") if body["stream"] == "no" => r#"{"code":1}"#,
        _ => "0",
    });
    let hooks = hooks.await;
    let node = node(&hooks).await;
    let mut refused = encoder(&rtmp(&node), "no");
    assert!(!refused.wait().await.unwrap().success());
    hooks.until("on_close", |body| body["action"] == "on_close").await;
    assert_eq!(hooks.actions(), ["on_connect", "on_publish", "on_close"]);

    let mut first = encoder(&rtmp(&node), "yes");
    eventually("the first is on", || async {
        let url = format!("{}/api/v1/streams", node.api_url());
        let body: serde_json::Value = reqwest::get(url).await.ok()?.json().await.ok()?;
        (body["streams"][0]["publish"]["active"] == true).then_some(())
    })
    .await;
    let mut second = encoder(&rtmp(&node), "yes");
    assert!(!second.wait().await.unwrap().success());
    let busy = hooks.bodies()[5].clone();
    hooks.until("on_close", |body| body["action"] == "on_close" && body["client_id"] == busy["client_id"]).await;
    assert!(!hooks.actions().contains(&"on_unpublish".to_owned()), "{:?}", hooks.actions());

    // A kick ends the connection and frees the name.
    let id = hooks.bodies()[3]["client_id"].as_str().unwrap().to_owned();
    reqwest::Client::new().delete(format!("{}/api/v1/clients/{id}", node.api_url())).send().await.unwrap();
    hooks.until("on_unpublish", |body| body["action"] == "on_unpublish" && body["client_id"] == id.as_str()).await;
    assert!(!first.wait().await.unwrap().success());
}
