{{- if .Values.monitoring.enabled }}
{{- $rules := .Files.Get "files/rules.yml" }}
{{- if not .Values.kustomize }}
{{- $rules = replace "{{ $externalLabels.keystone_url }}" (printf "https://%s" .Values.host) $rules }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: keystone
  labels: {{- merge (dict "app.kubernetes.io/name" "keystone") .Values.monitoring.labels | toYaml | nindent 4 }}
spec: {{- regexReplaceAll "(?m)^ *#.*\n" $rules "" | trim | nindent 2 }}
{{- end }}
