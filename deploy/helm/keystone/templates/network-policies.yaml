{{- if .Values.networkPolicies.enabled }}
# SRS's API has no authentication, so only edges and control-api may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
spec:
  podSelector: {}
  policyTypes: [Ingress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: caddy
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: caddy } }
  policyTypes: [Ingress]
  ingress:
    # The Ingress controller, wherever it runs; narrow it to its namespace.
    - ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: web
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: web } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/name: caddy } } }]
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: control-api
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: control-api } }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: { matchLabels: { app.kubernetes.io/name: caddy } }
        - podSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
        - podSelector: { matchLabels: { app.kubernetes.io/name: control-api } }
        # Prometheus.
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ .Values.monitoring.namespace }} } }
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: edge-gateway
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
  policyTypes: [Ingress]
  ingress:
    # Media, from everywhere.
    - ports: [{ port: rtmp }, { port: srt, protocol: UDP }, { port: rtc, protocol: UDP }, { port: rtc-tcp }{{ if .Values.media.rtmpsSecret }}, { port: rtmps }{{ end }}{{ if .Values.media.httpsSecret }}, { port: https }{{ end }}]
    - from:
        - podSelector: { matchLabels: { app.kubernetes.io/name: caddy } }
        - podSelector: { matchLabels: { app.kubernetes.io/name: srs } }
        # Edges replicate HLS from each other.
        - podSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
        - podSelector: { matchLabels: { app.kubernetes.io/name: control-api } }
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ .Values.monitoring.namespace }} } }
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: srs
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: srs } }
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
        - podSelector: { matchLabels: { app.kubernetes.io/name: control-api } }
      ports:
        - { port: rtmp }
        - { port: api }
        - { port: http }
        - { port: rtc, protocol: UDP }
        - { port: srt, protocol: UDP }
    - from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ .Values.monitoring.namespace }} } } }]
      ports: [{ port: metrics }]
  # SRS opens connections only for its hooks.
  egress:
    - to: [{ podSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } } }]
      ports: [{ port: 8082 }]
{{- end }}
