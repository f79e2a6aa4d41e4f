# Generated from scripts/templates/compose.yml.j2 by scripts/generate-deploy.py. An installation may edit its copy.
#
# Keystone on one machine, every part a container (docs/container.md).
#
#   cp deploy/.env.example deploy/.env        and fill in what is marked there
#   docker compose -f deploy/docker-compose.option-a.yml --profile migrate run --rm migrate
#   docker compose -f deploy/docker-compose.option-a.yml up -d
#
# A release's copy of this file pulls its images, and a checkout's builds them. KEYSTONE_IMAGE and KEYSTONE_WEB_IMAGE name others.
#
# Only Caddy and the edge publish ports. Addresses are fixed where they are needed as numbers: for SRS's hooks and for trusted proxies.
# Needs Docker 27 and Docker Compose 2.24 or later.
name: keystone

x-common: &common
  restart: unless-stopped
  networks: [keystone]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: { max-size: 10m, max-file: "5" }

# Of the services that start together, only one may build the image: parallel builds of one tag can fail.
x-app: &app
  <<: *common
  image: ${KEYSTONE_IMAGE:-keystone-app:latest}
  # Certificates and key files that settings name.
  volumes: [&files "./files:/files:ro"]
  user: "10001:10001"
  tmpfs: ["/tmp:size=64m"]

x-stores: &stores
  REDIS_ADDR: ${REDIS_ADDR:-redis:6379}
  REDIS_PASSWORD: ${REDIS_PASSWORD:?set it in deploy/.env}
  REDIS_URL: ${REDIS_URL:-}
  REDIS_CA_FILE: ${REDIS_CA_FILE:-}
  REDIS_SENTINEL_USERNAME: ${REDIS_SENTINEL_USERNAME:-}
  REDIS_SENTINEL_PASSWORD: ${REDIS_SENTINEL_PASSWORD:-}
  RECORDINGS_URL: ${RECORDINGS_URL:-file:///recordings/saved}
  EDGE_SECRET: ${EDGE_SECRET:-}
  EDGE_SECRET_PREVIOUS: ${EDGE_SECRET_PREVIOUS:-}
  EDGE_BASE_URL: ${EDGE_BASE_URL:-${KEYSTONE_DOMAIN:+https://${KEYSTONE_DOMAIN}}}
  LOG_FORMAT: ${LOG_FORMAT:-json}
  RUST_LOG: ${RUST_LOG:-}
  OTEL_EXPORTER_OTLP_ENDPOINT: ${OTEL_EXPORTER_OTLP_ENDPOINT:-}
  OTEL_EXPORTER_OTLP_HEADERS: ${OTEL_EXPORTER_OTLP_HEADERS:-}
  OTEL_TRACES_SAMPLER_ARG: ${OTEL_TRACES_SAMPLER_ARG:-}

x-control: &control
  <<: *stores
  DATABASE_URL: ${DATABASE_URL:-postgres://keystone:${POSTGRES_PASSWORD:?set it in deploy/.env}@postgres:5432/keystone?sslmode=disable}
  DATABASE_URL_DIRECT: ${DATABASE_URL_DIRECT:-}
  DATABASE_POOL_SIZE: ${DATABASE_POOL_SIZE:-}
  JWT_SECRET: ${JWT_SECRET:?set it in deploy/.env}
  JWT_SECRET_PREVIOUS: ${JWT_SECRET_PREVIOUS:-}
  CONTROL_WORKERS: ${CONTROL_WORKERS:-}
  NODES_BOOTSTRAP: srs-0:${SRS_NODE_SECRET:?set it in deploy/.env}
  ALLOW_UNKNOWN_SRS: ${ALLOW_UNKNOWN_SRS:-}
  WEBHOOK_NETWORKS: ${WEBHOOK_NETWORKS:-}
  WEBHOOK_NETWORKS_FOR_USERS: ${WEBHOOK_NETWORKS_FOR_USERS:-}
  SOURCES_FOR_USERS: ${SOURCES_FOR_USERS:-}
  RECONNECT_WINDOW_SECONDS: ${RECONNECT_WINDOW_SECONDS:-}
  RECORDING_DAYS: ${RECORDING_DAYS:-}
  RECORDING_GRACE_HOURS: ${RECORDING_GRACE_HOURS:-}
  RECORDING_ROLLOVER_SECONDS: ${RECORDING_ROLLOVER_SECONDS:-}
  RECORDING_SOURCE_ROLLOVER_SECONDS: ${RECORDING_SOURCE_ROLLOVER_SECONDS:-}
  VIEW_DAYS: ${VIEW_DAYS:-}
  AUDIT_DAYS: ${AUDIT_DAYS:-}
  BROADCAST_DAYS: ${BROADCAST_DAYS:-}
  DELETED_STREAM_DAYS: ${DELETED_STREAM_DAYS:-}
  SAMPLE_DAYS: ${SAMPLE_DAYS:-}
  EVENT_DAYS: ${EVENT_DAYS:-}
  TOKEN_DAYS: ${TOKEN_DAYS:-}
  QUOTA_STORAGE_GB: ${QUOTA_STORAGE_GB:-}
  QUOTA_LIVE_STREAMS: ${QUOTA_LIVE_STREAMS:-}
  QUOTA_INGEST_KBPS: ${QUOTA_INGEST_KBPS:-}
  QUOTA_RESTREAMS: ${QUOTA_RESTREAMS:-}
  QUOTA_TRANSCODED_STREAMS: ${QUOTA_TRANSCODED_STREAMS:-}
  QUOTA_MAX_VIEWERS: ${QUOTA_MAX_VIEWERS:-}
  QUOTA_MONTHLY_SENT_GB: ${QUOTA_MONTHLY_SENT_GB:-}
  SCALE_EDGES_MAX: ${SCALE_EDGES_MAX:-}
  SCALE_LEAD_SECONDS: ${SCALE_LEAD_SECONDS:-}
  SCALE_VIEWERS_PER_EDGE: ${SCALE_VIEWERS_PER_EDGE:-}
  SCALE_WAITING_MAX: ${SCALE_WAITING_MAX:-}
  DEFAULT_LADDER: ${DEFAULT_LADDER:-}
  DEFAULT_LATENCY: ${DEFAULT_LATENCY:-}
  DEFAULT_VIDEO: ${DEFAULT_VIDEO:-}
  OPEN_STREAMS_OWNER: ${OPEN_STREAMS_OWNER:-}
  REGISTRATION: ${REGISTRATION:-}
  OIDC_ISSUER: ${OIDC_ISSUER:-}
  OIDC_CLIENT_ID: ${OIDC_CLIENT_ID:-}
  OIDC_CLIENT_SECRET: ${OIDC_CLIENT_SECRET:-}
  OIDC_ADMIN_GROUP: ${OIDC_ADMIN_GROUP:-}
  OIDC_ALLOWED_DOMAINS: ${OIDC_ALLOWED_DOMAINS:-}
  OIDC_REQUIRED_GROUP: ${OIDC_REQUIRED_GROUP:-}
  OIDC_TRUST_EMAIL: ${OIDC_TRUST_EMAIL:-}
  OIDC_WATCH_ONLY: ${OIDC_WATCH_ONLY:-}
  OIDC_SCOPES: ${OIDC_SCOPES:-}
  OIDC_GROUPS_CLAIM: ${OIDC_GROUPS_CLAIM:-}
  SMTP_URL: ${SMTP_URL:-}
  SMTP_FROM: ${SMTP_FROM:-}
  PROBLEM_MAIL_TO: ${PROBLEM_MAIL_TO:-}
  SMTP_CA_FILE: ${SMTP_CA_FILE:-}
  SITE_URL: ${SITE_URL:-}
  SITE_NAME: ${SITE_NAME:-}
  SITE_COLOR: ${SITE_COLOR:-}
  SITE_LOGO: ${SITE_LOGO:-}
  SITE_PANEL_URL: ${SITE_PANEL_URL:-}
  EDGE_SRT_REQUIRE_ENCRYPTION: ${EDGE_SRT_REQUIRE_ENCRYPTION:-}
  HLS_BASE_URL: ${HLS_BASE_URL:-}
  RTMP_BASE_URL: ${RTMP_BASE_URL:-${KEYSTONE_DOMAIN:+rtmp://${KEYSTONE_DOMAIN}:1935}}
  SRT_BASE_URL: ${SRT_BASE_URL:-${KEYSTONE_DOMAIN:+srt://${KEYSTONE_DOMAIN}:10080}}
  PUBLIC_API_PATH: ${PUBLIC_API_PATH:-/api}
  CONTROL_API_CORS_ORIGINS: ${CONTROL_API_CORS_ORIGINS:-${KEYSTONE_DOMAIN:+https://${KEYSTONE_DOMAIN}}}
  NODES_CIDR: 172.28.64.30
  # Caddy, and the edges, which hand on the nodes' hooks.
  TRUSTED_PROXIES: 127.0.0.0/8,172.28.64.2,172.28.64.10

services:
  postgres:
    <<: *common
    image: ${POSTGRES_IMAGE:-postgres:16-alpine}
    command: ["postgres", "-c", "jit=off"]
    user: "70:70"
    tmpfs: ["/tmp:size=64m", "/var/run/postgresql:size=1m,uid=70,gid=70"]
    environment:
      POSTGRES_USER: keystone
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
      POSTGRES_DB: keystone
    volumes: ["postgres:/var/lib/postgresql/data"]
    shm_size: 128m
    stop_grace_period: 60s
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "keystone", "-d", "keystone"]
      interval: 5s
      timeout: 3s
      retries: 12
      start_period: 30s
    deploy: { resources: { limits: { memory: 1g } } }

  redis:
    <<: *common
    image: ${REDIS_IMAGE:-redis:7-alpine}
    user: "999:1000"
    # Compose writes its configuration into the container.
    read_only: false
    command: ["redis-server", "/etc/redis.conf"]
    configs: [{ source: redis, target: /etc/redis.conf }]
    environment:
      REDISCLI_AUTH: ${REDIS_PASSWORD}
    volumes: ["redis:/data"]
    healthcheck:
      test: ["CMD-SHELL", "redis-cli ping | grep -q PONG"]
      interval: 5s
      timeout: 3s
      retries: 12
    deploy: { resources: { limits: { memory: 512m } } }

  # Once before the first start, and after each update: --profile migrate run --rm migrate
  # For a new minor version, stop control-api and the edges and back up first (docs/upgrade.md). It refuses while they run.
  migrate:
    <<: *app
    build:
      context: ..
      dockerfile: Dockerfile.app
    profiles: [migrate]
    restart: "no"
    command: ["control-api", "migrate"]
    environment: *control
    depends_on:
      postgres: { condition: service_healthy }
      redis: { condition: service_healthy }

  control-api:
    <<: *app
    build:
      context: ..
      dockerfile: Dockerfile.app
    command: ["control-api"]
    environment:
      <<: *control
      CONTROL_LISTEN: 0.0.0.0:8081
      CONTROL_ADVERTISE_URL: http://172.28.64.20:8081
    networks: { keystone: { ipv4_address: 172.28.64.20 } }
    depends_on:
      postgres: { condition: service_healthy }
      redis: { condition: service_healthy }
    stop_grace_period: 20s
    healthcheck: &healthy
      test: ["CMD", "keystone", "probe", "http://127.0.0.1:8081/readyz"]
      interval: 5s
      timeout: 3s
      retries: 6
      start_period: 20s
    deploy: { resources: { limits: { memory: 512m } } }

  edge-gateway:
    <<: *app
    command: ["edge-gateway"]
    environment:
      <<: *stores
      CONTROL_API_URL: ${CONTROL_API_URL:-}
      EDGE_ZONE: ${EDGE_ZONE:-}
      EDGE_REGION: ${EDGE_REGION:-}
      EDGE_REGION_LISTEN: ${EDGE_REGION_LISTEN:-}
      EDGE_LISTEN: "[::]:8082"
      EDGE_RTMP_LISTEN: ${EDGE_RTMP_LISTEN:-[::]:1935}
      EDGE_RTMPS_LISTEN: ${EDGE_RTMPS_LISTEN:-}
      RTMP_TLS_CERT: ${RTMP_TLS_CERT:-}
      RTMP_TLS_KEY: ${RTMP_TLS_KEY:-}
      EDGE_TLS_LISTEN: ${EDGE_TLS_LISTEN:-}
      EDGE_TLS_CERT: ${EDGE_TLS_CERT:-}
      EDGE_TLS_KEY: ${EDGE_TLS_KEY:-}
      EDGE_TCP_CONGESTION: ${EDGE_TCP_CONGESTION:-}
      EDGE_SRT_LISTEN: ${EDGE_SRT_LISTEN:-[::]:10080}
      EDGE_SRT_PASSPHRASE: ${EDGE_SRT_PASSPHRASE:-}
      EDGE_SRT_REQUIRE_ENCRYPTION: ${EDGE_SRT_REQUIRE_ENCRYPTION:-}
      WEBRTC_TCP: ${WEBRTC_TCP:-}
      WEBRTC_TCP_LISTEN: ${WEBRTC_TCP_LISTEN:-}
      WEBRTC_TCP_PUBLIC_ADDR: ${WEBRTC_TCP_PUBLIC_ADDR:-}
      TURN_URLS: ${TURN_URLS:-}
      TURN_SECRET: ${TURN_SECRET:-}
      EDGE_FFMPEG: ${EDGE_FFMPEG:-}
      EDGE_FFMPEG_PATHS: ${EDGE_FFMPEG_PATHS:-}
      EDGE_TRANSCODE_CORES: ${EDGE_TRANSCODE_CORES:-}
      EDGE_TRANSCODE_ENCODER: ${EDGE_TRANSCODE_ENCODER:-}
      OUTPUT_NETWORKS: ${OUTPUT_NETWORKS:-}
      SOURCE_NETWORKS: ${SOURCE_NETWORKS:-}
      RECORDINGS_SPOOL: ${RECORDINGS_SPOOL:-/recordings/waiting}
      AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID:-}
      AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY:-}
      AWS_REGION: ${AWS_REGION:-}
      AWS_ENDPOINT_URL: ${AWS_ENDPOINT_URL:-}
      AWS_SESSION_TOKEN: ${AWS_SESSION_TOKEN:-}
      AWS_ALLOW_HTTP: ${AWS_ALLOW_HTTP:-}
      GOOGLE_SERVICE_ACCOUNT: ${GOOGLE_SERVICE_ACCOUNT:-}
      GOOGLE_SERVICE_ACCOUNT_KEY: ${GOOGLE_SERVICE_ACCOUNT_KEY:-}
      AZURE_STORAGE_ACCOUNT_NAME: ${AZURE_STORAGE_ACCOUNT_NAME:-}
      AZURE_STORAGE_ACCOUNT_KEY: ${AZURE_STORAGE_ACCOUNT_KEY:-}
      RECORDINGS_MIN_FREE_MB: ${RECORDINGS_MIN_FREE_MB:-}
      EDGE_HLS_CACHE: ${EDGE_HLS_CACHE:-}
      EDGE_HLS_BLOCKED_MAX: ${EDGE_HLS_BLOCKED_MAX:-}
      EDGE_HLS_CDN: ${EDGE_HLS_CDN:-}
      EDGE_BUFFER_MEMORY: ${EDGE_BUFFER_MEMORY:-}
      EDGE_AUTH: ${EDGE_AUTH:-token}
      EDGE_ON_PUBLISH: ${EDGE_ON_PUBLISH:-}
      EDGE_ON_PLAY: ${EDGE_ON_PLAY:-}
      TOKEN_ISSUERS: ${TOKEN_ISSUERS:-}
      EDGE_RATE_LIMIT: ${EDGE_RATE_LIMIT:-}
      EDGE_VIEWER_RATE_LIMIT: ${EDGE_VIEWER_RATE_LIMIT:-}
      EDGE_CORS_ORIGINS: ${EDGE_CORS_ORIGINS:-*}
      EDGE_DRAIN_SECONDS: ${EDGE_DRAIN_SECONDS:-2}
      EDGE_DRAIN_DEADLINE_SECONDS: ${EDGE_DRAIN_DEADLINE_SECONDS:-}
      EDGE_CPU_LIMIT: ${EDGE_CPU_LIMIT:-}
      EDGE_BANDWIDTH_LIMIT: ${EDGE_BANDWIDTH_LIMIT:-}
      EDGE_SOCKET_BUFFER: ${EDGE_SOCKET_BUFFER:-}
      EDGE_HOOKS_FROM: 172.28.64.30
      # Prometheus' container, and not the gateway, by which strangers may come.
      EDGE_METRICS_FROM: ${EDGE_METRICS_FROM:-172.28.64.128/25}
      TRUSTED_PROXIES: 127.0.0.0/8,172.28.64.2
      SRS_UPSTREAM: ${SRS_UPSTREAM:-http://172.28.64.30:1985?id=srs-0}
      EDGE_RTC_LISTEN: ${EDGE_RTC_LISTEN:-[::]:8000}
      EDGE_ADVERTISE_URL: http://172.28.64.10:8082
      # Without PUBLIC_IP, for this machine alone: browsers drop UDP that Docker forwards from 127.0.0.1, and reach the container itself.
      WEBRTC_PUBLIC_ADDR: &webrtc ${WEBRTC_PUBLIC_ADDR:-${PUBLIC_IP:-172.28.64.10,127.0.0.1}}
    networks: { keystone: { ipv4_address: 172.28.64.10 } }
    ports:
      - "1935:1935/tcp"
      - "8083:8082/tcp"
      - "8000:8000/udp"
      - "8000:8000/tcp"
      - "10080:10080/udp"
    volumes: ["recordings:/recordings", *files]
    depends_on:
      redis: { condition: service_healthy }
      # `down` then stops these after the edge, which needs them to save the end of its recordings.
      control-api: { condition: service_started }
      srs: { condition: service_started }
    stop_grace_period: 30s
    healthcheck:
      <<: *healthy
      test: ["CMD", "keystone", "probe", "http://127.0.0.1:8082/healthz"]
    deploy: { resources: { limits: { memory: "${EDGE_MEMORY_LIMIT:-3g}" } } }

  srs:
    <<: *common
    image: ${SRS_IMAGE:-ossrs/srs:v7.0-r0}
    user: "10003:10003"
    command:
      - bash
      - -c
      - |
        # SRS logs the URL of a failed hook, which ends with the node's secret. The shell stays, so that SRS's last lines are written too.
        set -o pipefail
        trap 'kill $$(jobs -p); wait $$!; exit' TERM
        # On a line of its own, `wait` would miss the status of an SRS that has already failed.
        ./objs/srs -c conf/keystone.conf 2>&1 | sed -uE 's|(/v1/hooks/[a-z]+/[^/]+/)[^ ,]+|\1REDACTED|g' & wait $$!
    environment:
      SRS_SERVER_ID: srs-0
      SRS_HEARTBEAT_DEVICE_ID: srs-0@172.28.64.30
      SRS_HEARTBEAT_PORTS: "on"
      SRS_DEVICE_IP: 172.28.64.30
      CANDIDATE: ${PUBLIC_IP:-127.0.0.1}
      # The edge's address: it outlives a restart of control-api, and takes tickets meanwhile.
      SRS_HEARTBEAT_URL: http://172.28.64.10:8082/v1/hooks/heartbeat/srs-0/${SRS_NODE_SECRET}
      SRS_VHOST_HTTP_HOOKS_ON_CONNECT: &hook0 http://172.28.64.10:8082/v1/hooks/srs/srs-0/${SRS_NODE_SECRET}
      SRS_VHOST_HTTP_HOOKS_ON_CLOSE: *hook0
      SRS_VHOST_HTTP_HOOKS_ON_PUBLISH: *hook0
      SRS_VHOST_HTTP_HOOKS_ON_UNPUBLISH: *hook0
      SRS_VHOST_HTTP_HOOKS_ON_PLAY: *hook0
      SRS_VHOST_HTTP_HOOKS_ON_STOP: *hook0
    networks: { keystone: { ipv4_address: 172.28.64.30 } }
    volumes: ["./srs.conf.container:/usr/local/srs/conf/keystone.conf:ro"]
    # SRS writes to its HTTP folder only with an older srs.conf, which has HLS on.
    tmpfs: ["/tmp:size=16m", "/usr/local/srs/objs/nginx/html:size=1g,uid=10003,gid=10003"]
    ulimits: { nofile: 16384 }
    healthcheck:
      test: ["CMD", "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/1985"]
      interval: 5s
      timeout: 3s
      retries: 6
      start_period: 10s
    deploy: { resources: { limits: { memory: 2g } } }

  web:
    <<: *common
    image: ${KEYSTONE_WEB_IMAGE:-keystone-web:latest}
    build:
      context: ../web
      args: { VITE_API_BASE: /api, VITE_RTC_BASE: /rtc }
      additional_contexts: { docs: ../docs }
    user: "101:101"
    tmpfs: ["/tmp:size=64m"]
    deploy: { resources: { limits: { memory: 64m } } }

  caddy:
    <<: *common
    image: ${CADDY_IMAGE:-caddy:2-alpine}
    user: "10002:10002"
    # For ports 80 and 443; the program in the image does not start without it.
    cap_add: [NET_BIND_SERVICE]
    environment:
      KEYSTONE_SITE: ${KEYSTONE_DOMAIN:-:80}
      CONTROLS: 172.28.64.20:8081
      EDGES: 172.28.64.10:8082
      WEB: web:8080
      XDG_DATA_HOME: /var/tmp
      XDG_CONFIG_HOME: /var/tmp
    networks: { keystone: { ipv4_address: 172.28.64.2 } }
    ports: ["80:80/tcp", "443:443/tcp", "443:443/udp"]
    volumes:
      - ./Caddyfile.option-a:/etc/caddy/Caddyfile:ro
      # Certificates. A new volume takes over who may write to the folder it covers, and there anybody may.
      - caddy:/var/tmp
    depends_on:
      control-api: { condition: service_started }
      edge-gateway: { condition: service_started }
      web: { condition: service_started }
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8880/healthz"]
      interval: 5s
      timeout: 3s
      retries: 6
    deploy: { resources: { limits: { memory: 512m } } }

  # The production checklist against all of the above: --profile doctor run --rm doctor
  doctor:
    <<: *app
    profiles: [doctor]
    restart: "no"
    command: ["keystone", "doctor"]
    environment:
      <<: *control
      KEYSTONE_API: http://172.28.64.20:8081
      KEYSTONE_TOKEN: ${KEYSTONE_TOKEN:-}
      TURN_URLS: ${TURN_URLS:-}
      TURN_SECRET: ${TURN_SECRET:-}
      WEBRTC_PUBLIC_ADDR: *webrtc

networks:
  keystone:
    # With IPv6, clients that come by it are seen by their own addresses; without, all of them by the gateway's (Docker 27 or later).
    enable_ipv6: true
    # Addresses that Docker gives out itself come from the upper half, so that none of the fixed ones is taken.
    ipam:
      config:
        - { subnet: 172.28.64.0/24, ip_range: 172.28.64.128/25, gateway: 172.28.64.1 }
        - { subnet: "fd25:e140:7188:64::/64" }

configs:
  # Written down every second. Nothing is evicted: to refuse a write is better than to forget a revocation.
  redis:
    content: |
      requirepass ${REDIS_PASSWORD}
      dir /data
      appendonly yes
      appendfsync everysec
      save ""
      maxmemory 384mb
      maxmemory-policy noeviction

volumes:
  recordings:
  postgres:
  redis:
  caddy:
