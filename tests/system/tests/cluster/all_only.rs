//! What takes too long for every change. `make release-check` runs it.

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
