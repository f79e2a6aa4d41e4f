# What `make up` starts where Docker runs: the same stores and media nodes on the same ports as `keystone up --deps-only`.
# `keystone-dev dev-settings` writes .env and the nodes' configurations first.
name: keystone-dev

services:
  postgres:
    image: postgres:16-alpine
    environment:
      POSTGRES_USER: keystone
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?run make up}
      POSTGRES_DB: keystone
    ports: ["127.0.0.1:54320:5432"]
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "keystone"]
      interval: 1s
      retries: 60

  redis:
    image: redis:7-alpine
    command: ["redis-server", "--appendonly", "yes", "--requirepass", "${REDIS_PASSWORD:?run make up}"]
    environment:
      REDISCLI_AUTH: ${REDIS_PASSWORD}
    ports: ["127.0.0.1:63790:6379"]
    volumes: ["redis:/data"]
    healthcheck:
      test: ["CMD", "redis-cli", "ping"]
      interval: 1s
      retries: 60

  # On the host's network: hooks go to 127.0.0.1, where control-api runs, and WebRTC needs its real address.
  node-0: &node
    image: ossrs/srs:v7.0-r0
    network_mode: host
    working_dir: /node
    command: ["/usr/local/srs/objs/srs", "-c", "srs.conf"]
    volumes: ["../.keystone/node-0:/node"]

  node-1:
    <<: *node
    volumes: ["../.keystone/node-1:/node"]

volumes:
  postgres:
  redis:
