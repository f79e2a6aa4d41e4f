//! What takes too long for every change. `make release-check` runs it.
use crate::{
    clients::third_party,
    support::{Up, has_srs},
};
use supervisor::config::Media;

#[tokio::test]
async fn every_client_with_real_srs() {
    let name = "every_client_with_real_srs";
    if !has_srs() {
        return kit::testing::skipped(name, "there is no SRS 5 or later on the PATH or in SRS_BIN");
    }
    // libnice, under GStreamer and Meetecho's client, never uses loopback.
    let up = Up::start_at(Media::Srs, kit::net::own_address()).await;
    third_party(&up, "all", name).await;
    up.stop().await;
}

#[tokio::test]
async fn every_client_with_the_built_in_node() {
    let up = Up::start_at(Media::Builtin, kit::net::own_address()).await;
    third_party(&up, "all", "every_client_with_the_built_in_node").await;
    up.stop().await;
}

#[tokio::test]
async fn the_doctor_is_clean_on_a_right_cluster_and_finds_ten_planted_faults() {
    Box::pin(crate::doctor::finds_ten_planted_faults()).await;
}

#[tokio::test]
async fn alerts_rise_by_real_faults_and_no_panel_is_empty() {
    Box::pin(crate::observe::alerts_rise_and_panels_have_data()).await;
}

#[tokio::test]
async fn alerts_rise_by_load_and_by_publishers_at_a_node() {
    Box::pin(crate::faults::of_load()).await;
}

#[tokio::test]
async fn alerts_fire_for_flapping_nodes_and_long_database_outages() {
    Box::pin(crate::faults::of_nodes_and_stores()).await;
}
