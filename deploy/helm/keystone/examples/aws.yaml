# EKS with IPv4 pods and the AWS Load Balancer Controller; RDS, ElastiCache and S3 (docs/kubernetes.md).
host: live.example.com

# An Elastic IP belongs to one load balancer and one subnet, so two zones take four.
# WebRTC uses each balancer's first address. Point the host names at the balancers' DNS names.
media:
  address: 203.0.113.7
  host: srt.example.com
  udp:
    annotations:
      service.beta.kubernetes.io/aws-load-balancer-eip-allocations: eipalloc-UDP-A,eipalloc-UDP-B
  tcp:
    address: 203.0.113.8
    host: rtmp.example.com
    annotations:
      service.beta.kubernetes.io/aws-load-balancer-eip-allocations: eipalloc-TCP-A,eipalloc-TCP-B
  annotations:
    service.beta.kubernetes.io/aws-load-balancer-type: external
    service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing
    # A public subnet in every zone that runs edges.
    service.beta.kubernetes.io/aws-load-balancer-subnets: subnet-A,subnet-B
    service.beta.kubernetes.io/aws-load-balancer-attributes: load_balancing.cross_zone.enabled=true
    # A terminating pod is then deregistered and drains. With instance targets, its node would become unhealthy and lose its connections.
    service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
    # The delay equals EDGE_DRAIN_DEADLINE_SECONDS, and is the longest that AWS allows.
    service.beta.kubernetes.io/aws-load-balancer-target-group-attributes: preserve_client_ip.enabled=true,deregistration_delay.timeout_seconds=3600
    # Health checks use TCP, on which SRT's port does not listen.
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-port: "8000"

ingress:
  className: alb
  tlsSecret: ""
  annotations:
    alb.ingress.kubernetes.io/scheme: internet-facing
    alb.ingress.kubernetes.io/target-type: ip
    alb.ingress.kubernetes.io/certificate-arn: arn:aws:acm:eu-central-1:111122223333:certificate/ID
    alb.ingress.kubernetes.io/listen-ports: '[{"HTTP": 80}, {"HTTPS": 443}]'
    alb.ingress.kubernetes.io/ssl-redirect: "443"

topologyKeys: [kubernetes.io/hostname, topology.kubernetes.io/zone]
# With the VPC CNI's custom networking:
# podNetworks: [100.64.0.0/16]

settings:
  RECORDINGS_URL: s3://example-recordings/keystone
  AWS_REGION: eu-central-1

control:
  secretFiles: [store-ca]

edge:
  # Keeps the segments that await upload. Name your storage class that offers ReadWriteMany, such as one of EFS.
  spool: { storageClassName: efs }
  serviceAccount:
    create: true
    # The role must be able to list the bucket, and to get, put and delete its objects.
    annotations:
      eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/keystone-recordings
