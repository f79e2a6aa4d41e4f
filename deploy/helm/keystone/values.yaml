# Object names are fixed, so install one release per namespace. PostgreSQL and Redis are not included.
# examples/ has values for AWS, Google Cloud and bare metal.

# The host name of the web UI, the API, WHIP, WHEP and HLS. Required.
host: ""

media:
  # The public IP address of the two media load balancers. WebRTC clients send their media there. Required.
  address: ""
  # The host name in RTMP and SRT URLs. The default is the address.
  host: ""
  # For the Services edge-media-udp and edge-media-tcp. Most clouds assign a reserved address by annotation.
  annotations: {}
  # Sets spec.loadBalancerIP to the address, for clouds that use this field instead.
  requestAddress: false
  # For clouds where two load balancers cannot share an address. These override the values above for one Service.
  tcp:
    address: ""
    host: ""
    annotations: {}
  udp:
    annotations: {}
  # ExternalIP or InternalIP: WebRTC bypasses the load balancers, and goes to port 8000 at that address of each edge's node.
  # A node then runs at most one edge. ExternalIP lets the edges' service account read Node objects.
  nodeAddress: ""
  # A TLS Secret. With it, edge-media-tcp also serves RTMPS on port 1936.
  rtmpsSecret: ""
  # A TLS Secret for media.tcp.host, or else for media.host. With it, the edges serve HTTPS themselves on port 443 of edge-media-tcp,
  # and the API's HLS URLs bypass the Ingress and Caddy.
  httpsSecret: ""

# The pods' IPv4 networks, if they are outside RFC 1918, such as [100.64.0.0/16]. They are trusted like the private networks.
podNetworks: []

images:
  # Without a tag or digest, the first two get the chart's version.
  app: keystone-app
  web: keystone-web
  srs: ossrs/srs:v7.0-r0
  caddy: caddy:2-alpine
  # Only for media.nodeAddress: ExternalIP.
  curl: curlimages/curl:8.16.0
  pullSecrets: []

# Names of existing Secrets. deploy/k8s/make-secrets.sh creates the first three.
secrets:
  control: keystone-control
  redis: keystone-redis
  nodes: keystone-nodes
  # Optional: the credentials for RECORDINGS_URL, and EDGE_SRT_PASSPHRASE.
  recordings: keystone-recordings
  srt: keystone-srt

# Any setting of docs/config.md that is not a secret. These take precedence over those derived from host and media.
settings:
  LOG_FORMAT: json
  # Must match the chart's Caddyfile.
  PUBLIC_API_PATH: /api
  # The default would be half of the Kubernetes node's cores. Raise edge.resources.limits.memory with it.
  EDGE_TRANSCODE_CORES: 2
  # Longer than a load balancer takes to notice that a pod is terminating.
  EDGE_DRAIN_SECONDS: 20
  # How long a replaced pod waits for its sessions to end. The pod's grace period is 60 s longer.
  EDGE_DRAIN_DEADLINE_SECONDS: 3600
  # If the proxy in front of Caddy has public addresses, add them to both. The second list is separated by spaces.
  TRUSTED_PROXIES: 127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
  CADDY_TRUSTED_PROXIES: private_ranges
  # RECORDINGS_URL: s3://bucket/path
  # Without a CPU limit on the pod, the default is 85% of the whole Kubernetes node.
  # EDGE_CPU_LIMIT: 2cores
  # make-secrets.sh closes registration. If you open it, set quotas.
  # REGISTRATION: open
  # QUOTA_STORAGE_GB: 20
  # QUOTA_LIVE_STREAMS: 3
  # QUOTA_INGEST_KBPS: 20000
  # QUOTA_RESTREAMS: 5
  # QUOTA_TRANSCODED_STREAMS: 1

ingress:
  enabled: true
  className: ""
  tlsSecret: keystone-tls
  # Event streams and HTTP-FLV stay open, and HLS requests block, so the controller needs long timeouts and no buffering.
  annotations:
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-body-size: 1m

# Pods of control-api and of the edges are spread over these.
topologyKeys: [kubernetes.io/hostname]

control:
  minReplicas: 2
  maxReplicas: 6
  # These three also apply to the migration Job.
  # Secrets to mount at /etc/keystone/NAME, such as the database's CA certificate.
  secretFiles: []
  # Secrets with further settings, such as SMTP_URL or OIDC_CLIENT_SECRET.
  secretSettings: []
  serviceAccount:
    # An existing account, or the one to create. The default with `create` is the name of the Deployment.
    name: ""
    create: false
    annotations: {}
  resources:
    requests: { cpu: 250m, memory: 128Mi }
    limits: { memory: 512Mi }
  nodeSelector: {}
  tolerations: []

edge:
  minReplicas: 2
  maxReplicas: 12
  # As for control. Only edges need access to the recordings' bucket.
  secretFiles: []
  secretSettings: []
  serviceAccount:
    name: ""
    create: false
    annotations: {}
  # Also scales on keystone_edge_utilization_ratio, which includes bandwidth. Needs a custom metrics API, such as prometheus-adapter.
  scaleOnUtilization: false
  # Scales on keystone_edges_wanted instead, before an audience arrives (docs/scaling.md). Needs KEDA, and a Prometheus that scrapes control-api.
  scaleAhead:
    enabled: false
    prometheusUrl: ""
    # Replaces the query, which selects by the labels `namespace` and `region`.
    query: ""
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    # 1 GiB for the edge, and 512 MiB for each of EDGE_TRANSCODE_CORES.
    limits: { memory: 2Gi }
  nodeSelector: {}
  tolerations: []
  # Keeps recorded segments that await upload when a pod is replaced. All edges share the volume: it needs ReadWriteMany and file locks.
  spool:
    # settings.RECORDINGS_URL enables it too, and then needs storageClassName.
    enabled: false
    storageClassName: ""
    size: 50Gi

srs:
  # The Secret secrets.nodes needs an entry for each.
  replicas: 3
  # Replaces the shipped srs.conf, for example with --set-file during an upgrade.
  config: ""
  resources:
    requests: { cpu: "1", memory: 512Mi }
    limits: { memory: 2Gi }
  nodeSelector: {}
  tolerations: []

web:
  replicas: 2
  nodeSelector: {}
  tolerations: []

caddy:
  replicas: 2
  # For the Service behind the Ingress.
  serviceAnnotations: {}
  resources:
    requests: { cpu: 100m, memory: 64Mi }
    limits: { memory: 512Mi }
  nodeSelector: {}
  tolerations: []

networkPolicies:
  enabled: true

monitoring:
  # ServiceMonitors and alert rules for the Prometheus operator, and dashboards for Grafana's sidecar.
  enabled: false
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
  # The network policies let this namespace read metrics.
  namespace: monitoring

# Further manifests to install with the release.
extraObjects: []

# Only for generating deploy/k8s/base, where Kustomize restarts pods and overlays set the public URLs.
kustomize: false
