# Prometheus beside docker-compose.option-a.yml (docker-compose.observe.yml). Elsewhere take the job names: rules and dashboards go by them.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  external_labels:
    # Alerts link to the manual at this address, such as https://live.example.com. Prometheus 3 takes it from its environment.
    keystone_url: ${KEYSTONE_URL}
rule_files: [rules.yml]
scrape_configs:
  - job_name: control-api
    static_configs: [{ targets: ["control-api:8081"] }]
  - job_name: edge-gateway
    static_configs: [{ targets: ["edge-gateway:8082"] }]
  - job_name: srs
    static_configs: [{ targets: ["srs:9972"], labels: { node: srs-0 } }]
