# Prometheus and Grafana beside option A, on loopback of the machine:
#
#   docker compose -f deploy/docker-compose.option-a.yml -f deploy/docker-compose.observe.yml up -d
#
# Prometheus: http://localhost:9090/alerts, Grafana: http://localhost:3000 (user admin, password GRAFANA_PASSWORD of deploy/.env).
services:
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:latest}
    restart: unless-stopped
    networks: [keystone]
    user: "65534:65534"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    logging: { driver: json-file, options: { max-size: 10m, max-file: "5" } }
    command: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus", "--storage.tsdb.retention.time=15d"]
    environment:
      KEYSTONE_URL: ${SITE_URL:-${EDGE_BASE_URL:-http${KEYSTONE_DOMAIN:+s}://${KEYSTONE_DOMAIN:-localhost}}}
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus/rules.yml:/etc/prometheus/rules.yml:ro
      - prometheus:/prometheus
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9090/-/ready"]
      interval: 10s
      timeout: 3s
      retries: 6
    deploy: { resources: { limits: { memory: 512m } } }

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:latest}
    restart: unless-stopped
    networks: [keystone]
    user: "472:0"
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    logging: { driver: json-file, options: { max-size: 10m, max-file: "5" } }
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?set it in deploy/.env}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    ports: ["127.0.0.1:3000:3000"]
    configs:
      - { source: grafana-datasource, target: /etc/grafana/provisioning/datasources/prometheus.yml }
      - { source: grafana-dashboards, target: /etc/grafana/provisioning/dashboards/keystone.yml }
    volumes:
      - ./grafana:/var/lib/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:3000/api/health"]
      interval: 10s
      timeout: 3s
      retries: 6
    deploy: { resources: { limits: { memory: 512m } } }

configs:
  grafana-datasource:
    content: |
      apiVersion: 1
      datasources:
        - { name: Prometheus, type: prometheus, access: proxy, isDefault: true, url: "http://prometheus:9090" }
  grafana-dashboards:
    content: |
      apiVersion: 1
      providers:
        - { name: Keystone, type: file, options: { path: /var/lib/grafana/dashboards } }

volumes:
  prometheus:
  grafana:
