# Your own machines with MetalLB, an Ingress controller and an S3-compatible store (docs/kubernetes.md).
host: live.example.com

media:
  # An address from one of MetalLB's pools.
  address: 203.0.113.7
  host: media.example.com
  requestAddress: true
  annotations:
    metallb.io/allow-shared-ip: keystone-media
  # In layer 2 mode one node gets all traffic of the address, so WebRTC goes to each edge's node instead.
  # If clients cannot reach the nodes' addresses, remove this line.
  nodeAddress: InternalIP
  # Its certificate must also cover media.host.
  rtmpsSecret: keystone-tls

ingress:
  # The controller's own Service needs externalTrafficPolicy: Local, or clients share the nodes' addresses.
  className: traefik

settings:
  # The Secret keystone-recordings has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  RECORDINGS_URL: s3://recordings/keystone
  AWS_ENDPOINT_URL: https://s3.example.com

edge:
  # Keeps the segments that await upload. Name your storage class that offers ReadWriteMany, such as one of NFS or CephFS.
  spool: { storageClassName: nfs }
  # For four nodes: an upgrade needs one without an edge.
  maxReplicas: 3
