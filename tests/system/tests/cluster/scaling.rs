//! A real Prometheus evaluates the chart's scaling query.

mod all_only {
    use crate::{limits::get, observe::Watched, support::repository};
    use proto::stream::Visibility;
    use serde_json::json;
    use std::time::Duration;
    use time::{OffsetDateTime, format_description::well_known::Rfc3339};

    /// 1,000 pages at two control-apis, each of which polls every 5 s.
    const POLL_INTERVAL: Duration = Duration::from_millis(10);

    /// The local Prometheus has no label for a namespace, which an empty value matches.
    fn shipped_query() -> String {
        let template =
            std::fs::read_to_string(repository().join("deploy/helm/keystone/templates/edge-gateway.yaml")).unwrap();
        let query = template.split('`').find(|text| text.starts_with("max(keystone_edges_wanted")).unwrap();
        query.replacen("%s", "", 1).replacen("%s", "default", 1)
    }

    #[tokio::test]
    async fn edges_are_wanted_before_the_first_frame() {
        let watched = Watched::start(|options| options).await;
        let wants = async |edges: u32| watched.scraped(&format!("{} == {edges}", shipped_query())).await;
        wants(1).await;
        let id = watched.up.stream(Visibility::Public).await.id;
        let page = format!("http://127.0.0.1:{}/v1/streams/{id}", watched.up.cluster.plan().ports.control(0));
        let pages = async {
            let mut polls = tokio::time::interval(POLL_INTERVAL);
            loop {
                polls.tick().await;
                let page = page.clone();
                tokio::spawn(async move { get(&page).await });
            }
        };
        tokio::select! {
            () = wants(2) => {}
            () = pages => {}
        }
        let starts_at = (OffsetDateTime::now_utc() + Duration::from_secs(240)).format(&Rfc3339).unwrap();
        watched.up.configure(&id, json!({ "starts_at": starts_at, "expected_viewers": 9_100 })).await;
        wants(11).await;
        watched.rises(&["KeystoneEdgesMissing"]).await;
        watched.up.configure(&id, json!({ "expected_viewers": 1_000_000 })).await;
        wants(20).await;
        watched.up.stop().await;
    }
}
