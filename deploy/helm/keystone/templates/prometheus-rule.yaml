{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: keystone
  labels: {{- merge (dict "app.kubernetes.io/name" "keystone") .Values.monitoring.labels | toYaml | nindent 4 }}
spec: {{- regexReplaceAll "(?m)^ *#.*\n" (.Files.Get "files/rules.yml") "" | trim | nindent 2 }}
{{- end }}
