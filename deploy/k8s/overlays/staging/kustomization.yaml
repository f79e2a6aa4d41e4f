# Like production but small, in one place, with its own stores.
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
      - EDGE_BASE_URL=https://staging.keystone.example.com
      - CONTROL_API_CORS_ORIGINS=https://staging.keystone.example.com
      - RTMP_BASE_URL=rtmp://media.staging.keystone.example.com:1935
      - SRT_BASE_URL=srt://media.staging.keystone.example.com:10080
      - WEBRTC_PUBLIC_ADDR=203.0.113.7
images:
  - { name: keystone-app, newName: registry.example.com/keystone/app, newTag: 0.6.0 }
  - { name: keystone-web, newName: registry.example.com/keystone/web, newTag: 0.6.0 }
replicas:
  - { name: srs, count: 1 }
  - { name: web, count: 1 }
  - { name: caddy, count: 1 }
patches:
  - target: { kind: HorizontalPodAutoscaler }
    patch: |
      - { op: replace, path: /spec/minReplicas, value: 1 }
      - { op: replace, path: /spec/maxReplicas, value: 2 }
  - target: { kind: PodDisruptionBudget, name: control-api|caddy }
    patch: |
      - { op: remove, path: /spec/minAvailable }
      - { op: add, path: /spec/maxUnavailable, value: 1 }
  - target: { kind: Ingress, name: keystone }
    patch: |
      - { op: replace, path: /spec/tls/0/hosts/0, value: staging.keystone.example.com }
      - { op: replace, path: /spec/rules/0/host, value: staging.keystone.example.com }
