# GKE Standard with public nodes and Workload Identity; Cloud SQL, Memorystore and Cloud Storage (docs/kubernetes.md).
host: live.example.com

media:
  # A reserved regional address, which both load balancers share.
  address: 203.0.113.7
  requestAddress: true
  annotations:
    cloud.google.com/l4-rbs: enabled
  # The load balancer moves UDP flows away from a draining edge, so WebRTC bypasses it.
  # Allow TCP and UDP port 8000 to the nodes in the VPC firewall. With private nodes, remove this line.
  nodeAddress: ExternalIP

ingress:
  tlsSecret: ""
  annotations:
    kubernetes.io/ingress.class: gce
    # A reserved global address, here 203.0.113.9.
    kubernetes.io/ingress.global-static-ip-name: keystone-web
    networking.gke.io/managed-certificates: keystone
    networking.gke.io/v1beta1.FrontendConfig: keystone

caddy:
  serviceAnnotations:
    cloud.google.com/neg: '{"ingress": true}'
    cloud.google.com/backend-config: '{"default": "keystone"}'

topologyKeys: [kubernetes.io/hostname, topology.kubernetes.io/zone]

settings:
  # Google's proxies connect from two public ranges, and append the Ingress's address to X-Forwarded-For.
  # Unless all three are trusted, clients share one rate limit.
  TRUSTED_PROXIES: 127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,35.191.0.0/16,130.211.0.0/22,203.0.113.9
  CADDY_TRUSTED_PROXIES: private_ranges 35.191.0.0/16 130.211.0.0/22
  REDIS_CA_FILE: /etc/keystone/store-ca/redis.pem
  RECORDINGS_URL: gs://example-recordings/keystone

control:
  secretFiles: [store-ca]

edge:
  # Keeps the segments that await upload. Name your storage class that offers ReadWriteMany, such as one of Filestore.
  spool: { storageClassName: standard-rwx }
  secretFiles: [store-ca]
  # Grant roles/storage.objectUser on the bucket to
  # principal://iam.googleapis.com/projects/NUMBER/locations/global/workloadIdentityPools/PROJECT.svc.id.goog/subject/ns/keystone/sa/edge-gateway
  serviceAccount:
    create: true

extraObjects:
  - apiVersion: networking.gke.io/v1
    kind: ManagedCertificate
    metadata: { name: keystone }
    spec: { domains: [live.example.com] }
  - apiVersion: networking.gke.io/v1beta1
    kind: FrontendConfig
    metadata: { name: keystone }
    spec: { redirectToHttps: { enabled: true } }
  # The default of 30 s limits a whole response, and would end event streams, HTTP-FLV and downloads.
  - apiVersion: cloud.google.com/v1
    kind: BackendConfig
    metadata: { name: keystone }
    spec: { timeoutSec: 86400 }
