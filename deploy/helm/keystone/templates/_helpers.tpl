{{/* Takes the root context and an image name. Adds the chart's version unless the name has a tag or digest. */}}
{{- define "keystone.image" -}}
{{- $root := first . }}{{ $name := last . }}
{{- if or $root.Values.kustomize (contains ":" (base $name)) }}{{ $name }}{{ else }}{{ $name }}:{{ $root.Chart.AppVersion }}{{ end }}
{{- end }}

{{/* The entries of the ConfigMap keystone. */}}
{{- define "keystone.settings" -}}
{{- $settings := deepCopy .Values.settings }}
{{- if not .Values.kustomize }}
{{- $url := printf "https://%s" (required "set host to the public host name" .Values.host) }}
{{- $address := required "set media.address to the public IP address of the media load balancers" .Values.media.address }}
{{- $media := .Values.media.host | default (contains ":" $address | ternary (printf "[%s]" $address) $address) }}
{{- $derived := dict "EDGE_BASE_URL" $url "CONTROL_API_CORS_ORIGINS" $url "WEBRTC_PUBLIC_ADDR" $address }}
{{- $_ := set $derived "RTMP_BASE_URL" (printf "rtmp://%s:1935" $media) }}
{{- $_ = set $derived "SRT_BASE_URL" (printf "srt://%s:10080" $media) }}
{{- $settings = merge $settings $derived }}
{{- end }}
{{- range $name, $value := $settings }}
{{- /* Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{ $name }}: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}

{{/* Takes the root context and a component's values. */}}
{{- define "keystone.scheduling" -}}
{{- with (first .).Values.images.pullSecrets }}
      imagePullSecrets:
      {{- range . }}
        - name: {{ . | quote }}
      {{- end }}
{{- end }}
{{- with (last .).nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
{{- end }}
{{- with (last .).tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
{{- end }}
{{- end }}

{{/* Takes the root context and a workload's name. */}}
{{- define "keystone.spread" -}}
      topologySpreadConstraints:
{{- range (first .).Values.topologyKeys }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: {{ last $ }} } }
{{- end }}
{{- end }}

{{/* Takes the least number of replicas. With one, minAvailable would block every drain of its Kubernetes node. */}}
{{- define "keystone.disruptionBudget" -}}
{{ gt (int .) 1 | ternary "minAvailable" "maxUnavailable" }}: 1
{{- end }}
