# RTMPS on port 1936 for option A. Put tls.crt and tls.key into deploy/files, readable by user 10001.
#
#   docker compose -f deploy/docker-compose.option-a.yml -f deploy/docker-compose.rtmps.yml up -d
services:
  edge-gateway:
    environment:
      EDGE_RTMPS_LISTEN: "[::]:1936"
      RTMP_TLS_CERT: ${RTMP_TLS_CERT:-/files/tls.crt}
      RTMP_TLS_KEY: ${RTMP_TLS_KEY:-/files/tls.key}
    ports: ["1936:1936/tcp"]
