# Production in one region without managed stores: Postgres and Redis inside, everything else spread over the zones.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: keystone
resources: [../../base]
components:
  - ../../components/in-cluster-stores
  - ../../components/monitoring
configMapGenerator:
  - name: keystone
    behavior: merge
    literals:
      - REDIS_ADDR=redis:6379
      # What clients reach: the Ingress, and the edges' load balancers with the address that you reserved for them.
      - EDGE_BASE_URL=https://keystone.example.com
      - CONTROL_API_CORS_ORIGINS=https://keystone.example.com
      - RTMP_BASE_URL=rtmp://media.keystone.example.com:1935
      - SRT_BASE_URL=srt://media.keystone.example.com:10080
      - WEBRTC_PUBLIC_ADDR=203.0.113.7
images:
  - { name: keystone-app, newName: registry.example.com/keystone/app, newTag: 0.6.0 }
  - { name: keystone-web, newName: registry.example.com/keystone/web, newTag: 0.6.0 }
patches:
  - target: { kind: Ingress, name: keystone }
    patch: |
      - { op: replace, path: /spec/tls/0/hosts/0, value: keystone.example.com }
      - { op: replace, path: /spec/rules/0/host, value: keystone.example.com }
  - target: { kind: Deployment, name: control-api|edge-gateway }
    patch: |
      - { op: replace, path: /spec/template/spec/topologySpreadConstraints/0/topologyKey, value: topology.kubernetes.io/zone }
