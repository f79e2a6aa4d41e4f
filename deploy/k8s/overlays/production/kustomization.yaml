# Managed Postgres and Redis over TLS (the secrets hold DATABASE_URL and REDIS_URL), images by digest, room to grow.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: keystone
resources: [../../base]
components:
  - ../../components/monitoring
  # Required with RECORDINGS_URL; needs a ReadWriteMany storage class.
  # - ../../components/recording-spool
configMapGenerator:
  - name: keystone
    behavior: merge
    literals:
      # What clients reach: the Ingress, and the edges' load balancers with the address that you reserved for them.
      - EDGE_BASE_URL=https://keystone.example.com
      - CONTROL_API_CORS_ORIGINS=https://keystone.example.com
      - RTMP_BASE_URL=rtmp://media.keystone.example.com:1935
      - SRT_BASE_URL=srt://media.keystone.example.com:10080
      - WEBRTC_PUBLIC_ADDR=203.0.113.7
# Replace the tags by what the release names: digest: sha256:…
images:
  - { name: keystone-app, newName: registry.example.com/keystone/app, newTag: 0.6.0 }
  - { name: keystone-web, newName: registry.example.com/keystone/web, newTag: 0.6.0 }
patches:
  - target: { kind: Ingress, name: keystone }
    patch: |
      - { op: replace, path: /spec/tls/0/hosts/0, value: keystone.example.com }
      - { op: replace, path: /spec/rules/0/host, value: keystone.example.com }
  - target: { kind: HorizontalPodAutoscaler }
    patch: |
      - { op: replace, path: /spec/minReplicas, value: 3 }
  - target: { kind: PodDisruptionBudget, name: control-api }
    patch: |
      - { op: replace, path: /spec/minAvailable, value: 2 }
  - target: { kind: Deployment, name: control-api }
    patch: |
      - op: add
        path: /spec/template/spec/topologySpreadConstraints/-
        value:
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: control-api } }
  - target: { kind: Deployment, name: edge-gateway }
    patch: |
      - op: add
        path: /spec/template/spec/topologySpreadConstraints/-
        value:
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
