# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: control-api
  labels:
    app.kubernetes.io/name: control-api
spec:
  selector: { matchLabels: { app.kubernetes.io/name: control-api } }
  endpoints:
    - { port: http, path: /metrics, interval: 15s }
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: edge-gateway
  labels:
    app.kubernetes.io/name: edge-gateway
spec:
  selector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
  endpoints:
    - { port: http, path: /metrics, interval: 15s }
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: srs
  labels:
    app.kubernetes.io/name: srs
spec:
  selector: { matchLabels: { app.kubernetes.io/name: srs } }
  endpoints:
    - port: metrics
      path: /metrics
      interval: 15s
      relabelings:
        - { sourceLabels: [__meta_kubernetes_pod_name], targetLabel: node }
