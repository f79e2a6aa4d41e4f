# Prometheus of `keystone up --observe`; names in braces after a dollar are filled in by the crate `local`.
global:
  # Longer than the 2 s for which a scrape of control-api waits for a Postgres that is silent: else it counts as down itself.
  scrape_interval: 3s
  evaluation_interval: 2s
  external_labels:
    keystone_url: "{$ORIGIN}"
rule_files: [rules.yml]
scrape_configs:
  - job_name: control-api
    static_configs: [{ targets: [{$CONTROLS}] }]
  - job_name: edge-gateway
    static_configs: [{ targets: [{$EDGES}] }]
  - job_name: drill
    static_configs: [{ targets: [{$DRILL}] }]
  - job_name: srs
    file_sd_configs: [{ files: [nodes.json] }]
