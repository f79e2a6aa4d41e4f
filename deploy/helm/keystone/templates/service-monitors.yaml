{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: control-api
  labels: {{- merge (dict "app.kubernetes.io/name" "control-api") .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  selector: { matchLabels: { app.kubernetes.io/name: control-api } }
  endpoints:
    - { port: http, path: /metrics, interval: 15s }
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: edge-gateway
  labels: {{- merge (dict "app.kubernetes.io/name" "edge-gateway") .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  selector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
  endpoints:
    - { port: http, path: /metrics, interval: 15s }
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: srs
  labels: {{- merge (dict "app.kubernetes.io/name" "srs") .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  selector: { matchLabels: { app.kubernetes.io/name: srs } }
  endpoints:
    - port: metrics
      path: /metrics
      interval: 15s
      relabelings:
        - { sourceLabels: [__meta_kubernetes_pod_name], targetLabel: node }
{{- end }}
